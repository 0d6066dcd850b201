/* Route, K3s, SealedSecret; files, variables and spread of workloads; what depends on what. */
#include "agent/desired/diff.h"
#include "tests/unit/desired_fixture.h"

#include <signal.h>
#include <stdio.h>

#define DOC(kind, name)                                                                            \
    "apiVersion: covey.dev/v1\nkind: " kind "\nmetadata: {name: " name "}\nspec:\n"
#define WEB WORKLOAD_HEAD("web") "  command: [web]\n  ports: [{name: http, port: 8000}]\n"

static void a_route_names_a_port_and_an_address(void **state)
{
    struct desired *d = accepted(FILES(
        FILE_OF("cluster.yaml", CLUSTER),
        FILE_OF("apps/web/all.yaml",
                WEB "---\n" VIP("front", "") "---\n" DOC(
                    "Route", "web") "  hosts: [web.local, www.local]\n  path: /app\n"
                                    "  service: {name: web, port: 8000}\n  virtualIP: front\n")));
    (void)state;

    assert_int_equal(d->route_count, 1);
    assert_string_equal(d->routes[0].hosts[1], "www.local");
    assert_null(d->routes[0].hosts[2]);
    assert_string_equal(d->routes[0].path, "/app");
    assert_string_equal(d->routes[0].workload, "web");
    assert_string_equal(d->routes[0].port, "http"); /* by its name, however it was written */
    assert_string_equal(d->routes[0].vip, "front");
    desired_free(d);
}

#define SEALED(name, data)                                                                         \
    DOC("SealedSecret", name)                                                                      \
    "  recipients: [{node: pi1, key: QUJD}]\n  encryptedData: {" data "}\n"
#define GUARDED(spec)                                                                              \
    WEB "---\n" DOC("Route",                                                                       \
                    "r") "  hosts: [a.local]\n  service: {name: web}\n" spec                       \
                         "---\n" SEALED("users", "htpasswd: QUJD, others: QUJD") "---\n" SEALED(   \
                             "cert", "tls.crt: QUJD, tls.key: QUJD")

#define ISSUED(host, tls)                                                                          \
    FILE_OF("apps/web/r.yaml",                                                                     \
            WEB "---\n" DOC("Route", "r") "  hosts: ['" host "']\n  service: {name: web}\n"        \
                                          "  tls: {" tls "}\n")
#define ACME(more)                                                                                 \
    FILE_OF("cluster.yaml",                                                                        \
            DOC("Cluster", "c") "  certificates: {acme: {email: ann@example.com" more "}}\n")

static void expect_refusal(const struct desired_file *files, const char *words)
{
    struct desired *d = NULL;
    struct err err;

    assert_int_equal(parse_files(files, &d, NULL, &err), ERR_INVALID);
    if (strstr(err.text, words) == NULL)
        fail_msg("%s", err.text);
}

static void an_issuer_must_be_able_to_sign_the_hosts(void **state)
{
    (void)state;
    desired_free(accepted(FILES(ISSUED("*.a.home.arpa", "issuer: cluster"))));
    desired_free(accepted(FILES(ACME(""), ISSUED("a.example.com", "issuer: acme"))));
    expect_refusal(FILES(ISSUED("a.lan", "")), "expected one of issuer: cluster");
    expect_refusal(FILES(ISSUED("a.lan", "issuer: cluster, secret: a")), "expected one of");
    expect_refusal(FILES(ISSUED("a.milan", "issuer: cluster")), "cannot sign a.milan");
    expect_refusal(FILES(ISSUED("*.lan", "issuer: cluster")), "such as *.apps.lan");
    expect_refusal(FILES(ISSUED("a.example.com", "issuer: acme")), "acme needs an account");
    expect_refusal(FILES(ACME(""), ISSUED("a.local", "issuer: acme")), "only public names");
    expect_refusal(FILES(ACME(""), ISSUED("*.example.com", "issuer: acme")), "DNS-01");
    expect_refusal(FILES(ACME(", dns: {provider: exec, secret: dns}")), "no SealedSecret dns");
    expect_refusal(FILES(ACME(", server: 'http://ca.lan/'")), "https://");
}

