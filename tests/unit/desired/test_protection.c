/* Which changes of a Route open something, and what a rollback keeps. */
#include "agent/desired/policy/policy.h"
#include "agent/desired/protection.h"
#include "tests/unit/desired_fixture.h"

#define SERVER(name) WORKLOAD_HEAD(name) "  command: [x]\n  ports: [{name: http}]\n---\n"
#define ROUTE_TO(workload, name, more)                                                             \
    "apiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: " name "}\n"                          \
    "spec: {hosts: [" workload ".lan], service: {name: " workload "}" more "}\n---\n"
#define ROUTE(name, more) ROUTE_TO("web", name, more)
#define USERS(value)                                                                               \
    "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: users}\n"                      \
    "spec: {recipients: [{node: pi1, key: QUJD}], encryptedData: {htpasswd: " value "}}\n---\n"
#define BASE SERVER("web") SERVER("blog") USERS("QUJD")
#define AUTH ", auth: {secret: users}"
#define SIGN_IN ", auth: {forward: {service: {name: blog}}}"
#define TLS ", tls: {issuer: cluster}"
#define LISTENING                                                                                  \
    WORKLOAD_HEAD("web")                                                                           \
    "  command: [x]\n  listen: all\n  ports: [{name: http, port: 81}]\n---\n" USERS("QUJD")

