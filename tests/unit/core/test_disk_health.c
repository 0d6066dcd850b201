/* When a disk counts as failed, and what watching it writes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/flock/disk.h"

#define DAY_LOOKS 86400

static struct world {
    struct disk_health disk;
    struct disk_activity activity;
    mono_t now;
    unsigned writes;
} w;

static int set_up(void **state)
{
    (void)state;
    w = (struct world){.activity.is_known = true, .now = {1}};
    return 0;
}

/* Probes up to the kind @finishing end with @result, and the others hang. */
static void look(unsigned count, enum disk_test finishing, enum problem_code result)
{
    for (unsigned i = 0; i < count; i++) {
        w.now = mono_add(w.now, DISK_LOOK_MS);
        w.writes += disk_look(&w.disk, w.now, &w.activity) == DISK_TEST_WRITE;
        if (w.disk.running != DISK_TEST_NONE && w.disk.running <= finishing)
            disk_take_result(&w.disk, w.now, result);
    }
}

static void suspicion_stays_within_the_budget(void **state)
{
    (void)state;
    look(DAY_LOOKS + 1, DISK_TEST_WRITE, PROBLEM_GENERAL);
    assert_int_equal(w.writes, 24);
    for (int i = 0; i < 2 * DAY_LOOKS / 10; i++) {
        w.activity.has_waiters = i % 2 == 0;
        look(10, DISK_TEST_WRITE, PROBLEM_GENERAL);
    }
    assert_in_range(w.writes, 3 * 24, 3 * 24 + DISK_EARLY_WRITES);
}

static void a_disk_that_only_reads_hangs(void **state)
{
    (void)state;
    w.activity.has_waiters = true;
    look(20, DISK_TEST_READ, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_DISK_HANGS);
}

static void a_busy_disk_and_a_paused_agent_are_no_hang(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++) {
        w.activity.writes++;
        look(1, DISK_TEST_NONE, PROBLEM_GENERAL);
    }
    w.now = mono_add(w.now, DISK_WRITE_MS);
    look(11, DISK_TEST_NONE, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_GENERAL);
}

static void a_disk_without_counters_gets_longer(void **state)
{
    (void)state;
    w.activity.is_known = false;
    look(DISK_BLIND_HANG_LOOKS, DISK_TEST_NONE, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_GENERAL);
    look(1, DISK_TEST_NONE, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_DISK_HANGS);
}

static void expect_unsteady_for(unsigned seconds)
{
    look(20, DISK_TEST_WRITE, PROBLEM_DISK_ERRORS);
    look(seconds, DISK_TEST_WRITE, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_DISK_UNSTEADY);
    look(DISK_READ_LOOKS, DISK_TEST_WRITE, PROBLEM_GENERAL);
    assert_int_equal(w.disk.problem, PROBLEM_GENERAL);
}

static void each_relapse_costs_more_until_it_is_forgotten(void **state)
{
    (void)state;
    expect_unsteady_for(10);
    expect_unsteady_for(600);
    expect_unsteady_for(1200);
    w.now = mono_add(w.now, DISK_FORGET_MS);
    expect_unsteady_for(10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(suspicion_stays_within_the_budget, set_up),
        cmocka_unit_test_setup(a_disk_that_only_reads_hangs, set_up),
        cmocka_unit_test_setup(a_busy_disk_and_a_paused_agent_are_no_hang, set_up),
        cmocka_unit_test_setup(a_disk_without_counters_gets_longer, set_up),
        cmocka_unit_test_setup(each_relapse_costs_more_until_it_is_forgotten, set_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
