/* Tests the reverse proxy's plan and the generated HAProxy and nftables configuration. The real
 * HAProxy validates the configuration. */
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/network/proxy/plan/config.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/sys/os_child.h"
#include "tests/unit/desired_fixture.h"

#define HAPROXY_MS 60000
#define PORTS(name, replicas, ports, more)                                                         \
    WORKLOAD_HEAD(name)                                                                            \
    "  command: [x]\n  listen: all\n  replicas: " replicas "\n  ports: [" ports "]\n" more
#define PROBE "  readinessProbe: {httpGet: {path: /, port: http}}\n"
#define ROUTE(name, spec)                                                                          \
    "apiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: " name "}\nspec: {" spec "}\n"

static struct desired *desired;
static struct addr vips[DESIRED_VIPS_MAX];
static struct replica replicas[256];
static size_t replica_count;
static struct addr k3s, ingress;
static struct service_port service_gate;
static struct proxy_plan plan;
static struct proxy_slots slots;

static void load_files(const struct desired_file *files)
{
    desired = accepted(files);
    for (size_t i = 0; i < desired->vip_count; i++)
        vips[i] = (struct addr){.family = 4, .ip = {10, 77, 0, (uint8_t)(50 + i)}};
    replica_count = 0;
}

static void load_cluster(void)
{
    load_files(FILES(
        FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo")),
        FILE_OF("apps/edge/b.yaml", VIP("second", "mode: solo")),
        FILE_OF("apps/web/api.yaml", PORTS("api", "2", "{name: http, port: 5000}", PROBE)),
        FILE_OF("apps/web/b.yaml", PORTS("b-later", "1", "{name: http, port: 5000}", PROBE)),
        FILE_OF("apps/web/a.yaml", PORTS("a-off", "0", "{name: http, port: 5000}", PROBE)),
        FILE_OF("apps/web/mail.yaml",
                PORTS("mail", "1",
                      "{name: smtp, port: 25, proxyProtocol: true}, {name: any, port: 0}", "")),
        FILE_OF("apps/web/r1.yaml",
                ROUTE("r1", "hosts: [api.local, shop.local], service: {name: api}")),
        FILE_OF("apps/web/r2.yaml", ROUTE("r2", "hosts: [api.local], path: /mail, service: {name: "
                                                "mail, port: any}, virtualIP: second"))));
}

/* Adds a ready replica of @name on @node; node 1 is the local one. */
static void add_replica(const char *name, uint8_t node, uint16_t port, bool doubtful)
{
    const struct desired_workload *w = desired_workload(desired, name);
    struct replica *r = &replicas[replica_count++];

    assert_non_null(w);
    *r = (struct replica){.workload = w,
                          .address = {.family = 4, .ip = {10, 77, 0, (uint8_t)(10 + node)}},
                          .here = node == 1,
                          .doubtful = doubtful,
                          .port_count = 1};
    snprintf(r->ports[0].name, sizeof r->ports[0].name, "%s", w->ports[0].name);
    r->ports[0].port = port;
}

static void make_plan(const char *time)
{
    struct proxy_slots before = slots;

    proxy_plan_free(&plan);
    assert_int_equal(
        proxy_plan_make(&(struct proxy_view){desired, vips, replicas, replica_count, k3s, ingress,
                                             &service_gate, service_gate.name != NULL},
                        &plan),
        ERR_NONE);
    assert_int_equal(proxy_slots_make(&plan, before.count > 0 ? &before : NULL, time, &slots),
                     ERR_NONE);
    proxy_slots_free(&before);
}

static int tear_down(void **state)
{
    (void)state;
    proxy_plan_free(&plan);
    proxy_slots_free(&slots);
    desired_free(desired);
    desired = NULL;
    k3s = (struct addr){0};
    service_gate = (struct service_port){.name = NULL};
    return 0;
}

static const struct proxy_service *find_service(const char *address)
{
    struct addr at;

    assert_int_equal(addr_parse(address, 0, &at, NULL), ERR_NONE);
    for (size_t i = 0; i < plan.listener_count; i++)
        if (addr_equal(&plan.listeners[i].at, &at))
            return &plan.services[plan.listeners[i].service];
    return NULL;
}

