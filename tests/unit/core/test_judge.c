/* What follows from the evidence about a commit (agent/core/commit/judge.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/commit/judge.h"

enum { READY = 1, BLOCKED = 2, WAITS = 4, UNTRIED = 8, FAILS = 16 };

static const struct {
    enum evidence_why first, second;
    unsigned expected;
} cases[] = {
    {WHY_READY, WHY_ELSEWHERE, READY},
    {WHY_READY, WHY_NODE_AWAY, READY},
    {WHY_READY, WHY_NODE_AWAITED, READY | UNTRIED},
    {WHY_READY, WHY_K3S_STARTING, WAITS},
    {WHY_READY, WHY_K3S_FAILED, 0},
    {WHY_READY, WHY_PROXY, 0},
    {WHY_READY, WHY_DEPENDENCY, BLOCKED},
    {WHY_K3S_STARTING, WHY_DEPENDENCY, BLOCKED},
    {WHY_K3S_FAILED, WHY_INSTALLING, WAITS},
    {WHY_READY, WHY_DEPENDENCY_INSTALLS, BLOCKED | WAITS},
    {WHY_DEPENDENCY, WHY_STARTING, 0},
    {WHY_INSTALLING, WHY_STARTING, 0},
    {WHY_BUILDING, WHY_STARTING, WAITS},
    {WHY_DEPENDENCY, WHY_EXITED, FAILS},
    {WHY_STARTING, WHY_BUILD_FAILED, FAILS},
};

static void the_order_of_the_items_does_not_matter(void **state)
{
    (void)state;
    for (size_t i = 0; i < 2 * (sizeof cases / sizeof cases[0]); i++) {
        struct evidence items[2];
        struct rollout_view view = {0};
        const struct evidence *cause;

        items[i % 2] = (struct evidence){.why = cases[i / 2].first, .at = {1000}};
        items[1 - i % 2] = (struct evidence){.why = cases[i / 2].second, .at = {1000}};
        cause = judge_evidence(items, 2, &view);
        assert_int_equal(view.ready * READY + view.blocked * BLOCKED + view.waits * WAITS +
                             view.untried * UNTRIED + (view.fails_at.ms != 0) * FAILS,
                         cases[i / 2].expected);
        assert_ptr_equal(cause, view.ready ? NULL : &items[1 - i % 2]);
    }
}

static void the_first_failure_is_the_cause(void **state)
{
    const struct evidence items[] = {{.why = WHY_EXITED, .at = {7000}},
                                     {.why = WHY_EXITED, .at = {5000}},
                                     {.why = WHY_BUILD_FAILED, .at = {6000}}};
    struct rollout_view view = {0};

    (void)state;
    assert_ptr_equal(judge_evidence(items, 3, &view), &items[1]);
    assert_int_equal(view.fails_at.ms, 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_of_the_items_does_not_matter),
        cmocka_unit_test(the_first_failure_is_the_cause),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
