/* Which workloads start a new version before the old one stops. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/desired_fixture.h"

#define DEFAULT "  defaults: {data: keep, updateOrder: StartFirst}\n"
#define PORT "  ports: [{name: http, port: 8080}]\n"
#define NUMBER PORT "  data: scratch\n"
#define PLAIN "  command: [web]\n" PORT
#define SCRATCH PLAIN "  data: scratch\n"
#define ON_DISK SCRATCH "  securityContext: {writablePaths: [/media/usb]}\n"

static struct desired *parse(const char *cluster_lines, const char *spec)
{
    char cluster[256], workload[512];

    (void)snprintf(cluster, sizeof cluster, CLUSTER "%s", cluster_lines);
    (void)snprintf(workload, sizeof workload, WORKLOAD_HEAD("web") "%s", spec);
    return accepted(FILES(FILE_OF("cluster.yaml", cluster), FILE_OF("apps/x/all.yaml", workload)));
}

static void the_default_applies_where_two_processes_can_run(void **state)
{
    static const struct {
        enum desired_order order;
        const char *spec;
    } cases[] = {
        {DESIRED_ORDER_UNDECLARED, PLAIN},
        {DESIRED_ORDER_UNDECLARED, PLAIN "  replicas: 2\n"},
        {DESIRED_ORDER_UNDECLARED, ON_DISK},
        {DESIRED_ORDER_UNDECLARED, SCRATCH "  securityContext: {readOnlyRootFilesystem: false}\n"},
        {DESIRED_ORDER_UNDECLARED, SCRATCH "  securityContext: {privateTmp: false}\n"},
        {DESIRED_ORDER_START_FIRST, ON_DISK "  updateStrategy: {order: StartFirst}\n"},
        {DESIRED_ORDER_START_FIRST, SCRATCH},
        {DESIRED_ORDER_START_FIRST, "  command: [web, '18080']\n" NUMBER},
        {DESIRED_ORDER_START_FIRST, "  command: [sh, -c, 'web ${PORT:-8080}']\n" NUMBER},
        {DESIRED_ORDER_START_FIRST, "  command: [web, '${port:http}', db=8080]\n" NUMBER},
        {DESIRED_ORDER_START_FIRST,
         "  command: [web]\n  ports: [{protocol: UDP}]\n  data: scratch\n"},
        {DESIRED_ORDER_STOP_FIRST, "  command: [web]\n"},
        {DESIRED_ORDER_STOP_FIRST, "  command: [web, ':8080', SUPPORT]\n" NUMBER},
        {DESIRED_ORDER_STOP_FIRST, SCRATCH "  files: [{path: conf, content: 'listen 8080;'}]\n"},
        {DESIRED_ORDER_STOP_FIRST, "  command: [web]\n  ports: [{port: 53, protocol: UDP}]\n"},
        {DESIRED_ORDER_STOP_FIRST, SCRATCH "  singleton: true\n"},
        {DESIRED_ORDER_STOP_FIRST, PLAIN "  data: keep\n"},
        {DESIRED_ORDER_STOP_FIRST, PLAIN "  updateStrategy: {order: StopFirst}\n"},
        {DESIRED_ORDER_START_FIRST, PLAIN "  data: keep\n  updateStrategy: {order: StartFirst}\n"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct desired *desired = parse(DEFAULT, cases[i].spec);

        if (desired->workloads[0].order != cases[i].order || !desired->workloads[0].fail_early)
            fail_msg("the order is %d for:\n%s", (int)desired->workloads[0].order, cases[i].spec);
        desired_free(desired);
    }
}

static void setting_an_order_restarts_nothing(void **state)
{
    struct desired *before = parse("", PLAIN);
    struct desired *after = parse(DEFAULT, PLAIN "  updateStrategy: {order: StartFirst}\n");

    (void)state;
    assert_int_equal(before->workloads[0].order, DESIRED_ORDER_UNSET);
    assert_false(before->workloads[0].fail_early);
    assert_true(before->workloads[0].generation == after->workloads[0].generation);
    desired_free(before);
    desired_free(after);
}

static void a_push_names_the_line_that_lets_it_start_first(void **state)
{
    static const struct {
        const char *before, *after, *line;
    } cases[] = {
        {PLAIN, PLAIN "  args: [new]\n", "Add \"data: scratch\""},
        {SCRATCH, PLAIN, "Add \"data: scratch\""},
        {SCRATCH, ON_DISK, "Add \"updateStrategy: {order: StartFirst}\""},
        {PLAIN, PLAIN, NULL},
        {PLAIN, SCRATCH "  args: [new]\n", NULL},
        {PLAIN, PLAIN "  args: [new]\n  data: keep\n", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct desired *before = parse(DEFAULT, cases[i].before);
        struct desired *after = parse(DEFAULT, cases[i].after);
        char *warnings = NULL;
        struct err err;

        assert_int_equal(desired_admit(before, after, false, NULL, &warnings, NULL, &err), 0);
        if (cases[i].line != NULL ? warnings == NULL || strstr(warnings, cases[i].line) == NULL
                                  : warnings != NULL && strstr(warnings, "is stopped") != NULL)
            fail_msg("case %zu: %s", i, warnings != NULL ? warnings : "no warning");
        free(warnings);
        desired_free(before);
        desired_free(after);
    }
}

static void a_backup_before_updates_must_be_restorable(void **state)
{
    (void)state;
    refused(FILES(FILE_OF("apps/x/all.yaml", WORKLOAD_HEAD("web") PLAIN
                          "  backup: {beforeUpdate: true, exec: {command: [dump]}}\n")),
            "apps/x/all.yaml:7: spec.backup.beforeUpdate: a dump cannot be restored without "
            "backup.restore: add that",
            NULL);
}

static void a_singleton_cannot_start_first(void **state)
{
    (void)state;
    refused(FILES(FILE_OF("apps/x/all.yaml", WORKLOAD_HEAD("web") PLAIN
                          "  singleton: true\n  updateStrategy: {order: StartFirst}\n")),
            "apps/x/all.yaml:8: spec.updateStrategy.order: StartFirst briefly runs two processes, "
            "which a singleton does not allow",
            NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_default_applies_where_two_processes_can_run),
        cmocka_unit_test(setting_an_order_restarts_nothing),
        cmocka_unit_test(a_push_names_the_line_that_lets_it_start_first),
        cmocka_unit_test(a_backup_before_updates_must_be_restorable),
        cmocka_unit_test(a_singleton_cannot_start_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