static void write_files(const char *folder, const struct proxy_config *config)
{
    for (int i = 0; i < PROXY_FILES; i++) {
        char path[256];
        FILE *file;
        snprintf(path, sizeof path, "%s/%s", folder, proxy_file_name((enum proxy_file)i));
        file = fopen(path, "w");
        assert_non_null(file);
        assert_int_equal(fwrite(config->files[i].data, 1, config->files[i].size, file),
                         config->files[i].size);
        assert_int_equal(fclose(file), 0);
    }
}

static void run_program(const char *const argv[])
{
    struct err err = {0};

    if (child_call(argv, "", HAPROXY_MS, &err) != ERR_NONE)
        fail_msg("%s", err.text);
}

/* Validates the configuration and returns its structure hash. -dW turns warnings into errors. */
static uint64_t validate_config(void)
{
    char folder[] = "/tmp/covey-door-XXXXXX";
    struct proxy_config config;
    uint64_t structure;

    assert_int_equal(proxy_config_make(&plan, &slots, &config), ERR_NONE);
    structure = config.structure;
    assert_non_null(mkdtemp(folder));
    write_files(folder, &config);
    run_program(
        (const char *const[]){"haproxy", "-dW", "-c", "-C", folder, "-f", "haproxy.cfg", NULL});
    run_program((const char *const[]){"rm", "-r", folder, NULL});
    proxy_config_free(&config);
    return structure;
}

/* ---- the plan ---- */

static void test_every_address_answers_on_every_port(void **state)
{
    (void)state;
    load_cluster();
    add_replica("api", 2, 31000, false); /* a substitute port */
    make_plan("14:05");
    for (int i = 0; i < 2; i++) {
        const struct proxy_service *api =
            find_service(i == 0 ? "10.77.0.50:5000" : "10.77.0.51:5000");
        assert_non_null(api);
        assert_string_equal(api->name, "api.http"); /* the first enabled workload by name */
        assert_true(api->http);
        assert_int_equal(api->endpoint_count, 1);
        assert_int_equal(api->endpoints[0].address.port, 31000);
        assert_false(find_service(i == 0 ? "10.77.0.50:25" : "10.77.0.51:25")->http);
    }
    assert_int_equal(plan.listener_count, 4); /* "any" has no port of its own */
}

static void test_suspected_node_is_last_resort(void **state)
{
    (void)state;
    load_cluster();
    add_replica("api", 2, 5000, true);
    make_plan("14:05");
    assert_int_equal(find_service("10.77.0.50:5000")->endpoint_count, 1);
    add_replica("api", 3, 5000, false);
    make_plan("14:05");
    assert_int_equal(find_service("10.77.0.50:5000")->endpoint_count, 1);
    assert_int_equal(find_service("10.77.0.50:5000")->endpoints[0].address.ip[3], 13);
}

static void test_a_virtual_ip_names_its_ports(void **state)
{
    struct text script = {0};

    (void)state;
    load_files(
        FILES(FILE_OF("cluster.yaml", CLUSTER),
              FILE_OF("apps/edge/a.yaml",
                      VIP("front", "ports: [{port: 80, workload: api}, {port: 5000, address: "
                                   "192.168.1.5, targetPort: 9100}]")),
              FILE_OF("apps/edge/b.yaml", VIP("second", "mode: solo")),
              FILE_OF("apps/web/r.yaml", ROUTE("r", "hosts: [b.local], service: {name: b}")),
              FILE_OF("apps/web/b.yaml", PORTS("b", "1", "{name: http, port: 5001}", PROBE)),
              FILE_OF("apps/web/api.yaml", PORTS("api", "2", "{name: http, port: 5000}", PROBE))));
    add_replica("api", 2, 5000, false);
    make_plan("14:05");
    assert_string_equal(find_service("10.77.0.50:80")->name, "api.http");
    assert_string_equal(find_service("10.77.0.50:5000")->name, "outside-192.168.1.5-9100");
    assert_int_equal(find_service("10.77.0.50:5000")->endpoints[0].address.port, 9100);
    assert_string_equal(find_service("10.77.0.51:5000")->name,
                        "api.http"); /* as the workload declares */
    assert_null(find_service("10.77.0.51:80"));
    proxy_rules(&plan, &script);
    assert_non_null(strstr(script.data, "10.77.0.50 . 5000 : goto to_tcp"));
    assert_non_null(strstr(script.data, "10.77.0.51 . 80 : goto to_names"));
    text_free(&script);
    validate_config();
}

