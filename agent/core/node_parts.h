/* The members of struct node, for node.c and for tests that inspect them. */
#ifndef COVEY_CORE_NODE_PARTS_H
#define COVEY_CORE_NODE_PARTS_H

#include "agent/core/node.h"
#include "agent/core/work/builds/builds.h"

struct node {
    struct core core;
    struct rng rng;
    struct outbox outbox;
    struct flock flock;
    struct commits commits;
    struct addresses addresses;
    struct data data;
    struct work work;
    struct desired *desired;  /* the writable pointer to core.desired */
    struct desired **retired; /* old states that an effect or an instance may still use */
    size_t retired_count;
    uint64_t number; /* node_number */
    bool stepped;
    struct {
        bool is_valid;   /* the last settling found nothing to do */
        int64_t wall;    /* a timer has ticked the work in this second */
        uint64_t number; /* node_number at that settling */
        mono_t deadline; /* node_work_deadline */
    } rest;
};

/* Records which workloads the new commit has opened since @old, which may be NULL, and that a
 * rollback has kept some closed. */
void node_report_protection(struct node *node, const struct desired *old);

/* ---- node_rest.c ---- */
bool node_has_pending_work(const struct node *node);
/* Call after settling. @was_idle: no work was pending, and it had no effect. */
void node_begin_rest(struct node *node, bool was_idle);
/* Whether the step needs no settling. Call when the flock and the addresses have handled @event. */
bool node_stays_at_rest(const struct node *node, const struct node_event *event);
mono_t node_work_deadline(const struct node *node); /* of the commits, the data and the work */

#endif