static void a_route_says_whom_it_lets_in(void **state)
{
    struct desired *d = accepted(FILES(FILE_OF(
        "apps/web/r.yaml", GUARDED("  auth: {secret: users}\n  allow: [192.168.7.9/22, 10.0.0.1]\n"
                                   "  requestsPerSecond: 5\n  tls: {secret: cert}\n"))));
    const struct desired_route *r = &d->routes[0];
    char text[ADDR_TEXT];
    (void)state;

    assert_string_equal(r->users, "${secret:users/htpasswd}");
    assert_string_equal(r->certificate, "${secret:cert/tls.crt}\n${secret:cert/tls.key}\n");
    assert_int_equal(r->rate, 5);
    assert_int_equal(r->allow_count, 2);
    addr_format_ip(&r->allow[0].address, text);
    assert_string_equal(text, "192.168.4.0");
    assert_int_equal(r->allow[0].prefix, 22);
    assert_int_equal(r->allow[1].prefix, 32);
    desired_free(d);
    refused(FILES(FILE_OF("apps/web/r.yaml", GUARDED("  auth: {secret: users, key: other}\n"))),
            "apps/web/r.yaml:14: spec.auth.key: the SealedSecret users has no value \"other\" "
            "(apps/web/r.yaml:18)",
            NULL);
    refused(FILES(FILE_OF("apps/web/r.yaml", GUARDED("  tls: {secret: users}\n"))),
            "apps/web/r.yaml:14: spec.tls.secret: the SealedSecret users has no value \"tls.crt\" "
            "(apps/web/r.yaml:18)",
            "apps/web/r.yaml:14: spec.tls.secret: the SealedSecret users has no value \"tls.key\" "
            "(apps/web/r.yaml:18)\n");
    refused(FILES(FILE_OF("apps/web/r.yaml", GUARDED("  allow: [192.168.7.9/33]\n"))),
            "apps/web/r.yaml:14: spec.allow[0]: \"192.168.7.9/33\" is not valid here; expected an "
            "IPv4 network such as 192.168.1.0/24, or one address",
            NULL);
}

static void routes_are_checked(void **state)
{
    (void)state;

    refused(
        FILES(FILE_OF("apps/web/r.yaml", WEB "---\n" DOC("Route", "r") "  hosts: [a.local]\n"
                                                                       "  service: {name: wep}\n")),
        "apps/web/r.yaml:13: spec.service.name: there is no workload \"wep\"; did you mean "
        "\"web\"?",
        NULL);
    refused(FILES(FILE_OF("apps/web/r.yaml",
                          WEB "---\n" DOC("Route", "r") "  hosts: [a.local]\n"
                                                        "  service: {name: web, port: metrics}\n")),
            "apps/web/r.yaml:13: spec.service.port: the workload web has no port \"metrics\"; it "
            "has http (apps/web/r.yaml:3)",
            NULL);
    refused(FILES(FILE_OF(
                "apps/web/r.yaml", WEB
                "---\n" DOC("Route",
                            "r") "  hosts: [a.local]\n"
                                 "  service: {name: web}\n---\n" DOC(
                                     "Route",
                                     "s") "  hosts: [b.local, a.local]\n  service: {name: web}\n")),
            "apps/web/r.yaml:17: spec.hosts: the Routes s and r (apps/web/r.yaml:10) cannot have "
            "the same host and path: a.local/",
            NULL);
    refused(
        FILES(FILE_OF("apps/web/r.yaml", WEB "---\n" DOC("Route", "r") "  hosts: [A.local]\n"
                                                                       "  service: {name: web}\n")),
        "apps/web/r.yaml:12: spec.hosts[0]: \"A.local\" is not valid here; expected a host name in "
        "lower case, such as grafana.local",
        NULL);
}

