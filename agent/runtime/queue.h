/* The event queue of the node's state machine. Events are processed one at a time: an event that
 * arrives while the effects of another are executed is queued. Loop thread only. */
#ifndef COVEY_RUNTIME_QUEUE_H
#define COVEY_RUNTIME_QUEUE_H

#include <stdbool.h>

#include "agent/core/node.h"

struct queue_watcher {
    /* Called after each step. It must execute the effects in @out at once and in order. */
    void (*stepped)(void *context, const struct node_event *event, const struct node_out *out);
    void (*settled)(void *context); /* the queue has become empty */
    void *context;
};

struct queue {         /* a zeroed queue discards events */
    struct node *node; /* NULL before queue_open and after queue_close */
    struct queue_watcher watcher;
    struct queued_event *first, *last;
    bool busy; /* a step is running */
};

/* Starts delivering events to @node, which is borrowed. */
void queue_open(struct queue *queue, struct node *node, const struct queue_watcher *watcher);

/* Processes or queues @event, which is borrowed for the call. The queue takes ownership of the
 * desired state in NODE_DESIRED. NODE_MESSAGE must not be submitted from within a step. */
void queue_submit(struct queue *queue, const struct node_event *event);

/* Submits NODE_TROUBLE. If @what is NULL or "", the problem of @subject has ended. */
void queue_trouble(struct queue *queue, const char *subject, const char *what);

/* The same with a code or advice. */
void queue_problem(struct queue *queue, const char *subject, const struct problem *problem);

void queue_close(struct queue *queue); /* discards queued and future events */

#endif
