/* The cause, the affected apps and the next step, also when several things happen at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "agent/core/health/conditions.h"
#include "agent/core/health/headline.h"
#include "agent/core/health/summary.h"
#include "tests/lib/linked_app.h"

#define NOON 1800000000

/* Two Pis, and the app notes on the first. */
static struct world {
    struct status status;
    struct status_node nodes[2];
    struct status_app app;
    struct status_instance instance;
    struct status_revision revision;
    struct status_trouble troubles[2];
    struct status_data data;
    struct summary summary;
} w;

static int set_up(void **state)
{
    (void)state;
    w = (struct world){
        .nodes = {{.name = "pi1"}, {.name = "pi2"}},
        .app = {.name = "notes", .app = "notes", .desired = 1, .ready = 1, .count = 1},
        .instance = {.name = "notes.0", .node_alive = true, .value.state = VALUE_READY},
        .revision = {.app = "notes", .revision = "aaaa", .good = "aaaa", .is_app = true},
    };
    w.status = (struct status){.now = NOON,
                               .nodes = w.nodes,
                               .node_count = 2,
                               .apps = &w.app,
                               .app_count = 1,
                               .instances = &w.instance,
                               .instance_count = 1,
                               .revisions = &w.revision,
                               .revision_count = 1,
                               .troubles = w.troubles,
                               .data = &w.data};
    return 0;
}

static void assert_contains(const char *text, const char *part)
{
    if (strstr(text, part) == NULL)
        fail_msg("\"%s\" is not in: %s", part, text);
}

static void expect(enum summary_state state, const char *cause, const char *affected,
                   const char *next)
{
    char written[ADVICE_MAX];

    headline_evaluate(&w.status);
    summary_make(&w.status, NULL, &w.summary);
    summary_write_next(&w.summary, NULL, written);
    assert_contains(w.summary.cause, cause);
    assert_contains(w.summary.affected, affected);
    assert_contains(written, next);
    assert_int_equal(w.summary.state, state);
}

static void add_trouble(const char *subject, const char *what)
{
    struct status_trouble *trouble = &w.troubles[w.status.trouble_count++];

    trouble->node_name = "pi1";
    snprintf(trouble->subject, sizeof trouble->subject, "%s", subject);
    snprintf(trouble->value.what, sizeof trouble->value.what, "%s", what);
}

/* Only its code says that it is full. */
static void fill_disk(void)
{
    add_trouble("disk", "no room");
    w.troubles[w.status.trouble_count - 1].details.code = PROBLEM_DISK_FULL;
}

static struct status_data make_waiting(const struct data_claim *claim)
{
    struct status_data data = {.claim = claim, .kept = true, .problem = STATUS_DATA_WAITS};

    problem_describe(&data.details, "%s waits", claim->instance);
    advice_set(&data.details.next, "Or run: {}");
    advice_add_command(&data.details.next, "agentctl restore %s", claim->instance);
    problem_write(&data.details, data.text, sizeof data.text);
    return data;
}

static void push(void)
{
    w.revision.count = 1;
    w.revision.candidates[0] = (struct status_candidate){.commit = "bbbb", .is_open = true};
}

static void crash(void)
{
    w.app.ready = 0;
    w.instance.value =
        (struct value_instance){.state = VALUE_BACKOFF, .restarts = 5, .exit_code = 1};
}

static void a_dead_pi_comes_before_its_data(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};

    (void)state;
    w.nodes[0].state = STATUS_DEAD;
    expect(SUMMARY_DEGRADED, "pi1 is not responding", "No app is down.", "Check the power");
    w.app.ready = 0;
    w.status.data_count = 1;
    w.data = make_waiting(&claim);
    expect(SUMMARY_FAILED, "pi1 is not responding", "notes is down. notes.0 waits.",
           "WiFi of pi1. Or run: agentctl restore notes");
    assert_contains(w.status.headline, "pi1 is not responding. notes.0 waits");
}

static void a_dead_pi_says_since_when_and_leads_to_a_new_card(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};

    (void)state;
    w.status.self_name = "pi2";
    w.nodes[0] = (struct status_node){
        .name = "pi1", .state = STATUS_DEAD, .heard_ms = -1, .system = {12, 32}};
    w.nodes[1].system = (struct debian){13, 64};
    expect(SUMMARY_DEGRADED, "has not been heard since pi2 started", "",
           "new card with 64-bit Debian 13, and run on pi2: sudo agentctl node replace pi1");
    w.nodes[0].heard_ms = 3 * 3600 * 1000;
    w.status.data_count = 1;
    w.data = make_waiting(&claim);
    expect(SUMMARY_FAILED, "last heard 3 hours ago", "",
           "replace-card.md. Or run: agentctl restore");
}