static void files_hold_variables_and_references(void **state)
{
    struct desired *d = accepted(FILES(
        FILE_OF("cluster.yaml", CLUSTER "  variables: {LEVEL: info, ZONE: home}\n"),
        FILE_OF("apps/web/files/app.conf", "level=${var:LEVEL} ${HOME}\n"),
        FILE_OF("apps/web/files/raw.json", "{\"x\": \"${node:regex}\"}\n"),
        FILE_OF(
            "apps/web/w.yaml",
            WEB "---\n" WORKLOAD_HEAD(
                "api") "  command: [api, '--config=${file:etc/app.conf}', '--zone=${var:ZONE}']\n"
                       "  variables: {LEVEL: debug}\n"
                       "  env: [{name: WEB, value: 'http://${service:web/http}/${var:ZONE}'}]\n"
                       "  reloadSignal: SIGUSR1\n"
                       "  files:\n"
                       "    - {path: etc/app.conf, source: app.conf, onChange: Signal}\n"
                       "    - {path: raw.json, source: raw.json, template: false, mode: 0444}\n"
                       "    - path: up\n"
                       "      content: |\n"
                       "        ${service:web/http}\n")));
    const struct desired_workload *api = desired_workload(d, "api");
    (void)state;

    assert_string_equal(api->command[2], "--zone=home");
    assert_string_equal(api->command[1], "--config=${file:etc/app.conf}");
    assert_string_equal(api->env.pairs[0].value, "http://${service:web/http}/home");
    assert_int_equal(api->file_count, 3);
    assert_string_equal(api->files[0].text, "level=debug ${HOME}\n"); /* its own goes first */
    assert_int_equal(api->files[0].change, DESIRED_CHANGE_SIGNAL);
    assert_false(api->files[0].references);
    assert_int_equal(api->reload_signal, SIGUSR1);
    assert_int_equal(api->files[0].mode, 0440);
    assert_string_equal(api->files[1].text, "{\"x\": \"${node:regex}\"}\n");
    assert_int_equal(api->files[1].mode, 0444);
    assert_true(api->files[2].references);
    assert_true(api->references);
    desired_free(d);
}

/* The one error of a workload with @spec, which begins on line 5. */
static void spec_refused(const char *spec, const char *error)
{
    char text[1024];

    snprintf(text, sizeof text, WORKLOAD_HEAD("w") "%s", spec);
    refused(
        FILES(FILE_OF("cluster.yaml", CLUSTER "  variables: {LEVEL: info, LOOP: '${var:LEVEL}'}\n"),
              FILE_OF("apps/web/w.yaml", text)),
        error, NULL);
}

static void files_and_variables_are_checked(void **state)
{
    (void)state;

    spec_refused("  command: [w, '${var:LEVLE}']\n",
                 "apps/web/w.yaml:5: spec.command[1]: there is no variable LEVLE; did you mean "
                 "LEVEL?");
    spec_refused("  command: [w, '${var:LOOP}']\n",
                 "apps/web/w.yaml:5: spec.command[1]: the variable LEVEL is used in the value of "
                 "another variable");
    spec_refused("  command: [w]\n  files: [{path: a}]\n",
                 "apps/web/w.yaml:6: spec.files[0]: expected exactly one of content and source");
    spec_refused(
        "  command: [w]\n  files: [{path: a, source: b}]\n",
        "apps/web/w.yaml:6: spec.files[0].source: there is no file apps/web/files/b in the "
        "repository");
    spec_refused("  command: [w]\n  files: [{path: ../a, content: b}]\n",
                 "apps/web/w.yaml:6: spec.files[0].path: \"../a\" is not valid here; expected a "
                 "relative path without .., such as conf/app.ini");
    spec_refused("  command: [w]\n  files: [{path: a, content: b, mode: 0666}]\n",
                 "apps/web/w.yaml:6: spec.files[0].mode: \"0666\" is not valid here; expected "
                 "octal permissions that let only the owner write, such as 0440");
    spec_refused("  command: [w, '${file:b}']\n  files: [{path: a, content: b}]\n",
                 "apps/web/w.yaml:5: spec.command[1]: the workload has no file \"b\" in "
                 "spec.files");
    spec_refused("  command: [w]\n  env: [{name: A, value: '${secret:db/password}'}]\n",
                 "apps/web/w.yaml:6: spec.env[0].value: there is no SealedSecret \"db\" in this "
                 "repository");
}