/* A Service of type LoadBalancer has its own address, independent of the virtual addresses. */
static void test_services_route_to_pods(void **state)
{
    const struct addr pod = {.family = 4, .ip = {10, 42, 1, 7}, .port = 8080};
    const struct proxy_service *service;
    struct text script = {0};
    uint64_t structure;
    (void)state;

    load_cluster();
    add_replica("api", 1, 5000, false);
    service_gate = (struct service_port){.name = "web/site",
                                         .at = {.family = 4, .ip = {10, 77, 0, 60}, .port = 80},
                                         .pod_count = 2,
                                         .pods = {{pod, "pi2"}, {pod, "pi1"}}};
    service_gate.pods[1].address.ip[2] = 0;
    make_plan("12:00");
    service = find_service("10.77.0.60:80");
    assert_string_equal(service->name, "web.site.80");
    assert_string_equal(service->k3s, "web/site");
    assert_int_equal(service->endpoint_count, 2);
    assert_null(find_service("10.77.0.60:5000"));
    proxy_rules(&plan, &script);
    assert_non_null(strstr(script.data, "10.77.0.60 . 80 : goto to_tcp")); /* not to host names */
    text_free(&script);
    structure = validate_config();
    service_gate.pod_count = 1; /* a node has failed; this needs no reload */
    make_plan("12:01");
    assert_int_equal(validate_config(), structure);
    service_gate.pod_count = 0;
    make_plan("12:02");
    assert_int_equal(slots.rows[find_service("10.77.0.60:80") - plan.services].here[0].family, 0);
}

static void test_k3s_api_is_served(void **state)
{
    struct text script = {0};

    (void)state;
    load_files(
        FILES(FILE_OF("cluster.yaml", CLUSTER),
              FILE_OF("apps/edge/a.yaml", VIP("front", "ports: [{port: 6443, workload: api}]")),
              FILE_OF("apps/edge/b.yaml", VIP("second", "mode: solo")),
              FILE_OF("apps/web/api.yaml", PORTS("api", "1", "{port: 5000}", ""))));
    k3s = (struct addr){.family = 4, .ip = {10, 77, 0, 11}, .port = 6443};
    make_plan("14:05");
    /* as the VirtualIP specifies */
    assert_string_equal(find_service("10.77.0.50:6443")->name, "api.http");
    assert_string_equal(find_service("10.77.0.51:6443")->name, PROXY_K3S);
    assert_true(addr_equal(&find_service("10.77.0.51:6443")->endpoints[0].address, &k3s));
    assert_false(find_service("10.77.0.51:6443")->http);
    validate_config();
    ingress = k3s; /* host names without a Route go to the k3s ingress */
    ingress.port = 80;
    make_plan("14:05");
    validate_config();
    proxy_rules(&plan, &script);
    assert_non_null(strstr(script.data, "10.77.0.51 . 80 : goto to_names"));
    text_free(&script);
    service_gate =
        (struct service_port){.name = "kube-system/traefik",
                              .at = {.family = 4, .ip = {10, 77, 0, 60}, .port = 80},
                              .pod_count = 1,
                              .pods = {{{.family = 4, .ip = {10, 42, 1, 5}, .port = 8000}, "pi2"}}};
    make_plan("14:06");
    assert_string_equal(plan.services[2].name, PROXY_INGRESS);
    assert_int_equal(plan.services[2].endpoint_count, 1);
    assert_true(addr_equal(&plan.services[2].endpoints[0].address, &service_gate.pods[0].address));
    ingress.family = 0;
}

/* ---- server slots ---- */

static void expect_commands(const char *wanted)
{
    struct proxy_slots before;
    struct text commands = {0};

    assert_int_equal(proxy_slots_copy(&slots, &before), ERR_NONE);
    make_plan("14:05");
    text_put(&commands, "%s", "");
    proxy_slots_put_commands(&before, &slots, &commands);
    assert_string_equal(commands.data, wanted);
    text_free(&commands);
    proxy_slots_free(&before);
}

