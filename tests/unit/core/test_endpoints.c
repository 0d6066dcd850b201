/* A process keeps the endpoints that it was started with, whichever are preferred later. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"
#include "agent/desired/reference.h"
#include "proto/record/value_codec.h"

#define START 100000
#define REFERENCE "${service:rest-api/http} "

static const node_id self = {11};
static const node_id pi1 = {12}; /* preferred to pi3 because of its lower id */
static const node_id pi3 = {13};
static struct node *node;
static char name[INSTANCE_MAX]; /* of web's process, once started */
static struct endpoints saved;  /* as saved by its shim */
static uint64_t generation;
static unsigned starts, stops;
static bool gone;             /* pi3 is down */
static bool is_stable;        /* the cluster has stable addresses */
static char given[ADDR_TEXT]; /* the first address in web's environment */

static void step_node(struct node_event *event, int64_t ms)
{
    struct node_out out;

    event->wall = 1700000000;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++) {
        const struct effect *e = &out.effects[i];
        if (e->type == EFFECT_START) {
            snprintf(name, sizeof name, "%s", e->start.instance);
            generation = e->start.generation;
            saved = e->start.endpoints;
            snprintf(given, sizeof given, "%.*s", (int)strcspn(e->start.env.pairs[0].value, " "),
                     e->start.env.pairs[0].value);
            starts++;
        }
        stops += e->type == EFFECT_STOP;
    }
}

static void wait_ms(int64_t ms)
{
    for (int64_t passed = 0; passed < ms; passed += 100) {
        struct node_event timer = {.type = NODE_TIMER};
        struct node_event heard = {.type = NODE_HEARD, .message = {.from = pi1}};
        step_node(&heard, 0);
        heard.message.from = pi3;
        if (!gone)
            step_node(&heard, 0);
        step_node(&timer, 100);
    }
}

/* Delivers a record in which @id reports a ready rest-api.@replica. */
static void report_ready(node_id id, unsigned replica)
{
    uint64_t known = records_version(node->flock.records, id);
    struct value_instance value = {.state = VALUE_READY, .generation = 1, .pid = 7};
    uint8_t bytes[RECORD_VALUE_MAX];
    struct msg msg = {.type = MSG_DELTA};
    struct node_event event = {.type = NODE_MESSAGE, .message = {.from = id, .msg = &msg}};
    char key[32];
    size_t len;

    value.port_count = 1;
    value.ports[0] = (struct value_port){.name = "http", .port = 5000};
    assert_int_equal(value_instance_encode(&value, bytes, sizeof bytes, &len), ERR_NONE);
    snprintf(key, sizeof key, "instance/rest-api.%u", replica);
    msg.delta = (struct msg_delta){.author = id, .from = known, .to = known + 1, .count = 1};
    msg.delta.records[0] = (struct msg_record){.key = key,
                                               .key_len = (uint8_t)strlen(key),
                                               .value = bytes,
                                               .value_len = (uint16_t)len,
                                               .version = known + 1};
    step_node(&event, 0);
    flock_find(&node->flock, id)->state = MEMBER_ALIVE;
}