#define SECRET(data)                                                                               \
    DOC("SealedSecret", "db")                                                                      \
    "  recipients: [{node: pi1, key: QUJD}]\n  encryptedData: {" data "}\n"

static void secrets_are_named_by_key(void **state)
{
    static const char user[] = WORKLOAD_HEAD("w") "  command: [w]\n"
                                                  "  env: [{name: A, value: '${secret:db/pw}'}]\n";
    struct desired *a = accepted(
        FILES(FILE_OF("apps/web/a.yaml", user), FILE_OF("apps/web/b.yaml", SECRET("pw: QUJD"))));
    struct desired *b = accepted(
        FILES(FILE_OF("apps/web/a.yaml", user), FILE_OF("apps/web/b.yaml", SECRET("pw: QUJE"))));
    char *diff = desired_diff(a, b);
    (void)state;

    assert_string_equal(desired_secret(a, "db")->recipients[0].node, "pi1");
    assert_null(desired_secret(a, "other"));
    assert_string_equal(a->workloads[0].env.pairs[0].value, "${secret:db/pw}");
    /* A rotated secret is a new generation of whoever uses it. */
    assert_true(a->workloads[0].generation != b->workloads[0].generation);
    assert_string_equal(diff, "~ SealedSecret db (encryptedData)\n");
    free(diff);
    desired_free(a);
    desired_free(b);
    refused(
        FILES(FILE_OF("apps/web/a.yaml", user), FILE_OF("apps/web/b.yaml", SECRET("other: QUJD"))),
        "apps/web/a.yaml:6: spec.env[0].value: the SealedSecret db has no value \"pw\" "
        "(apps/web/b.yaml:3)",
        NULL);
}

#define SECRET_TO(name, nodes, data)                                                               \
    DOC("SealedSecret", name)                                                                      \
    "  recipients: [" nodes "]\n  encryptedData: {" data "}\n"
#define PI1 "{node: pi1, key: QUJD}"
#define PI2 "{node: pi2, key: QUJD}"

static struct desired *with_secret(const char *spec, const char *secret)
{
    static char text[512];

    snprintf(text, sizeof text, "%s%s", WORKLOAD_HEAD("w") "  command: [w]\n", spec);
    return accepted(FILES(FILE_OF("apps/web/a.yaml", text), FILE_OF("apps/web/b.yaml", secret)));
}

/* What of a secret makes a difference to whom. */
static void a_secrets_change_reaches_its_users(void **state)
{
    static const char env[] = "  env: [{name: A, value: '${secret:db/pw}'}]\n";
    static const char file[] =
        "  files: [{path: a, content: '${secret:db/pw}', onChange: Signal}]\n";
    static const char *const secrets[] = {
        SECRET_TO("db", PI1, "pw: QUJD, other: QUJD"),
        SECRET_TO("db", PI1 ", " PI2, "pw: QUJD, other: QUJD"), /* another node */
        SECRET_TO("db", PI1, "pw: QUJD, other: QUJE"),          /* a value of no concern */
        SECRET_TO("db", PI1, "pw: QUJE, other: QUJD"),
    };
    (void)state;

    for (int signal = 0; signal <= 1; signal++) {
        struct desired *before = with_secret(signal ? file : env, secrets[0]);
        for (int i = 1; i < 4; i++) {
            struct desired *after = with_secret(signal ? file : env, secrets[i]);
            const struct desired_workload *a = before->workloads, *b = after->workloads;
            assert_int_equal(a->generation != b->generation, i == 3 && !signal);
            assert_int_equal(a->digest != b->digest, i == 3);
            desired_free(after);
        }
        desired_free(before);
    }
}

