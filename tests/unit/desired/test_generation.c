/* Generation hashes: those of released fields never change, and added fields cannot be forgotten.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/desired/diff.h"
#include "agent/desired/parse/build.h"
#include "tests/unit/desired_fixture.h"

#define HEAD(kind, name)                                                                           \
    "---\napiVersion: covey.dev/v1\nkind: " kind "\nmetadata: {name: " name "}\nspec:\n"
#define TIMES "initialDelaySeconds: 2, periodSeconds: 3, timeoutSeconds: 4, failureThreshold: 5"
#define PROCESS                                                                                    \
    "  command: [run, '${var:V}']\n"                                                               \
    "  args: [-v]\n"                                                                               \
    "  env: [{name: B, value: '${secret:keys/token}'}, {name: A, value: a}]\n"                     \
    "  variables: {V: v}\n"                                                                        \
    "  files:\n"                                                                                   \
    "  - {path: a, content: x, mode: '0400', template: false}\n"                                   \
    "  - {path: b, source: b.txt, onChange: Signal}\n"                                             \
    "  reloadSignal: SIGUSR1\n"                                                                    \
    "  workingDir: /srv\n"                                                                         \
    "  user: www-data\n"                                                                           \
    "  resources:\n"                                                                               \
    "    requests: {memory: 8Mi, cpu: 100m}\n"                                                     \
    "    limits: {memory: 32Mi, cpu: 500m, pids: 64, openFiles: 128}\n"                            \
    "  nodeSelector: {zone: a}\n"                                                                  \
    "  dependsOn: [plain]\n"                                                                       \
    "  terminationGracePeriodSeconds: 7\n"                                                         \
    "  stopSignal: SIGINT\n"                                                                       \
    "  oomScoreAdjust: -5\n"                                                                       \
    "  securityContext:\n"                                                                         \
    "    readOnlyRootFilesystem: false\n"                                                          \
    "    privateTmp: false\n"                                                                      \
    "    allowPrivilegeEscalation: true\n"                                                         \
    "    capabilities: {add: [NET_RAW]}\n"                                                         \
    "    seccompProfile: {type: Unconfined}\n"                                                     \
    "    writablePaths: [/data]\n"                                                                 \
    "  lifecycle:\n"                                                                               \
    "    preStart: {exec: {command: [before]}, timeoutSeconds: 8}\n"                               \
    "    postStop: {exec: {command: [after]}, timeoutSeconds: 9}\n"                                \
    "  logs: {maxSize: 16Mi, maxAgeSeconds: 60}\n"                                                 \
    "  restartPolicy: OnFailure\n"

/* Together, these use every field of release 0041352. */
static const char small[] = HEAD("Workload", "plain") "  command: [x]\n" HEAD(
    "Workload",
    "single") "  command: [x]\n  singleton: true\n" HEAD("SealedSecret",
                                                         "keys") "  recipients: [{node: pi1, key: "
                                                                 "AAAA}]\n  encryptedData: {token: "
                                                                 "BBBB}\n";
static const char web[] = HEAD("Workload", "web") PROCESS
    "  replicas: 3\n"
    "  topologySpreadConstraints:\n"
    "  - {topologyKey: zone, maxSkew: 2, whenUnsatisfiable: ScheduleAnyway}\n"
    "  listen: all\n"
    "  ports: [{name: http, port: 8080, proxyProtocol: true}]\n"
    "  startupProbe: {exec: {command: [check]}, " TIMES "}\n"
    "  readinessProbe: {httpGet: {path: /ready, port: http}, successThreshold: 2, " TIMES "}\n"
    "  livenessProbe: {tcpSocket: {port: http}, " TIMES "}\n"
    "  updateStrategy: {maxUnavailable: 2, handOver: true}\n"
    "  backup: {exec: {command: [dump]}, schedule: '0 1 * * *', timeZone: Europe/Berlin}\n";
static const char job[] = HEAD("CronWorkload", "job") PROCESS "  schedule: '*/5 * * * *'\n"
                                                              "  concurrencyPolicy: Replace\n"
                                                              "  startingDeadlineSeconds: 30\n"
                                                              "  suspend: true\n"
                                                              "  timeZone: Europe/Berlin\n"
                                                              "  retryLost: true\n"
                                                              "  historyLimit: 3\n";

static struct desired *parse_documents(void)
{
    return accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/x/small.yaml", small),
                          FILE_OF("apps/x/web.yaml", web), FILE_OF("apps/x/job.yaml", job),
                          FILE_OF("apps/x/files/b.txt", "b")));
}

/* Release 0041352 computed these. If one changes, an upgrade restarts the users' workloads. */
static void released_hashes_do_not_change(void **state)
{
    static const struct {
        const char *name;
        uint64_t generation, digest;
    } pinned[] = {
        {"job", UINT64_C(0xfdfe9505af84554e), UINT64_C(0x200c2fff4ffc5ae6)},
        {"plain", UINT64_C(0x3cca310ba96a2aad), UINT64_C(0xff39231b9eda76dc)},
        {"single", UINT64_C(0xbd3fd79a5591aefe), UINT64_C(0xb74917d860089915)},
        {"web", UINT64_C(0x0ded05cfe8e88073), UINT64_C(0x5b0dee480b229885)},
        {"web-backup", UINT64_C(0xb7a88c746a94774b), UINT64_C(0x14bcdadfb651b8cf)},
    };
    struct desired *desired = parse_documents();

    (void)state;
    assert_int_equal(desired->workload_count, sizeof pinned / sizeof pinned[0]);
    for (size_t i = 0; i < sizeof pinned / sizeof pinned[0]; i++) {
        const struct desired_workload *w = desired_workload(desired, pinned[i].name);

        if (w->generation != pinned[i].generation || w->digest != pinned[i].digest)
            fail_msg("%s: generation %" PRIx64 ", digest %" PRIx64, w->name, w->generation,
                     w->digest);
    }
    desired_free(desired);
}

