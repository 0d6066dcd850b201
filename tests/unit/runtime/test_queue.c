/* The event queue: its copies of borrowed strings, and its turns. This test stands in for the node.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/runtime/queue.h"

#define EVENTS_MAX 32

static struct queue queue;
static char processed[EVENTS_MAX][128]; /* the type and strings of each processed event */
static size_t processed_count;
static int changed_count, served_count, settle_count;
static unsigned load_count; /* of NODE_LOAD, which leaves the node unsettled */
static bool is_unsettled;

static const char *text_or_dash(const char *text)
{
    return text != NULL ? text : "-";
}

bool node_is_unsettled(const struct node *node)
{
    (void)node;
    return is_unsettled;
}

int node_settle(struct node *node, mono_t now, int64_t wall, struct node_out *out)
{
    (void)node;
    (void)now;
    (void)wall;
    is_unsettled = false;
    assert_int_equal(++settle_count, served_count); /* the leases have gone first */
    *out = (struct node_out){0};
    return ERR_NONE;
}

int node_take(struct node *node, mono_t now, const struct node_event *event, struct node_out *out)
{
    const char *texts[3] = {NULL};
    (void)node;
    (void)now;

    *out = (struct node_out){0};
    switch (event->type) {
    case NODE_LOAD:
        load_count++;
        is_unsettled = true;
        return ERR_NONE;
    case NODE_DESIRED:
        texts[0] = event->desired.subject;
        texts[1] = event->desired.canary;
        texts[2] = event->desired.parent;
        break;
    case NODE_COMMIT:
        texts[0] = event->commit.reason;
        break;
    case NODE_CRON:
        texts[0] = event->cron.workload;
        break;
    case NODE_FENCE:
        texts[0] = event->fence.reason;
        break;
    case NODE_PROBE:
        texts[0] = event->probe.instance;
        texts[1] = event->probe.reason;
        break;
    case NODE_PORT:
        texts[0] = event->port.instance;
        break;
    case NODE_DRIFT:
        texts[0] = event->drift.instance;
        break;
    case NODE_TROUBLE:
        texts[0] = event->trouble.subject;
        texts[1] = event->trouble.what;
        break;
    case NODE_SUSPEND:
        texts[0] = event->suspend.app;
        texts[1] = event->suspend.reason;
        break;
    case NODE_FOUND:
    case NODE_STARTED:
    case NODE_EXITED:
    case NODE_NOTE:
        texts[0] = event->instance.instance;
        texts[1] = event->instance.reason;
        break;
    default:
        break;
    }
    assert_true(processed_count < EVENTS_MAX);
    snprintf(processed[processed_count++], sizeof processed[0], "%d %s %s %s", event->type,
             text_or_dash(texts[0]), text_or_dash(texts[1]), text_or_dash(texts[2]));
    return ERR_NONE;
}

/* Submits one event of each type during the first step, then overwrites their strings. */
static void submit_all(void *context, const struct node_event *event, const struct node_out *out)
{
    char a[8] = "a", b[8] = "b", c[8] = "c";
    const struct node_event events[] = {
        {.type = NODE_DESIRED, .desired = {.subject = a, .canary = b, .parent = c}},
        {.type = NODE_COMMIT, .commit.reason = a},
        {.type = NODE_CRON, .cron.workload = a},
        {.type = NODE_FENCE, .fence.reason = a},
        {.type = NODE_PROBE, .probe = {.instance = a, .reason = b}},
        {.type = NODE_PORT, .port.instance = a},
        {.type = NODE_DRIFT, .drift.instance = a},
        {.type = NODE_DRIFT},
        {.type = NODE_TROUBLE, .trouble = {.subject = a, .what = b}},
        {.type = NODE_SUSPEND, .suspend = {.app = a, .reason = b}},
        {.type = NODE_FOUND, .instance.instance = a},
        {.type = NODE_STARTED, .instance.instance = a},
        {.type = NODE_EXITED, .instance = {.instance = a, .reason = b}},
        {.type = NODE_NOTE, .instance = {.instance = a, .reason = b}},
    };
    (void)context;
    (void)out;

    if (event == NULL || event->type != NODE_TIMER)
        return;
    for (size_t i = 0; i < sizeof events / sizeof events[0]; i++)
        queue_submit(&queue, &events[i]);
    assert_int_equal(processed_count, 1);
    memset(a, '!', sizeof a - 1);
    memset(b, '!', sizeof b - 1);
    memset(c, '!', sizeof c - 1);
}

static void serve_peers(void *context)
{
    (void)context;
    served_count++;
}

static void changed(void *context)
{
    (void)context;
    changed_count++;
}

