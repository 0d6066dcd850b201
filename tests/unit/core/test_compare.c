/* Whether the requests of a new version fail clearly more often (agent/core/work/trial/compare.c).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/work/trial/compare.h"

#define PERIOD_MS 5000

/* Each column has the good and the failed answers of one period. */
static const struct {
    const char *name;
    struct answers earlier, old, next;
    enum compare_verdict verdict;
} cases[] = {
    {"every request fails", {50, 0}, {50, 0}, {0, 50}, COMPARE_WORSE},
    {"every third request fails", {50, 0}, {50, 0}, {33, 17}, COMPARE_WORSE},
    {"the old version failed at times", {45, 5}, {45, 5}, {20, 30}, COMPARE_WORSE},
    {"the old version answered only once", {0, 0}, {1, 0}, {0, 15}, COMPARE_WORSE},
    {"it answered 8 times, and now most fail", {0, 0}, {8, 0}, {4, 10}, COMPARE_WORSE},
    {"it failed once just before the push", {500, 0}, {0, 1}, {0, 50}, COMPARE_WORSE},
    {"nothing fails", {50, 0}, {50, 0}, {20, 0}, COMPARE_NO_WORSE},
    {"the new version is a fix", {10, 40}, {10, 40}, {50, 0}, COMPARE_NO_WORSE},

    {"no request yet", {50, 0}, {50, 0}, {0, 0}, COMPARE_OPEN},
    {"few requests, which work", {50, 0}, {50, 0}, {19, 0}, COMPARE_OPEN},
    {"few requests, which fail", {50, 0}, {50, 0}, {0, 9}, COMPARE_OPEN},
    {"too few old ones to tell", {0, 0}, {2, 0}, {10, 10}, COMPARE_OPEN},
    {"no old ones", {0, 0}, {0, 0}, {0, 500}, COMPARE_NO_WORSE},
    {"a few more failures", {5000, 0}, {5000, 0}, {4750, 250}, COMPARE_NO_WORSE},

    {"503 to everything in both", {0, 50}, {0, 50}, {0, 500}, COMPARE_NO_WORSE},
    {"503 to half in both", {25, 25}, {25, 25}, {25, 25}, COMPARE_NO_WORSE},
    {"503 to half in both, by chance more", {25, 25}, {25, 25}, {18, 32}, COMPARE_OPEN},
    {"an outage began before the push", {5000, 0}, {0, 10}, {0, 50}, COMPARE_NO_WORSE},

    {"a client provokes errors in both", {50, 200}, {50, 200}, {50, 200}, COMPARE_NO_WORSE},
    {"such a client comes with the push", {50, 0}, {50, 0}, {48, 200}, COMPARE_OPEN},
    {"it floods the new version", {50, 0}, {50, 0}, {40, 5000}, COMPARE_NO_WORSE},
    {"it hides no bad version", {50, 0}, {50, 0}, {0, 5000}, COMPARE_WORSE},
};

static void each_case_has_its_verdict(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct compare_counts c = {.next = cases[i].next};

        compare_add_old(&c, cases[i].earlier, PERIOD_MS);
        compare_add_old(&c, cases[i].old, PERIOD_MS);
        if (compare_versions(&c, PERIOD_MS) != cases[i].verdict)
            fail_msg("%s: verdict %d", cases[i].name, compare_versions(&c, PERIOD_MS));
    }
}

/* The virtual IP has moved: one proxy knows the old version, and two share the new one. */
static void the_counts_of_all_proxies_add_up(void **state)
{
    const struct compare_counts other = {.next = {1000, 0}};
    struct compare_counts proxies[] = {{.next = {0, 0}}, {.next = {0, 6}}, {.next = {0, 6}}};
    struct compare_counts sum = {0};
    uint8_t value[2 * COMPARE_BYTES];

    (void)state;
    compare_add_old(&proxies[0], (struct answers){1000000, 0}, PERIOD_MS);
    compare_encode(&other, 1, value);
    for (size_t i = 0; i < 3; i++) {
        assert_int_not_equal(compare_versions(&proxies[i], PERIOD_MS), COMPARE_WORSE);
        compare_encode(&proxies[i], 2, value + COMPARE_BYTES);
        assert_true(compare_decode(value, sizeof value, 2, &sum));
    }
    assert_int_equal(compare_versions(&sum, PERIOD_MS), COMPARE_WORSE);
    assert_false(compare_decode(value, sizeof value - 1, 2, &sum));
    assert_false(compare_decode(value, sizeof value, 3, &sum));
}

static struct answers draw_answers(uint32_t *seed, unsigned percent)
{
    struct answers answers = {0};

    for (int i = 0; i < 5; i++) {
        *seed = *seed * 1664525 + 1013904223;
        answers.failed += (*seed >> 16) % 100 < percent;
    }
    answers.good = 5 - answers.failed;
    return answers;
}

/* In how many of 1,000 trials at 10 requests a second some reading finds the new version worse.
 * Like a real trial, each lasts 2 s at least, and ends when the new version is no worse. */
static unsigned count_rollbacks(unsigned old_percent, unsigned next_percent)
{
    uint32_t seed = 1;
    unsigned count = 0;

    for (int trial = 0; trial < 1000; trial++) {
        enum compare_verdict verdict = COMPARE_OPEN;
        struct compare_counts c = {0};

        for (int i = 0; i < 60; i++)
            compare_add_old(&c, draw_answers(&seed, old_percent), 500);
        for (int64_t ms = 500; ms <= 30000 && verdict == COMPARE_OPEN; ms += 500) {
            struct answers reading = draw_answers(&seed, next_percent);

            c.next.good += reading.good;
            c.next.failed += reading.failed;
            verdict = compare_versions(&c, ms);
        }
        count += verdict == COMPARE_WORSE;
    }
    return count;
}

static void chance_seldom_decides(void **state)
{
    (void)state;
    for (unsigned percent = 0; percent <= 100; percent += 5)
        assert_in_range(count_rollbacks(percent, percent), 0, 10);
    assert_in_range(count_rollbacks(0, 30), 980, 1000);
    assert_in_range(count_rollbacks(20, 70), 980, 1000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_case_has_its_verdict),
        cmocka_unit_test(the_counts_of_all_proxies_add_up),
        cmocka_unit_test(chance_seldom_decides),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
