/* Documents that still parse, but are rejected when a push introduces them. */
#include <stdio.h>

#include "proto/base/text.h"
#include "proto/lease/lease.h"
#include "tests/unit/desired_fixture.h"

#define WEB WORKLOAD_HEAD("web") "  command: [sleep, 1d]\n"
#define API WORKLOAD_HEAD("api") "  command: [sleep, 1d]\n"
#define DB WORKLOAD_HEAD("db") "  command: [sleep, 1d]\n"
#define OF(version, kind) "apiVersion: " version "\nkind: " kind "\nmetadata: {name: x}\n"

static const struct desired_network *here; /* NULL: not known */

/* Pushes @next on top of @before, which may be NULL. Returns the first error, or "". */
static const char *try_push(const struct desired_file *before, const struct desired_file *next,
                            bool emptied, char **warnings)
{
    static struct err err;
    int rc;
    struct desired *old = before != NULL ? accepted(before) : NULL;
    struct desired *new = accepted(next);

    err = (struct err){0};
    rc = desired_admit(old, new, emptied, here, warnings, NULL, &err);
    assert_int_equal(rc, err.code);
    desired_free(old);
    desired_free(new);
    return err.text;
}

static void assert_admitted(const struct desired_file *before, const struct desired_file *next)
{
    char *warnings;

    assert_string_equal(try_push(before, next, false, &warnings), "");
    free(warnings);
}

