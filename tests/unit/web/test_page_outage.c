/* The views in bad moments: an app cannot serve or is stopped, and a Pi fails or returns. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/daemon/web/page.h"
#include "agent/desired/policy/policy.h"
#include "tests/lib/linked_app.h"
#include "tests/lib/status_fixture.h"

#define LINK "href=\"https://api.local/\""

static struct status_fixture fixture;
static json_t *routes, *folders;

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
    json_decref(folders);
    folders = NULL;
    status_fixture_end(&fixture);
    return 0;
}

static bool shows(const char *view, const char *text)
{
    struct page page = status_fixture_page(&fixture, routes);
    char *html = NULL;
    bool is_shown;
    size_t size;

    page.data = folders;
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

static void a_replica_that_moves_away_is_not_counted(void **state)
{
    (void)state;
    fixture.apps[1].desired = 2;
    fixture.apps[1].ready = 3;
    assert_false(shows("/apps", "3 of 2"));
    assert_true(shows("/apps", "and 1 more, which will stop"));
}

static void a_pi_that_was_off_learns_of_the_outage(void **state)
{
    struct history seen = {0}, sent;
    char *text;

    (void)state;
    history_free(&fixture.history);
    history_record(&seen, &fixture.status);
    fixture.status.now += HISTORY_SLOT_S;
    fixture.vips[0].owner = NODE_NONE;
    history_record(&seen, &fixture.status);
    fixture.status.now += HISTORY_SLOT_S;
    history_watch(&seen, &fixture.status); /* no sample has this outage yet */
    fixture.vips[0].owner = fixture.nodes[0].id;
    history_record(&fixture.history, &fixture.status);

    text = history_encode_availability(&seen);
    assert_int_equal(history_decode(&sent, text), ERR_NONE);
    assert_null(history_find(&sent, HISTORY_CPU, "pi1"));
    history_fill_availability(&fixture.history, &sent);
    assert_true(shows("/", "50.0 % up in 4 min"));
    history_record(&fixture.history, &fixture.status);
    assert_true(shows("/", "50.0 % up in 4 min"));
    free(text);
    history_free(&seen);
    history_free(&sent);
}

static void list_folders(void)
{
    folders = json_loads(
        "{\"items\": [{\"name\": \"shop.0\", \"kind\": \"Workload\", \"workload\": \"shop\","
        " \"node\": \"pi2\", \"state\": \"in use\", \"copies\": [],"
        " \"currentCopy\": {\"node\": \"pi1\", \"behindSeconds\": 0},"
        " \"others\": [{\"name\": \"shop.0\", \"kind\": \"aside\", \"id\": \"aside-17\","
        " \"node\": \"pi1\", \"bytes\": 5, \"time\": \"2026-01-31T16:55:00Z\"}]}]}",
        0, NULL);
}

static void an_old_list_of_folders_does_not_contradict_the_headline(void **state)
{
    const struct data_claim claim = {.instance = "shop.0"};
    struct status_data folder = {.claim = &claim, .current = {.node_name = "pi1"}};
    uint64_t digest;

    (void)state;
    list_folders();
    fixture.status.data = &folder;
    fixture.status.data_count = 1;
    digest = page_data_digest(&fixture.status);
    assert_true(shows("/data", "</svg>in use"));
    assert_true(shows("/data", "up to date"));
    fixture.nodes[1].state = STATUS_DEAD;
    folder.current.behind_s = 14;
    assert_false(shows("/data", "</svg>in use"));
    assert_true(shows("/data", "at most 14 s behind"));
    assert_true(page_data_digest(&fixture.status) != digest);
}

static void a_folder_that_was_set_aside_is_explained(void **state)
{
    (void)state;
    list_folders();
    assert_true(shows("/data", "until a restore or a move replaced them"));
    assert_true(shows("/data", "covey@pi1.local restore shop.0 aside-17<"));
    assert_true(shows("/data", "covey@pi1.local data remove shop.0 aside-17<"));
}

static void a_log_on_a_dead_pi_is_not_called_empty(void **state)
{
    const struct page_log log = {"job", "", "{\"cursor\": \"\", \"problems\": [\"pi2: is dead\"]}",
                                 NULL};
    char *html = NULL;
    size_t size;

    (void)state;
    assert_int_equal(page_log(NULL, &log, &html, &size), ERR_NONE);
    assert_null(strstr(html, "logged nothing"));
    assert_non_null(strstr(html, "pi2 is off"));
    free(html);
}

static void a_stopped_app_keeps_its_tile(void **state)
{
    struct desired_links links = {0};
    struct desired_workload workload = {.name = "notes", .app = "notes", .links = &links};

    (void)state;
    fixture.status.desired = &(struct desired){.workloads = &workload, .workload_count = 1};
    fixture.apps[1].app = "notes";
    fixture.apps[1].off = true;
    assert_false(shows("/", "data-key=\"app-notes"));
    links.is_stopped = true;
    assert_true(shows("/", "tile idle\" data-key=\"app-notes"));
    assert_true(shows("/", "covey@pi1.local start notes<"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_app_without_its_virtual_ip_has_no_link, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_unreachable_app_does_not_count_as_up, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pair_that_admits_no_client_is_down, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_replica_that_moves_away_is_not_counted, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_pi_that_was_off_learns_of_the_outage, set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_old_list_of_folders_does_not_contradict_the_headline,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_folder_that_was_set_aside_is_explained, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_log_on_a_dead_pi_is_not_called_empty, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_stopped_app_keeps_its_tile, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