static struct desired *commit_of(const char *documents)
{
    return accepted(FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", documents)));
}

typedef void reporter(const struct desired *, const struct desired *, struct text *);

/* @words is NULL if nothing is reported. */
static void expect_lines(reporter *report, const char *before, const char *next, const char *words)
{
    struct desired *old = commit_of(before), *now = commit_of(next);
    struct text lines = {0};

    report(old, now, &lines);
    if (words == NULL ? lines.size > 0 : lines.size == 0 || strstr(lines.data, words) == NULL)
        fail_msg("the report is: %s", lines.size > 0 ? lines.data : "empty");
    text_free(&lines);
    desired_free(old);
    desired_free(now);
}

static void expect_report(const char *before, const char *next, const char *words)
{
    expect_lines(protection_report, before, next, words);
}

#define WEB_WITH(line)                                                                             \
    WORKLOAD_HEAD("web") "  command: [x]\n  ports: [{name: http}]\n  " line "\n---\n"
#define POLICY(rules) WEB_WITH("networkPolicy: {" rules "}")

static void a_looser_policy_is_reported(void **state)
{
    (void)state;
    expect_report(POLICY("ingress: {from: []}"), BASE, "open to every app");
    expect_report(BASE ROUTE("a", AUTH),
                  POLICY("ingress: {from: ['*']}") USERS("QUJD") ROUTE("a", AUTH), "to every app");
    expect_report(POLICY("egress: {homeNetwork: false}"), BASE, "allows the home network");
    expect_report(POLICY("egress: {internet: false}"), BASE, "allows the internet");
    expect_report(BASE, POLICY("ingress: {from: []}, egress: {internet: false}"), NULL);
}

static void each_guard_of_a_route_closes_the_ports_to_other_apps(void **state)
{
    static const char *const commits[] = {BASE ROUTE("a", ""), BASE ROUTE("a", AUTH),
                                          BASE ROUTE("a", SIGN_IN),
                                          BASE ROUTE("a", ", allow: [10.0.0.0/24]")};

    (void)state;
    for (size_t i = 0; i < sizeof commits / sizeof commits[0]; i++) {
        struct desired *desired = commit_of(commits[i]);

        assert_int_equal(policy_closure(desired, desired_workload(desired, "web")),
                         i == 0 ? POLICY_NOT_CLOSED : POLICY_CLOSED_BY_ROUTE);
        desired_free(desired);
    }
}

static void exceptions_without_a_limit_get_a_note(void **state)
{
    struct desired *alone = commit_of(POLICY("egress: {ipBlocks: [10.0.0.1]}"));
    struct desired *limited = commit_of(POLICY("egress: {ipBlocks: [10.0.0.1], internet: false}"));

    (void)state;
    assert_int_equal(alone->note_count, limited->note_count + 1);
    desired_free(alone);
    desired_free(limited);
}

static void an_address_with_a_prefix_gets_a_note(void **state)
{
    struct desired *exact = commit_of(
        POLICY("egress: {homeNetwork: false, ipBlocks: [10.0.0.9, 10.0.0.9/32, 10.0.1.0/24]}"));
    struct desired *wide =
        commit_of(POLICY("egress: {homeNetwork: false, ipBlocks: [10.0.0.9/24]}"));

    (void)state;
    assert_int_equal(wide->note_count, exact->note_count + 1);
    assert_non_null(strstr(wide->notes[wide->note_count - 1].text,
                           "all of 10.0.0.0/24: write that, or 10.0.0.9 for one device"));
    desired_free(exact);
    desired_free(wide);
}

static void only_the_agents_targets_link_to_all(void **state)
{
    struct desired *own = commit_of(WEB_WITH("env: [{name: A, value: 'pi1:8800/v1/targets'}]"));
    struct desired *other = commit_of(WEB_WITH("env: [{name: A, value: 'a.lan/api/v1/targets'}]"));

    (void)state;
    assert_true(own->workloads[0].links->to_all);
    assert_false(other->workloads[0].links->to_all);
    desired_free(own);
    desired_free(other);
}

static void opening_is_reported(void **state)
{
    (void)state;
    expect_report(BASE ROUTE("a", AUTH), BASE ROUTE("a", ""), "web.lan/ is now open without");
    expect_report(BASE ROUTE("a", SIGN_IN), BASE ROUTE("a", ""), "web.lan/ is now open without");
    expect_report(BASE ROUTE("a", AUTH), BASE, "web loses protection: its ports");
    expect_report(BASE ROUTE("a", AUTH), BASE ROUTE("a", AUTH) ROUTE("b", ", path: /b"),
                  "lan/b is");
    expect_report(BASE ROUTE("a", AUTH),
                  BASE ROUTE("a", ", auth: {secret: users, exemptPaths: [/api]}"), "lan/api is");
    expect_report(BASE ROUTE("a", "") ROUTE("b", ", path: /admin" AUTH), BASE ROUTE("a", ""),
                  "lan/admin is");
    expect_report(BASE ROUTE("a", ", allow: [10.0.0.0/24]"),
                  BASE ROUTE("a", ", allow: [10.0.0.0/23]"), "to more networks");
}

static void a_sign_in_is_checked(void **state)
{
    static const struct {
        const char *documents, *error;
    } cases[] = {
        {BASE ROUTE("a", ", auth: {exemptPaths: [/a]}"), "expected either secret"},
        {BASE ROUTE("a", ", auth: {secret: users, forward: {service: {name: blog}}}"), "either"},
        {BASE ROUTE("a", ", auth: {forward: {service: {name: none}}}"),
         "service.name: there is no"},
        {BASE ROUTE("a", ", auth: {forward: {service: {name: web}}}"), "let everybody pass"},
        {BASE ROUTE("a", ", auth: {forward: {service: {name: blog}, headers: [host]}}"), "needs"},
        {BASE ROUTE("a", ", auth: {forward: {service: {name: blog}, userHeader: a'b}}"), "header"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct desired *desired;
        struct err err = {0};
        char *report;

        (void)parse_files(
            FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/a/a.yaml", cases[i].documents)),
            &desired, &report, &err);
        if (strstr(err.text, cases[i].error) == NULL)
            fail_msg("case %zu: %s", i, err.text);
        free(report);
    }
}

static void other_changes_are_not(void **state)
{
    (void)state;
    expect_report(BASE ROUTE("a", ""), BASE ROUTE("a", AUTH), NULL);
    expect_report(BASE ROUTE("a", AUTH) ROUTE("b", ", path: /b"),
                  BASE ROUTE("c", AUTH) ROUTE("b", ", path: /b"), NULL);
    expect_report(BASE ROUTE("a", ", allow: [10.0.0.0/23]"), BASE ROUTE("a", ", allow: [10.0.1.7]"),
                  NULL);
    expect_report(BASE ROUTE("a", AUTH), SERVER("blog"), NULL);
}

static void a_password_that_loses_https_is_reported(void **state)
{
    (void)state;
    expect_report(BASE ROUTE("a", AUTH TLS), BASE ROUTE("a", AUTH), "password without HTTPS");
    expect_report(BASE ROUTE("a", AUTH TLS), BASE ROUTE("a", ""), "open without a password");
    expect_report(BASE ROUTE("a", AUTH TLS), BASE ROUTE("b", AUTH TLS), NULL);
    expect_report(BASE ROUTE("a", AUTH), BASE ROUTE("a", AUTH), NULL);
    expect_report(BASE ROUTE("a", TLS), BASE ROUTE("a", ""), NULL);
    expect_report(BASE ROUTE("a", TLS) ROUTE("b", ", path: /b" AUTH),
                  BASE ROUTE("a", "") ROUTE("b", ", path: /b" AUTH), "lan/b now asks");
    expect_report(BASE ROUTE("a", TLS) ROUTE("b", ", path: /b" AUTH TLS),
                  BASE ROUTE("a", TLS) ROUTE("b", ", path: /b" AUTH), NULL);
    expect_report(BASE, BASE ROUTE("a", AUTH), NULL);
}

static void closed_ports_are_reported_once(void **state)
{
    reporter *report = protection_report_closed_ports;

    (void)state;
    expect_lines(report, LISTENING, LISTENING ROUTE("a", AUTH), "ports now accept only");
    expect_lines(report, BASE ROUTE("a", AUTH), LISTENING ROUTE("a", AUTH), "ports now accept");
    expect_lines(report, LISTENING ROUTE("a", AUTH), LISTENING ROUTE("b", AUTH TLS), NULL);
}

static void earlier_passwords_are_reported(void **state)
{
    reporter *report = protection_report_earlier_users;

    (void)state;
    expect_lines(report, SERVER("web") USERS("REVG") ROUTE("b", AUTH), BASE ROUTE("a", AUTH),
                 "the Route a gets its earlier users");
    expect_lines(report, BASE ROUTE("b", AUTH), BASE ROUTE("a", AUTH), NULL);
    expect_lines(report, BASE ROUTE("a", AUTH), BASE ROUTE("a", ""), NULL);
    expect_lines(report, BASE, BASE ROUTE("a", AUTH), NULL);
}

/* @routes: the names of the Routes in force, with '*' after those of the failed commit. */
static void expect_kept(const char *earlier, const char *failed, const char *routes)
{
    struct desired *desired = commit_of(earlier);
    struct text names = {0};

    assert_int_equal(protection_keep(desired, commit_of(failed)), ERR_NONE);
    for (size_t i = 0; i < desired->route_count; i++)
        text_put(&names, "%s%s ", desired->routes[i].name, desired->routes[i].of_failed ? "*" : "");
    assert_string_equal(names.data, routes);
    text_free(&names);
    desired_free(desired);
}

static void a_rollback_keeps_the_stricter_routes(void **state)
{
    (void)state;
    expect_kept(BASE ROUTE("a", ""), BASE ROUTE("a", SIGN_IN), "a* ");
    expect_kept(BASE ROUTE("a", AUTH), BASE ROUTE("a", SIGN_IN), "a* ");
    expect_kept(BASE ROUTE("a", SIGN_IN), BASE ROUTE("a", AUTH), "a* ");
    expect_kept(BASE ROUTE("a", SIGN_IN), BASE ROUTE("a", SIGN_IN), "a ");
    expect_kept(BASE ROUTE("a", "") ROUTE_TO("blog", "b", ""), BASE ROUTE("c", AUTH), "b c* ");
    expect_kept(BASE, BASE ROUTE("a", AUTH), "a* ");
    expect_kept(BASE ROUTE("a", AUTH), BASE ROUTE("a", AUTH TLS), "a ");
    expect_kept(BASE ROUTE("a", AUTH), BASE ROUTE("a", ""), "a ");
    expect_kept(BASE ROUTE("a", AUTH), BASE ROUTE("a", AUTH), "a ");
    expect_kept(BASE ROUTE("a", AUTH), SERVER("web") USERS("REVG") ROUTE("a", AUTH), "a* ");
    expect_kept(BASE ROUTE_TO("blog", "a", ""), BASE ROUTE("a", AUTH), "a a_0* ");
}

static void a_stripped_prefix_may_not_lead_to_a_stricter_path(void **state)
{
    struct desired *next =
        commit_of(BASE ROUTE("a", ", path: /a, stripPrefix: true, allow: [10.0.0.0/8]")
                      ROUTE("b", ", path: /admin" AUTH));
    struct err err = {0};
    char *warnings = NULL;

    (void)state;
    assert_int_equal(desired_admit(NULL, next, true, NULL, &warnings, NULL, &err), ERR_INVALID);
    assert_non_null(strstr(err.text, "/admin of web is reached without the rules of the Route b"));
    free(warnings);
    desired_free(next);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_looser_policy_is_reported),
        cmocka_unit_test(each_guard_of_a_route_closes_the_ports_to_other_apps),
        cmocka_unit_test(exceptions_without_a_limit_get_a_note),
        cmocka_unit_test(an_address_with_a_prefix_gets_a_note),
        cmocka_unit_test(only_the_agents_targets_link_to_all),
        cmocka_unit_test(opening_is_reported),
        cmocka_unit_test(a_sign_in_is_checked),
        cmocka_unit_test(other_changes_are_not),
        cmocka_unit_test(a_password_that_loses_https_is_reported),
        cmocka_unit_test(closed_ports_are_reported_once),
        cmocka_unit_test(earlier_passwords_are_reported),
        cmocka_unit_test(a_rollback_keeps_the_stricter_routes),
        cmocka_unit_test(a_stripped_prefix_may_not_lead_to_a_stricter_path),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