static void assert_rejected(const struct desired_file *before, const struct desired_file *next,
                            const char *words)
{
    char *warnings;
    const char *text = try_push(before, next, false, &warnings);

    if (strstr(text, words) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", text, words);
    free(warnings);
}

static void wrong_api_version_suggests_the_right_one(void **state)
{
    static const char *const wrong[] = {
        OF("covey.dev", "Workload"), OF("covey/v1", "Workload"),     OF("Covey.dev/v1", "Workload"),
        OF("v1", "Workload"),        OF("covy.dev/v1", "VirtualIP"), OF("apps/v1", "CronWorkload"),
        OF("covey.io/v1", "Worklod")};
    static const char *const others[] = {OF("v1", "Service"),
                                         OF("apps/v1", "Deployment"),
                                         OF("bitnami.com/v1alpha1", "SealedSecret"),
                                         OF("cluster.x-k8s.io/v1beta1", "Cluster"),
                                         OF("route.openshift.io/v1", "Route"),
                                         OF("core.dev/v1", "Thing")};
    (void)state;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_rejected(NULL, FILES(FILE_OF("apps/web/a.yaml", wrong[i])),
                        "is not Covey's, so this ");
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_admitted(NULL, FILES(FILE_OF("apps/web/a.yaml", others[i])));
    assert_rejected(NULL, FILES(FILE_OF("apps/web/a.yaml", wrong[0])), "expected covey.dev/v1");
}

static void previously_accepted_document_only_warns(void **state)
{
    const struct desired_file *before =
        FILES(FILE_OF("apps/web/a.yaml", OF("v1", "Workload")), FILE_OF("apps/web/b.yaml", WEB));
    char *warnings;
    (void)state;

    /* Elsewhere in the repository, beside a change. */
    assert_string_equal(try_push(before,
                                 FILES(FILE_OF("apps/new/a.yaml", "\n" OF("v1", "Workload")),
                                       FILE_OF("apps/web/b.yaml", WEB "  replicas: 2\n")),
                                 false, &warnings),
                        "");
    assert_string_equal(warnings, "apps/new/a.yaml:2: apiVersion: \"v1\" is not Covey's, so this "
                                  "Workload would not run; expected covey.dev/v1\n");
    free(warnings);
    assert_rejected(before,
                    FILES(FILE_OF("apps/web/a.yaml", OF("v1", "Workload") "spec: {}\n"),
                          FILE_OF("apps/web/b.yaml", WEB)),
                    "apps/web/a.yaml:1: ");
}

#define OWN(kind, spec) OF("covey.dev/v1", kind) "spec: {" spec "}\n---\n"
#define OTHER(kind) OF("example.org/v1", kind) "---\n"
#define PROGRAM(spec) OWN("Workload", "command: [x], ports: [{name: http}], " spec)
#define ROUTE(spec) OWN("Route", "hosts: [x.local], service: {name: x}, " spec)
#define SECRET OWN("SealedSecret", "recipients: [{node: pi1, key: QUJD}], encryptedData: {a: QUJD}")
#define ENV(value) WEB "  env: [{name: A, value: '" value "'}]\n"

/* Release 0.3 accepted all of these, so a cluster that has one must keep its commit. */
static void no_document_for_k3s_stands_in_for_one_of_covey(void **state)
{
    static const char *const cases[][2] = {
        {OTHER("SealedSecret") ENV("${secret:x/a}"),
         "apps/x/a.yaml:10: spec.env[0].value: the SealedSecret \"x\" (apps/x/a.yaml:1) is a "
         "document for k3s; expected one with apiVersion: covey.dev/v1"},
        {OTHER("SealedSecret") WEB "  envFrom: [{secretRef: {name: x}}]\n", "for k3s"},
        {OTHER("SealedSecret") PROGRAM("") ROUTE("auth: {secret: x}"), "for k3s"},
        {OTHER("SealedSecret") PROGRAM("") ROUTE("tls: {secret: x}"), "for k3s"},
        {OTHER("VirtualIP") PROGRAM("") ROUTE("virtualIP: x"), "for k3s"},
        {OTHER("Route") PROGRAM("dependsOn: [Route/x]"), "for k3s"},
        {OTHER("Deployment") PROGRAM("dependsOn: [Deployment/x]"), "for k3s"},
        {OTHER("Workload") ENV("${service:x/http}"), "for k3s"},
        {OTHER("Workload") ROUTE(""), "for k3s"},
        {OTHER("Workload") OWN("VirtualIP", "ports: [{port: 1, workload: x}]"), "for k3s"},
        {OTHER("CronWorkload") WEB "  dependsOn: [x]\n", "for k3s"},
        /* Covey's document exists too, and comes later. */
        {OTHER("SealedSecret") SECRET ENV("${secret:x/b}"), "has no value \"b\""},
        {OTHER("Workload") PROGRAM("") ENV("${service:x/ftp}"), "has no port \"ftp\""},
        {OTHER("Workload") PROGRAM("dependsOn: [web]") WEB "  dependsOn: [x]\n", "cycle"},
        {SECRET OTHER("SealedSecret") SECRET, "already exists"},
    };
    (void)state;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct desired_file *files =
            FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/x/a.yaml", cases[i][0]));

        assert_rejected(NULL, files, cases[i][1]);
        assert_admitted(files, files);
    }
    assert_admitted(
        NULL, FILES(FILE_OF("apps/x/a.yaml", OTHER("SealedSecret") SECRET ENV("${secret:x/a}"))));
    assert_admitted(NULL, FILES(FILE_OF("apps/x/a.yaml", OTHER("SealedSecret")),
                                FILE_OF("apps/x/b.yaml",
                                        "{apiVersion: v1, kind: Pod, metadata: {name: p, "
                                        "annotations: {covey.dev/depends-on: SealedSecret/x}}}")));
}

static void removing_everything_needs_allow_empty(void **state)
{
    const struct desired_file *one = FILES(FILE_OF("apps/web/a.yaml", WEB));
    const struct desired_file *two =
        FILES(FILE_OF("apps/web/a.yaml", WEB), FILE_OF("apps/web/b.yaml", API));
    const struct desired_file *none = FILES(FILE_OF("cluster.yaml", CLUSTER));
    char *warnings;
    (void)state;

    assert_rejected(one, none,
                    "this commit removes everything that runs (workloads and virtual IPs: 1): was "
                    "a folder moved");
    assert_rejected(two, FILES(FILE_OF("apps/web/a.yaml", DB)), "is it another repository?");
    assert_rejected(one, FILES(FILE_OF("readme.yaml", WEB)), "neither cluster.yaml nor a manifest");
    assert_rejected(NULL, FILES(FILE_OF("kubernetes/apps/web.yaml", WEB)), "is this the root of");
    assert_string_equal(try_push(two, none, true, &warnings), "");
    assert_admitted(two, one);
    assert_admitted(one, FILES(FILE_OF("apps/web/a.yaml", API))); /* another one */
    assert_admitted(one,
                    FILES(FILE_OF("apps/web/a.yaml", WEB "  replicas: 0\n"))); /* switched off */
    assert_admitted(FILES(FILE_OF("apps/web/a.yaml", WEB "  replicas: 0\n")), none);
    assert_admitted(none, none);
}

