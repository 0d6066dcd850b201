/* How often a current copy is renewed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/data/machine/pace.h"

#define DAY_MS INT64_C(86400000)

/* The rounds in a day, of a folder that changes all the time. */
static int64_t count_rounds(enum round_end end, int64_t round_ms)
{
    struct pace pace = {0};
    int64_t count = 0;

    for (mono_t now = MONO_ZERO; now.ms < DAY_MS; now = mono_max(now, pace.next_at), count++) {
        const mono_t began = now;

        now = mono_add(now, round_ms);
        pace_end_round(&pace, now, began, end);
    }
    return count;
}

static void a_long_round_delays_no_other(void **state)
{
    (void)state;
    assert_int_equal(count_rounds(ROUND_COPIED, 3000), DAY_MS / PACE_ROUND_MS);
    assert_int_equal(count_rounds(ROUND_COPIED, 10000), DAY_MS / 15000);
    assert_int_equal(count_rounds(ROUND_COPIED, 600000), DAY_MS / 600000);
}

static void failures_are_repeated_ever_more_slowly(void **state)
{
    const int64_t least = DAY_MS / PACE_RETRY_MAX_MS;

    (void)state;
    assert_in_range(count_rounds(ROUND_FAILED, 0), least, least + 10);
}

static void a_round_that_fills_the_disk_is_repeated_once(void **state)
{
    (void)state;
    assert_int_equal(count_rounds(ROUND_OVERFLOWED, 0), 2);
}

static void only_scans_that_are_slow_each_time_become_rare(void **state)
{
    (void)state;
    assert_int_equal(pace_scan_interval(150, 150), 10000);
    assert_int_equal(pace_scan_interval(9000, 1), 10000);
    assert_int_equal(pace_scan_interval(2900, 2900), 30000);
    assert_int_equal(pace_scan_interval(9000, 9000), 100000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_round_delays_no_other),
        cmocka_unit_test(a_round_that_fills_the_disk_is_repeated_once),
        cmocka_unit_test(only_scans_that_are_slow_each_time_become_rare),
        cmocka_unit_test(failures_are_repeated_ever_more_slowly),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
