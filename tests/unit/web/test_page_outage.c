/* The tile and the links of an app whose replicas are ready, but which cannot serve. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/daemon/web/page.h"
#include "tests/lib/linked_app.h"
#include "tests/lib/status_fixture.h"

#define LINK "href=\"https://api.local/\""

static struct status_fixture fixture;
static json_t *routes;

static int set_up(void **state)
{
    static struct desired_route route = {.workload = "rest-api"};
    static struct desired_vip vip;
    static struct desired desired = {
        .routes = &route, .route_count = 1, .vips = &vip, .vip_count = 1};

    (void)state;
    assert_true(status_fixture("healthy", &fixture));
    vip.name = fixture.vips[0].name;
    fixture.status.desired = &desired;
    routes = json_pack("{s:[{s:s, s:s, s:s}]}", "items", "at", "https://api.local/", "protocol",
                       "http", "workload", "rest-api");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    json_decref(routes);
    status_fixture_end(&fixture);
    return 0;
}

static bool shows(const char *view, const char *text)
{
    struct page page = status_fixture_page(&fixture, routes);
    char *html = NULL;
    bool is_shown;
    size_t size;

    assert_int_equal(page_render(&page, view, &html, &size, NULL), ERR_NONE);
    is_shown = strstr(html, text) != NULL;
    free(html);
    return is_shown;
}

static void an_app_without_its_virtual_ip_has_no_link(void **state)
{
    (void)state;
    assert_true(shows("/", LINK));
    assert_true(shows("/addresses", LINK));
    fixture.vips[0].owner = NODE_NONE;
    assert_true(shows("/", "tile bad\" data-key=\"app-web"));
    assert_true(shows("/", "ready, but unreachable"));
    assert_true(shows("/", "tile ok\" data-key=\"app-batch"));
    assert_false(shows("/", LINK));
    assert_false(shows("/addresses", LINK));
    fixture.vips[0].defended = true; /* by a Pi that this one does not hear */
    assert_true(shows("/", LINK));
}

static void an_unreachable_app_does_not_count_as_up(void **state)
{
    (void)state;
    history_free(&fixture.history);
    history_record(&fixture.history, &fixture.status);
    fixture.status.now += 60;
    fixture.vips[0].owner = NODE_NONE;
    history_record(&fixture.history, &fixture.status);
    fixture.vips[0].owner = fixture.nodes[0].id;
    assert_true(shows("/", "50.0 % up in 2 min"));
}

static void a_pair_that_admits_no_client_is_down(void **state)
{
    static struct status_pair pair = {
        .name = "metrics-app", .primary = "", .standby = "", .leading = ""};

    (void)state;
    fixture.status.pairs = &pair;
    fixture.status.pair_count = 1;
    fixture.apps[1].app = "db";
    fixture.apps[2].database = "metrics-app";
    fixture.status.desired = linked_app(fixture.apps[2].name, "metrics-app", NULL);
    assert_true(shows("/", "tile bad\" data-key=\"app-db"));
    assert_true(shows("/", "ready, but admits no client"));
    assert_true(shows("/apps", "ready bad"));
    assert_true(shows("/", "tile warn\" data-key=\"app-web"));
    assert_true(shows("/", "ready, but its database is down"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_app_without_its_virtual_ip_has_no_link, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_unreachable_app_does_not_count_as_up, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pair_that_admits_no_client_is_down, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