static void a_pool_of_another_network_is_refused(void **state)
{
    const struct desired_network home = {"wlan0", {.family = 4, .ip = {192, 168, 1, 11}}, 24, 0};
    const struct desired_file *pool = FILES(FILE_OF("cluster.yaml", CLUSTER));
    char *warnings;
    (void)state;

    assert_admitted(NULL, pool);
    here = &home;
    assert_rejected(NULL, pool,
                    "10.0.0.210 is not in the network of this node's wlan0 (192.168.1.11/24)");
    assert_string_equal(try_push(pool, pool, false, &warnings), "");
    assert_non_null(strstr(warnings, "10.0.0.210 is not in"));
    free(warnings);
    assert_admitted(NULL, FILES(FILE_OF("apps/web/a.yaml", WEB)));
    here = NULL;
}

/* ---- a repository made for Flux ---- */

#define NAMES(path)                                                                                \
    "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nspec: {path: " path "}\n"
#define POOL(spec) OF("metallb.io/v1beta1", "IPAddressPool") "spec: {" spec "}\n"
#define LOW POOL("addresses: [10.0.0.50-10.0.0.60]")
#define HIGH POOL("addresses: [10.0.0.70-10.0.0.80]")
#define LINE(name, rest)                                                                           \
    "{apiVersion: covey.dev/v1, kind: Cluster, metadata: {name: " name "}" rest "}"
#define TWO_CLUSTERS                                                                               \
    FILE_OF("clusters/a/all.yaml", NAMES("./infrastructure/a")),                                   \
        FILE_OF("clusters/b/all.yaml", NAMES("./infrastructure/b")),                               \
        FILE_OF("infrastructure/a/pool.yaml", LOW), FILE_OF("infrastructure/b/pool.yaml", HIGH)

static void flux_repository_only_needs_a_cluster_name(void **state)
{
    const struct desired_file *home =
        FILES(FILE_OF("clusters/home/all.yaml", NAMES("./clusters/home")));
    struct desired *desired = accepted(home);
    (void)state;

    assert_int_equal(desired->foreign_count, 1); /* it is reported as waiting for k3s */
    assert_string_equal(desired->foreign[0].name, "clusters/home");
    desired_free(desired);
    assert_admitted(NULL, home);
    assert_admitted(NULL, FILES(FILE_OF("kubernetes/flux/all.yaml", NAMES("./kubernetes/apps"))));
    assert_admitted(NULL, FILES(FILE_OF("apps/db/.sops.yaml", "creation_rules: []\n")));
    assert_rejected(NULL, FILES(TWO_CLUSTERS), "add a cluster.yaml with the line: " LINE("a", ""));
    assert_admitted(NULL, FILES(TWO_CLUSTERS, FILE_OF("cluster.yaml", LINE("a", ""))));
    assert_admitted(NULL,
                    FILES(TWO_CLUSTERS, FILE_OF("apps/web/a.yaml", WEB))); /* with a warning */
}

