/* What a commit leaves open, and what a push says about it. */
#include "agent/desired/exposure.h"
#include "tests/unit/desired_fixture.h"

#define SERVER(name, port, more)                                                                   \
    WORKLOAD_HEAD(name) "  command: [x]\n  ports: [{name: http, port: " port "}]\n" more "---\n"
#define ROUTE(name, more)                                                                          \
    "apiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: " name "}\n"                          \
    "spec: {hosts: [" name ".local], service: {name: " name "}" more "}\n---\n"
#define TUNNEL(arguments) WORKLOAD_HEAD("t") "  command: [/bin/cloudflared, " arguments "]\n---\n"
#define USERS                                                                                      \
    "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: users}\n"                      \
    "spec: {recipients: [{node: pi1, key: QUJD}], encryptedData: {htpasswd: QUJD}}\n---\n"
#define PUBLIC_ROUTE                                                                               \
    "apiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: blog}\n"                              \
    "spec: {hosts: [blog.example.org], service: {name: blog}}\n"
#define ALLOW ", allow: [10.0.0.0/24]"
#define SITES                                                                                      \
    SERVER("shop", "8080", "  listen: cluster\n")                                                  \
    ROUTE("shop", "") SERVER("home", "8081", "") ROUTE("home", ALLOW)

static struct desired *commit_of(const char *documents)
{
    return accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", documents)));
}

static void add_line(void *context, const struct exposure *e)
{
    text_put(context, "%s%s %s %s\n", e->tunnel != NULL ? e->tunnel->name : "lan",
             e->possible ? "?" : "", e->at, e->workload);
}

static void expect_open(const char *documents, const char *expected)
{
    struct desired *desired = commit_of(documents);
    struct text lines = {0};

    exposure_visit(desired, add_line, &lines);
    assert_string_equal(lines.data != NULL ? lines.data : "", expected);
    text_free(&lines);
    desired_free(desired);
}

/* @words is NULL if the push must not warn. */
static void expect_warning(const char *before, const char *next, const char *words)
{
    struct desired *old = commit_of(before), *now = commit_of(next);
    struct err err = {0};
    char *warnings;

    assert_int_equal(desired_admit(old, now, true, NULL, &warnings, NULL, &err), ERR_NONE);
    if (words == NULL ? warnings != NULL : warnings == NULL || strstr(warnings, words) == NULL)
        fail_msg("the push says: %s", warnings != NULL ? warnings : "nothing");
    free(warnings);
    desired_free(old);
    desired_free(now);
}

static void the_lan_reaches_ports_and_routes(void **state)
{
    (void)state;
    expect_open(SERVER("a", "81", "") SERVER("b", "82", "  listen: local\n")
                    SERVER("c", "83", "  listen: cluster\n") SERVER("d", "84", "  replicas: 0\n"),
                "lan *:81 a\n");
    expect_open(
        SITES VIP("front", "ports: [{port: 9100, address: 10.0.0.5}]"),
        "lan http://home.local/ home\nlan http://shop.local/ shop\nlan front:9100 outside\n");
}

static void exempt_paths_and_udp_ports_are_open(void **state)
{
    (void)state;
    expect_open(SERVER("a", "81", "") ROUTE("a", ", auth: {secret: users, exemptPaths: [/api]}")
                    USERS TUNNEL("a.local"),
                "t http://a.local/api a\n");
    expect_open(WORKLOAD_HEAD("dns") "  command: [x]\n  ports: [{port: 53, protocol: UDP}]\n",
                "lan *:53/udp dns\n");
}

static void a_tunnel_reaches_what_it_names(void **state)
{
    (void)state;
    expect_open(SITES TUNNEL("'--http-host-header=Shop.local'"), "t http://shop.local/ shop\n");
    expect_open(SITES TUNNEL("home.local"), "");
    expect_open(SITES TUNNEL("'http://localhost:8081'"), "t *:8081 home\n");
    expect_open(SITES TUNNEL("'http://${service:home/http}'"), "t *:8081 home\n");
    expect_open(SITES TUNNEL("'http://localhost:8800'"), "t *:8800 agentd\n");
    expect_open(SITES TUNNEL("myhome.local, ':80811'"), "");
    /* One that names no host leads to the public names. */
    expect_open(SITES TUNNEL("run") SERVER("blog", "82", "  listen: cluster\n") PUBLIC_ROUTE,
                "t? http://blog.example.org/ blog\n");
}

static void a_push_warns_of_new_risks_only(void **state)
{
    static const char root[] = SERVER("a", "81", "  user: root\n");
    static const char front[] =
        SERVER("a", "81", "  env: [{name: API, value: '${service:b/http}'}]\n") ROUTE("a", ALLOW)
            SERVER("b", "82", "");

    (void)state;
    expect_warning(SITES, SITES TUNNEL("shop.local"), "the tunnel t opens http://shop.local/");
    expect_warning(SITES TUNNEL("shop.local"), TUNNEL("shop.local") SITES, NULL);
    expect_warning(SERVER("a", "81", ""), root, "apps/a/a.yaml:3: a now runs as root");
    expect_warning(SERVER("a", "81", "  user: root\n  replicas: 0\n"), root, "runs as root");
    expect_warning(root, SERVER("a", "82", "  user: root\n"), NULL);
    expect_warning("", front, "its backend b is open to everybody");
    expect_warning(front, front, NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lan_reaches_ports_and_routes),
        cmocka_unit_test(exempt_paths_and_udp_ports_are_open),
        cmocka_unit_test(a_tunnel_reaches_what_it_names),
        cmocka_unit_test(a_push_warns_of_new_risks_only),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
