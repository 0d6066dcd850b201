/* One node with the workload web, whose process and probes a test controls on a virtual clock. */
#ifndef COVEY_TESTS_UNIT_CORE_SERVING_NODE_H
#define COVEY_TESTS_UNIT_CORE_SERVING_NODE_H

#include <stdio.h>

#include "agent/core/commit/failure.h"
#include "agent/core/node_parts.h"
#include "agent/core/status_parts.h"
#include "tests/unit/desired_fixture.h"

#define PORT 20000
#define SETTINGS(spec)                                                                             \
    "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: home}\nspec: {" spec "}\n"
#define COMPARING SETTINGS("sync: {compareRequests: true}")
#define WEB(version, file)                                                                         \
    WORKLOAD_HEAD("web")                                                                           \
    "  data: scratch\n  command: [" version "]\n  listen: all\n  ports: [{name: http}]\n"          \
    "  files: [{path: conf, content: " file ", onChange: Signal}]\n"
#define EARLY SETTINGS("defaults: {updateOrder: StopFirst}")
#define PROBED(version) WEB(version, "a") "  readinessProbe: {httpGet: {path: /}}\n"

static struct node *node;
static struct {
    unsigned commits, deliveries, stop_count;
    uint32_t ticket; /* of the last check of files */
    bool starts, stops, asks;
    struct node_event_port port; /* how web.0 listens */
    struct {
        uint32_t ticket; /* of the run to answer; 0: none */
        bool fails, is_computing;
        uint16_t refusal;
    } probes[HEALTH_PROBES];
    /* If set, web.0 also has the ports "second" and "third", and this answers for readiness. */
    void (*answer)(struct node_event_probe *event);
    char port_name[VALUE_PORT_NAME_MAX]; /* of the request to answer; "": it is a command */
    bool only_connects;
} seen;

static void step_once(struct node_event event, int64_t ms)
{
    struct node_out out;

    event.wall = 1700000000 + (node->core.now.ms + ms) / 1000;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), &event, &out), ERR_NONE);
    for (const struct effect *e = out.effects; e < out.effects + out.count; e++) {
        seen.starts = seen.starts || e->type == EFFECT_START;
        seen.stops = seen.stops || e->type == EFFECT_STOP;
        seen.stop_count += e->type == EFFECT_STOP;
        seen.asks = seen.asks || e->type == EFFECT_PORT;
        if (e->type == EFFECT_PROBE)
            seen.probes[e->probe.which].ticket = e->probe.ticket;
        if (e->type == EFFECT_PROBE && e->probe.which == HEALTH_READINESS) {
            snprintf(seen.port_name, sizeof seen.port_name, "%s",
                     e->probe.port != NULL ? e->probe.port : "");
            seen.only_connects = e->probe.only_connects;
        }
        if (e->type == EFFECT_FILES && e->files.ticket != 0)
            seen.ticket = e->files.ticket;
        else if (e->type == EFFECT_FILES && !e->files.check)
            seen.deliveries++;
    }
}

static void answer_probes(void)
{
    for (enum health_probe which = 0; which < HEALTH_PROBES; which++) {
        struct node_event event = {.type = NODE_PROBE,
                                   .probe = {.instance = "web.0",
                                             .which = which,
                                             .ticket = seen.probes[which].ticket,
                                             .success = !seen.probes[which].fails,
                                             .refusal = seen.probes[which].refusal,
                                             .is_computing = seen.probes[which].is_computing}};

        seen.probes[which].ticket = 0;
        if (event.probe.ticket != 0 && which == HEALTH_READINESS && seen.answer != NULL)
            seen.answer(&event.probe);
        if (event.probe.ticket != 0)
            step_once(event, 0);
    }
}

/* web.0 starts and stops as soon as it is told to. */
static void step(struct node_event event, int64_t ms)
{
    step_once(event, ms);
    answer_probes();
    while (seen.starts || seen.stops) {
        event = (struct node_event){.type = seen.stops ? NODE_EXITED : NODE_STARTED,
                                    .instance = {"web.0", .pid = 9}};
        event.instance.exit.kind = SUPERVISE_EXIT_CODE;
        event.instance.ports[event.instance.port_count++] = (struct value_port){"http", PORT};
        if (seen.answer != NULL) {
            event.instance.ports[1] = (struct value_port){"second", PORT + 1};
            event.instance.ports[2] = (struct value_port){"third", PORT + 2};
            event.instance.port_count = 3;
        }
        seen.starts = seen.stops = false;
        step_once(event, 0);
    }
    if (seen.asks) {
        seen.asks = false;
        step_once((struct node_event){.type = NODE_PORT, .port = seen.port}, 0);
    }
}

/* Half a second with so many answers. */
static void serve_once(uint32_t good, uint32_t refused, uint32_t failed)
{
    const struct request_counts counts = {hash64_string("web"), good, refused, failed};

    step((struct node_event){.type = NODE_TIMER}, 500);
    step((struct node_event){.type = NODE_REQUESTS, .requests = {500, 1, {counts}}}, 0);
}

static void serve(int seconds, uint32_t good, uint32_t refused, uint32_t failed)
{
    for (int i = 0; i < 2 * seconds; i++)
        serve_once(good, refused, failed);
}

static void push(const char *cluster, const char *app)
{
    struct desired *desired =
        accepted(FILES(FILE_OF("cluster.yaml", cluster), FILE_OF("apps/a/a.yaml", app)));

    snprintf(desired->commit, sizeof desired->commit, "%040u", ++seen.commits);
    step((struct node_event){.type = NODE_DESIRED, .desired.desired = desired}, 0);
}

static bool says(const char *text)
{
    struct status *status;
    bool found;

    assert_int_equal(status_make(&node->work, node->core.now, node->core.wall, &status), ERR_NONE);
    found = strstr(status->headline, text) != NULL;
    status_free(status);
    return found;
}

static bool has_failed(const char *cause)
{
    const struct value_failure *failure = &node->commits.marks.failure;
    char unhealthy[COMMIT_TEXT] = "";

    commits_find_unhealthy(&node->commits, flock_self(&node->flock), unhealthy);
    if (commits_find_failed(&node->commits) == NULL && unhealthy[0] == '\0')
        return false;
    return strstr(failure->cause, cause) != NULL;
}

static int set_up(void **state)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .facts = {.memory_mib = 512},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {100000}};

    (void)state;
    memset(&seen, 0, sizeof seen);
    seen.port = (struct node_event_port){.instance = "web.0", .port = PORT};
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    push(COMPARING, WEB("one", "a"));
    serve(20, 5, 0, 0);
    assert_true(says("All good"));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
