/* Which backend serves a port of a virtual IP. */
#include <stdio.h>

#include "agent/desired/diff.h"
#include "tests/unit/desired_fixture.h"

#define SERVER(name, port)                                                                         \
    "---\n" WORKLOAD_HEAD(                                                                         \
        name) "  command: [x]\n  listen: all\n  ports: [{name: http, port: " port "}]\n"
#define ROUTE(spec)                                                                                \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: site}\nspec: {hosts: "           \
    "[a.local], "                                                                                  \
    "service: {name: web}" spec "}\n"
#define ALL(text) FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/x/all.yaml", text))

static void ports_map_to_their_targets(void **state)
{
    struct desired *d = accepted(
        ALL(VIP("front", "ports: [{port: 80, workload: web, targetPort: 8000}, {port: 8080, "
                         "workload: web}, {port: 631, address: 10.0.0.7}, {port: 9100, address: "
                         "10.0.0.7, targetPort: 91}]") SERVER("web", "8000")));
    const struct desired_vip *vip = &d->vips[0];
    char text[ADDR_TEXT];

    (void)state;
    assert_int_equal(vip->port_count, 4);
    assert_string_equal(desired_vip_port(vip, 80, false)->workload, "web");
    assert_string_equal(desired_vip_port(vip, 80, false)->target, "http");
    assert_string_equal(desired_vip_port(vip, 8080, false)->target, "http");
    addr_format(&desired_vip_port(vip, 631, false)->address, text);
    assert_string_equal(text, "10.0.0.7:631");
    addr_format(&desired_vip_port(vip, 9100, false)->address, text);
    assert_string_equal(text, "10.0.0.7:91");
    assert_null(desired_vip_port(vip, 81, false));
    desired_free(d);
}

static void conflicting_ports_are_refused(void **state)
{
    (void)state;
    refused(ALL(VIP("front", "ports: [{port: 80, workload: web},\n {port: 80, address: 10.0.0.7}]")
                    SERVER("web", "8000")),
            "apps/x/all.yaml:5: spec.ports[1]: port 80 is used twice (apps/x/all.yaml:4): change "
            "one of them",
            NULL);
    refused(ALL(VIP("front", "ports: [{port: 80, address: 10.0.0.7}]") SERVER("web", "8000")
                    ROUTE(", virtualIP: front")),
            "apps/x/all.yaml:4: spec.ports: port 80 of front serves the hosts of the Route site "
            "(apps/x/all.yaml:16): use another port, or another VirtualIP for one of them",
            NULL);
    /* A Route without virtualIP is served wherever the port is free. */
    desired_free(accepted(ALL(VIP("front", "ports: [{port: 80, address: 10.0.0.7}]")
                                  SERVER("web", "8000") ROUTE(""))));
    refused(ALL(VIP("front", "ports: [{port: 80}]")),
            "apps/x/all.yaml:4: spec.ports[0]: expected exactly one of workload and address", NULL);
    refused(ALL(VIP("front", "ports: [{port: 80, workload: wep}]") SERVER("web", "8000")),
            "apps/x/all.yaml:4: spec.ports[0].targetPort: there is no workload \"wep\"; did you "
            "mean \"web\"?",
            NULL);
}

/* The warnings of an accepted push of @text. The caller frees them. */
static char *collect_warnings(const char *text)
{
    struct desired *d = accepted(ALL(text));
    struct err err;
    char *warnings;

    assert_int_equal(desired_admit(NULL, d, false, NULL, &warnings, NULL, &err), 0);
    desired_free(d);
    return warnings;
}

static void first_workload_gets_a_shared_port(void **state)
{
    static const char note[] =
        "apps/x/all.yaml:8: spec.ports: on virtual IPs, port 8000 routes to api "
        "(apps/x/all.yaml:16), which is first alphabetically. To expose web too, add to spec.ports "
        "of VirtualIP front: - {port: 8002, workload: web, targetPort: http}\n";
    char *warnings = collect_warnings(VIP("front", "") SERVER("web", "8000") SERVER("api", "8000")
                                          SERVER("x", "8001"));

    (void)state;
    assert_string_equal(warnings, note);
    free(warnings);
    /* There is no warning with the suggested line, with a Route, without an address, or with 0
     * replicas. */
    assert_null(
        collect_warnings(VIP("front", "ports: [{port: 8002, workload: web, targetPort: http}]")
                             SERVER("web", "8000") SERVER("api", "8000")));
    assert_null(
        collect_warnings(VIP("front", "") SERVER("web", "8000") SERVER("api", "8000") ROUTE("")));
    assert_null(collect_warnings("" SERVER("web", "8000") SERVER("api", "8000")));
    assert_null(collect_warnings(
        VIP("front", "") SERVER("web", "8000") "  replicas: 0\n" SERVER("api", "8000")));
}

static void a_changed_port_is_in_the_diff(void **state)
{
    struct desired *a = accepted(ALL(VIP("front", "") SERVER("web", "8000")));
    struct desired *b =
        accepted(ALL(VIP("front", "ports: [{port: 80, workload: web}]") SERVER("web", "8000")));
    char *diff = desired_diff(a, b);

    (void)state;
    assert_string_equal(diff, "~ VirtualIP front (ports)\n");
    free(diff);
    desired_free(a);
    desired_free(b);
}

#define LOCKED ROUTE(", allow: [10.0.0.0/8]")

static void access_policy_cannot_be_bypassed(void **state)
{
    char *warnings = collect_warnings(VIP("front", "") SERVER("web", "8000") SERVER("api", "8000")
                                          LOCKED); /* web's port is free for api */
    (void)state;

    assert_string_equal(
        warnings, "apps/x/all.yaml:24: spec: the Route site protects web (apps/x/all.yaml:8), so "
                  "its ports now accept only the cluster's nodes, and other clients must use "
                  "a.local. To open another of its ports, add it to spec.ports of a VirtualIP\n");
    free(warnings);
    refused(ALL(VIP("front", "ports: [{port: 81, workload: web}]") SERVER("web", "8000") LOCKED),
            "apps/x/all.yaml:4: spec.ports: port 81 of front routes to web and bypasses the access "
            "control of the Route site (apps/x/all.yaml:16): remove one of them",
            NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ports_map_to_their_targets),
        cmocka_unit_test(conflicting_ports_are_refused),
        cmocka_unit_test(first_workload_gets_a_shared_port),
        cmocka_unit_test(a_changed_port_is_in_the_diff),
        cmocka_unit_test(access_policy_cannot_be_bypassed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
