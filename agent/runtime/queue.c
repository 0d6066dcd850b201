#include "agent/runtime/queue.h"

#include <assert.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/revision/changes.h"
#include "agent/sys/os_clock.h"

#define TEXTS_MAX 4
#define TEXT(member)                                                                               \
    offsetof(struct node_event, member) /* never 0, which is the offset of the type */

/* The borrowed strings of each event type; any may be NULL. A string that is added to struct
 * node_event must be added here too. */
static const size_t texts[NODE_LEAVE + 1][TEXTS_MAX] = {
    [NODE_DESIRED] = {TEXT(desired.subject), TEXT(desired.canary), TEXT(desired.parent)},
    [NODE_COMMIT] = {TEXT(commit.reason)},
    [NODE_CRON] = {TEXT(cron.workload)},
    [NODE_FENCE] = {TEXT(fence.reason)},
    [NODE_FOUND] = {TEXT(instance.instance), TEXT(instance.reason)},
    [NODE_STARTED] = {TEXT(instance.instance), TEXT(instance.reason)},
    [NODE_EXITED] = {TEXT(instance.instance), TEXT(instance.reason)},
    [NODE_NOTE] = {TEXT(instance.instance), TEXT(instance.reason)},
    [NODE_PROBE] = {TEXT(probe.instance), TEXT(probe.reason)},
    [NODE_PORT] = {TEXT(port.instance)},
    [NODE_DRIFT] = {TEXT(drift.instance)},
    [NODE_TROUBLE] = {TEXT(trouble.subject), TEXT(trouble.what), TEXT(trouble.advice),
                      TEXT(trouble.command)},
    [NODE_HOSTS] = {TEXT(hosts.list)},
    [NODE_SUSPEND] = {TEXT(suspend.app), TEXT(suspend.reason)},
    [NODE_RESTART] = {TEXT(restart)},
    [NODE_RUN] = {TEXT(cron.workload)},
};

struct queued_event {
    struct queued_event *next;
    struct node_event event;
    char texts[]; /* copies of the borrowed strings */
};

static const char **text_of(struct node_event *event, size_t i)
{
    size_t at = texts[event->type][i];

    return at != 0 ? (const char **)(void *)((char *)event + at) : NULL;
}

static struct queued_event *copy_event(const struct node_event *event)
{
    struct node_event own = *event;
    struct queued_event *copy;
    const char **text;
    size_t size = 0;

    assert(event->type <= NODE_LEAVE && event->type != NODE_MESSAGE);
    for (size_t i = 0; i < TEXTS_MAX && (text = text_of(&own, i)) != NULL; i++)
        size += *text != NULL ? strlen(*text) + 1 : 0;
    copy = malloc(sizeof *copy + size);
    if (copy == NULL)
        return NULL;
    *copy = (struct queued_event){.event = own};
    size = 0;
    for (size_t i = 0; i < TEXTS_MAX && (text = text_of(&copy->event, i)) != NULL; i++)
        if (*text != NULL) {
            size_t len = strlen(*text) + 1;
            *text = memcpy(copy->texts + size, *text, len);
            size += len;
        }
    return copy;
}

static void discard_event(const struct node_event *event)
{
    if (event->type != NODE_DESIRED)
        return;
    desired_free(event->desired.desired);
    changes_free(event->desired.changes);
}

static _Noreturn void out_of_memory(void)
{
    fprintf(stderr, "agentd: out of memory; exiting to be restarted. Workloads keep running; "
                    "virtual IPs are released when their leases expire\n");
    abort();
}

static void run_step(struct queue *queue, const struct node_event *event)
{
    struct node_event timed = *event;
    struct node_out out;

    timed.wall = os_clock_wall_ms() / 1000;
    /* Read the clock after the event arrived: a lease promise based on an earlier time would be too
     * short. */
    if (node_take(queue->node, os_clock_now(), &timed, &out) == ERR_NOMEM)
        out_of_memory();
    queue->watcher.stepped(queue->watcher.context, &timed, &out);
}

