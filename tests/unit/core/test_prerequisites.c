/* Who waits for packages and mounts, and what that does to a commit's health timeout. */
#include <stdio.h>

#include "agent/core/flock/waits.h"
#include "agent/core/node_parts.h"
#include "tests/unit/desired_fixture.h"

#define TIMEOUT_S DESIRED_HEALTH_TIMEOUT_S
#define WEB(version) WORKLOAD_HEAD("web") "  data: scratch\n  command: [" version "]\n"
#define PACKAGES "  packages: [nginx]\n"

static struct node *node;
static struct {
    unsigned starts, stops, rollbacks, commits;
    size_t needed;
    uint64_t key; /* of the first prerequisite */
    int64_t wall;
} seen;

static void step(struct node_event event, int64_t ms)
{
    struct node_out out;

    seen.wall += ms / 1000;
    event.wall = seen.wall;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), &event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++) {
        const struct effect *e = &out.effects[i];

        seen.starts += e->type == EFFECT_START;
        seen.stops += e->type == EFFECT_STOP;
        seen.rollbacks += e->type == EFFECT_MARKS && e->marks->reason[0] != '\0';
        if (e->type == EFFECT_PREREQUISITES) {
            seen.needed = e->prerequisites.count;
            seen.key = e->prerequisites.items[0].key;
        }
    }
}

static void wait_s(int seconds)
{
    for (int i = 0; i < seconds; i++)
        step((struct node_event){.type = NODE_TIMER}, 1000);
}

static void push(const char *document)
{
    struct desired *desired = accepted(FILES(FILE_OF("apps/a/a.yaml", document)));

    snprintf(desired->commit, sizeof desired->commit, "%040u", ++seen.commits);
    step((struct node_event){.type = NODE_DESIRED, .desired.desired = desired}, 0);
}

static void report(enum prerequisite_state state)
{
    step((struct node_event){.type = NODE_PREREQUISITE,
                             .prerequisite = {seen.key, state, .reason = "why"}},
         0);
}

static void tell(enum node_event_type type)
{
    step((struct node_event){.type = type,
                             .instance = {"web.0", .pid = 9, .exit = {SUPERVISE_EXIT_CODE, 0}}},
         0);
}

/* A node whose good commit runs the first version of web. */
static int set_up(void **state)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {100000}};

    (void)state;
    memset(&seen, 0, sizeof seen);
    seen.wall = 1700000000;
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    push(WEB("one"));
    tell(NODE_STARTED);
    wait_s(20);
    assert_int_equal(seen.starts, 1);
    assert_false(commits_on_trial(&node->commits));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void expect_wait(enum value_wait code, const char *package_step)
{
    char found[VALUE_STEP_MAX];

    wait_s(1);
    assert_int_equal(waits_read(&node->flock, flock_self(&node->flock), "web.0", found), code);
    assert_string_equal(found, package_step);
}

static void the_wait_for_packages_has_a_code(void **state)
{
    struct node_event event = {.type = NODE_PREREQUISITE};

    (void)state;
    push(WEB("two") PACKAGES);
    event.prerequisite =
        (struct prerequisite){seen.key, PREREQUISITE_INSTALLING, "why", .package_step = "10%"};
    step(event, 0);
    expect_wait(VALUE_WAIT_PACKAGES, "10%");
    report(PREREQUISITE_BLOCKED);
    expect_wait(VALUE_WAIT_NONE, "");
    assert_false(flock_has_record(&node->flock, node->core.config.self, "waits"));
}

static void the_old_version_runs_until_the_packages_are_there(void **state)
{
    (void)state;
    push(WEB("two") PACKAGES);
    report(PREREQUISITE_BLOCKED);
    wait_s(3 * TIMEOUT_S);
    report(PREREQUISITE_INSTALLING);
    wait_s(3 * TIMEOUT_S);
    assert_int_equal(seen.stops + seen.rollbacks, 0);
    assert_true(commits_awaits_verdict(&node->commits));
    assert_string_equal(instance_find(&node->work, "web.0")->published.reason, "why");
    report(PREREQUISITE_MET);
    wait_s(2);
    assert_int_equal(seen.stops, 1);
    tell(NODE_EXITED);
    assert_int_equal(seen.starts, 2);
    wait_s(TIMEOUT_S - 5); /* it never becomes ready, and has the whole timeout for that */
    assert_int_equal(seen.rollbacks, 0);
    wait_s(5);
    assert_int_equal(seen.rollbacks, 1);
}

static void an_unknown_package_is_rolled_back(void **state)
{
    (void)state;
    push(WEB("one") PACKAGES);
    report(PREREQUISITE_FAILED);
    wait_s(TIMEOUT_S + 1);
    assert_int_equal(seen.rollbacks, 1);
    assert_int_equal(seen.stops, 0);
}

static void a_dependent_waits_without_using_the_timeout(void **state)
{
    (void)state;
    push(WEB("one") "---\n" WORKLOAD_HEAD("db") "  command: [db]\n" PACKAGES "---\n" WORKLOAD_HEAD(
        "api") "  command: [api]\n  dependsOn: [db]\n");
    report(PREREQUISITE_INSTALLING);
    wait_s(3 * TIMEOUT_S);
    /* A second list, which cannot be checked meanwhile. */
    push(WEB("one") "  packages: [php]\n---\n" WORKLOAD_HEAD("db") "  command: [db]\n" PACKAGES);
    wait_s(3 * TIMEOUT_S);
    assert_int_equal(seen.rollbacks, 0);
}