static void texts_live_as_long_as_the_event(void **state)
{
    static const struct {
        int type;
        const char *texts;
    } expected[] = {{NODE_TIMER, "- - -"},   {NODE_DESIRED, "a b c"}, {NODE_COMMIT, "a - -"},
                    {NODE_CRON, "a - -"},    {NODE_FENCE, "a - -"},   {NODE_PROBE, "a b -"},
                    {NODE_PORT, "a - -"},    {NODE_DRIFT, "a - -"},   {NODE_DRIFT, "- - -"},
                    {NODE_TROUBLE, "a b -"}, {NODE_SUSPEND, "a b -"}, {NODE_FOUND, "a - -"},
                    {NODE_STARTED, "a - -"}, {NODE_EXITED, "a b -"},  {NODE_NOTE, "a b -"}};
    const struct queue_watcher watcher = {
        .stepped = submit_all, .changed = changed, .serve_peers = serve_peers};
    char line[128];
    (void)state;

    /* dropped: the queue is not open */
    queue_submit(&queue, &(struct node_event){.type = NODE_TIMER});
    assert_int_equal(processed_count, 0);
    queue_open(&queue, uv_default_loop(), (struct node *)&queue, &watcher);
    queue_submit(&queue, &(struct node_event){.type = NODE_TIMER});
    assert_int_equal(processed_count, sizeof expected / sizeof expected[0]);
    for (size_t i = 0; i < processed_count; i++) {
        snprintf(line, sizeof line, "%d %s", expected[i].type, expected[i].texts);
        assert_string_equal(processed[i], line);
    }
    assert_int_equal(changed_count, 1);
    queue_close(&queue);
    queue_submit(&queue, &(struct node_event){.type = NODE_TIMER});
    assert_int_equal(processed_count, sizeof expected / sizeof expected[0]);
}

static void submit_another(void *context, const struct node_event *event,
                           const struct node_out *out)
{
    (void)context;
    (void)out;
    assert_true(load_count < 10 * QUEUE_FOLLOWERS_MAX);
    if (event != NULL)
        queue_submit(&queue, event);
}

static void the_node_settles_once_in_a_turn(void **state)
{
    const struct queue_watcher watcher = {
        .stepped = submit_all, .changed = changed, .serve_peers = serve_peers};

    (void)state;
    queue_open(&queue, uv_default_loop(), (struct node *)&queue, &watcher);
    for (int i = 0; i < 200; i++)
        queue_submit(&queue, &(struct node_event){.type = NODE_LOAD});
    assert_int_equal(load_count, 200);
    assert_int_equal(settle_count, 0);
    assert_int_equal(uv_run(uv_default_loop(), UV_RUN_NOWAIT), 0); /* nothing keeps it awake */
    assert_int_equal(settle_count, 1);
}

static void endless_events_leave_the_loop_its_turns(void **state)
{
    const struct queue_watcher watcher = {
        .stepped = submit_another, .changed = changed, .serve_peers = serve_peers};

    (void)state;
    queue_open(&queue, uv_default_loop(), (struct node *)&queue, &watcher);
    queue_submit(&queue, &(struct node_event){.type = NODE_LOAD});
    for (int turn = 0; turn < 3; turn++) {
        assert_int_equal(load_count, 1 + (turn + 1) * QUEUE_FOLLOWERS_MAX);
        assert_int_equal(settle_count, turn);
        (void)uv_run(uv_default_loop(), UV_RUN_NOWAIT);
    }
}

static struct deferred calls[3];
static char made[8]; /* a letter for each call that was made */

static void note_call(void *context)
{
    struct deferred *call = context;

    made[strlen(made)] = (char)('a' + (call - calls));
    if (call == &calls[0]) /* it always has more to do */
        queue_defer(&queue, call, note_call, call);
}

static void each_deferred_call_gets_a_turn_of_its_own(void **state)
{
    static const char *const after_turn[] = {"a", "ab", "abc", "abca", "abcaa"};
    static const size_t deferred[] = {0, 1, 2, 1};
    const struct queue_watcher watcher = {.serve_peers = serve_peers};

    (void)state;
    queue_open(&queue, uv_default_loop(), (struct node *)&queue, &watcher);
    for (size_t i = 0; i < sizeof deferred / sizeof deferred[0]; i++)
        queue_defer(&queue, &calls[deferred[i]], note_call, &calls[deferred[i]]);
    for (size_t turn = 0; turn < sizeof after_turn / sizeof after_turn[0]; turn++) {
        (void)uv_run(uv_default_loop(), UV_RUN_NOWAIT);
        assert_string_equal(made, after_turn[turn]);
        assert_int_equal(served_count, turn + 1);
    }
    queue_close(&queue);
    queue_defer(&queue, &calls[1], note_call, &calls[1]);
    assert_false(calls[0].is_waiting || calls[1].is_waiting);
}

static int tear_down(void **state)
{
    (void)state;
    queue_close(&queue);
    load_count = 0;
    settle_count = served_count = 0;
    is_unsettled = false;
    return uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(texts_live_as_long_as_the_event, tear_down),
        cmocka_unit_test_teardown(the_node_settles_once_in_a_turn, tear_down),
        cmocka_unit_test_teardown(endless_events_leave_the_loop_its_turns, tear_down),
        cmocka_unit_test_teardown(each_deferred_call_gets_a_turn_of_its_own, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