static void create_node(void)
{
    static const char text[] =
        "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: rest-api}\n"
        "spec: {replicas: 2, command: [rest-api], ports: [{name: http, port: 5000}],\n"
        "  nodeSelector: {covey.dev/node: elsewhere}}\n"
        "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: web}\n"
        "spec:\n  command: [web]\n  env:\n  - {name: ALL, value: \"" REFERENCE REFERENCE REFERENCE
            REFERENCE REFERENCE REFERENCE REFERENCE REFERENCE "\"}\n";
    struct node_config config = {.self = self,
                                 .head = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .has_proxy = true,
                                 .now = {START}};
    static const char cluster[] =
        "{apiVersion: covey.dev/v1, kind: Cluster, metadata: {name: a}, "
        "spec: {defaults: {updateOrder: StopFirst, serviceAddress: Stable}}}";
    const struct desired_file files[] = {{"apps/web/web.yaml", text, strlen(text)},
                                         {"cluster.yaml", cluster, strlen(cluster)}};
    struct node_event push = {.type = NODE_DESIRED};
    struct err err;

    assert_int_equal(node_create(&config, &node, &err), ERR_NONE);
    if (starts > 0) { /* a restarted agent finds the running process */
        struct node_event found = {.type = NODE_FOUND};
        found.instance.instance = name;
        found.instance.generation = generation;
        found.instance.pid = 99;
        found.instance.started_at = node->core.now;
        found.instance.endpoints = saved;
        step_node(&found, 0);
    }
    for (int i = 0; i < 2; i++) {
        struct node_event admit = {.type = NODE_ADMIT, .peer = {.id = i == 0 ? pi1 : pi3}};
        admit.peer.head =
            (struct value_head){.role = VALUE_ROLE_WITNESS,
                                .serial = 2,
                                .addr = {.family = 4, .ip = {10, 0, 0, (uint8_t)(i + 1)}}};
        snprintf(admit.peer.head.name, sizeof admit.peer.head.name, "pi%d", i == 0 ? 1 : 3);
        step_node(&admit, 0);
    }
    if (desired_parse("0123456789abcdef0123456789abcdef01234567", files, is_stable ? 2 : 1,
                      &push.desired.desired, NULL, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    step_node(&push, 0);
}

static int set_up(void **state)
{
    (void)state;
    starts = stops = 0;
    gone = is_stable = false;
    create_node();
    assert_int_equal(starts, 0); /* no endpoint is ready yet */
    report_ready(pi3, 0);
    assert_int_equal(starts, 1);
    {
        struct node_event started = {.type = NODE_STARTED,
                                     .instance = {.instance = name, .pid = 99}};
        step_node(&started, 10);
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void a_preferred_endpoint_that_appears_replaces_nothing(void **state)
{
    (void)state;
    report_ready(pi1, 1);
    wait_ms(4 * WORK_ENDPOINT_GRACE_MS);
    assert_int_equal(starts, 1);
    assert_int_equal(stops, 0);
}

static void a_restarted_agent_restores_endpoints_from_the_shim(void **state)
{
    (void)state;
    node_free(node);
    create_node();
    report_ready(pi1, 1);
    report_ready(pi3, 0);
    wait_ms(4 * WORK_ENDPOINT_GRACE_MS);
    assert_int_equal(starts, 1);
    assert_int_equal(stops, 0);
}

static void a_process_whose_endpoint_is_gone_is_replaced(void **state)
{
    (void)state;
    report_ready(pi1, 1);
    gone = true;
    wait_ms(20000);
    assert_int_equal(flock_find(&node->flock, pi3)->state, MEMBER_DEAD);
    assert_int_equal(stops, 1);
}

/* A running process must not show a wait reason, which would hide its real message. */
static void a_running_process_shows_no_wait_reason(void **state)
{
    static const char url[] = "https://some-words.example";
    struct node_event probe = {.type = NODE_PROBE, .probe = {.success = true, .reason = url}};

    (void)state;
    node_free(node);
    create_node(); /* there is no record of rest-api yet */
    probe.probe.instance = name;
    step_node(&probe, 0);
    wait_ms(1000);
    assert_string_equal(instance_find(&node->work, "web.0")->published.reason, url);
    probe.probe = (struct node_event_probe){.instance = name, .reason = "no answer"};
    step_node(&probe, 0);
    instance_publish(&node->work, instance_find(&node->work, "web.0"));
    probe.probe = (struct node_event_probe){.instance = name, .success = true};
    step_node(&probe, 0);
    assert_string_equal(instance_find(&node->work, "web.0")->published.reason, url);
}

static int set_up_stable(void **state)
{
    (void)state;
    starts = stops = 0;
    gone = false;
    is_stable = true;
    create_node();
    report_ready(pi3, 0);
    assert_int_equal(starts, 0); /* nothing listens on the stable address yet */
    return 0;
}

static void serve_stable_address(void)
{
    struct addr stable = stable_address_make("rest-api", "http");
    struct node_event event = {.type = NODE_PROXIED};

    proxied_add(&event.proxied, &stable);
    step_node(&event, 0);
}

static void a_client_of_a_stable_address_outlasts_a_move(void **state)
{
    (void)state;
    serve_stable_address();
    assert_string_equal(given, "127.146.165.218:15005"); /* in every release */
    node_free(node);
    create_node();
    report_ready(pi1, 1);
    gone = true;
    wait_ms(20000);
    assert_int_equal(starts, 1);
    assert_int_equal(stops, 0);
}

static void without_a_proxy_a_client_gets_the_replica(void **state)
{
    (void)state;
    step_node(&(struct node_event){.type = NODE_PROXY, .proxy.needed = true}, 0);
    assert_string_equal(given, "10.0.0.2:5000");
}

static void an_upgrade_to_stable_addresses_restarts_no_client(void **state)
{
    (void)state;
    node_free(node);
    is_stable = true;
    create_node();
    report_ready(pi3, 0);
    serve_stable_address();
    wait_ms(4 * WORK_ENDPOINT_GRACE_MS);
    assert_int_equal(stops, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_client_of_a_stable_address_outlasts_a_move, set_up_stable,
                                        tear_down),
        cmocka_unit_test_setup_teardown(without_a_proxy_a_client_gets_the_replica, set_up_stable,
                                        tear_down),
        cmocka_unit_test_setup_teardown(an_upgrade_to_stable_addresses_restarts_no_client, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_preferred_endpoint_that_appears_replaces_nothing, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_restarted_agent_restores_endpoints_from_the_shim, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_running_process_shows_no_wait_reason, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_process_whose_endpoint_is_gone_is_replaced, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