static void test_endpoints_keep_their_slots(void **state)
{
    (void)state;
    load_cluster();
    add_replica("api", 2, 5000, false);
    add_replica("api", 3, 5000, false);
    make_plan("14:05");
    expect_commands("");
    replicas[0].here = true; /* it moved from pi2 to this node */
    replicas[0].address.ip[3] = 11;
    expect_commands("set server api.http/h1 addr 10.77.0.11 port 5000\n"
                    "set server api.http/h1 state ready\n"
                    "set server api.http/t1 state maint\n");
    replica_count = 0; /* none is reported ready, so the previous endpoints stay */
    expect_commands("set map state.map api.http has\\ no\\ ready\\ replica\\ since\\ 14:05\n");
    add_replica("api", 3, 5000, false);
    expect_commands("set server api.http/h1 state maint\n"
                    "set map state.map api.http takes\\ no\\ requests\\ now\n");
}

/* Returns the row of the only service at @now_ms, with @unready as its replica if it is not NULL.
 */
static const struct proxy_row *hold_at(int64_t now_ms, const struct replica *unready)
{
    struct proxy_slots before;

    assert_int_equal(proxy_slots_copy(&slots, &before), ERR_NONE);
    make_plan("14:05");
    proxy_slots_free(&slots);
    plan.unready = unready;
    plan.unready_count = unready != NULL;
    assert_int_equal(proxy_slots_make(&plan, &before, "14:05", &slots), ERR_NONE);
    (void)proxy_slots_hold(&slots, &before, (mono_t){now_ms});
    proxy_slots_free(&before);
    return &slots.rows[0];
}

static void test_requests_wait_while_an_only_replica_restarts(void **state)
{
    struct proxied proxied = {0};
    struct replica other;
    struct addr endpoint;

    (void)state;
    load_files(FILES(
        FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo")),
        FILE_OF("apps/web/b.yaml", PORTS("b", "1", "{name: http, port: 5001}", PROBE))));
    assert_false(hold_at(1, NULL)->holds); /* it has never been ready */
    add_replica("b", 2, 5001, false);
    replicas[0].running = true;
    endpoint = hold_at(2, NULL)->remote[0];
    proxy_slots_list(&slots, &proxied);
    assert_true(proxied_has(proxied.bytes, proxied.size, &endpoint));
    replica_count = 0;
    assert_int_equal(hold_at(3, NULL)->remote[0].port, 5001);         /* its agent is away */
    assert_int_equal(hold_at(4, &replicas[0])->remote[0].port, 5001); /* and has adopted it */
    other = replicas[0];
    other.pid++;
    assert_true(hold_at(5, &other)->holds);
    assert_int_equal(slots.rows[0].remote[0].port, 0);
    validate_config();
    assert_true(hold_at(4 + PROXY_HOLD_MS, &other)->holds);
    assert_false(hold_at(5 + PROXY_HOLD_MS, &other)->holds);
}

static void test_a_silent_replica_is_checked_once_no_other_is_expected(void **state)
{
    (void)state;
    load_files(FILES(
        FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo")),
        FILE_OF("apps/web/b.yaml", PORTS("b", "1", "{name: http, port: 5001}", PROBE))));
    add_replica("b", 2, 5001, false);
    hold_at(1, NULL);
    replica_count = 0;
    assert_int_equal(hold_at(2, NULL)->last.port, 0);
    assert_int_equal(hold_at(1 + PROXY_HOLD_MS, NULL)->last.port, 0);
    assert_int_equal(hold_at(2 + PROXY_HOLD_MS, NULL)->last.port, 5001);
    validate_config();
    replica_count = 1;
    expect_commands("set server b.http/t1 addr 10.77.0.12 port 5001\n"
                    "set server b.http/t1 state ready\n"
                    "set server b.http/last state maint\n"
                    "set map state.map b.http takes\\ no\\ requests\\ now\n");
}

