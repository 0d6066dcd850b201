/* The members of struct node, for node.c and for tests that inspect them. */
#ifndef COVEY_CORE_NODE_PARTS_H
#define COVEY_CORE_NODE_PARTS_H

#include "agent/core/node.h"
#include "agent/core/work/builds.h"

struct node_turn {
    bool is_unsettled;
    bool needs_review;     /* all groups are to be judged, not only those of marked apps */
    bool has_timer;        /* NODE_TIMER has come since the last settling */
    mono_t due_at;         /* the next deadline of the commits, the data and the work */
    mono_t review_at;      /* see is_review_due */
    int64_t reviewed_wall; /* likewise */
};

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
    uint64_t number;                      /* node_number */
    uint64_t proxy_number, policy_number; /* their changes that work/ does not count */
    bool stepped;
    struct node_turn turn;
};

/* Records which workloads the new commit has opened since @old, which may be NULL, and that a
 * rollback has kept some closed. */
void node_report_protection(struct node *node, const struct desired *old);

/* Gives @event to its owner. */
void node_dispatch(struct node *node, const struct node_event *event);
/* Tells the other owners what has changed in the flock. Call after anything that it was told. */
void node_hand_on(struct node *node);

#endif