static void a_workload_runs_where_its_secrets_open(void **state)
{
    static const char both[] = "  env: [{name: A, value: '${secret:db/pw} ${secret:two/x}'}]\n";
    struct desired *d = with_secret(
        both, SECRET_TO("db", PI1 ", " PI2, "pw: QUJD") "---\n" SECRET_TO("two", PI2, "x: QUJD"));
    (void)state;

    assert_string_equal(d->workloads[0].sealed_for[0], "pi2");
    assert_null(d->workloads[0].sealed_for[1]);
    desired_free(d);
    d = with_secret("", SECRET_TO("db", PI1, "pw: QUJD"));
    assert_null(d->workloads[0].sealed_for);
    desired_free(d);
    refused(FILES(FILE_OF("apps/web/a.yaml",
                          WORKLOAD_HEAD("w") "  command: [w]\n"
                                             "  env: [{name: A, value: '${secret:db/pw}'}, "
                                             "{name: B, value: '${secret:two/x}'}]\n"),
                  FILE_OF("apps/web/b.yaml", SECRET_TO("db", PI1, "pw: QUJD") "---\n" SECRET_TO(
                                                 "two", PI2, "x: QUJD"))),
            "apps/web/a.yaml:6: spec.env[1].value: no node can decrypt both the secret two and "
            "this workload's other secrets: seal them for the same nodes",
            NULL);
}

static void k3s_is_there_once(void **state)
{
    static const char k3s[] = DOC("K3s", "k") "  servers: [pi1]\n  disable: [traefik]\n";
    struct desired *d = accepted(FILES(FILE_OF("apps/k/a.yaml", k3s)));
    (void)state;

    assert_int_equal(d->k3s_count, 1);
    assert_string_equal(d->k3s[0].servers[0], "pi1");
    assert_string_equal(d->k3s[0].disable[0], "traefik");
    assert_int_equal(d->note_count, 0);
    desired_free(d);
    d = accepted(FILES(FILE_OF("apps/k/a.yaml", DOC("K3s", "k") "  servers: [pi1, pi2]\n")));
    assert_int_equal(d->note_count, 1);
    assert_non_null(strstr(d->notes[0].text, "apps/k/a.yaml:3: spec.servers: with two servers"));
    assert_false(d->notes[0].fault);
    desired_free(d);
    refused(FILES(FILE_OF("apps/k/a.yaml", k3s),
                  FILE_OF("apps/k/b.yaml", DOC("K3s", "l") "  servers: [pi1]\n")),
            "apps/k/b.yaml:2: kind: there is already a K3s (apps/k/a.yaml:3): remove one", NULL);
}

#define CONFIG_MAP(name, depends)                                                                  \
    "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: " name "\n"                               \
    "  annotations: {covey.dev/depends-on: '" depends "'}\n"

static void dependencies_cross_kinds(void **state)
{
    struct desired *d = accepted(FILES(
        FILE_OF("cluster.yaml", CLUSTER),
        FILE_OF("apps/web/a.yaml", WEB "---\n" VIP("front", "") "---\n" WORKLOAD_HEAD(
                                       "api") "  command: [api]\n"
                                              "  dependsOn: [web, VirtualIP/front, ConfigMap/b]\n"),
        FILE_OF("apps/web/b.yaml",
                CONFIG_MAP("a", "ConfigMap/b") "---\n" CONFIG_MAP("b", "web, VirtualIP/front"))));
    const struct desired_workload *api = desired_workload(d, "api");
    (void)state;

    assert_string_equal(api->depends_on[0], "web");
    assert_null(api->depends_on[1]);
    assert_string_equal(api->depends_objects[0], "VirtualIP/front");
    assert_string_equal(api->depends_objects[1], "ConfigMap/b");
    assert_string_equal(d->foreign[0].name, "b"); /* what it depends on goes first */
    assert_string_equal(d->foreign[1].name, "a");
    assert_string_equal(d->foreign[0].depends_on[1], "VirtualIP/front");
    desired_free(d);
}