static void append_event(struct queue *queue, const struct node_event *event)
{
    struct queued_event *queued = copy_event(event);

    if (queued == NULL)
        out_of_memory();
    if (queue->first == NULL)
        queue->first = queued;
    else
        queue->last->next = queued;
    queue->last = queued;
    queue->count++;
}

static void run_queued(struct queue *queue, size_t max)
{
    for (size_t i = 0; i < max && queue->first != NULL; i++) {
        struct queued_event *queued = queue->first;

        queue->first = queued->next;
        queue->count--;
        run_step(queue, &queued->event);
        free(queued);
    }
}

void queue_yield(struct queue *queue)
{
    if (queue->node != NULL && !queue->busy)
        queue->watcher.serve_peers(queue->watcher.context);
}

/* libuv runs an idle handle once in each turn, after the timers, and then polls without waiting. */
static void on_idle(uv_idle_t *idle)
{
    struct queue *queue = idle->data;
    struct deferred *call;

    queue_yield(queue);
    call = queue->deferred;
    if (call == NULL) /* a step has closed the queue */
        return;
    queue->deferred = call->next;
    if (queue->deferred == NULL)
        uv_idle_stop(idle);
    call->is_waiting = false;
    call->run(call->context);
}

void queue_defer(struct queue *queue, struct deferred *call, void (*run)(void *context),
                 void *context)
{
    struct deferred **end = &queue->deferred;

    if (queue->node == NULL || call->is_waiting)
        return;
    while (*end != NULL)
        end = &(*end)->next;
    *call = (struct deferred){.run = run, .context = context, .is_waiting = true};
    *end = call;
    uv_idle_start(&queue->idle, on_idle);
}

static void settle(void *queue)
{
    queue_settle(queue);
}

static void finish_steps(struct queue *queue)
{
    run_queued(queue, QUEUE_FOLLOWERS_MAX);
    queue->busy = false;
    if (queue->first != NULL || node_is_unsettled(queue->node))
        queue_defer(queue, &queue->settling, settle, queue);
    queue->watcher.changed(queue->watcher.context);
}

void queue_submit(struct queue *queue, const struct node_event *event)
{
    if (queue->node == NULL) {
        discard_event(event);
        return;
    }
    if (queue->busy) {
        append_event(queue, event);
        return;
    }
    queue->busy = true;
    run_queued(queue, queue->count); /* no event overtakes an earlier one */
    run_step(queue, event);
    finish_steps(queue);
}

void queue_settle(struct queue *queue)
{
    struct node_out out;

    if (queue->node == NULL || queue->busy)
        return;
    queue->busy = true;
    if (node_is_unsettled(queue->node)) {
        if (node_settle(queue->node, os_clock_now(), os_clock_wall_ms() / 1000, &out) == ERR_NOMEM)
            out_of_memory();
        queue->watcher.stepped(queue->watcher.context, NULL, &out);
    }
    finish_steps(queue);
}

void queue_trouble(struct queue *queue, const char *subject, const char *what)
{
    const struct node_event event = {
        .type = NODE_TROUBLE,
        .trouble = {.subject = subject, .what = what != NULL && what[0] != '\0' ? what : NULL}};

    queue_submit(queue, &event);
}

void queue_problem(struct queue *queue, const char *subject, const struct problem *problem)
{
    const struct node_event event = {.type = NODE_TROUBLE, .trouble = trouble_of(subject, problem)};

    queue_submit(queue, &event);
}

void queue_open(struct queue *queue, uv_loop_t *loop, struct node *node,
                const struct queue_watcher *watcher)
{
    assert(queue->node == NULL && node != NULL);
    queue->node = node;
    queue->watcher = *watcher;
    uv_idle_init(loop, &queue->idle);
    queue->idle.data = queue;
}

void queue_close(struct queue *queue)
{
    struct queued_event *queued;

    assert(!queue->busy);
    if (queue->node != NULL)
        uv_close((uv_handle_t *)&queue->idle, NULL);
    queue->node = NULL;
    queue->count = 0;
    for (; queue->deferred != NULL; queue->deferred = queue->deferred->next)
        queue->deferred->is_waiting = false;
    while ((queued = queue->first) != NULL) {
        queue->first = queued->next;
        discard_event(&queued->event);
        free(queued);
    }
}