/* @range is "" if no pool is expected. @words is part of the expected warning, or "" for none. */
static void assert_pool(const struct desired_file *files, const char *range, const char *words)
{
    struct desired *desired = accepted(files);
    char first[ADDR_TEXT], last[ADDR_TEXT], text[2 * ADDR_TEXT] = "", *warnings;

    if (desired->pool_first.family != 0) {
        addr_format_ip(&desired->pool_first, first);
        addr_format_ip(&desired->pool_last, last);
        snprintf(text, sizeof text, "%s-%s", first, last);
    }
    assert_string_equal(text, range);
    assert_string_equal(try_push(NULL, files, false, &warnings), "");
    if (words[0] == '\0' ? warnings != NULL : warnings == NULL || strstr(warnings, words) == NULL)
        fail_msg("\"%s\" for \"%s\"", warnings != NULL ? warnings : "", words);
    free(warnings);
    desired_free(desired);
}

#define AT_LB(text) FILE_OF("apps/lb/pool.yaml", text)

static void metallb_pool_is_the_default(void **state)
{
    const struct desired_network home = {"wlan0", {.family = 4, .ip = {192, 168, 1, 11}}, 24, 0};
    (void)state;

    assert_pool(FILES(AT_LB(LOW), FILE_OF("apps/lb/a.yaml", OF("covey.dev/v1", "VirtualIP"))),
                "10.0.0.50-10.0.0.60", "");
    assert_pool(FILES(AT_LB(LOW), FILE_OF("cluster.yaml", LINE("a", ", spec: {pool: 10.0.0.9}"))),
                "10.0.0.9-10.0.0.9", "");
    assert_pool(FILES(TWO_CLUSTERS, FILE_OF("cluster.yaml", LINE("b", ""))), "10.0.0.70-10.0.0.80",
                "");
    assert_pool(FILES(AT_LB(POOL("addresses: ['fc00::/120', 10.0.0.240/28]"))),
                "10.0.0.240-10.0.0.254", "");
    assert_pool(FILES(AT_LB(POOL("addresses: [10.0.0.5 - 10.0.0.6, 10.0.0.9/32]"))),
                "10.0.0.5-10.0.0.6", "only this first range");
    assert_pool(FILES(AT_LB(POOL("autoAssign: false, addresses: [10.0.0.9/32]") "---\n" LOW)),
                "10.0.0.50-10.0.0.60", "");
    assert_pool(FILES(AT_LB(POOL("addresses: ['${RANGE}']"))), "",
                "pool.yaml:4: MetalLB's pool is not");
    assert_pool(FILES(AT_LB(LOW), FILE_OF("apps/lb/second.yaml", HIGH)), "",
                LINE("flock", ", spec: {pool: 10.0.0.50-10.0.0.60}"));
    assert_pool(
        FILES(AT_LB(LOW), FILE_OF("cluster.yaml", LINE("a", "")),
              FILE_OF("apps/lb/kustomization.yaml", "patches: [{target: {kind: IPAddressPool}}]")),
        "", "add to spec of cluster.yaml: pool: 10.0.0.50-10.0.0.60");
    assert_rejected(FILES(AT_LB(LOW)), FILES(FILE_OF("apps/web/a.yaml", WEB)),
                    "pool: 10.0.0.50-10.0.0.60");
    here = &home;
    assert_pool(FILES(AT_LB(LOW)), "10.0.0.50-10.0.0.60",
                "pool.yaml:4: 10.0.0.50 of MetalLB's pool is not");
    here = NULL;
}

static void replicas_beyond_capacity_are_refused(void **state)
{
    const struct desired_network home = {"wlan0", {.family = 4, .ip = {192, 168, 1, 11}}, 24, 1};
    const struct desired_file *few = FILES(FILE_OF("apps/web/a.yaml", WEB "  replicas: 192\n"));
    const struct desired_file *many = FILES(FILE_OF("apps/web/a.yaml", WEB "  replicas: 100\n"),
                                            FILE_OF("apps/web/b.yaml", API "  replicas: 93\n"));
    const struct desired_file *pinned = FILES(
        FILE_OF("apps/web/a.yaml", WEB "  replicas: 193\n  nodeSelector: {covey.dev/node: pi1}\n"));
    char *warnings;
    (void)state;

    assert_admitted(NULL, many); /* how many nodes there are is not known */
    assert_rejected(NULL, pinned,
                    "apps/web/a.yaml:3: 193 replicas are requested on pi1, 193 of them by web, and "
                    "a node runs at most 192");
    here = &home;
    assert_admitted(NULL, few);
    assert_rejected(few, many, "193 replicas are requested on one node, 100 of them by web");
    assert_string_equal(try_push(many, many, false, &warnings), ""); /* the count has not grown */
    assert_non_null(strstr(warnings, "193 replicas"));
    free(warnings);
    here = NULL;
}