static void test_stable_addresses_need_no_virtual_ip(void **state)
{
    struct text rules = {0};

    (void)state;
    load_files(FILES(
        FILE_OF("cluster.yaml", CLUSTER "  defaults: {serviceAddress: Stable}\n"),
        FILE_OF("apps/web/a.yaml", PORTS("a", "1", "{name: http}, {name: smtp}", PROBE)),
        FILE_OF("apps/web/b.yaml",
                WORKLOAD_HEAD("b") "  command: [b, '${service:a/http}', '${service:a/smtp}']\n")));
    make_plan("14:05");
    assert_int_equal(plan.listener_count, 2);
    validate_config();
    proxy_rules(&plan, &rules);
    assert_int_equal(proxy_rules_count(rules.data), 0);
    text_free(&rules);
}

/* It may be a standby by now, which would answer reads with old data. */
static void test_a_former_primary_is_not_kept(void **state)
{
    (void)state;
    load_files(FILES(
        FILE_OF("cluster.yaml", CLUSTER),
        FILE_OF(
            "apps/db/db.yaml",
            WORKLOAD_HEAD(
                "db") "  command: [x]\n  replicas: 2\n  ports: [{name: sql, port: 5432}]\n"
                      "  pair: {follow: {exec: {command: [f]}}, pair: {exec: {command: [p]}},\n"
                      "    alone: {exec: {command: [a]}}, keepsUp: {exec: {command: [k]}}}\n")));
    add_replica("db", 1, 5432, false);
    make_plan("14:05");
    replica_count = 0;
    expect_commands("set server db.sql/h1 state maint\n"
                    "set map state.map db.sql has\\ no\\ ready\\ replica\\ since\\ 14:05\n");
}

/* The port that an idle service has kept may now belong to a protected workload. */
static void test_a_reused_port_is_not_kept(void **state)
{
    (void)state;
    load_cluster();
    add_replica("api", 2, 5000, false);
    make_plan("14:05");
    replica_count = 0;
    add_replica("mail", 2, 5000, false);
    make_plan("14:06");
    assert_int_equal(slots.rows[find_service("10.77.0.50:5000") - plan.services].remote[0].family,
                     0);
}

static void test_more_replicas_than_slots(void **state)
{
    struct addr removed[2 * PROXY_SLOTS_MAX];
    struct text commands = {0};

    (void)state;
    load_files(FILES(FILE_OF("cluster.yaml", CLUSTER),
                     FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo")),
                     FILE_OF("apps/web/api.yaml", PORTS("api", "200", "{port: 5000}", ""))));
    for (uint8_t i = 0; i < 200; i++)
        add_replica("api", (uint8_t)(i + 2), 5000, false);
    make_plan("14:05");
    assert_int_equal(slots.rows[0].slots, PROXY_SLOTS_MAX);
    for (int i = 0; i < PROXY_SLOTS_MAX; i++)
        assert_int_equal(slots.rows[0].remote[i].family, 4);
    assert_int_equal(
        proxy_slots_removed(&slots, &(struct proxy_slots){0}, removed, 2 * PROXY_SLOTS_MAX),
        PROXY_SLOTS_MAX);
    proxy_slots_put_commands(NULL, &slots, &commands);
    assert_non_null(strstr(commands.data, "/t128 state ready\n"));
    text_free(&commands);
}

/* ---- HAProxy configuration ---- */

static void test_haproxy_accepts_config(void **state)
{
    uint64_t before;

    (void)state;
    load_cluster();
    make_plan("14:05");
    before = validate_config();
    add_replica("api", 1, 5000, false);
    add_replica("mail", 2, 25, false);
    make_plan("14:06");
    assert_true(validate_config() == before); /* a change of readiness needs no reload */
    tear_down(NULL);
    load_files(FILES(FILE_OF("cluster.yaml", CLUSTER),
                     FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo")),
                     FILE_OF("apps/web/api.yaml", PORTS("api", "1", "{port: 5000}", ""))));
    make_plan("14:07"); /* TCP alone, no names */
    assert_true(validate_config() != before);
}

static void test_paths_match_whole_segments(void **state)
{
    struct proxy_config config;

    (void)state;
    load_cluster();
    make_plan("14:05");
    assert_int_equal(proxy_config_make(&plan, &slots, &config), ERR_NONE);
    assert_string_equal(config.files[PROXY_FILE_NAMES].data,
                        "10.77.0.51@api.local/ api.http|\n"
                        "10.77.0.51@api.local/mail/ mail.any|\n"
                        "api.local/ api.http|\n"
                        "shop.local/ api.http|\n");
    proxy_config_free(&config);
}

