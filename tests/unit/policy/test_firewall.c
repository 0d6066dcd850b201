/* When another firewall counts as cutting containers off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/network/policy/firewall.h"

static bool is_blocked(struct firewall *firewall, int64_t ms, uint64_t entered, uint64_t passed)
{
    const struct firewall_count counts[POLICY_WAYS] = {[POLICY_INWARD] = {entered, passed}};

    return firewall_judge(firewall, (mono_t){ms}, counts) != NULL;
}

static void a_way_is_blocked_until_a_packet_passes(void **state)
{
    struct firewall firewall = {0};

    (void)state;
    assert_false(is_blocked(&firewall, 1, 9, 0)); /* an earlier agentd has seen these */
    assert_true(is_blocked(&firewall, 2, 10, 0));
    assert_true(is_blocked(&firewall, 3, 10, 0));
    assert_false(is_blocked(&firewall, 4, 12, 1));
    assert_false(is_blocked(&firewall, 5, 1, 1)); /* the table is new */
    assert_true(is_blocked(&firewall, 6, 2, 1));
    assert_false(is_blocked(&firewall, 6 + FIREWALL_MEMORY_MS, 2, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_way_is_blocked_until_a_packet_passes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