static void the_headline_and_the_summary_begin_with_the_same_finding(void **state)
{
    (void)state;
    push();
    w.revision.revision = "bbbb";
    w.app.ready = 0;
    add_trouble("card", "its SD card reports errors");
    expect(SUMMARY_DEGRADED, "pi1: its SD card reports errors", "", "dmesg");
    assert_string_equal(w.status.headline, "pi1: its SD card reports errors");
}

static void a_pi_without_its_agent_is_not_called_off(void **state)
{
    (void)state;
    w.nodes[0].state = STATUS_DEAD;
    w.nodes[0].machine_answers = true;
    w.app.ready = 0;
    w.instance.node_alive = false;
    expect(SUMMARY_FAILED, "its agentd may have stopped", "notes may be down.", "systemctl status");
    w.instance.node = w.nodes[1].id = (node_id){2};
    expect(SUMMARY_FAILED, "its agentd may have stopped", "notes is down.", "systemctl status");
}

static void a_full_disk_comes_before_a_crash(void **state)
{
    (void)state;
    fill_disk();
    add_trouble("space", "its disk is nearly full");
    expect(SUMMARY_DEGRADED, "The disk of pi1 is full", "cannot save data", "space on pi1");
    assert_string_equal(w.summary.also, "");
    crash();
    expect(SUMMARY_FAILED, "The disk of pi1 is full", "notes is down.", "space on pi1");
    assert_string_equal(w.summary.also, "notes keeps crashing");
}

static void a_restore_comes_before_the_app_that_it_has_stopped(void **state)
{
    (void)state;
    add_trouble("restore/notes", "notes is stopped for a restore");
    headline_evaluate(&w.status);
    assert_int_equal(w.status.health, STATUS_OK);
    w.app.ready = 0;
    expect(SUMMARY_FAILED, "stopped for a restore", "notes is down.", "restore notes --list");
}

static void a_recovery_comes_before_the_data_that_it_fetches(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};

    (void)state;
    add_trouble("offsite/restore", "the restore is not finished");
    headline_evaluate(&w.status);
    assert_int_equal(w.status.health, STATUS_OK);
    w.app.ready = 0;
    w.status.data_count = 1;
    w.data = make_waiting(&claim);
    expect(SUMMARY_FAILED, "the restore is not finished", "notes is down.", "agentctl events");
}

static void a_full_disk_names_the_apps_with_data_on_it(void **state)
{
    (void)state;
    fill_disk();
    w.instance.kept = true;
    w.instance.node_name = "pi2";
    expect(SUMMARY_DEGRADED, "The disk of pi1 is full", "No app is down.", "space on pi1");
    w.instance.node_name = "pi1";
    expect(SUMMARY_DEGRADED, "The disk of pi1 is full", "notes has its data on a full disk.",
           "space on pi1");
}

static void a_failing_disk_is_not_called_full(void **state)
{
    (void)state;
    add_trouble("disk", "the disk of /it is full: is read-only");
    expect(SUMMARY_DEGRADED, "read-only", "", "sudo agentctl doctor on pi1");
}

static void fail_disk(enum problem_code code)
{
    w.status.trouble_count = 0;
    add_trouble("disk", "its card fails");
    w.troubles[0].details.code = w.nodes[0].disk_problem = (uint8_t)code;
}

static void a_failed_card_is_given_up_only_after_its_data(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};
    struct desired_workload notes = {.name = "notes", .replicas = 1};
    const struct desired desired = {.workloads = &notes, .workload_count = 1};

    (void)state;
    w.status.desired = &desired;
    fail_disk(PROBLEM_DISK_READ_ONLY);
    expect(SUMMARY_DEGRADED, "its card fails", "No app is down.",
           "on pi2: sudo agentctl node replace pi1");
    w.data = (struct status_data){.claim = &claim, .kept = true};
    w.status.data_count = 1;
    w.instance.kept = true;
    expect(SUMMARY_DEGRADED, "its card fails", "notes is on the failed", "data move notes.0 pi2");
    fail_disk(PROBLEM_DISK_HANGS);
    expect(SUMMARY_DEGRADED, "its card fails", "notes is on the failed",
           "data of notes.0, so switch pi1 off and on");
    w.nodes[0].state = STATUS_DEAD;
    w.nodes[0].machine_answers = true;
    w.app.ready = 0;
    w.data = make_waiting(&claim);
    expect(SUMMARY_FAILED, "its card fails", "notes is down.", "off. Or run: agentctl restore");
    assert_contains(w.status.headline, "pi1: its card fails");
}

