/* The rules of the backup scheduler, one by one. tests/sim/sim_backup.c runs them together. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/desired/backup.h"

#define HOUR INT64_C(3600)
#define NOON (HOUR * 24 * 20000 + 12 * HOUR)

static struct backup_plan make_plan(const char *schedule)
{
    struct backup_plan plan = {0};

    assert_int_equal(cron_parse(schedule, &plan.schedule, NULL), ERR_NONE);
    return plan;
}

static bool is_due(const struct backup_plan *plan, int64_t newest, int64_t wall)
{
    const struct backup_holder holder = {.id = {1}, .present = true, .newest = newest};

    return backup_step(&(struct backup){0}, plan, &holder, 1, MONO_ZERO, wall) == 0;
}

static void a_missed_tick_is_made_up_for_once(void **state)
{
    struct backup_plan plan = make_plan("30 2 * * *");

    (void)state;
    assert_true(is_due(&plan, 0, NOON));
    assert_true(is_due(&plan, NOON - 100 * HOUR, NOON));
    assert_false(is_due(&plan, NOON, NOON + 14 * HOUR));
    assert_true(is_due(&plan, NOON, NOON + 15 * HOUR));
    assert_true(is_due(&plan, NOON + 100 * HOUR, NOON)); /* a wrong clock */
    plan.waits = true;
    plan.since = NOON;
    assert_false(is_due(&plan, 0, NOON + 14 * HOUR));
    assert_true(is_due(&plan, 0, NOON + 15 * HOUR));
}

static void copies_stay_on_one_node_until_it_fails(void **state)
{
    const struct backup_holder holders[] = {{.id = {1}, .present = true},
                                            {.id = {2}, .present = true, .newest = NOON},
                                            {.id = {3}, .newest = NOON + 1}};
    const struct backup_plan plan = make_plan("@hourly");

    (void)state;
    assert_int_equal(backup_choose(&(struct backup){.failures = 1}, &plan, holders, 3), 1);
    assert_int_equal(backup_choose(&(struct backup){.failures = 2}, &plan, holders, 3), 0);
    assert_int_equal(backup_choose(&(struct backup){.failures = 4}, &plan, holders, 3), 1);
    assert_int_equal(backup_choose(&(struct backup){0}, &plan, holders + 2, 1), -1);
}

static void a_reboot_does_not_lose_copies(void **state)
{
    struct backup_holder holders[] = {{.id = {1}, .present = true},
                                      {.id = {2}, .away_s = 60, .newest = NOON}};
    const struct backup_plan plan = make_plan("@daily");
    struct backup backup = {0};

    (void)state;
    assert_int_equal(backup_step(&backup, &plan, holders, 2, MONO_ZERO, NOON + HOUR), -1);
    holders[1].away_s = BACKUP_LOST_S;
    assert_int_equal(backup_step(&backup, &plan, holders, 2, MONO_ZERO, NOON + HOUR), 0);
}

static void a_copy_that_a_full_report_drops_is_not_lost(void **state)
{
    struct backup_holder holder = {.id = {1}, .present = true, .partial = true, .newest = NOON};
    const struct backup_plan plan = make_plan("@daily");
    const mono_t later = {60000};
    struct backup backup = {0};

    (void)state;
    backup_begin(&backup, holder.id, NOON);
    backup_end(&backup, &plan, true, MONO_ZERO);
    assert_int_equal(backup_step(&backup, &plan, &holder, 1, later, NOON + 60), -1);
    holder.newest = 0;
    assert_int_equal(backup_step(&backup, &plan, &holder, 1, later, NOON + 60), -1);
    holder.partial = false;
    assert_int_equal(backup_step(&backup, &plan, &holder, 1, later, NOON + 60), 0);
}

static void a_failed_request_does_not_double_the_delay(void **state)
{
    struct backup_plan plan = make_plan("@daily");
    struct backup backup = {0};

    (void)state;
    plan.stops = true;
    for (int i = 0; i < 3; i++) {
        backup_note_request(&backup);
        backup_begin(&backup, (node_id){1}, NOON);
        backup_end(&backup, &plan, false, MONO_ZERO);
        assert_int_equal(backup.retry_at.ms, 600000);
    }
    backup_begin(&backup, (node_id){1}, NOON);
    backup_end(&backup, &plan, false, MONO_ZERO);
    assert_int_equal(backup.retry_at.ms, 1200000);
}

static void a_failed_request_is_repeated_before_the_next_tick(void **state)
{
    const struct backup_holder holder = {.id = {1}, .present = true, .newest = NOON};
    const struct backup_plan plan = make_plan("@daily");
    struct backup backup = {0};

    (void)state;
    assert_false(is_due(&plan, NOON, NOON + 2 * HOUR));
    backup_note_request(&backup);
    backup_begin(&backup, holder.id, NOON + HOUR);
    backup_end(&backup, &plan, false, MONO_ZERO);
    assert_int_equal(backup_step(&backup, &plan, &holder, 1, MONO_ZERO, NOON + HOUR), -1);
    assert_int_equal(backup_step(&backup, &plan, &holder, 1, backup.retry_at, NOON + 2 * HOUR), 0);
}

static void every_schedule_becomes_overdue(void **state)
{
    struct backup_plan plan = make_plan("0 */4 * * *");

    (void)state;
    assert_int_equal(backup_overdue_at(&plan, NOON), NOON + 8 * HOUR);
    plan = make_plan("0 12 * * *");
    assert_int_equal(backup_overdue_at(&plan, NOON), NOON + 30 * HOUR);
    assert_int_equal(backup_overdue_at(&plan, NOON - 1), NOON + 30 * HOUR); /* a slow clock */
    plan = make_plan("* * * * *");
    assert_int_equal(backup_overdue_at(&plan, NOON), NOON + 360 + BACKUP_GRACE_MIN_S);
    plan.since = NOON;
    assert_int_equal(backup_overdue_at(&plan, 0), NOON + 60 + BACKUP_GRACE_MIN_S);
    plan = make_plan("0 0 30 2 *");
    assert_int_equal(backup_overdue_at(&plan, NOON), CRON_NEVER);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_missed_tick_is_made_up_for_once),
        cmocka_unit_test(copies_stay_on_one_node_until_it_fails),
        cmocka_unit_test(a_reboot_does_not_lose_copies),
        cmocka_unit_test(a_copy_that_a_full_report_drops_is_not_lost),
        cmocka_unit_test(a_failed_request_does_not_double_the_delay),
        cmocka_unit_test(a_failed_request_is_repeated_before_the_next_tick),
        cmocka_unit_test(every_schedule_becomes_overdue),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