/* @count documents of @kind; each "#" in @spec becomes the document's number. */
static char *repeat_document(const char *kind, const char *spec, unsigned count)
{
    struct text text = {0};

    text_put(&text, WEB "  ports: [{name: http, port: 5000}]\n  data: scratch\n");
    for (unsigned i = 0; i < count; i++) {
        text_put(&text, "---\napiVersion: covey.dev/v1\nkind: %s\nmetadata: {name: x%u}\nspec: {",
                 kind, i);
        for (const char *at = spec; *at != '\0'; at++)
            if (*at == '#')
                text_put(&text, "%u", i);
            else
                text_append(&text, at, 1);
        text_put(&text, "}\n");
    }
    return text_take(&text);
}

static void assert_limit(const char *kind, const char *spec, unsigned most, const char *words)
{
    char *fits = repeat_document(kind, spec, most), *over = repeat_document(kind, spec, most + 1);
    const struct desired_file within[] = {{"apps/web/a.yaml", fits, strlen(fits)}, {0}};
    const struct desired_file beyond[] = {{"apps/web/a.yaml", over, strlen(over)}, {0}};
    char *warnings;

    assert_admitted(NULL, within);
    assert_rejected(within, beyond, words);
    assert_string_equal(try_push(beyond, beyond, false, &warnings), ""); /* it was stored */
    assert_non_null(strstr(warnings, words));
    free(warnings);
    free(fits);
    free(over);
}

static void a_push_beyond_a_limit_is_refused(void **state)
{
    (void)state;
    assert_limit("Workload", "command: [a], singleton: true, nodeSelector: {a: b#}", LEASES_MAX,
                 "leases (one for each singleton");
    assert_limit("Workload", "command: [a], singleton: true", DESIRED_NODE_MAX,
                 "needs 193 singletons on each node, and the limit is 192");
    assert_limit("Workload", "command: [a], data: keep, replicas: 128", DESIRED_KEPT_MAX / 128,
                 "needs 1152 kept data folders");
    assert_limit("Route", "hosts: [a#.local, b#.local, c#.local, d#.local], service: {name: web}",
                 DESIRED_LOCAL_NAMES_MAX / 4, "needs 1004 host names");
}

static void unavailable_capability_is_refused(void **state)
{
    char unit[16384], line[256] = "", name[64];
    FILE *file = fopen(PROVISIONING "/systemd/agentd.service", "re");
    size_t size, count = 0;
    (void)state;

    assert_non_null(file);
    size = fread(unit, 1, sizeof unit - 1, file);
    unit[size] = '\0';
    fclose(file);
    assert_rejected(NULL,
                    FILES(FILE_OF("apps/web/a.yaml", WEB "  securityContext: {capabilities: {add: "
                                                         "[NET_RAW, SYS_TIME]}}\n")),
                    "apps/web/a.yaml:6: spec.securityContext.capabilities.add: agentd.service does "
                    "not allow SYS_TIME");
    /* Every capability that agentd.service grants. */
    for (const char *at = strstr(unit, "\nCapabilityBoundingSet="); at != NULL && *at != '\0';) {
        at += strcspn(at + 1, " =\n") + 1;
        if (*at == '\n')
            break;
        assert_int_equal(sscanf(at + 1, "%63[A-Z_]", name), 1);
        snprintf(line, sizeof line, "%s  securityContext: {capabilities: {add: [%s]}}\n", WEB,
                 name);
        assert_admitted(NULL, FILES(FILE_OF("apps/web/a.yaml", line)));
        count++;
    }
    assert_int_equal(count, 16);
}

