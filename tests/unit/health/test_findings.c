/* The order and the limit of the list, and findings that the summary does not show. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "agent/core/health/findings.h"

static struct finding get_finding(const struct status *status, size_t at)
{
    struct findings findings;
    struct finding finding;

    findings_list(status, &findings);
    findings_get(&findings, at, &finding);
    return finding;
}

static void a_replaced_card_does_not_replace_the_others(void **state)
{
    struct status_node nodes[] = {{.name = "pi1", .system = {12, 32}},
                                  {.name = "pi2", .state = STATUS_DEAD}};
    struct status_trouble replaced = {"replaced", "pi1", .value.what = "it was replaced"};
    struct status status = {.nodes = nodes, .node_count = 2, .troubles = &replaced, .agreed = true};

    (void)state;
    assert_string_equal(get_finding(&status, 0).next.commands[0], "sudo agentctl node replace pi2");
    status.trouble_count = 1;
    assert_string_equal(get_finding(&status, 1).next.words, "Check the power and the WiFi of pi2.");
}

static void a_full_list_keeps_the_most_important_first(void **state)
{
    static struct status_trouble troubles[FINDINGS_MAX + 2];
    struct status_node nodes[] = {{.name = "pi1"}, {.name = "pi2", .deaf = true}};
    const struct status status = {.self_name = "pi1",
                                  .nodes = nodes,
                                  .node_count = 2,
                                  .troubles = troubles,
                                  .trouble_count = FINDINGS_MAX + 2,
                                  .agreed = true};

    (void)state;
    for (size_t i = 0; i < FINDINGS_MAX + 1; i++)
        troubles[i] = (struct status_trouble){"power", "pi1", .value.what = "undervoltage"};
    troubles[FINDINGS_MAX + 1] = (struct status_trouble){"network", "pi2", .value.what = "outside"};
    assert_string_equal(get_finding(&status, 0).condition->name, "PoolOutsideNetwork");
    assert_string_equal(get_finding(&status, 1).condition->name, "PiNotHeard");
    assert_string_equal(get_finding(&status, FINDINGS_MAX - 1).condition->name, "Undervoltage");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replaced_card_does_not_replace_the_others),
        cmocka_unit_test(a_full_list_keeps_the_most_important_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
