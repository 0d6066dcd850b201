/* Submitting and following a job, with a route that needs no agent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "tools/agentctl/lib/jobs/call.h" /* before cmocka, which has a macro fail */

#include <cmocka.h>

#include "agent/sys/os_clock.h"

#define DAY_MS 86400000

/* As for restore points: it defers to another node's job until the time for that is over. */
static int submit_when_late(struct job_call *call, struct err *err)
{
    if (call->is_late)
        return ERR_NONE;
    while (!mono_reached(os_clock_now(), call->busy_end)) /* the limit passes during this attempt */
        continue;
    return err_set(err, ERR_BUSY, "busy");
}

/* Its own data is the code of each reading. The first good one ends the job. */
static int read_codes(struct job_call *call, struct err *err)
{
    int code = ((const int *)call->own)[call->asked];

    call->is_done = code == ERR_NONE;
    return call->is_done ? ERR_NONE : err_set(err, code, "no answer");
}

static const struct job_route route = {submit_when_late, read_codes, NULL, 0, ERR_BUSY, 5, DAY_MS};

static void the_last_attempt_begins_after_the_limit(void **state)
{
    int codes[] = {ERR_UNREACHABLE, ERR_NONE};
    struct job_call call = {.route = &route, .own = codes};
    struct err err;

    (void)state;
    assert_int_equal(job_call_run(&call, &err), ERR_NONE);
}

static void a_forgotten_job_is_not_waited_for(void **state)
{
    int codes[] = {ERR_NOTFOUND, ERR_NONE};
    struct job_call call = {.route = &route, .own = codes};
    struct err err;

    (void)state;
    assert_int_equal(job_call_run(&call, &err), ERR_NOTFOUND);
    assert_true(call.is_accepted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_last_attempt_begins_after_the_limit),
                                       cmocka_unit_test(a_forgotten_job_is_not_waited_for)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
