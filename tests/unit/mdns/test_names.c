/* Tests which mDNS names are published, and with which addresses. */
#include "tests/unit/desired_fixture.h"

#include <stdio.h>

#include "agent/core/status.h"
#include "agent/network/mdns/names.h"

#define ROUTE(name, spec)                                                                          \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: " name "}\nspec: {" spec         \
    ", service: {name: web}}\n"
#define ADDRESSES                                                                                                     \
    VIP("a-waits", "")                                                                                                \
    "---\n" VIP(                                                                                                      \
        "busy",                                                                                                       \
        "address: 10.0.0.210, ports: [{port: 80, address: 10.0.0.9}]") "---\n" VIP("front",                           \
                                                                                   "address: "                        \
                                                                                   "10.0.0.211") "---\n" VIP("other", \
                                                                                                             "address: 10.0.0.212")
#define WEB "---\n" WORKLOAD_HEAD("web") "  command: [web]\n  ports: [{name: http, port: 8000}]\n"
#define OFF                                                                                        \
    "---\n" WORKLOAD_HEAD("off") "  command: [off]\n  replicas: 0\n  ports: [{port: 8001}]\n"      \
                                 "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: "   \
                                 "off}\nspec: {hosts: [off.local], service: {name: off}}\n"

/* A VirtualIP from the pool has no address yet. */
static const struct addr *get_address(const void *context, const struct desired_vip *vip)
{
    (void)context;
    return &vip->address;
}

static struct desired *load_cluster(const char *routes)
{
    static char text[1 << 20];

    snprintf(text, sizeof text, "%s%s%s", ADDRESSES, WEB, routes);
    return accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/web/all.yaml", text)));
}

static void expect(const struct names_entry *entry, const char *name, const char *route,
                   const char *address)
{
    char text[ADDR_TEXT] = "";

    assert_string_equal(entry->name, name);
    assert_string_equal(entry->route != NULL ? entry->route->name : "", route);
    if (entry->address.family != 0)
        addr_format_ip(&entry->address, text);
    assert_string_equal(text, address);
}

static void local_names_have_the_address_of_their_route(void **state)
{
    struct desired *d = load_cluster(
        ROUTE("r1", "hosts: [web.local, www.example.org, local], virtualIP: other")
            ROUTE("r2", "hosts: [api.local]")
                ROUTE("r3", "hosts: [api.local, late.local], path: /v2, virtualIP: a-waits") OFF);
    size_t count, left_out;
    struct names_entry *list = names_list(d, NULL, get_address, NULL, &count, &left_out);

    (void)state;
    assert_int_equal(count, 3);
    assert_int_equal(left_out, 0);
    /* the first VirtualIP with an address; r2 wins over r3 */
    expect(&list[0], "api.local", "r2", "10.0.0.211");
    expect(&list[1], "late.local", "r3", "");
    expect(&list[2], "web.local", "r1", "10.0.0.212");
    free(list);
    desired_free(d);
}

#define PUBLISHER(name, replicas, port)                                                            \
    "---\n" WORKLOAD_HEAD(name) "  image: example.org/dns@sha256:"                                 \
                                "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef" \
                                "\n  replicas: " replicas "\n  publishedPorts: ['" port "']\n"

static void an_app_with_a_published_port_has_its_name(void **state)
{
    struct desired *d = accepted(
        FILES(FILE_OF("cluster.yaml", CLUSTER),
              FILE_OF("apps/dns/all.yaml", PUBLISHER("a", "1", "53/udp") PUBLISHER("b", "1", "54")),
              FILE_OF("apps/off/all.yaml", PUBLISHER("off", "0", "55")),
              FILE_OF("apps/web/all.yaml", ADDRESSES WEB ROUTE("r1", "hosts: [web.local]")),
              FILE_OF("apps/wiki/all.yaml", PUBLISHER("wiki", "1", "56")),
              FILE_OF("apps/www/all.yaml", ROUTE("r2", "hosts: [wiki.local], virtualIP: other"))));
    size_t count, left_out;
    struct names_entry *list = names_list(d, NULL, get_address, NULL, &count, &left_out);

    (void)state;
    assert_int_equal(count, 3);
    expect(&list[0], "dns.local", "", "10.0.0.211");
    assert_string_equal(list[0].publisher->name, "a");
    expect(&list[2], "wiki.local", "r2", "10.0.0.212");
    free(list);
    desired_free(d);
}

static void ingress_hosts_are_listed_unless_a_route_has_them(void **state)
{
    static const struct ingress_hosts hosts = {
        {"api.local=10.0.0.9 shop.local=10.0.0.9", "",
         "mail.local bad\nname.local x.local=nothing example.org *.local"}};
    struct desired *d = load_cluster(ROUTE("r", "hosts: [api.local]"));
    size_t count, left_out;
    struct names_entry *list = names_list(d, &hosts, get_address, NULL, &count, &left_out);

    (void)state;
    assert_int_equal(count, 3);
    expect(&list[0], "api.local", "r", "10.0.0.211");
    expect(&list[1], "mail.local", "", "10.0.0.211");
    expect(&list[2], "shop.local", "", "10.0.0.9");
    free(list);
    desired_free(d);
}

static void what_avahi_would_refuse_is_counted(void **state)
{
    static char routes[1 << 19];
    struct names_entry *list;
    struct desired *d;
    size_t used = 0, count, left_out;

    (void)state;
    for (int i = 0; i < 70; i++) {
        used +=
            (size_t)snprintf(routes + used, sizeof routes - used,
                             "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: r%d}\n"
                             "spec:\n  service: {name: web}\n  hosts:\n",
                             i);
        for (int k = 0; k < DESIRED_HOSTS_MAX; k++)
            used +=
                (size_t)snprintf(routes + used, sizeof routes - used, "  - n%d-%d.local\n", i, k);
    }
    d = load_cluster(routes);
    list = names_list(d, NULL, get_address, NULL, &count, &left_out);
    assert_int_equal(count, NAMES_MAX);
    assert_int_equal(left_out, 70 * DESIRED_HOSTS_MAX - NAMES_MAX);
    free(list);
    desired_free(d);
}

static void a_collision_names_a_member_that_runs_another_commit(void **state)
{
    static const char stranger[] = "another machine has this name";
    struct status_node nodes[] = {
        {.name = "pi1", .state = STATUS_ALIVE, .commit.commit = "new", .self = true},
        {.name = "pi2", .state = STATUS_ALIVE, .commit.commit = "old"},
        {.name = "witness", .state = STATUS_ALIVE}};
    const struct status status = {.nodes = nodes, .node_count = 3};
    char why[NAMES_REASON];

    (void)state;
    names_describe_collision(&status, why);
    assert_string_equal(why, "pi2 runs another commit, and may publish it with another address");
    nodes[1].state = STATUS_DEAD;
    names_describe_collision(&status, why);
    assert_string_equal(why, stranger);
    nodes[1].state = STATUS_ALIVE;
    nodes[1].commit = nodes[0].commit;
    names_describe_collision(&status, why);
    assert_string_equal(why, stranger);
    names_describe_collision(NULL, why);
    assert_string_equal(why, stranger);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(local_names_have_the_address_of_their_route),
        cmocka_unit_test(an_app_with_a_published_port_has_its_name),
        cmocka_unit_test(ingress_hosts_are_listed_unless_a_route_has_them),
        cmocka_unit_test(what_avahi_would_refuse_is_counted),
        cmocka_unit_test(a_collision_names_a_member_that_runs_another_commit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
