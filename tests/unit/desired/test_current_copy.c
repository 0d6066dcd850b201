/* The copies that a Workload gets, and its backup.failoverAfterSeconds. */
#include "agent/desired/versions.h"
#include "tests/unit/desired_fixture.h"

#define BARE WORKLOAD_HEAD("app") "  command: [x]\n"
#define APP(backup) BARE "  backup: {" backup "}\n"
#define DUMP "exec: {command: [x]}"
#define HOOK "{exec: {command: [x]}}"
#define PAIR                                                                                       \
    "  replicas: 2\n  ports: [{port: 5432}]\n  pair: {address: 10.0.0.211, follow: " HOOK          \
    ", pair: " HOOK ", alone: " HOOK ", keepsUp: " HOOK "}\n"
#define WRITES_ELSEWHERE "  securityContext: {writablePaths: [/srv/x]}\n"
#define KEEPS CLUSTER "  defaults: {data: keep}\n"
#define WORKER "---\n" WORKLOAD_HEAD("worker") "  command: [x]\n  dataFrom: app\n"
#define FAILOVER "failoverAfterSeconds: 60"
#define WITH_FAILOVER CLUSTER "  defaults: {singletonFailover: true}\n"

static int parse(const char *cluster, const char *text, struct desired **d, struct err *err)
{
    const struct desired_file files[] = {{"cluster.yaml", cluster, strlen(cluster)},
                                         {"apps/x/all.yaml", text, strlen(text)}};

    return desired_parse("0123", files, 2, d, NULL, err);
}

/* The result's pointers must not be followed. */
static struct desired_workload read_workload(const char *cluster, const char *text,
                                             const char *name)
{
    struct desired_workload w;
    struct desired *d;
    struct err err;

    if (parse(cluster, text, &d, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    w = *desired_workload(d, name);
    desired_free(d);
    return w;
}

static bool suits_0_7(const char *text)
{
    struct desired *d;
    struct err err;
    int rc;

    if (parse(WITH_FAILOVER, text, &d, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    rc = versions_check_downgrade(d, "0.7.0", &err);
    desired_free(d);
    return rc == ERR_NONE;
}

static void expect_refusal(const char *cluster, const char *text, const char *words)
{
    struct desired *d;
    struct err err;

    assert_int_equal(parse(cluster, text, &d, &err), ERR_INVALID);
    if (strstr(err.text, words) == NULL)
        fail_msg("%s", err.text);
}

static void kept_data_has_copies_unless_it_declines(void **state)
{
    static const struct {
        const char *text;
        bool has_backups, has_copy, is_copy_new;
    } cases[] = {
        {BARE, true, true, true},
        {BARE "  data: keep\n", true, true, true},
        {BARE "  data: auto\n", true, true, true},
        {BARE "  data: onceWritten\n", true, true, true},
        {BARE "  data: keep\n  replicas: 2\n", true, true, true},
        {BARE "  replicas: 2\n", true, true, true}, /* its first replica may have a claim */
        {BARE WORKER, true, true, true},
        {APP(""), true, true, true},
        {APP("stop: true"), true, true, true},
        {APP(DUMP), true, true, true},
        {APP("currentCopy: auto, stop: true"), true, true, true},
        {APP("currentCopy: auto"), true, true, false},
        {APP("currentCopy: always, stop: true"), true, true, false},
        {APP("currentCopy: never"), true, false, false},
        {BARE PAIR, true, false, false},
        {APP(DUMP ", currentCopy: auto") PAIR, true, false, false},
        {APP(DUMP) "  data: scratch\n", true, false, false},
        {APP("suspend: true"), false, false, false},
        {APP("currentCopy: always, suspend: true"), false, false, false},
        {BARE "  data: scratch\n", false, false, false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct desired_backup backup = read_workload(KEEPS, cases[i].text, "app").backup;

        if ((backup.schedule != NULL) != cases[i].has_backups ||
            backup.current != cases[i].has_copy ||
            backup.is_current_default != cases[i].is_copy_new)
            fail_msg("wrong copies for:\n%s", cases[i].text);
    }
    assert_null(read_workload(KEEPS, BARE WORKER, "worker").backup.schedule);
    assert_null(read_workload(KEEPS, APP(DUMP), "app-backup").backup.schedule);
    assert_null(
        read_workload(CLUSTER "  defaults: {data: scratch}\n", BARE, "app").backup.schedule);
}

/* Otherwise two releases would place one workload differently. */
static void the_default_keeps_no_further_folder(void **state)
{
    (void)state;
    assert_int_equal(read_workload(CLUSTER, BARE, "app").data, DESIRED_DATA_UNSET);
    assert_int_equal(read_workload(CLUSTER, APP(DUMP), "app").data, DESIRED_DATA_UNSET);
    assert_int_equal(read_workload(KEEPS, BARE, "app").data, DESIRED_DATA_ONCE_WRITTEN);
    assert_false(read_workload(KEEPS, BARE, "app").backup.before_update);
}

static void files_outside_the_folder_are_not_left_behind(void **state)
{
    (void)state;
    assert_false(read_workload(KEEPS, BARE, "app").backup.stays);
    assert_true(read_workload(KEEPS, BARE WRITES_ELSEWHERE, "app").backup.stays);
    assert_false(
        read_workload(KEEPS, APP("currentCopy: auto") WRITES_ELSEWHERE, "app").backup.stays);
}

static void a_failover_that_0_7_would_reject_waits_for_the_upgrade(void **state)
{
    (void)state;
    assert_true(suits_0_7(BARE));
    assert_true(suits_0_7(APP(FAILOVER ", currentCopy: auto")));
    assert_false(suits_0_7(APP(FAILOVER)));
    assert_false(suits_0_7(APP(FAILOVER ", currentCopy: auto, stop: true")));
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
    expect_refusal(WITH_FAILOVER, APP(FAILOVER ", currentCopy: never"), "remove currentCopy");
    expect_refusal(WITH_FAILOVER, APP(FAILOVER) PAIR, "its standby");
    expect_refusal(WITH_FAILOVER, APP(FAILOVER) "  replicas: 2\n", "one replica");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kept_data_has_copies_unless_it_declines),
        cmocka_unit_test(the_default_keeps_no_further_folder),
        cmocka_unit_test(files_outside_the_folder_are_not_left_behind),
        cmocka_unit_test(a_failover_that_0_7_would_reject_waits_for_the_upgrade),
        cmocka_unit_test(a_failover_puts_all_processes_under_one_lease),
        cmocka_unit_test(a_failover_that_could_not_work_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