static void the_command_of_a_trouble_is_the_next_step(void **state)
{
    (void)state;
    add_trouble("filler/notes", "notes is stopped. To make room: ssh covey@pi1.local run notes ls");
    w.troubles[0].details =
        (struct problem){.what = "notes is stopped",
                         .next = {"To make room: {}", {"ssh covey@pi1.local run notes ls"}}};
    expect(SUMMARY_FAILED, "", "", "To make room: ssh");
    assert_string_equal(w.summary.cause, "pi1: notes is stopped");
}

static void a_silent_router_comes_before_other_notes(void **state)
{
    (void)state;
    w.app.no_failover = "no router responds";
    add_trouble("tie-breaker", "no router responds");
    status_note(&w.status, "a name is taken");
    expect(SUMMARY_WARNING, "The router does not answer pi1", "cannot take over", "the router");
    assert_contains(w.summary.also, "a name is taken");
}

static void a_dead_pi_does_not_hide_a_silent_router(void **state)
{
    struct status_pair pair = {
        .name = "notes", .primary = "", .standby = "", .leading = "", .text = "notes waits"};

    (void)state;
    w.nodes[1].state = STATUS_DEAD;
    w.app.desired = 2;
    w.status.pairs = &pair;
    w.status.pair_count = 1;
    add_trouble("tie-breaker", "no router responds");
    expect(SUMMARY_FAILED, "pi2 is not responding", "notes is down.", "Check the power");
    assert_contains(w.summary.also, "The router does not answer pi1, so nothing fails over");
    add_trouble("card", "its SD card reports errors");
    expect(SUMMARY_FAILED, "pi2 is not responding", "notes is down.", "Check the power");
    assert_contains(w.summary.also, "its SD card reports errors; The router does not answer pi1");
}

static void waiting_data_and_a_second_problem_are_both_named(void **state)
{
    static const struct data_claim claims[] = {{.instance = "notes.0", .state = DATA_KEPT},
                                               {.instance = "todo.0", .state = DATA_KEPT}};
    struct status_data data[] = {make_waiting(&claims[0]), make_waiting(&claims[1])};

    (void)state;
    w.nodes[1].state = STATUS_DEAD;
    w.app.ready = 0;
    w.status.data = data;
    w.status.data_count = 2;
    add_trouble("card", "its SD card reports errors");
    expect(SUMMARY_FAILED, "pi2 is not responding", "notes.0 waits. todo.0 waits for its data too.",
           "restore notes");
    assert_string_equal(w.summary.also, "pi1: its SD card reports errors");
    fill_disk();
    expect(SUMMARY_FAILED, "pi2 is not responding", "notes.0 waits.", "restore notes");
    assert_string_equal(w.summary.also, "The disk of pi1 is full");
}

static void an_app_without_its_database_is_affected(void **state)
{
    struct status_app apps[] = {w.app, {.name = "db", .app = "db", .desired = 1}};
    struct status_revision revisions[] = {w.revision, {.app = "db", .is_app = true}};

    (void)state;
    apps[0].database = "db";
    w.status.desired = linked_app("notes", "db", NULL);
    w.status.apps = apps;
    w.status.revisions = revisions;
    w.status.app_count = w.status.revision_count = 2;
    expect(SUMMARY_FAILED, "db has 0 of 1", "db is down. notes runs without its database.", "");
    apps[1].desired = 0;
    apps[1].off = true;
    expect(SUMMARY_WARNING, "db is switched off, but notes uses it", "without its database",
           "replicas: 0");
    assert_null(strstr(w.status.headline, "All good"));
    apps[0].ready = 0;
    expect(SUMMARY_FAILED, "db is switched off", "notes is down.", "replicas: 0");
    apps[0].desired = 0;
    expect(SUMMARY_OK, "All good", "", "");
}