static void an_installation_does_not_cover_another_workload(void **state)
{
    (void)state;
    push(WEB("one") PACKAGES "---\n" WORKLOAD_HEAD("broken") "  command: [broken]\n");
    report(PREREQUISITE_INSTALLING);
    wait_s(2 * TIMEOUT_S + 1);
    assert_true(seen.rollbacks > 0);
}

static void an_installation_does_not_cover_the_wait_for_another_workload(void **state)
{
    (void)state;
    push(WEB("one") "---\n" WORKLOAD_HEAD("db") "  command: [db]\n  replicas: 0\n");
    wait_s(20);
    tell(NODE_EXITED); /* web stays down */
    push(WEB("one") "---\n" WORKLOAD_HEAD("db") "  command: [db]\n" PACKAGES "---\n" WORKLOAD_HEAD(
        "api") "  command: [api]\n  dependsOn: [web]\n");
    report(PREREQUISITE_INSTALLING);
    wait_s(2 * TIMEOUT_S + 1);
    assert_true(seen.rollbacks > 0);
}

static void a_wait_for_packages_reaches_through_dependencies(void **state)
{
    (void)state;
    push(WEB("one") "---\n" WORKLOAD_HEAD(
        "db") "  command: [db]\n  ports: [{name: sql}]\n" PACKAGES
              "---\n" WORKLOAD_HEAD("api") "  command: [api, "
                                           "'${service:db/sql}']\n---\n" WORKLOAD_HEAD(
                                               "ui") "  command: [ui]\n  dependsOn: [api]\n");
    report(PREREQUISITE_INSTALLING);
    wait_s(3 * TIMEOUT_S);
    assert_int_equal(seen.rollbacks, 0);
}

static void a_first_pre_start_hook_has_its_own_timeout(void **state)
{
    (void)state;
    push(WEB("two") "  lifecycle: {preStart: {exec: {command: [pip]}}}\n");
    wait_s(2);
    tell(NODE_EXITED);
    wait_s(2 * TIMEOUT_S + 1);
    assert_int_equal(seen.rollbacks, 0);
    step((struct node_event){.type = NODE_EXITED,
                             .instance = {"web.0", .exit = {SUPERVISE_EXIT_FAILED, 0}}},
         0);
    wait_s(TIMEOUT_S + 1);
    assert_int_equal(seen.rollbacks, 1);
}

static void only_a_node_that_may_run_it_installs(void **state)
{
    (void)state;
    push(WEB("one") PACKAGES "  nodeSelector: {covey.dev/node: pi2}\n");
    assert_int_equal(seen.needed, 0);
    push(WEB("one") PACKAGES "  replicas: 0\n");
    assert_int_equal(seen.needed, 0);
    push(WEB("one") PACKAGES);
    assert_int_equal(seen.needed, 1);
    push(WEB("one"));
    assert_int_equal(seen.needed, 0);
}

static void a_workload_stops_while_its_mount_is_gone(void **state)
{
    (void)state;
    push(WEB("one") "  requiredMounts: [/media/usb]\n");
    wait_s(5); /* not known yet, as after a restart of the agent */
    report(PREREQUISITE_MET);
    assert_int_equal(seen.stops, 0);
    report(PREREQUISITE_FAILED);
    wait_s(2);
    assert_int_equal(seen.stops, 1);
    tell(NODE_EXITED);
    wait_s(30);
    assert_int_equal(seen.starts, 1);
    report(PREREQUISITE_MET);
    assert_int_equal(seen.starts, 2);
}

static void a_cron_run_waits_too(void **state)
{
    const struct instance *job;

    (void)state;
    push(WEB("one") "---\napiVersion: covey.dev/v1\nkind: CronWorkload\nmetadata: {name: job}\n"
                    "spec:\n  schedule: '* * * * *'\n  command: [job]\n" PACKAGES);
    report(PREREQUISITE_INSTALLING);
    job = instance_find(&node->work, "job.0");
    assert_int_equal(job->cron_due, CRON_NEVER);
    assert_string_equal(job->published.reason, "why");
    report(PREREQUISITE_MET);
    assert_int_not_equal(job->cron_due, CRON_NEVER);
    assert_string_equal(job->published.reason, "");
}

static void a_stopped_job_awaits_no_check(void **state)
{
    (void)state;
    push(WEB("one") "---\napiVersion: covey.dev/v1\nkind: CronWorkload\nmetadata: {name: job}\n"
                    "spec:\n  schedule: '@daily'\n  suspend: true\n  command: [job]\n" PACKAGES);
    wait_s(1);
    assert_string_equal(instance_find(&node->work, "job.0")->published.reason,
                        "waits, because its app is stopped or the job is suspended");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_old_version_runs_until_the_packages_are_there),
        TEST(the_wait_for_packages_has_a_code),
        TEST(an_unknown_package_is_rolled_back),
        TEST(a_dependent_waits_without_using_the_timeout),
        TEST(an_installation_does_not_cover_another_workload),
        TEST(an_installation_does_not_cover_the_wait_for_another_workload),
        TEST(a_wait_for_packages_reaches_through_dependencies),
        TEST(a_first_pre_start_hook_has_its_own_timeout),
        TEST(only_a_node_that_may_run_it_installs),
        TEST(a_workload_stops_while_its_mount_is_gone),
        TEST(a_cron_run_waits_too),
        TEST(a_stopped_job_awaits_no_check),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
