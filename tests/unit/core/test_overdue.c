/* A backup job is overdue by its own schedule, however seldom that is. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/status_parts.h"

#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define SUNDAY (20002 * DAY)

/* The job's only run began at 02:30 on SUNDAY, and has succeeded. */
static bool is_overdue(const char *name, const char *schedule, int64_t now)
{
    struct desired_workload job = {.name = name, .cron = true, .schedule.expression = schedule};
    struct desired desired = {.workloads = &job, .workload_count = 1};
    struct core core = {.desired = &desired};
    struct status_run run = {
        .value = {.state = VALUE_RUN_ENDED, .tick = SUNDAY + 9000, .ended = SUNDAY + 9060}};
    struct status_app app = {.name = name, .runs = &run, .run_count = 1};

    status_fill_backups(&(struct work){.core = &core},
                        &(struct status){.now = now, .apps = &app, .app_count = 1});
    return app.backup_overdue != 0;
}

static void a_job_is_overdue_only_after_a_missed_run(void **state)
{
    (void)state;
    assert_false(is_overdue("db-backup", "30 2 * * 0", SUNDAY + 7 * DAY + 8 * HOUR));
    assert_true(is_overdue("db-backup", "30 2 * * 0", SUNDAY + 7 * DAY + 9 * HOUR));
    assert_false(is_overdue("db-backup", "30 2 * * *", SUNDAY + DAY + 8 * HOUR));
    assert_true(is_overdue("db-backup", "30 2 * * *", SUNDAY + DAY + 9 * HOUR));
    assert_true(is_overdue("db-backup", "30 * * * *", SUNDAY + 5 * HOUR));
    assert_false(is_overdue("report", "30 * * * *", SUNDAY + 5 * HOUR));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_job_is_overdue_only_after_a_missed_run)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
