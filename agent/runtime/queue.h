/* The event queue of the node's state machine. Events are processed one at a time: an event that
 * arrives while the effects of another are executed is queued. Each turn of the loop makes one
 * deferred call, such as the one that settles the node. Loop thread only. */
#ifndef COVEY_RUNTIME_QUEUE_H
#define COVEY_RUNTIME_QUEUE_H

#include <stdbool.h>
#include <uv.h>

#include "agent/core/node.h"

/* Queued events that are processed after a step, before the loop gets its turn. */
#define QUEUE_FOLLOWERS_MAX 256

struct queue_watcher {
    /* Called after each step. It must execute the effects in @out at once and in order. @event is
     * NULL if the node has settled. */
    void (*stepped)(void *context, const struct node_event *event, const struct node_out *out);
    void (*changed)(void *context);     /* after the last of a series of steps */
    void (*serve_peers)(void *context); /* submits the waiting datagrams, and the due timer */
    void *context;
};

/* A call whose work grows with the apps. Its owner zeroes it, and keeps it until queue_close. */
struct deferred {
    struct deferred *next;
    void (*run)(void *context);
    void *context;
    bool is_waiting;
};

struct queue {         /* a zeroed queue discards events */
    struct node *node; /* NULL before queue_open and after queue_close */
    struct queue_watcher watcher;
    struct queued_event *first, *last;
    size_t count;
    struct deferred *deferred; /* the waiting calls, oldest first */
    struct deferred settling;  /* waits while events are queued, or the node has to settle */
    uv_idle_t idle;            /* active while a call waits */
    bool busy;                 /* a step is running */
};

/* Starts delivering events to @node, which is borrowed. */
void queue_open(struct queue *queue, uv_loop_t *loop, struct node *node,
                const struct queue_watcher *watcher);

/* Processes or queues @event, which is borrowed for the call. The queue takes ownership of the
 * desired state in NODE_DESIRED. NODE_MESSAGE must not be submitted from within a step. */
void queue_submit(struct queue *queue, const struct node_event *event);

/* Calls @run in a turn of its own, after the calls that wait already and after the leases. A @call
 * that waits keeps its position. A queue that is not open makes no calls. */
void queue_defer(struct queue *queue, struct deferred *call, void (*run)(void *context),
                 void *context);

/* Lets the leases go first, for long work that cannot be deferred. The node may take steps. */
void queue_yield(struct queue *queue);

/* Lets the node settle now if it has to, for a caller that reports its state. */
void queue_settle(struct queue *queue);

/* Submits NODE_TROUBLE. If @what is NULL or "", the problem of @subject has ended. */
void queue_trouble(struct queue *queue, const char *subject, const char *what);

/* The same with a code or advice. */
void queue_problem(struct queue *queue, const char *subject, const struct problem *problem);

void queue_close(struct queue *queue); /* discards queued and future events */

#endif
