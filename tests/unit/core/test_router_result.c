/* When failed tests of the router count (agent/core/address/register.c). Once they do, two Pis that
 * are cut off from each other may both hold an address. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"

/* One of two voters, which holds an address, and whose router has passed before. */
static int set_up(void **state)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .now = {100000},
                                 .register_kept = true,
                                 .adopted = {.number = 2, .count = 2, .voters = {{11}, {12}}}};
    struct node *node;

    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    register_acquired(&node->addresses);
    *state = node;
    return 0;
}

static int tear_down(void **state)
{
    node_free(*state);
    return 0;
}

/* Ends the next test when it is due. Returns the result that the leases then use. */
static const char *end_test(struct node *node, bool passed)
{
    node->core.now = node->addresses.register_at;
    register_tested(&node->addresses, passed);
    return register_text(&node->addresses);
}

static void two_short_restarts_leave_the_router_as_tie_breaker(void **state)
{
    for (int i = 0; i < 2; i++) {
        assert_string_equal(end_test(*state, false), "kept");
        assert_string_equal(end_test(*state, false), "kept");
        assert_string_equal(end_test(*state, true), "kept");
    }
}

static void a_failure_counts_when_it_has_outlasted_any_lease(void **state)
{
    struct node *node = *state;
    mono_t second;

    end_test(node, false);
    assert_string_equal(end_test(node, false), "kept");
    second = node->core.now;
    assert_string_equal(end_test(node, false), "lost");
    assert_true(mono_diff(node->core.now, second) > LEASE_SILENCE_BOOT);
}

static void an_outage_that_cost_the_lease_does_not_count(void **state)
{
    struct node *node = *state;

    end_test(node, false);
    end_test(node, false);
    register_acquired(&node->addresses);
    assert_string_equal(end_test(node, false), "kept");
}

static void a_router_that_answers_again_is_tested_within_seconds(void **state)
{
    struct node *node = *state;
    mono_t usual;

    register_gateway(&node->addresses, false);
    for (int i = 0; i < 3; i++)
        end_test(node, false);
    usual = node->addresses.register_at;
    register_gateway(&node->addresses, true);
    assert_string_equal(register_text(&node->addresses), "lost");
    assert_true(mono_diff(node->addresses.register_at, node->core.now) < 10000);

    /* A router that has answered all the time keeps the usual interval. */
    node->addresses.register_at = usual;
    register_gateway(&node->addresses, true);
    assert_int_equal(mono_diff(node->addresses.register_at, usual), 0);
}

static void see_router(struct node *node, uint8_t last)
{
    const uint8_t mac[VALUE_MAC] = {2, 0, 0, 0, 0, last};

    (void)router_note(&node->addresses, mac);
}

/* The result of an earlier release is for the router that is seen first. */
static void a_result_holds_for_one_router(void **state)
{
    struct node *node = *state;

    see_router(node, 1);
    see_router(node, 1);
    assert_string_equal(register_text(&node->addresses), "kept");
    see_router(node, 2);
    assert_string_equal(register_text(&node->addresses), "untested");
    see_router(node, 1); /* the other Pi may have moved on meanwhile */
    assert_string_equal(register_text(&node->addresses), "untested");
    assert_string_equal(end_test(node, false), "untested");
    assert_string_equal(end_test(node, true), "kept");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_result_holds_for_one_router, set_up, tear_down),
        cmocka_unit_test_setup_teardown(two_short_restarts_leave_the_router_as_tie_breaker, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_failure_counts_when_it_has_outlasted_any_lease, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_outage_that_cost_the_lease_does_not_count, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_router_that_answers_again_is_tested_within_seconds,
                                        set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
