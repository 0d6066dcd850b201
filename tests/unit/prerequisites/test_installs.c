/* The order of agent-packages' jobs, what its output means, and when it is retried. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/deploy/prerequisites/installs.h"

static const char *const first[] = {"a", "b", NULL}, *const second[] = {"c", NULL};
static const char *const foreign[] = {"c", "vendor-d", NULL};
static const struct effect_prerequisite items[] = {{.key = 1, .packages = first},
                                                   {.key = 7, .mount = "/mnt"},
                                                   {.key = 2, .packages = second},
                                                   {.key = 3, .packages = foreign}};
static const mono_t now = {1000};

static uint64_t dpkg_stamp;

static void set(struct installs *installs, size_t from, size_t count)
{
    const struct effect_prerequisites needed = {items + from, count};

    assert_int_equal(installs_set(installs, &needed, dpkg_stamp), 0);
}

static struct job_queue queue;

static mono_t find_deadline(mono_t at)
{
    mono_t deadline;

    assert_null(job_queue_next(&queue, at, &deadline));
    return deadline;
}

/* The running or next job must be of @kind, for @names. It prints @line, and the state after that
 * is returned. */
static enum prerequisite_state run(mono_t at, enum job_kind kind, const char *names,
                                   const char *line)
{
    struct queued_job *job = job_queue_find_running(&queue, kind);
    struct job_report report;
    mono_t deadline;

    if (job == NULL) {
        job = job_queue_next(&queue, at, &deadline);
        assert_non_null(job);
        job_queue_start(&queue, job, at);
    }
    assert_int_equal(job->kind, kind);
    assert_string_equal(((struct install *)job)->names, names);
    report = job_queue_take_line(&queue, kind, at, line);
    queue.has_process[kind] = job->is_running;
    return installs_take_report(&report)->shown.state;
}

static void all_checks_come_before_an_installation(void **state)
{
    struct installs installs = {.queue = &queue};

    (void)state;
    set(&installs, 0, 3);
    assert_int_equal(run(now, JOB_CHECK, "a b", "missing"), PREREQUISITE_INSTALLING);
    assert_int_equal(run(now, JOB_CHECK, "c", "ready"), PREREQUISITE_MET);
    assert_int_equal(run(now, JOB_INSTALL, "a b", "progress unpacking 10%"),
                     PREREQUISITE_INSTALLING);
    assert_string_equal(installs.items[0].shown.reason, "installing packages: unpacking 10%");
    assert_null(job_queue_take_line(&queue, JOB_INSTALL, now, "something else").job);
    assert_int_equal(run(now, JOB_INSTALL, "a b", "ready"), PREREQUISITE_MET);
    assert_true(mono_is_never(find_deadline(now)));
    installs_free(&installs);
}

static void a_failure_stays_visible_while_it_is_retried(void **state)
{
    struct installs installs = {.queue = &queue};
    mono_t at = now;

    (void)state;
    set(&installs, 2, 1);
    run(at, JOB_CHECK, "c", "missing");
    for (int i = 0; i < 20; i++) {
        assert_int_equal(run(at, JOB_INSTALL, "c", "failed why"), PREREQUISITE_FAILED);
        assert_in_range(mono_diff(find_deadline(at), at), JOB_RETRY_MS, JOB_FAILED_MAX_MS);
        at = find_deadline(at);
        assert_int_equal(run(at, JOB_INSTALL, "c", "progress unpacking 0%"), PREREQUISITE_FAILED);
        assert_string_equal(installs_failure(&installs), "why");
    }
    assert_int_equal(run(at, JOB_INSTALL, "c", "blocked busy"), PREREQUISITE_BLOCKED);
    assert_int_equal(mono_diff(find_deadline(at), at), JOB_BLOCKED_MAX_MS);
    set(&installs, 2, 1); /* a commit retries at once */
    assert_int_equal(run(at, JOB_CHECK, "c", "missing"), PREREQUISITE_BLOCKED);
    assert_int_equal(run(at, JOB_INSTALL, "c", "ready"), PREREQUISITE_MET);
    assert_null(installs_failure(&installs));
    installs_free(&installs);
}

static void a_commit_keeps_a_job_that_is_still_needed(void **state)
{
    struct installs installs = {.queue = &queue};

    (void)state;
    set(&installs, 2, 1);
    run(now, JOB_CHECK, "c", "missing");
    run(now, JOB_INSTALL, "c", "progress unpacking");
    set(&installs, 0, 3);
    run(now, JOB_INSTALL, "c", "progress unpacking");
    set(&installs, 0, 1);
    assert_null(job_queue_find_running(&queue, JOB_INSTALL));
    assert_null(job_queue_take_line(&queue, JOB_INSTALL, now, "ready").job);
    installs_free(&installs);
}

static void an_installed_list_is_checked_again_once_dpkg_has_run(void **state)
{
    struct installs installs = {.queue = &queue};

    (void)state;
    queue = (struct job_queue){0};
    set(&installs, 2, 2);
    run(now, JOB_CHECK, "c", "ready");
    run(now, JOB_CHECK, "c vendor-d", "ready");
    set(&installs, 2, 2);
    run(now, JOB_CHECK, "c vendor-d", "ready"); /* dpkg does not know that program */
    assert_true(mono_is_never(find_deadline(now)));

    dpkg_stamp++;
    set(&installs, 2, 1);
    run(now, JOB_CHECK, "c", "progress reading");
    dpkg_stamp++; /* the running check may have missed this */
    set(&installs, 2, 1);
    run(now, JOB_CHECK, "c", "ready");
    set(&installs, 2, 1);
    assert_int_equal(run(now, JOB_CHECK, "c", "missing"), PREREQUISITE_INSTALLING);
    installs_free(&installs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(all_checks_come_before_an_installation),
        cmocka_unit_test(a_failure_stays_visible_while_it_is_retried),
        cmocka_unit_test(a_commit_keeps_a_job_that_is_still_needed),
        cmocka_unit_test(an_installed_list_is_checked_again_once_dpkg_has_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