static void cycles_across_kinds_are_refused(void **state)
{
    (void)state;

    refused(FILES(FILE_OF("apps/web/a.yaml",
                          WEB "  dependsOn: [Route/r]\n---\n" DOC(
                              "Route", "r") "  hosts: [a.local]\n  service: {name: web}\n")),
            "apps/web/a.yaml:7: spec.dependsOn: dependency cycle, so none of these could start: r "
            "-> web -> r; remove one of the dependencies",
            NULL);
    refused(
        FILES(FILE_OF("apps/web/a.yaml", WEB "  dependsOn: [ConfigMap/a]\n---\n" CONFIG_MAP(
                                             "a", "ConfigMap/b") "---\n" CONFIG_MAP("b", "web"))),
        "apps/web/a.yaml:7: spec.dependsOn: dependency cycle, so none of these could start: a -> b "
        "-> web -> a; remove one of the dependencies",
        NULL);
    refused(FILES(FILE_OF("apps/web/a.yaml", CONFIG_MAP("a", "") "  namespace: one\n"),
                  FILE_OF("apps/web/b.yaml", CONFIG_MAP("a", "ConfigMap/a") "  namespace: two\n")),
            "apps/web/b.yaml:5: metadata.annotations.covey.dev/depends-on: this leads to a "
            "dependency cycle, because a name stands for the objects of all namespaces; rename one "
            "of them, or remove the dependency",
            NULL);
    refused(FILES(FILE_OF("apps/web/a.yaml", WEB "  dependsOn: [VirtualIP/front]\n")),
            "apps/web/a.yaml:7: spec.dependsOn[0]: there is no VirtualIP \"front\" in this "
            "repository",
            NULL);
}

static void spread_and_sync_are_read(void **state)
{
    struct desired *d = accepted(FILES(
        FILE_OF("cluster.yaml", CLUSTER "  sync:\n    healthTimeoutSeconds: 30\n"
                                        "    rollback: false\n    canary: pi1\n    drift: warn\n"
                                        "    apps: [{name: web, drift: 'off'}, {name: api}]\n"),
        FILE_OF("apps/web/a.yaml",
                WEB "  topologySpreadConstraints:\n"
                    "    - {topologyKey: zone, maxSkew: 2}\n"
                    "    - {topologyKey: rack, whenUnsatisfiable: ScheduleAnyway}\n")));
    (void)state;

    assert_int_equal(d->sync.health_timeout_s, 30);
    assert_false(d->sync.rollback);
    assert_string_equal(d->sync.canary, "pi1");
    assert_int_equal(desired_drift(d, "web"), DESIRED_DRIFT_OFF);
    assert_int_equal(desired_drift(d, "api"), DESIRED_DRIFT_CORRECT);
    assert_int_equal(desired_drift(d, "else"), DESIRED_DRIFT_WARN);
    assert_int_equal(d->workloads[0].spread_count, 2);
    assert_int_equal(d->workloads[0].spread[0].max_skew, 2);
    assert_int_equal(d->workloads[0].spread[0].unsatisfiable, DESIRED_DO_NOT_SCHEDULE);
    assert_int_equal(d->workloads[0].spread[1].unsatisfiable, DESIRED_SCHEDULE_ANYWAY);
    desired_free(d);
    d = accepted(FILES(FILE_OF("cluster.yaml", CLUSTER)));
    assert_int_equal(d->sync.health_timeout_s, DESIRED_HEALTH_TIMEOUT_S);
    assert_true(d->sync.rollback);
    desired_free(d);
}

