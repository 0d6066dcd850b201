/* The ways around an app's password, and the commits that are refused for them. */
#include "agent/desired/bypass.h"
#include "tests/unit/desired_fixture.h"

#define DIGEST "sha256:0000000000000000000000000000000000000000000000000000000000000000"
#define IMAGE(name, more)                                                                          \
    WORKLOAD_HEAD(name)                                                                            \
    "  image: docker.io/library/x:1@" DIGEST "\n  ports: [{name: http, port: 80}]\n" more "---\n"
#define SERVER(name, port, more)                                                                   \
    WORKLOAD_HEAD(name) "  command: [x]\n  ports: [{name: http, port: " port "}]\n" more "---\n"
#define ROUTE(name, workload, more)                                                                \
    "apiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: " name "}\n"                          \
    "spec: {hosts: [" name ".local], service: {name: " workload ", port: http}" more "}\n---\n"
#define USERS                                                                                      \
    "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: users}\n"                      \
    "spec: {recipients: [{node: pi1, key: QUJD}], encryptedData: {htpasswd: QUJD}}\n---\n"
#define GUARD(more) ROUTE("a", "a", ", auth: {secret: users}" more) USERS
#define PUBLISHES(ports) "  publishedPorts: [" ports "]\n"

static struct desired *commit_of(const char *documents)
{
    return accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", documents)));
}

/* @words is NULL if there must be no line. */
static void expect_lines(struct text *lines, const char *words)
{
    bool has_words = words != NULL && lines->size > 0 && strstr(lines->data, words) != NULL;

    if (words == NULL ? lines->size > 0 : !has_words)
        fail_msg("the ways are: %s", lines->size > 0 ? lines->data : "none");
    text_free(lines);
}

static void expect_way(const char *documents, const char *words)
{
    struct desired *desired = commit_of(documents);
    struct text lines = {0};

    bypass_list(desired, "a", true, &lines);
    expect_lines(&lines, words);
    desired_free(desired);
}

static void expect_new_way(const char *before, const char *next, const char *words)
{
    struct desired *old = commit_of(before), *now = commit_of(next);
    struct text lines = {0};

    bypass_list_new(old, now, &lines);
    expect_lines(&lines, words);
    desired_free(old);
    desired_free(now);
}

static void a_published_port_is_a_way_unless_it_has_another_protocol(void **state)
{
    (void)state;
    expect_way(IMAGE("a", "") GUARD(""), NULL);
    expect_way(IMAGE("a", PUBLISHES("'9000:8080'")) GUARD(""), "port 9000 leads to a without");
    expect_way(IMAGE("a", PUBLISHES("'2222:22', '7000:7000', '7000:7000/udp'")) GUARD(""), NULL);
    expect_way(IMAGE("a", PUBLISHES("'9000:8080'")) GUARD(", exemptPorts: ['9000']"), NULL);
    expect_way(IMAGE("a", PUBLISHES("'9000:8080'")) GUARD(", exemptPorts: ['81']"),
               "set exemptPorts=81,9000\n");
}

static void another_workload_of_the_app_is_a_way(void **state)
{
    (void)state;
    expect_way(SERVER("a", "81", "") SERVER("b", "82", "") GUARD(""), "port 82 leads to b");
    expect_way(SERVER("a", "81", "") SERVER("b", "82", "  listen: cluster\n") GUARD(""), NULL);
}

static void a_route_is_a_way_unless_it_says_whom_it_admits(void **state)
{
    (void)state;
    expect_way(IMAGE("a", "") GUARD("") ROUTE("b", "a", ""), "b.local leads to a without");
    expect_way(IMAGE("a", "") GUARD("") ROUTE("b", "a", ", accessFrom: a"), NULL);
    expect_way(IMAGE("a", "") GUARD("") ROUTE("b", "a", ", allow: [10.0.0.0/24]"), NULL);
}

static void only_a_new_way_or_a_new_password_is_refused(void **state)
{
    static const char open[] = IMAGE("a", PUBLISHES("'9000:8080'")) GUARD("");

    (void)state;
    expect_new_way(IMAGE("a", "") GUARD(""), open, "port 9000");
    expect_new_way(IMAGE("a", PUBLISHES("'9000:8080'")) ROUTE("a", "a", ""), open, "port 9000");
    expect_new_way(open, GUARD(", exemptPorts: ['81']") IMAGE("a", PUBLISHES("'9000:8080'")), NULL);
}

static void a_route_takes_its_access_from_one_of_its_own_app(void **state)
{
    struct desired *desired = commit_of(IMAGE("a", "") GUARD(", allow: [10.0.0.0/24]")
                                            ROUTE("b", "a", ", accessFrom: a"));

    (void)state;
    assert_string_equal(desired->routes[1].users, desired->routes[0].users);
    assert_int_equal(desired->routes[1].allow_count, 1);
    desired_free(desired);
    refused(
        FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", IMAGE("a", "") GUARD("")),
              FILE_OF("apps/b/b.yaml", ROUTE("b", "b", ", accessFrom: a") IMAGE("b", ""))),
        "apps/b/b.yaml:3: spec.accessFrom: the app b has no Route a with rules of its own. Name "
        "one in the same folder of apps/",
        NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_published_port_is_a_way_unless_it_has_another_protocol),
        cmocka_unit_test(another_workload_of_the_app_is_a_way),
        cmocka_unit_test(a_route_is_a_way_unless_it_says_whom_it_admits),
        cmocka_unit_test(only_a_new_way_or_a_new_password_is_refused),
        cmocka_unit_test(a_route_takes_its_access_from_one_of_its_own_app),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