static void each_database_of_an_app_counts(void **state)
{
    struct status_app apps[] = {w.app,
                                {.name = "db", .app = "db", .desired = 1, .ready = 1},
                                {.name = "redis", .app = "redis", .off = true}};

    (void)state;
    apps[0].database = "db";
    w.status.desired = linked_app("notes", "db", "redis");
    w.status.apps = apps;
    w.status.app_count = 3;
    expect(SUMMARY_WARNING, "redis is switched off, but notes uses it", "without its database",
           "apps/redis");
    apps[1].ready = 0;
    expect(SUMMARY_FAILED, "db has 0 of 1", "without its database", "");
    assert_contains(w.summary.also, "redis is switched off");
}

static void an_app_without_its_virtual_ip_is_affected(void **state)
{
    struct desired_route route = {.workload = "notes"};
    const struct desired_vip_port http = {.port = DESIRED_HTTP_PORT};
    struct desired_vip documents[] = {{.name = "front"}, {.name = "other", .pair = true}};
    struct desired desired = {
        .routes = &route, .route_count = 1, .vips = documents, .vip_count = 2};
    struct status_vip vips[] = {{.name = "front", .app = ""},
                                {.name = "other", .app = "", .owner = {1}}};

    (void)state;
    w.status.desired = &desired;
    w.status.vips = vips;
    w.status.vip_count = 2;
    expect(SUMMARY_FAILED, "virtual IP front", "notes is unreachable.", "agentctl vip");
    documents[1] = (struct desired_vip){.name = "other", .ports = &http, .port_count = 1};
    expect(SUMMARY_FAILED, "virtual IP front", "notes is unreachable.", "agentctl vip");
    documents[1].port_count = 0;
    expect(SUMMARY_FAILED, "virtual IP front", "", "agentctl vip");
    assert_string_equal(w.summary.affected, "Nothing answers at the virtual IP front.");
    route.vip = "front";
    expect(SUMMARY_FAILED, "virtual IP front", "notes is unreachable.", "agentctl vip");
}

static void a_crash_loop_is_named_between_two_crashes(void **state)
{
    (void)state;
    crash();
    w.instance.value.state = VALUE_RUNNING;
    snprintf(w.instance.value.reason, sizeof w.instance.value.reason, "probe: nothing listens");
    expect(SUMMARY_FAILED, "notes keeps crashing", "notes is down.", "agentctl logs -p notes");
    assert_string_equal(w.summary.cause, "notes keeps crashing");
}

static void a_deployment_hides_no_failure(void **state)
{
    (void)state;
    push();
    w.app.ready = 0;
    expect(SUMMARY_FAILED, "0 of 1", "notes is down.", ""); /* the old release is down */
    w.revision.revision = "bbbb";
    expect(SUMMARY_DEPLOYING, "Deploying notes", "notes is starting.", "Wait");
    assert_int_equal(w.status.health, STATUS_FAILED); /* as scripts know it */
    crash();
    expect(SUMMARY_FAILED, "notes keeps crashing", "notes is down.", "logs");
}

static void a_deployment_that_waits_for_long_is_a_problem(void **state)
{
    struct status_push waiting = {.state = PUSH_WAITING, .since = NOON - COMMIT_HELD_S};

    (void)state;
    push();
    w.nodes[0].holdup.why = VALUE_HOLDUP_BUILDING;
    w.status.pushes = &waiting;
    w.status.push_count = 1;
    expect(SUMMARY_DEPLOYING, "Deploying notes", "No app is down.", "Wait");
    w.status.now++;
    expect(SUMMARY_DEGRADED, "pi1: commit", "No app is down.", "why it waits");
}

static void a_failed_build_lasts_until_its_fix_is_pushed(void **state)
{
    (void)state;
    w.revision.count = 1;
    w.revision.candidates[0].has_failed = true;
    w.status.failed_push =
        (struct status_failed_push){"bbbb",
                                    "notes",
                                    "aaaa",
                                    {CAUSE_BUILD, "notes", {.cause = "make has failed"}},
                                    .was_applied = false};
    expect(SUMMARY_DEGRADED, "make has failed", "its previous release", "agentctl builds notes");
    w.status.failed_push.cause.workload[0] = '\0'; /* as in a record from before 0.6 */
    expect(SUMMARY_DEGRADED, "make has failed", "its previous release", "Push a fix");
    w.status.app_count = 0; /* its revision has only settings */
    expect(SUMMARY_DEGRADED, "make has failed", "notes is not deployed.", "Push a fix");
    w.status.app_count = 1;
    push();
    expect(SUMMARY_DEPLOYING, "Deploying notes", "No app is down.", "Wait");
}