static void a_backup_is_a_cron_of_its_own(void **state)
{
    struct desired *d;
    const struct desired_workload *backup;
    (void)state;

    d = accepted(
        FILES(FILE_OF("apps/db/db.yaml",
                      WORKLOAD_HEAD("db") "  command: [db]\n"
                                          "  user: postgres\n"
                                          "  env: [{name: A, value: b}]\n"
                                          "  ports: [{name: db, port: 5432}]\n"
                                          "  backup:\n"
                                          "    exec: {command: [dump, '${service:db/db}']}\n")));
    assert_int_equal(d->workload_count, 2);
    backup = desired_workload(d, "db-backup");
    assert_true(backup->cron);
    assert_string_equal(backup->schedule.expression, "30 2 * * *");
    assert_string_equal(backup->command[0], "dump");
    assert_string_equal(backup->apart_from, "db");
    assert_string_equal(desired_map_get(&backup->env, "A"), "b");
    assert_null(backup->user);
    assert_int_equal(backup->port_count, 0);
    assert_string_equal(backup->depends_on[0], "db");
    desired_free(d);
}

#define DB(spec) FILES(FILE_OF("apps/db/db.yaml", WORKLOAD_HEAD("db") "  command: [db]\n" spec))

static void a_backup_without_exec_copies_a_kept_folder(void **state)
{
    struct desired *d = accepted(DB("  backup: {maxSize: 2Gi}\n"));
    (void)state;

    assert_int_equal(d->workload_count, 1);
    assert_int_equal(d->workloads[0].data, DESIRED_DATA_KEEP);
    assert_string_equal(d->workloads[0].backup.schedule, "@hourly");
    assert_int_equal(d->workloads[0].backup.keep, 24);
    assert_true(d->workloads[0].backup.max_bytes == UINT64_C(2) << 30);
    desired_free(d);
    refused(DB("  data: scratch\n  backup: {}\n"),
            "apps/db/db.yaml:6: spec.data: a scratch folder has no backups: remove this line or "
            "spec.backup",
            NULL);
    refused(DB("  backup: {stop: true, exec: {command: [dump]}}\n"),
            "apps/db/db.yaml:6: spec.backup.stop: exec dumps the running workload: remove either "
            "stop or exec",
            NULL);
    refused(DB("  backup: {restore: {exec: {command: ['${file:none}']}}}\n"),
            "apps/db/db.yaml:6: spec.backup.restore.exec.command[0]: the workload has no file "
            "\"none\" in spec.files",
            NULL);
}

static void many_backups_have_room(void **state)
{
    char text[4096] = "";
    struct desired *d;
    (void)state;

    for (int i = 0; i < 16; i++) {
        size_t used = strlen(text);
        snprintf(text + used, sizeof text - used,
                 WORKLOAD_HEAD("db%d") "  command: [db]\n"
                                       "  backup: {exec: {command: [dump]}}\n---\n",
                 i);
    }
    d = accepted(FILES(FILE_OF("apps/db/db.yaml", text)));
    assert_int_equal(d->workload_count, 32);
    desired_free(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_route_names_a_port_and_an_address),
        cmocka_unit_test(an_issuer_must_be_able_to_sign_the_hosts),
        cmocka_unit_test(a_route_says_whom_it_lets_in),
        cmocka_unit_test(routes_are_checked),
        cmocka_unit_test(files_hold_variables_and_references),
        cmocka_unit_test(files_and_variables_are_checked),
        cmocka_unit_test(secrets_are_named_by_key),
        cmocka_unit_test(a_secrets_change_reaches_its_users),
        cmocka_unit_test(a_workload_runs_where_its_secrets_open),
        cmocka_unit_test(a_backup_is_a_cron_of_its_own),
        cmocka_unit_test(a_backup_without_exec_copies_a_kept_folder),
        cmocka_unit_test(many_backups_have_room),
        cmocka_unit_test(k3s_is_there_once),
        cmocka_unit_test(dependencies_cross_kinds),
        cmocka_unit_test(cycles_across_kinds_are_refused),
        cmocka_unit_test(spread_and_sync_are_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
