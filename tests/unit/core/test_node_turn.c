/* What an event costs, by counts: the instances that are examined, and the plans that are made. */
#include <stdio.h>
#include <stdlib.h>

#include "agent/core/node_parts.h"
#include "tests/unit/desired_fixture.h"

#define APPS_MAX 200
#define EVENTS_MAX 1024
#define APP                                                                                        \
    WORKLOAD_HEAD("w%u")                                                                           \
    "  data: scratch\n  command: [web]\n  ports: [{name: http}]\n%s"                               \
    "  readinessProbe: {httpGet: {path: /}, failureThreshold: 1}\n"                                \
    "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: w%u}\n"                          \
    "spec: {hosts: [w%u.lan], service: {name: w%u}}\n"

static const node_id pi2 = {12};
static struct node *node;
static struct {
    struct node_event answers[EVENTS_MAX]; /* to the effects so far */
    size_t count;
    uint16_t starts;
    struct node_event held; /* the answer to the last probe of w0.0 */
    bool holds;
} world;

static int64_t wall_at(mono_t now)
{
    return 1700000000 + now.ms / 1000;
}

static void prepare_answer(const struct effect *e)
{
    struct node_event answer = {0};

    if (e->type == EFFECT_START) {
        answer.type = NODE_STARTED;
        answer.instance =
            (struct node_event_instance){e->start.instance, .pid = 9, .port_count = 1};
        answer.instance.ports[0] = (struct value_port){"http", ++world.starts};
    } else if (e->type == EFFECT_PROBE) {
        answer.type = NODE_PROBE;
        answer.probe = (struct node_event_probe){e->probe.instance, e->probe.which, e->probe.ticket,
                                                 .success = true};
    } else if (e->type == EFFECT_PORT) {
        answer.type = NODE_PORT;
        answer.port = (struct node_event_port){e->port.instance, .port = e->port.port};
    } else {
        return;
    }
    assert_true(world.count < EVENTS_MAX);
    if (world.holds && e->type == EFFECT_PROBE && strcmp(e->probe.instance, "w0.0") == 0)
        world.held = answer;
    else
        world.answers[world.count++] = answer;
}

static void prepare_answers(const struct node_out *out)
{
    for (size_t i = 0; i < out->count; i++)
        prepare_answer(&out->effects[i]);
}

static void take(struct node_event event, int64_t ms)
{
    mono_t now = mono_add(node->core.now, ms);
    struct node_out out;

    event.wall = wall_at(now);
    assert_int_equal(node_take(node, now, &event, &out), ERR_NONE);
    prepare_answers(&out);
}

static void settle(void)
{
    struct node_out out;

    if (!node_is_unsettled(node))
        return;
    assert_int_equal(node_settle(node, node->core.now, node->core.wall, &out), ERR_NONE);
    prepare_answers(&out);
}

/* Runs the next timer, and answers all that follows from it. */
static void run_timer(void)
{
    int64_t ms = mono_diff(node_deadline(node), node->core.now);
    unsigned starts = world.starts;

    take((struct node_event){.type = NODE_TIMER}, ms > 0 ? ms : 1);
    do {
        while (world.count > 0)
            take(world.answers[--world.count], 0);
        settle();
    } while (world.count > 0);
    assert_true(world.starts - starts <= WORK_STARTS_PER_TICK);
}

/* w1 depends on w0, and w2 names its service. A node has no room for replicas of all apps. */
static const char *describe_extra(unsigned app)
{
    if (app == 1)
        return "  dependsOn: [w0]\n";
    if (app == 2)
        return "  env: [{name: API, value: '${service:w0/http}'}]\n";
    return app < DESIRED_NODE_MAX ? "" : "  replicas: 0\n";
}

static void deploy(unsigned apps)
{
    static char paths[APPS_MAX][32], texts[APPS_MAX][512];
    const struct node_config config = {
        .self = {11},
        .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
        .boot = 1,
        .now = {100000}};
    struct desired_file files[APPS_MAX + 1] = {0};
    struct desired *desired;

    node_free(node);
    memset(&world, 0, sizeof world);
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    for (unsigned i = 0; i < apps; i++) {
        snprintf(paths[i], sizeof paths[i], "apps/w%u/app.yaml", i);
        snprintf(texts[i], sizeof texts[i], APP, i, describe_extra(i), i, i, i);
        files[i] = (struct desired_file){paths[i], .data = texts[i], .size = strlen(texts[i])};
    }
    desired = accepted(files);
    snprintf(desired->commit, sizeof desired->commit, "%040u", 1);
    take((struct node_event){.type = NODE_DESIRED, .desired.desired = desired}, 0);
    while (mono_diff(node->core.now, config.now) < 15000)
        run_timer();
    assert_int_equal(world.starts, apps < DESIRED_NODE_MAX ? apps : DESIRED_NODE_MAX);
    assert_int_equal(node->commits.own.health, VALUE_HEALTH_GOOD);
}

