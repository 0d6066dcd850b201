/* Each problem, by itself, replaces "All good" in the first line of the status. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/health/headline.h"
#include "agent/core/status_parts.h"

#define PI1 ((node_id){1})
#define PI2 ((node_id){2})

/* Two Pis; an address on the first, which web listens on. */
struct world {
    struct status status;
    struct status_node nodes[2];
    struct status_vip vip;
    struct status_app app;
    struct status_instance instance;
    struct status_drift drift;
    struct status_trouble trouble;
    struct desired_port port;
    struct desired_workload workload;
    struct desired desired;
    struct core core;
    struct work work;
};

static struct world *w;

static int set_up(void **state)
{
    static struct world world;

    (void)state;
    w = &world;
    *w = (struct world){
        .nodes = {{.id = PI1, .name = "pi1", .proxy_open = true}, {.id = PI2, .name = "pi2"}},
        .vip = {.name = "front", .app = "web", .owner = PI1, .owner_name = "pi1"},
        .app = {.name = "web", .app = "web", .desired = 1, .ready = 1, .count = 1},
        .instance = {.name = "web.0",
                     .node = PI1,
                     .node_alive = true,
                     .value = {.state = VALUE_READY, .port_count = 1}},
        .drift = {.subject = "app/web.0", .node_name = "pi2", .value.what = "is stopped"},
        .trouble = {.subject = "disk", .node_name = "pi2", .value.what = "its disk is full"},
        .port = {.name = "http", .port = 80},
        .workload = {.app = "web", .name = "web", .listen = DESIRED_LISTEN_ALL, .port_count = 1},
    };
    w->instance.value.ports[0] = (struct value_port){.name = "http", .port = 80};
    w->workload.ports = &w->port;
    w->desired = (struct desired){.workloads = &w->workload, .workload_count = 1};
    w->core.desired = &w->desired;
    w->work.core = &w->core;
    w->status = (struct status){.nodes = w->nodes,
                                .node_count = 2,
                                .vips = &w->vip,
                                .vip_count = 1,
                                .apps = &w->app,
                                .app_count = 1,
                                .instances = &w->instance,
                                .instance_count = 1,
                                .drifts = &w->drift,
                                .troubles = &w->trouble};
    return 0;
}

static void expect_status(enum status_health health, const char *text)
{
    status_fill_reach(&w->work, &w->status);
    headline_evaluate(&w->status);
    if (strstr(w->status.headline, text) == NULL)
        fail_msg("\"%s\" is not in: %s", text, w->status.headline);
    assert_int_equal(w->status.health, health);
}

static void all_is_good(void **state)
{
    (void)state;
    expect_status(STATUS_OK, "All good: 2 nodes, 1 workload, 1 virtual IP");
}

static void untried_workloads_are_counted(void **state)
{
    (void)state;
    w->status.apps[0].untried = true;
    expect_status(STATUS_OK, "2 nodes, 1 workload (1 untried), 1 virtual IP");
    w->status.apps[0].off = true;
    expect_status(STATUS_OK, "2 nodes, 1 workload (1 off, 1 untried), 1 virtual IP");
}

static void a_node_is_dead(void **state)
{
    (void)state;
    w->nodes[1].state = STATUS_DEAD;
    expect_status(STATUS_DEGRADED, "pi2 is not responding");
}

static void a_card_was_copied(void **state)
{
    (void)state;
    w->nodes[1].state = STATUS_QUARANTINED;
    expect_status(STATUS_FAILED, "identity of pi2");
}

static void a_commit_was_refused(void **state)
{
    (void)state;
    w->nodes[0].commit.state = VALUE_COMMIT_FAILED;
    strcpy(w->nodes[0].commit.reason, "apps/web.yaml:3: no such thing");
    expect_status(STATUS_DEGRADED, "apps/web.yaml:3");
}

static void a_commit_was_rolled_back(void **state)
{
    (void)state;
    w->status.failed_push = (struct status_failed_push){"cccc", "web", "aaaa", .was_applied = true};
    expect_status(STATUS_DEGRADED, "was rolled back");
    expect_status(STATUS_DEGRADED, "aaaa runs again");
    w->status.failed_push.app = "new"; /* its revision has only settings */
    expect_status(STATUS_DEGRADED, "new does not run");
}

