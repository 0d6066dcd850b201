/* The view of one app: what it promises for a failure, and lists that are incomplete. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/daemon/web/page.h"
#include "agent/data/listing.h"
#include "agent/desired/policy/policy.h"
#include "agent/desired/results.h"

/* The app shop runs on pi1, whose page this is, and uses the pair db. */
static struct world {
    struct desired_workload workloads[2];
    struct desired_links links;
    struct desired desired;
    struct status_app apps[2];
    struct status_pair pair;
    struct status status;
    struct listing_item item;
    const char *lines;
    json_t *routes, *usage;
} w;

static int set_up(void **state)
{
    static const char *const servers[] = {"db", NULL};
    static const struct desired_pair_hooks hooks;

    (void)state;
    w = (struct world){
        .workloads = {{.name = "db", .pair = &hooks},
                      {.name = "shop", .app = "shop", .links = &w.links}},
        .links = {.workloads = servers, .is_pushed = true},
        .desired = {.workloads = w.workloads, .workload_count = 2},
        .apps = {{.name = "db", .app = "db"}, {.name = "shop", .app = "shop"}},
        .pair = {"db", PAIR_PAIRED, "pi2", "pi1", .serves = true, .automatic = true},
        .status = {.self_name = "pi1",
                   .desired = &w.desired,
                   .apps = w.apps,
                   .app_count = 2,
                   .pairs = &w.pair,
                   .pair_count = 1},
        .item = listing_new_item("shop.0"),
    };
    w.item.workload = "shop";
    w.item.node = "pi1";
    w.item.data = LISTING_KEEP;
    w.item.nodes = json_pack("[s, s]", "pi1", "pi2");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    json_decref(w.item.nodes);
    json_decref(w.routes);
    json_decref(w.usage);
    return 0;
}

static bool shows(const char *text)
{
    json_t *instances = json_pack("[o]", listing_write_item(&w.item));
    json_t *lines = w.lines != NULL ? json_loads(w.lines, 0, NULL) : NULL;
    const struct page_app app = {"shop", instances, lines};
    const struct page page = {
        .status = &w.status, .app = &app, .routes = w.routes, .usage = w.usage};
    char *html = NULL;
    bool is_shown;
    size_t size;

    assert_int_equal(page_render(&page, "/apps/shop", &html, &size, NULL), ERR_NONE);
    is_shown = strstr(html, text) != NULL;
    free(html);
    json_decref(lines);
    json_decref(instances);
    return is_shown;
}

static void an_app_without_files_needs_a_second_pi(void **state)
{
    (void)state;
    assert_true(shows("fails over</span> <b>shop"));
    json_array_remove(w.item.nodes, 1);
    assert_true(shows("waits</span> <b>shop"));
}

static void an_app_with_files_fails_over_only_with_a_copy_and_the_setting(void **state)
{
    (void)state;
    w.item.claim = (struct listing_claim){.exists = true, .node_id = "1", .epoch = 1};
    w.item.folder = "1";
    w.workloads[1].backup.failover_s = 90;
    assert_true(shows("waits</span> <b>shop"));
    assert_true(shows("It has no backup."));
    w.item.current = (struct listing_current){.is_wanted = true, .node = "pi2", .time = 1};
    assert_true(shows("fails over</span> <b>shop"));
    assert_true(shows("from the copy after 90 s"));
    w.workloads[1].backup.failover_s = 0;
    assert_true(shows("waits</span> <b>shop"));
    assert_true(shows(">ssh covey@pi2.local restore shop<"));

    w.workloads[1].backup.failover_s = 90;
    w.status.troubles =
        &(struct status_trouble){.subject = "backup/current/shop.0", .node_name = "pi1"};
    w.status.trouble_count = 1;
    assert_true(shows("waits</span> <b>shop"));
    assert_true(shows("It has no current copy"));
    assert_false(shows("loses nothing"));
}

static void its_database_fails_over_only_with_a_current_standby(void **state)
{
    (void)state;
    assert_true(shows("If pi2 fails, its standby on pi1 takes over."));
    w.pair.automatic = false;
    assert_true(shows("waits</span> <b>db"));
    w.pair.automatic = true;
    w.pair.state = PAIR_ALONE;
    assert_true(shows("waits</span> <b>db"));
}

static void an_unread_list_is_not_called_empty(void **state)
{
    static const char empty[] = "</ol><p class=\"empty\">It has none.";

    (void)state;
    assert_false(shows(empty));
    w.lines = "[{\"problem\": \"no <card>\"}]";
    assert_false(shows(empty));
    assert_true(shows("may be incomplete: no &lt;card&gt;."));
    w.lines = "[]";
    assert_true(shows(empty));
}

static void a_point_that_lacks_a_part_is_not_offered(void **state)
{
    (void)state;
    w.lines = "[{\"list\": \"points\", \"id\": \"one\", \"lacksPart\": true},"
              " {\"list\": \"points\", \"id\": \"two\"}]";
    assert_false(shows("restore shop one"));
    assert_true(shows("restore shop two"));
}

static void a_point_has_a_time_a_reason_and_its_image(void **state)
{
    static const struct desired_result image = {.name = "docker.io/library/nginx:2"};

    (void)state;
    w.lines = "[{\"list\": \"points\", \"id\": \"one\", \"when\": \"2026-01-31 16:55:00 CET\","
              " \"made\": \"before an update\", \"returnsTo\": \"Add nginx:1\"}]";
    assert_true(shows("<b>2026-01-31 16:55:00 CET</b>"));
    assert_true(shows("made before an update"));
    assert_true(shows("The code goes back too"));
    w.workloads[1].image = &image;
    assert_true(shows("The image goes back too, to “<bdi>Add nginx:1"));
}

static void every_domain_is_shown(void **state)
{
    (void)state;
    w.routes = json_pack("{s:[{s:s, s:s}, {s:s, s:s}]}", "items", "workload", "shop", "at",
                         "https://shop.local/", "workload", "shop", "at", "https://store.local/");
    assert_true(shows(">https://shop.local/<"));
    assert_true(shows(">https://store.local/<"));
}

static void the_backup_of_an_idle_folder_has_no_age(void **state)
{
    (void)state;
    w.apps[1].has_backups = true;
    w.apps[1].last_backup = w.status.now = 1700000000;
    assert_true(shows("Last backup: up to date"));
    w.status.now++;
    assert_true(shows("Last backup: <time"));
}

static void the_first_sample_leaves_no_cell_empty(void **state)
{
    (void)state;
    w.status.instances =
        &(struct status_instance){.name = "shop.0", .node_name = "pi1", .node_alive = true};
    w.status.instance_count = w.apps[1].count = 1;
    assert_false(shows("measuring"));
    w.usage = json_pack("{s:{s:{s:i}}}", "pi1", "shop.0", "cpuMicros", 5);
    assert_true(shows("measuring"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_app_without_files_needs_a_second_pi, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            an_app_with_files_fails_over_only_with_a_copy_and_the_setting, set_up, tear_down),
        cmocka_unit_test_setup_teardown(its_database_fails_over_only_with_a_current_standby, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_unread_list_is_not_called_empty, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_point_that_lacks_a_part_is_not_offered, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_point_has_a_time_a_reason_and_its_image, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(every_domain_is_shown, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_backup_of_an_idle_folder_has_no_age, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_first_sample_leaves_no_cell_empty, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