static void test_nftables_rules(void **state)
{
    struct text script = {0};

    (void)state;
    load_cluster();
    make_plan("14:05");
    proxy_rules(&plan, &script);
    assert_non_null(strstr(script.data, "10.77.0.51 . 25 : goto to_tcp"));
    assert_non_null(strstr(script.data, "10.77.0.51 . 5000 : goto to_http"));
    assert_non_null(strstr(script.data, "10.77.0.51 . 30683 : goto to_names"));
    text_free(&script);
    tear_down(NULL);
    load_files(FILES(FILE_OF("cluster.yaml", CLUSTER),
                     FILE_OF("apps/edge/a.yaml", VIP("front", "mode: solo"))));
    make_plan("14:05");
    proxy_rules(&plan, &script);
    assert_string_equal(script.data, "add table inet covey_door\ndelete table inet covey_door\n");
    text_free(&script);
}

/* ---- access policies ---- */

static void expect_users(const char *lines, const char *users, const char *error)
{
    struct proxy_policy *policy = calloc(1, sizeof *policy);
    struct err err = {0};

    assert_non_null(policy);
    assert_int_equal(proxy_policy_add_users(policy, lines, &err), error ? ERR_INVALID : ERR_NONE);
    assert_string_equal(policy->users.data != NULL ? policy->users.data : "", users);
    assert_string_equal(err.text, error != NULL ? error : "");
    proxy_policies_free(policy, 1);
}

static void test_users_that_haproxy_can_verify(void **state)
{
    static const char hash[] = "$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a";
    char lines[256], users[256];

    (void)state;
    snprintf(lines, sizeof lines, "# of ours\n\n#\rann@x.de:%s \r\nold:$apr1$x$y\n", hash);
    snprintf(users, sizeof users, "    user ann@x.de password %s\n", hash);
    expect_users(
        lines, users,
        "the password hash of old is neither bcrypt nor SHA-512: create it with htpasswd -B");
    snprintf(lines, sizeof lines, "ann:%s", hash);
    lines[strlen("ann:$2y$")] = '1'; /* 2^15 rounds would block all requests */
    expect_users(lines, "",
                 "the password hash of ann takes too long to verify: htpasswd -B -C 10, or less "
                 "than 10");
    expect_users("ann:$6$rounds=9999999$salt$0123456789", "",
                 "the password hash of ann takes too long to verify: at most 100000 rounds");
    expect_users("ann:$6$salt$0123456789 password\n", "",
                 "the password hash of ann is not in a format that htpasswd writes");
    expect_users("an n:x\n", "",
                 "a line is not NAME:HASH, with a name of at most 64 letters, digits and . _ @ -");
    expect_users("", "", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_silent_replica_is_checked_once_no_other_is_expected,
                                  tear_down),
        cmocka_unit_test_teardown(test_stable_addresses_need_no_virtual_ip, tear_down),
        cmocka_unit_test_teardown(test_every_address_answers_on_every_port, tear_down),
        cmocka_unit_test_teardown(test_a_virtual_ip_names_its_ports, tear_down),
        cmocka_unit_test_teardown(test_services_route_to_pods, tear_down),
        cmocka_unit_test_teardown(test_k3s_api_is_served, tear_down),
        cmocka_unit_test_teardown(test_suspected_node_is_last_resort, tear_down),
        cmocka_unit_test_teardown(test_endpoints_keep_their_slots, tear_down),
        cmocka_unit_test_teardown(test_requests_wait_while_an_only_replica_restarts, tear_down),
        cmocka_unit_test_teardown(test_a_former_primary_is_not_kept, tear_down),
        cmocka_unit_test_teardown(test_a_reused_port_is_not_kept, tear_down),
        cmocka_unit_test_teardown(test_more_replicas_than_slots, tear_down),
        cmocka_unit_test_teardown(test_haproxy_accepts_config, tear_down),
        cmocka_unit_test_teardown(test_paths_match_whole_segments, tear_down),
        cmocka_unit_test_teardown(test_nftables_rules, tear_down),
        cmocka_unit_test(test_users_that_haproxy_can_verify),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