/* Returns how many instances the answer to the next probe of w0.0 has examined. */
static uint64_t answer_probe(bool success)
{
    uint64_t before;

    world.holds = true;
    world.held = (struct node_event){.type = NODE_TIMER};
    while (world.held.type != NODE_PROBE)
        run_timer();
    before = node->work.examined;
    world.held.probe.success = success;
    take(world.held, 0);
    settle();
    assert_int_equal(work_ready(&node->work, "w0"), success);
    return node->work.examined - before;
}

static void a_probe_examines_its_app_and_its_clients(void **state)
{
    static const unsigned sizes[] = {5, APPS_MAX};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        deploy(sizes[i]);
        assert_int_equal(answer_probe(true), 0);
        assert_int_equal(answer_probe(false), 3);
        assert_false(process_find(&node->work, "w1.0")->machine.permitted);
        assert_false(process_find(&node->work, "w2.0")->machine.permitted);
        assert_int_equal(answer_probe(true), 3);
    }
}

static void the_answers_of_a_round_examine_each_instance_once(void **state)
{
    uint64_t before;

    (void)state;
    deploy(50);
    before = node->work.examined;
    for (size_t i = 0; i < node->work.instance_count; i++) {
        const struct process *p = node->work.instances[i]->process;

        take((struct node_event){.type = NODE_PORT, .port = {p->name, .port = p->ports[0].port}},
             0);
    }
    settle();
    assert_int_equal(node->work.examined - before, 50);
}

static void hear_of(const char *key)
{
    flock_queue_news(&node->flock, pi2, key);
    take((struct node_event){.type = NODE_TIMER}, 0);
    settle();
}

static void only_their_inputs_change_the_plan_and_the_policies(void **state)
{
    uint64_t proxy, policy;

    (void)state;
    deploy(5);
    proxy = node_proxy_number(node);
    policy = node_policy_number(node);
    hear_of("turn/w0");
    hear_of("cron/job");
    hear_of("trouble/disk");
    take((struct node_event){.type = NODE_PROXIED}, 0);
    take((struct node_event){.type = NODE_NOTE, .instance = {"w0.0", .reason = "is slow"}}, 0);
    (void)answer_probe(true);
    assert_int_equal(node_policy_number(node), policy);
    hear_of("instance/removed.0");
    assert_int_not_equal(node_policy_number(node), policy);
    assert_int_equal(node_proxy_number(node), proxy);
    hear_of("instance/w0.0");
    assert_int_not_equal(node_proxy_number(node), proxy);
    proxy = node_proxy_number(node);
    (void)answer_probe(false);
    assert_int_not_equal(node_proxy_number(node), proxy);
}

static void a_command_takes_effect_at_once(void **state)
{
    (void)state;
    deploy(5);
    take((struct node_event){.type = NODE_RESTART, .restart = "w3"}, 0);
    assert_int_equal(process_find(&node->work, "w3.0")->machine.state, SUPERVISE_STOPPING);
}

/* The renewals of leases are such timer events. */
static void an_idle_node_settles_once_a_second(void **state)
{
    int settled = 0;

    (void)state;
    deploy(5);
    (void)answer_probe(true);
    for (int i = 0; i < 100; i++) {
        take((struct node_event){.type = NODE_TIMER}, 50);
        settled += i >= 40 && node_is_unsettled(node); /* the other probes are over by then */
        settle();
        while (world.count > 0)
            take(world.answers[--world.count], 0);
    }
    assert_int_equal(settled, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_probe_examines_its_app_and_its_clients),
        cmocka_unit_test(the_answers_of_a_round_examine_each_instance_once),
        cmocka_unit_test(only_their_inputs_change_the_plan_and_the_policies),
        cmocka_unit_test(a_command_takes_effect_at_once),
        cmocka_unit_test(an_idle_node_settles_once_a_second),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    node_free(node);
    return failed;
}