/* The tables of a later release: new fields at the top and inside the released field "ports". */
struct later_port {
    const char *name, *protocol;
};

struct later_spec {
    uint32_t nice;
    bool pinned;
    struct schema_list ports;
};

static const struct schema_field port_fields[] = {
    {.name = "name", .type = SCHEMA_TEXT, .offset = offsetof(struct later_port, name)},
    {.name = "protocol",
     .type = SCHEMA_TEXT,
     .since = SCHEMA_CURRENT,
     .offset = offsetof(struct later_port, protocol)},
    {.name = NULL},
};
static const struct schema_table port_table = {.size = sizeof(struct later_port),
                                               .fields = port_fields};
static const struct schema_field later_fields[] = {
    {.name = "nice",
     .type = SCHEMA_INTEGER,
     .normal = 10,
     .since = SCHEMA_CURRENT,
     .offset = offsetof(struct later_spec, nice)},
    {.name = "pinned",
     .type = SCHEMA_BOOLEAN,
     .no_restart = true,
     .since = SCHEMA_CURRENT,
     .offset = offsetof(struct later_spec, pinned)},
    {.name = "ports",
     .type = SCHEMA_LIST,
     .table = &port_table,
     .offset = offsetof(struct later_spec, ports)},
    {.name = NULL},
};
static const struct schema_table later_table = {.size = sizeof(struct later_spec),
                                                .fields = later_fields};

static void check_added(const struct later_spec *spec, bool counts, bool restarts)
{
    assert_int_equal(schema_mix_added(1, &later_table, spec, false) != 1, counts);
    assert_int_equal(schema_mix_added(1, &later_table, spec, true) != 1, restarts);
}

static void added_field_counts_only_when_set(void **state)
{
    const struct later_port ports[] = {{"http", NULL}, {"dns", "UDP"}};

    (void)state;
    check_added(&(struct later_spec){.nice = 10, .ports = {ports, 1}}, false, false);
    check_added(&(struct later_spec){.nice = 0}, true, true);
    check_added(&(struct later_spec){.nice = 10, .pinned = true}, true, false);
    check_added(&(struct later_spec){.nice = 10, .ports = {ports, 2}}, true, true);
}

static struct desired *parse_spec(const char *spec)
{
    char text[1024];

    snprintf(text, sizeof text, HEAD("Workload", "w") "  {command: [x], %s}\n", spec);
    return accepted(FILES(FILE_OF("apps/x/w.yaml", text)));
}

static void diff_lists_changes_and_no_spellings(void **state)
{
    static const struct {
        const char *old, *new, *fields;
    } cases[] = {
        {"", "args: [a], ports: [{port: 80}], replicas: 2", "replicas, command, ports"},
        {"", "backup: {}", "backup"},
        {"backup: {}", "backup: {schedule: '@daily'}", "backup"},
        {"env: [{name: A, value: a}, {name: B}]", "env: [{name: A}, {name: B, value: a}]", "env"},
        {"variables: {V: a}, lifecycle: {preReload: {exec: {command: ['${var:V}']}}}",
         "variables: {V: b}, lifecycle: {preReload: {exec: {command: ['${var:V}']}}}", "lifecycle"},
        {"ports: [{port: 80}], livenessProbe: {httpGet: {}}",
         "ports: [{port: 80}], livenessProbe: {tcpSocket: {}}", "livenessProbe"},
        {"ports: [{port: 80}], livenessProbe: {httpGet: {}}",
         "ports: [{name: http, port: 80}], livenessProbe: {httpGet: {path: /, port: 80}}", NULL},
        {"", "variables: {V: a}, securityContext: {privateTmp: true}, stopSignal: TERM", NULL},
        {"resources: {limits: {memory: 1Gi}}", "resources: {limits: {memory: 1024Mi}}", NULL},
        {"env: [{name: A, value: a}, {name: B}]",
         "variables: {V: a}, env: [{name: B, value: ''}, {name: A, value: '${var:V}'}]", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct desired *a = parse_spec(cases[i].old), *b = parse_spec(cases[i].new);
        char *forward = desired_diff(a, b), *back = desired_diff(b, a), expected[128] = "";

        if (cases[i].fields != NULL)
            snprintf(expected, sizeof expected, "~ Workload w (%s)\n", cases[i].fields);
        assert_string_equal(forward, expected);
        assert_string_equal(back, expected);
        free(forward);
        free(back);
        desired_free(a);
        desired_free(b);
    }
}

/* The same holds for the fields that releases 0.2 and 0.3 have added. */
static void added_hashes_do_not_change(void **state)
{
    struct desired *desired = parse_spec(
        "data: keep, packages: [], requiredMounts: [/media/usb], updateStrategy: {order: "
        "StopFirst},"
        "ports: [{name: a, protocol: UDP}, {name: b, appProtocol: grpc}], backup: {stop: true, "
        "verify: {}, maxSize: 1Gi}, securityContext: {supplementalGroups: [dialout, video]}");

    (void)state;
    assert_int_equal(desired->workloads[0].generation, UINT64_C(0x141bead28015113d));
    assert_int_equal(desired->workloads[0].digest, UINT64_C(0xc8095ea96f537073));
    desired_free(desired);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(released_hashes_do_not_change),
        cmocka_unit_test(added_field_counts_only_when_set),
        cmocka_unit_test(added_hashes_do_not_change),
        cmocka_unit_test(diff_lists_changes_and_no_spellings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