static void a_pair_that_is_copied_has_a_next_step(void **state)
{
    static struct status_pair pair = {.name = "postgres",
                                      .state = PAIR_COPYING,
                                      .primary = "pi1",
                                      .standby = "pi2",
                                      .leading = "pi1",
                                      .serves = true,
                                      .text = "postgres runs alone"};

    (void)state;
    w.status.pairs = &pair;
    w.status.pair_count = 1;
    expect(SUMMARY_DEGRADED, "runs alone", "No app is down.", "agentctl logs postgres");
    pair.state = PAIR_ALONE; /* its standby does not start */
    expect(SUMMARY_DEGRADED, "runs alone", "No app is down.", "agentctl logs postgres");
}

static void a_new_card_that_builds_needs_no_doctor(void **state)
{
    (void)state;
    add_trouble("builds", "cannot run notes yet");
    expect(SUMMARY_DEGRADED, "cannot run notes yet", "No app is down.", "agentctl builds");
}

static void a_suspect_pi_is_not_all_good(void **state)
{
    (void)state;
    w.nodes[1].state = STATUS_SUSPECT;
    expect(SUMMARY_WARNING, "pi2 has just stopped answering", "may be down", "Wait");
    assert_int_equal(w.status.health, STATUS_OK); /* one lost packet must not fail a script */
}

static void a_dead_pi_is_named_once_and_its_data_follows_its_app(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};
    struct status_pair pair = {.name = "db",
                               .state = PAIR_ALONE,
                               .serves = true,
                               .text = "pi1 is not responding, and db runs alone on pi2",
                               .details.what = "db runs alone on pi2"};
    struct status_app apps[] = {w.app, {.name = "db", .app = "db", .desired = 2, .ready = 1}};
    struct status_revision revisions[] = {w.revision, {.app = "db", .is_app = true}};

    (void)state;
    w.nodes[0].state = STATUS_DEAD;
    w.status.apps = apps;
    w.status.revisions = revisions;
    w.status.app_count = w.status.revision_count = 2;
    w.status.pairs = &pair;
    w.status.pair_count = 1;
    expect(SUMMARY_DEGRADED, "pi1 is not responding", "replicas. db runs alone on pi2.", "power");
    apps[0].ready = 0;
    w.status.data_count = 1;
    w.data = make_waiting(&claim);
    expect(SUMMARY_FAILED, "pi1 is not responding", "notes is down. notes.0 waits. db runs", "");
}

static void a_pair_without_failover_repeats_a_silent_router(void **state)
{
    struct status_pair pair = {.name = "db", .state = PAIR_PAIRED, .serves = true, .text = "db"};

    (void)state;
    w.status.pairs = &pair;
    w.status.pair_count = 1;
    w.app.no_failover = "no router responds";
    add_trouble("tie-breaker", "no router responds");
    expect(SUMMARY_WARNING, "The router does not answer pi1", "cannot take over", "the router");
    assert_string_equal(w.summary.also, "");
}

static void a_dead_pi_comes_before_a_stopped_app(void **state)
{
    (void)state;
    add_trouble("filler/notes", "notes is stopped");
    w.app.ready = 0;
    w.nodes[1].state = STATUS_DEAD;
    expect(SUMMARY_FAILED, "pi2 is not responding", "notes is down.", "Check the power");
    assert_string_equal(w.summary.also, "pi1: notes is stopped");
    assert_string_equal(w.status.headline, "pi2 is not responding. pi1: notes is stopped");
}

static void a_full_disk_lists_what_takes_the_room(void **state)
{
    (void)state;
    fill_disk();
    add_trouble("space", "mostly builds. Run: agentctl builds");
    w.troubles[1].details =
        (struct problem){.what = "mostly builds", .next = {"Run: {}", {"agentctl builds"}}};
    expect(SUMMARY_DEGRADED, "The disk of pi1 is full", "", "on pi1. Run: agentctl builds");
    assert_string_equal(w.summary.also, "pi1: mostly builds");
    assert_true(summary_covers(&w.summary, &w.troubles[0]));
    assert_true(summary_covers(&w.summary, &w.troubles[1]));
}