static void a_rollback_names_its_cause_and_nodes_that_differ(void **state)
{
    (void)state;
    w->status.failed_push = (struct status_failed_push){
        "cccc", "cluster.yaml", "", {.detail.cause = "web.0 on pi2 failed"}, .was_applied = true};
    w->nodes[0].commit = (struct value_commit){.commit = "bbbb"};
    w->nodes[1].commit = w->nodes[0].commit;
    expect_status(STATUS_DEGRADED, "cccc was rolled back: web.0 on pi2 failed. bbbb runs again");
    strcpy(w->nodes[1].commit.commit, "aaaa");
    expect_status(STATUS_DEGRADED, "the same commit yet: pi1 runs bbbb, pi2 runs aaaa");
    assert_null(strstr(w->status.headline, "runs again"));
}

static void a_commit_on_probation_gets_a_note(void **state)
{
    struct status_push push = {.commit = "1234", .state = PUSH_CHECKING};

    (void)state;
    strcpy(w->nodes[0].commit.commit, "5678"); /* a later push of another app, which has passed */
    strcpy(w->nodes[1].commit.commit, "5678");
    w->status.pushes = &push;
    w->status.push_count = 1;
    expect_status(STATUS_OK, "; but commit 1234 has not passed its health check yet");
    assert_null(strstr(w->status.headline, "All good"));
    w->status.push_count = 0;
    expect_status(STATUS_OK, "All good");
    assert_null(strstr(w->status.headline, "but"));
}

static void the_nodes_differ(void **state)
{
    (void)state;
    strcpy(w->nodes[0].commit.commit, "1234");
    expect_status(STATUS_DEGRADED, "do not apply the same commit");
}

static void a_starting_node_has_not_loaded_its_commit(void **state)
{
    (void)state;
    w->status.self_name = "pi1";
    w->status.loading = true;
    expect_status(STATUS_DEGRADED, "pi1 has not loaded its commit yet");
}

static void nobody_holds_the_address(void **state)
{
    (void)state;
    w->vip.owner = NODE_NONE;
    expect_status(STATUS_FAILED, "front is ");
    assert_null(strstr(w->status.headline, "agentctl pool"));
    w->vip.own = true;
    strcpy(w->vip.reason, "not claimed: pi2 uses it");
    expect_status(STATUS_FAILED,
                  "pi2 uses it. Give that Pi another address, or move the pool with agentctl pool");
}

/* Without a reverse proxy clients connect to the port that the document names. */
static void the_address_leads_nowhere(void **state)
{
    (void)state;
    w->instance.value.ports[0].port = 20000;
    expect_status(STATUS_OK, "All good");
    w->nodes[0].proxy_open = false;
    expect_status(STATUS_DEGRADED, "web.0 on pi1 has port 20000, because 80 was in use");
}

static void the_holder_cannot_reach_the_only_replica(void **state)
{
    struct status_path path = {.to = "pi1", .from = "pi2", .hears = true};

    (void)state;
    w->status.paths = &path;
    w->status.path_count = 1;
    w->instance.node = PI2;
    w->instance.node_name = "pi2";
    expect_status(STATUS_OK, "All good");
    path = (struct status_path){.to = "pi1", .from = "pi3"};
    expect_status(STATUS_OK, "All good");
    path = (struct status_path){.to = "pi1", .from = "pi2"};
    expect_status(STATUS_DEGRADED, "its holder pi1 cannot reach web.0 on pi2");
    w->vip.unreached[0] = '\0';
    path = (struct status_path){.to = "pi2", .from = "pi1"};
    expect_status(STATUS_DEGRADED, "its holder pi1 cannot reach web.0 on pi2");
}

static void a_replica_is_missing(void **state)
{
    (void)state;
    w->app.desired = 2;
    w->app.pending = "no node has the label";
    expect_status(STATUS_DEGRADED, "web has 1 of 2 replicas ready: no node has the label");
}

