/* Which settings an app gets back after its removal. */
#include "tools/agentctl/generate/comeback.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tools/agentctl/generate/setting.h"

#define SETTINGS "apiVersion: covey.dev/v1\nkind: Settings\nspec:\n"
#define OBJECT(kind, spec)                                                                         \
    "---\n{apiVersion: covey.dev/v1, kind: " kind ", metadata: {name: shop}, spec: " spec "}\n"
#define MANIFEST OBJECT("Workload", "{}") OBJECT("Route", "{}")
#define PROTECTED                                                                                  \
    SETTINGS "  env: [{name: A, value: b}]\n"                                                      \
             "  routes: {shop: {auth: {secret: users}, allow: [10.0.0.0/8], hosts: [a.org]}}\n"    \
             "  workloads: {shop: {networkPolicy: {egress: {internet: false}}, replicas: 2}}\n"

struct outcome {
    struct text listed, lines; /* .listed: as agentctl settings prints them */
    bool needs_secret;
};

static struct outcome come_back(const char *path, const char *earlier, const char *since,
                                const char *manifest)
{
    const struct comeback comeback = {"shop", json_pack("{s:s}", path, earlier), since};
    json_t *secrets = json_object();
    struct outcome outcome = {0};
    struct text file = {0};
    struct err err;

    text_put(&file, "%s", since);
    text_put(&outcome.listed, "\n");
    text_put(&outcome.lines, "\n");
    assert_int_equal(comeback_restore(&comeback, &file, &err), ERR_NONE);
    assert_int_equal(comeback_finish(&comeback, manifest, &file, secrets, &outcome.lines, &err),
                     ERR_NONE);
    assert_int_equal(setting_list(file.size > 0 ? file.data : "", "shop", &outcome.listed, &err),
                     ERR_NONE);
    outcome.needs_secret = json_object_get(secrets, "users") != NULL;
    json_decref(secrets);
    json_decref(comeback.earlier);
    text_free(&file);
    return outcome;
}

static void check(struct outcome outcome, const char *listed, const char *said, bool needs_secret)
{
    assert_string_equal(outcome.listed.data + 1, listed);
    if (strstr(outcome.lines.data, said) == NULL)
        fail_msg("it says %s", outcome.lines.data);
    assert_int_equal(outcome.needs_secret, needs_secret);
    text_free(&outcome.listed);
    text_free(&outcome.lines);
}

static void only_the_protections_come_back(void **state)
{
    (void)state;
    check(come_back("apps/shop/settings.yaml", PROTECTED, "", MANIFEST),
          "networkPolicy.egress.internet=false\nallow=[10.0.0.0/8]\nauth.secret=users\n",
          "settings shop unset auth allow networkPolicy\n", true);
    check(come_back("apps/shop2/settings.yaml", PROTECTED, "", MANIFEST), "", "", false);
}

static void what_the_owner_has_set_since_stays(void **state)
{
    (void)state;
    check(come_back("apps/shop/settings.yaml", PROTECTED,
                    SETTINGS "  workloads: {shop: {networkPolicy: null}}\n"
                             "  routes: {shop: {auth: null}}\n",
                    MANIFEST),
          "networkPolicy=null\nauth=null\nallow=[10.0.0.0/8]\n", "its allowed networks.", false);
}

static void a_closed_port_stays_closed_and_no_port_opens(void **state)
{
    (void)state;
    check(come_back("apps/shop/settings.yaml",
                    SETTINGS "  workloads: {shop: {publishedPorts: null}}\n", "", MANIFEST),
          "publishedPorts=null\n", "", false);
    check(come_back("apps/shop/settings.yaml",
                    SETTINGS "  workloads: {shop: {publishedPorts: ['22']}}\n", "", MANIFEST),
          "", "", false);
    check(come_back("apps/shop/a.yaml", OBJECT("Workload", "{listen: cluster}"), "", MANIFEST),
          "listen=cluster\n", "", false);
    check(come_back("apps/shop/a.yaml", OBJECT("Workload", "{listen: all}"), "", MANIFEST), "", "",
          false);
    check(come_back("apps/shop/a.yaml", OBJECT("Workload", "{listen: cluster}"), "",
                    OBJECT("Workload", "{image: a}")),
          "", "workloads.shop.listen", false);
}

static void a_route_that_is_gone_is_named(void **state)
{
    (void)state;
    check(come_back("apps/shop/settings.yaml", PROTECTED, "", OBJECT("Workload", "{}")),
          "networkPolicy.egress.internet=false\n", "now: routes.shop.auth, routes.shop.allow\n",
          false);
}

static void a_manifest_of_the_owner_counts(void **state)
{
    (void)state;
    check(
        come_back("apps/shop/route.yaml", OBJECT("Route", "{auth: {secret: users}}"), "", MANIFEST),
        "auth.secret=users\n", "its password.", true);
}

static void an_entry_of_the_catalogue_keeps_its_password(void **state)
{
    (void)state;
    check(come_back("apps/shop/secret-users.yaml", "", "",
                    OBJECT("Route", "{auth: {secret: users}}")),
          "", "add shop --new-password", true);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_protections_come_back),
        cmocka_unit_test(what_the_owner_has_set_since_stays),
        cmocka_unit_test(a_closed_port_stays_closed_and_no_port_opens),
        cmocka_unit_test(a_route_that_is_gone_is_named),
        cmocka_unit_test(a_manifest_of_the_owner_counts),
        cmocka_unit_test(an_entry_of_the_catalogue_keeps_its_password),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