static void a_second_folder_has_a_command_to_type(void **state)
{
    static const struct data_claim claim = {.instance = "notes.0", .state = DATA_KEPT};

    (void)state;
    w.status.data_count = 1;
    w.data = (struct status_data){&claim, true, STATUS_DATA_UNUSED,
                                  "pi2 has another one. Both are kept: agentctl data lists them",
                                  .details.what = "pi2 has another one"};
    expect(SUMMARY_WARNING, "", "No app is down.", "run: agentctl data list notes.0");
    assert_string_equal(w.summary.cause, "pi2 has another one");
}

static void no_second_folder_is_passed_over(void **state)
{
    static const struct data_claim claims[] = {{.instance = "notes.0", .state = DATA_KEPT},
                                               {.instance = "shop.0", .state = DATA_KEPT}};
    struct status_data data[] = {
        {&claims[0], true, STATUS_DATA_UNUSED, .details.what = "notes.0 has two"},
        {&claims[1], true, STATUS_DATA_ORPHAN, .details.what = "shop.0 has two",
         .has_two_folders = true}};

    (void)state;
    w.status.data = data;
    w.status.data_count = 2;
    expect(SUMMARY_WARNING, "notes.0 has two", "shop.0 has a second folder too.", "list notes.0");
    data[0].problem = STATUS_DATA_OK;
    expect(SUMMARY_WARNING, "shop.0 has two", "No app is down.", "list shop.0");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(no_second_folder_is_passed_over, set_up),
        cmocka_unit_test_setup(a_dead_pi_comes_before_its_data, set_up),
        cmocka_unit_test_setup(a_dead_pi_says_since_when_and_leads_to_a_new_card, set_up),
        cmocka_unit_test_setup(the_headline_and_the_summary_begin_with_the_same_finding, set_up),
        cmocka_unit_test_setup(a_pi_without_its_agent_is_not_called_off, set_up),
        cmocka_unit_test_setup(a_full_disk_comes_before_a_crash, set_up),
        cmocka_unit_test_setup(a_restore_comes_before_the_app_that_it_has_stopped, set_up),
        cmocka_unit_test_setup(a_recovery_comes_before_the_data_that_it_fetches, set_up),
        cmocka_unit_test_setup(a_full_disk_names_the_apps_with_data_on_it, set_up),
        cmocka_unit_test_setup(a_failing_disk_is_not_called_full, set_up),
        cmocka_unit_test_setup(a_failed_card_is_given_up_only_after_its_data, set_up),
        cmocka_unit_test_setup(the_command_of_a_trouble_is_the_next_step, set_up),
        cmocka_unit_test_setup(a_silent_router_comes_before_other_notes, set_up),
        cmocka_unit_test_setup(a_dead_pi_does_not_hide_a_silent_router, set_up),
        cmocka_unit_test_setup(waiting_data_and_a_second_problem_are_both_named, set_up),
        cmocka_unit_test_setup(an_app_without_its_database_is_affected, set_up),
        cmocka_unit_test_setup(each_database_of_an_app_counts, set_up),
        cmocka_unit_test_setup(an_app_without_its_virtual_ip_is_affected, set_up),
        cmocka_unit_test_setup(a_crash_loop_is_named_between_two_crashes, set_up),
        cmocka_unit_test_setup(a_deployment_hides_no_failure, set_up),
        cmocka_unit_test_setup(a_deployment_that_waits_for_long_is_a_problem, set_up),
        cmocka_unit_test_setup(a_failed_build_lasts_until_its_fix_is_pushed, set_up),
        cmocka_unit_test_setup(a_pair_that_is_copied_has_a_next_step, set_up),
        cmocka_unit_test_setup(a_new_card_that_builds_needs_no_doctor, set_up),
        cmocka_unit_test_setup(a_suspect_pi_is_not_all_good, set_up),
        cmocka_unit_test_setup(a_dead_pi_is_named_once_and_its_data_follows_its_app, set_up),
        cmocka_unit_test_setup(a_pair_without_failover_repeats_a_silent_router, set_up),
        cmocka_unit_test_setup(a_dead_pi_comes_before_a_stopped_app, set_up),
        cmocka_unit_test_setup(a_full_disk_lists_what_takes_the_room, set_up),
        cmocka_unit_test_setup(a_second_folder_has_a_command_to_type, set_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
