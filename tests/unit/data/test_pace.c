/* How often a current copy is renewed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/data/machine/pace.h"

#define DAYS UINT64_C(10)
#define MB UINT64_C(1000000)

/* The number of rounds of a folder that changes all the time. */
static uint64_t count_rounds(struct round_cost cost, int64_t round_ms)
{
    const mono_t end = mono_add(MONO_ZERO, (int64_t)DAYS * PACE_DAY_MS);
    struct pace pace = {0};
    uint64_t count = 0;

    for (; mono_before(pace.next_at, end); count++) {
        cost.began = pace.next_at;
        pace_end_round(&pace, mono_add(cost.began, round_ms), &cost);
    }
    return count;
}

/* The budget of one day is there at the start, and the last round may overdraw it. */
static void expect_budget(uint64_t rounds, uint64_t each, uint64_t per_day)
{
    assert_in_range(rounds * each, DAYS * per_day, (DAYS + 1) * per_day + 2 * each);
}

static void a_small_folder_is_never_slowed_down(void **state)
{
    const struct round_cost cost = {.written = 100000, .sent = 500000};

    (void)state;
    assert_int_equal(count_rounds(cost, 3000), DAYS * PACE_DAY_MS / PACE_ROUND_MS);
}

static void a_busy_folder_keeps_each_budget(void **state)
{
    (void)state;
    expect_budget(count_rounds((struct round_cost){.written = 50 * MB}, 1000), 50 * MB,
                  PACE_WRITTEN_A_DAY);
    expect_budget(count_rounds((struct round_cost){.sent = 50 * MB}, 1000), 50 * MB,
                  PACE_SENT_A_DAY);
    expect_budget(count_rounds((struct round_cost){0}, 60000), 60000,
                  PACE_DAY_MS / PACE_TIME_SHARE);
}

static void a_hurried_round_still_keeps_the_budget(void **state)
{
    const mono_t now = {1000};
    struct pace pace = {0};

    (void)state;
    pace_end_round(&pace, now, &(struct round_cost){.began = now});
    pace_hurry(&pace);
    assert_true(mono_reached(now, pace.next_at));
    pace_end_round(&pace, now, &(struct round_cost){now, .written = 2 * PACE_WRITTEN_A_DAY});
    pace_hurry(&pace);
    assert_false(mono_reached(mono_add(now, PACE_DAY_MS), pace.next_at));
}

static void failures_are_repeated_ever_more_slowly(void **state)
{
    const uint64_t least = DAYS * PACE_DAY_MS / PACE_RETRY_MAX_MS;

    (void)state;
    assert_in_range(count_rounds((struct round_cost){.has_failed = true}, 0), least, least + 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_small_folder_is_never_slowed_down),
        cmocka_unit_test(a_busy_folder_keeps_each_budget),
        cmocka_unit_test(a_hurried_round_still_keeps_the_budget),
        cmocka_unit_test(failures_are_repeated_ever_more_slowly),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