static void the_crashing_dependency_is_named_first(void **state)
{
    static const char *const on_php[] = {"php", NULL};
    struct status_app apps[] = {{.name = "nginx", .app = "web", .desired = 1, .depends_on = on_php},
                                {.name = "php", .app = "blog", .desired = 1, .count = 1}};
    const char *expected =
        "php has no ready replica: exit code 78. nginx has 0 of 1 replicas ready";

    (void)state;
    w->instance.value = (struct value_instance){.state = VALUE_BACKOFF, .reason = "exit code 78"};
    w->status.apps = apps;
    w->status.app_count = 2;
    w->status.vip_count = 0;
    expect_status(STATUS_FAILED, expected);
    apps[0].depends_on = NULL;
    expect_status(STATUS_FAILED, "nginx has 0 of 1 replicas ready");
    assert_null(strstr(w->status.headline, "php"));
    apps[1].app = "web";
    expect_status(STATUS_FAILED, expected);
}

static void a_node_has_trouble(void **state)
{
    (void)state;
    w->status.trouble_count = 1;
    expect_status(STATUS_DEGRADED, "pi2: its disk is full");
}

static void something_was_changed_by_hand(void **state)
{
    (void)state;
    w->status.drift_count = 1;
    expect_status(STATUS_DEGRADED, "web.0 is stopped on pi2");
}

static void a_trouble_of_two_nodes_is_named_once(void **state)
{
    struct status_trouble troubles[] = {
        {.subject = "certificate", .node_name = "pi1", .value.what = "it has expired"},
        {.subject = "certificate", .node_name = "pi2", .value.what = "it has expired"},
        {.subject = "held/shop", .node_name = "pi2", .value.what = "shop is held back"}};

    (void)state;
    w->status.troubles = troubles;
    w->status.trouble_count = 3;
    expect_status(STATUS_DEGRADED, "pi1: it has expired; but shop is held back");
    assert_null(strstr(w->status.headline, "more"));
}

static void a_held_app_counts_once(void **state)
{
    struct status_trouble troubles[] = {
        {.subject = "held/blog", .node_name = "pi1", .value.what = "blog is held back"},
        {.subject = "held/shop", .node_name = "pi1", .value.what = "shop is held back"},
        {.subject = "held/blog", .node_name = "pi2", .value.what = "blog is held back"},
        {.subject = "held/shop", .node_name = "pi2", .value.what = "shop is held back"}};

    (void)state;
    w->status.troubles = troubles;
    w->status.trouble_count = 4;
    expect_status(STATUS_OK, "but blog is held back (and 1 more)");
}

static void nothing_follows_the_command_of_a_cause(void **state)
{
    struct status_trouble troubles[] = {
        {.subject = "network", .node_name = "pi1", .value.what = "Run: agentctl pool A-B"},
        {.subject = "router", .node_name = "pi1", .value.what = "its router is new"}};

    (void)state;
    w->status.troubles = troubles;
    w->status.trouble_count = 2;
    expect_status(STATUS_FAILED, "pool");
    assert_string_equal(w->status.headline, "pi1: Run: agentctl pool A-B");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup(name, set_up)
    const struct CMUnitTest tests[] = {
        TEST(all_is_good),
        TEST(untried_workloads_are_counted),
        TEST(a_node_is_dead),
        TEST(a_card_was_copied),
        TEST(a_commit_was_refused),
        TEST(a_commit_was_rolled_back),
        TEST(a_rollback_names_its_cause_and_nodes_that_differ),
        TEST(a_commit_on_probation_gets_a_note),
        TEST(the_nodes_differ),
        TEST(a_starting_node_has_not_loaded_its_commit),
        TEST(nobody_holds_the_address),
        TEST(the_address_leads_nowhere),
        TEST(the_holder_cannot_reach_the_only_replica),
        TEST(a_replica_is_missing),
        TEST(a_node_has_trouble),
        TEST(a_trouble_of_two_nodes_is_named_once),
        TEST(a_held_app_counts_once),
        TEST(nothing_follows_the_command_of_a_cause),
        TEST(the_crashing_dependency_is_named_first),
        TEST(something_was_changed_by_hand),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
