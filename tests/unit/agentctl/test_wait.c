/* The function in which agentctl waits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "tools/agentctl/lib/wait.h" /* before cmocka, which has a macro fail */

#include <cmocka.h>

#define DAY_MS 86400000

/* The subject is the list of the states to return. */
static enum wait_state play(struct wait *wait, struct err *err)
{
    enum wait_state state = ((const enum wait_state *)wait->subject)[wait->checks];

    assert_int_equal(err->code, ERR_NONE);
    if (state == WAIT_PENDING)
        return wait_pending(err, "check %u", wait->checks);
    err_set(err, state == WAIT_SILENT ? ERR_UNREACHABLE : ERR_IO, "check %u", wait->checks);
    return state;
}

static void expect(struct wait wait, int code, unsigned last)
{
    struct err err;

    assert_int_equal(wait_until(&wait, play, &err), code);
    assert_int_equal(wait.checks, last);
}

static void the_check_ends_the_wait(void **state)
{
    enum wait_state done[] = {WAIT_PENDING, WAIT_DONE}, failed[] = {WAIT_PENDING, WAIT_FAILED};

    (void)state;
    expect((struct wait){.subject = done, .end = MONO_NEVER}, ERR_NONE, 1);
    expect((struct wait){.subject = failed, .end = MONO_NEVER}, ERR_IO, 1);
}

static void a_deadline_that_has_passed_allows_one_check(void **state)
{
    enum wait_state late[] = {WAIT_PENDING, WAIT_DONE}, done[] = {WAIT_DONE};

    (void)state;
    expect((struct wait){.subject = late, .end = wait_deadline(0)}, ERR_TIMEOUT, 0);
    expect((struct wait){.subject = done, .end = wait_deadline(0)}, ERR_NONE, 0);
}

static void a_restarting_agent_is_waited_for_within_the_limit(void **state)
{
    enum wait_state states[] = {WAIT_SILENT, WAIT_SILENT, WAIT_DONE};

    (void)state;
    expect((struct wait){.subject = states, .end = MONO_NEVER, .silence_ms = DAY_MS}, ERR_NONE, 2);
    expect((struct wait){.subject = states, .end = MONO_NEVER}, ERR_UNREACHABLE, 0);
}

static void a_signal_ends_the_pause(void **state)
{
    enum wait_state states[] = {WAIT_PENDING, WAIT_DONE};
    sigset_t signals;
    struct wait wait = {NULL, states, MONO_NEVER, DAY_MS, .signals = &signals};

    (void)state;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR1);
    assert_int_equal(sigprocmask(SIG_BLOCK, &signals, NULL), 0);
    assert_int_equal(raise(SIGUSR1), 0);
    assert_int_equal(wait_until(&wait, play, NULL), ERR_NONE);
    assert_true(wait.is_interrupted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_check_ends_the_wait),
        cmocka_unit_test(a_deadline_that_has_passed_allows_one_check),
        cmocka_unit_test(a_restarting_agent_is_waited_for_within_the_limit),
        cmocka_unit_test(a_signal_ends_the_pause)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
