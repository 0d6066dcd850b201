/* A Workload's backup.currentCopy and backup.failoverAfterSeconds. */
#include "tests/unit/desired_fixture.h"

#define APP(backup) WORKLOAD_HEAD("app") "  command: [x]\n  backup: {" backup "}\n"
#define WORKER "---\n" WORKLOAD_HEAD("worker") "  command: [x]\n  dataFrom: app\n"
#define FAILOVER "currentCopy: auto, failoverAfterSeconds: 60"
#define WITH_FAILOVER CLUSTER "  defaults: {singletonFailover: true}\n"

static int parse(const char *cluster, const char *text, struct desired **d, struct err *err)
{
    const struct desired_file files[] = {{"cluster.yaml", cluster, strlen(cluster)},
                                         {"apps/x/all.yaml", text, strlen(text)}};

    return desired_parse("0123", files, 2, d, NULL, err);
}

static bool has_copy(const char *text)
{
    struct desired *d;
    struct err err;
    bool is_copied;

    if (parse(CLUSTER, text, &d, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    is_copied = desired_workload(d, "app")->backup.current;
    desired_free(d);
    return is_copied;
}

static void expect_refusal(const char *cluster, const char *text, const char *words)
{
    struct desired *d;
    struct err err;

    assert_int_equal(parse(cluster, text, &d, &err), ERR_INVALID);
    if (strstr(err.text, words) == NULL)
        fail_msg("%s", err.text);
}

static void only_a_manifest_that_asks_gets_a_copy(void **state)
{
    (void)state;
    assert_false(has_copy(APP("")));
    assert_true(has_copy(APP("currentCopy: auto")));
    assert_false(has_copy(APP("currentCopy: auto, stop: true")));
    assert_false(has_copy(APP("currentCopy: auto, suspend: true")));
    assert_true(has_copy(APP("currentCopy: always, stop: true")));
}

static void a_failover_puts_all_processes_under_one_lease(void **state)
{
    struct desired *d;
    struct err err;

    (void)state;
    if (parse(WITH_FAILOVER, APP(FAILOVER) WORKER, &d, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    assert_true(desired_workload(d, "app")->singleton);
    assert_true(desired_workload(d, "worker")->shares_lease);
    desired_free(d);
}

static void a_failover_that_could_not_work_is_refused(void **state)
{
    (void)state;
    expect_refusal(CLUSTER, APP(FAILOVER), "singletonFailover: true");
    expect_refusal(WITH_FAILOVER, APP("failoverAfterSeconds: 60"), "add currentCopy: auto");
    expect_refusal(WITH_FAILOVER, APP(FAILOVER) "  replicas: 2\n", "one replica");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_manifest_that_asks_gets_a_copy),
        cmocka_unit_test(a_failover_puts_all_processes_under_one_lease),
        cmocka_unit_test(a_failover_that_could_not_work_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
