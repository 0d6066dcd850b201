/* When the status asks for alerts and for an off-site backup. */
#include "agent/desired/policy/precautions.h"
#include "tests/unit/desired_fixture.h"

#define SENDER(name, spec)                                                                         \
    "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: " name "}\n"                       \
    "spec: {command: [send], " spec "}\n"
#define CHANNEL "env: [{name: NTFY_URL, value: 'https://ntfy.example/a'}]"

static struct precautions find_missing(const char *cluster, const char *workload)
{
    struct desired *desired =
        accepted(FILES(FILE_OF("cluster.yaml", cluster), FILE_OF("apps/a/a.yaml", workload)));
    struct precautions missing = precautions_missing(desired);

    desired_free(desired);
    return missing;
}

static void only_a_running_sender_with_a_channel_counts(void **state)
{
    (void)state;
    assert_false(find_missing(CLUSTER, SENDER(ALERT_SENDER, CHANNEL)).alerts);
    assert_false(find_missing(CLUSTER, SENDER(ALERT_MANAGER, CHANNEL)).alerts);
    assert_true(find_missing(CLUSTER, SENDER(ALERT_MANAGER, "replicas: 1")).alerts);
    assert_true(find_missing(CLUSTER, SENDER(ALERT_SENDER, "replicas: 0, " CHANNEL)).alerts);
    assert_true(find_missing(CLUSTER, SENDER("shop", CHANNEL)).alerts);
}

static void each_is_declined_by_itself(void **state)
{
    const char *shop = SENDER("shop", "replicas: 1");
    struct precautions missing = find_missing(CLUSTER "  declined: {alerts: true}\n", shop);

    (void)state;
    assert_true(!missing.alerts && missing.offsite);
    missing = find_missing(CLUSTER "  declined: {offsite: true}\n", shop);
    assert_true(missing.alerts && !missing.offsite);
    missing = find_missing(CLUSTER "  declined: {alerts: true, offsite: true}\n", shop);
    assert_null(precautions_describe(missing));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_running_sender_with_a_channel_counts),
        cmocka_unit_test(each_is_declined_by_itself),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