static void ignored_documents_are_reported(void **state)
{
    static const char *const names[] = {"cluster.yml", "apps/web/api.YAML",
                                        "apps/web/shop.yaml.txt"};
    char *warnings;
    (void)state;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_rejected(NULL, FILES(FILE_OF("apps/web/a.yaml", WEB), FILE_OF(names[i], API)),
                        "is not read, although it contains a manifest");
    assert_string_equal(
        try_push(NULL,
                 FILES(FILE_OF("apps/web/a.yaml", WEB), FILE_OF("apps/web/b.yaml.bak", API),
                       FILE_OF("apps/web/notes.yaml.txt", "no document\n")),
                 false, &warnings),
        "");
    assert_string_equal(warnings, "apps/web/b.yaml.bak:1: b.yaml.bak is not read, although it "
                                  "contains a manifest: expected a name that ends in .yaml\n");
    free(warnings);
}

static void kustomize_folder_hides_no_document(void **state)
{
#define KUSTOMIZED(text)                                                                           \
    FILES(FILE_OF("apps/web/kustomization.yaml", "resources: [a.yaml]\n"),                         \
          FILE_OF("apps/web/a.yaml", text))
    (void)state;

    assert_rejected(NULL,
                    KUSTOMIZED("piVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: x}\n"),
                    "apps/web/a.yaml:1: piVersion: no such field");
    assert_rejected(NULL, KUSTOMIZED(OF("covey.dev", "Workload")), "expected covey.dev/v1");
    assert_admitted(
        NULL, KUSTOMIZED("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: a\n  annotations:\n"
                         "    covey.dev/depends-on: Deployment/b\n"));
    assert_admitted(NULL, KUSTOMIZED("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: covey}\n"));
}

static void a_folder_with_a_namespace_comes_first(void **state)
{
    struct desired *d = accepted(
        FILES(FILE_OF("apps/api/kustomization.yaml", "resources: [a.yaml]\n"),
              FILE_OF("apps/api/a.yaml", "apiVersion: v1\nkind: ConfigMap\n"),
              FILE_OF("apps/db/kustomization.yaml", "resources: [a.yaml]\n"),
              FILE_OF("apps/db/a.yaml", "apiVersion: v1\nkind: Namespace\nmetadata: {name: x}\n")));
    (void)state;

    assert_int_equal(d->foreign_count, 2);
    assert_string_equal(d->foreign[0].name, "apps/db");
    desired_free(d);
}

static void kubernetes_variables_are_warned_of(void **state)
{
    char *warnings;
    (void)state;

    assert_string_equal(
        try_push(
            NULL,
            FILES(FILE_OF("apps/web/a.yaml",
                          WORKLOAD_HEAD("web") "  command: [sh, -c, \"echo $(date) $(NAME)\"]\n"
                                               "  env: [{name: NAME, value: x}]\n")),
            false, &warnings),
        "");
    assert_non_null(strstr(warnings, "apps/web/a.yaml:5: spec.command[2]: \"$(NAME)\" is passed"));
    assert_null(strstr(warnings, "date"));
    free(warnings);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wrong_api_version_suggests_the_right_one),
        cmocka_unit_test(previously_accepted_document_only_warns),
        cmocka_unit_test(no_document_for_k3s_stands_in_for_one_of_covey),
        cmocka_unit_test(removing_everything_needs_allow_empty),
        cmocka_unit_test(a_pool_of_another_network_is_refused),
        cmocka_unit_test(flux_repository_only_needs_a_cluster_name),
        cmocka_unit_test(metallb_pool_is_the_default),
        cmocka_unit_test(replicas_beyond_capacity_are_refused),
        cmocka_unit_test(a_push_beyond_a_limit_is_refused),
        cmocka_unit_test(unavailable_capability_is_refused),
        cmocka_unit_test(ignored_documents_are_reported),
        cmocka_unit_test(kustomize_folder_hides_no_document),
        cmocka_unit_test(a_folder_with_a_namespace_comes_first),
        cmocka_unit_test(kubernetes_variables_are_warned_of),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
