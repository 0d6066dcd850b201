/* The workloads with spec.pair: connects their state machines (machine/pair.h) to this node's
 * instances, claims, leases and records. Both copies of a pair are the instance WORKLOAD.0. */
#ifndef COVEY_CORE_WORK_PAIRS_H
#define COVEY_CORE_WORK_PAIRS_H

#include "agent/core/machine/pair.h"
#include "agent/core/work/work.h"

#define PAIR_KEY "pair/"
#define PAIR_BACKOFF_MAX_MS 30000 /* between failed starts */

struct pair_copy {
    char workload[NODE_NAME_MAX + 1];
    char instance[DATA_INSTANCE_MAX];
    struct pair machine;
    struct value_pair published; /* role NONE: nothing is */
    struct addr address;         /* of the pair, as published; family 0: nothing is */
    char detail[VALUE_REASON_MAX];
    bool is_written;   /* the disk may hold machine.next */
    bool start_failed; /* .detail says why the last start did */
};

/* ---- pairs.c ---- */
void pairs_event(struct work *work, const struct node_event_pair *event);
void pairs_message(struct work *work, node_id from, const struct msg *msg); /* @msg may be NULL */
void pairs_desired(struct work *work); /* there is a new desired state */
/* Steps every machine. Sets work->dirty or ->place_dirty if an instance must follow. */
void pairs_update(struct work *work);
mono_t pairs_deadline(const struct work *work);

/* This node's side of @w, if it has a mark or @w has spec.pair; else NULL. @w may be NULL. */
struct pair_copy *pairs_find(const struct work *work, const struct desired_workload *w);
/* What @peer, which may be this node, reports about its copy. False, and all zero: it has none. */
bool pairs_read(const struct work *work, const struct peer *peer, const char *workload,
                struct value_pair *value);
/* Whether @peer has the primary of @w and lets clients in. */
bool pairs_serves(const struct work *work, const struct peer *peer,
                  const struct desired_workload *w);
/* Whether the copy on @node uses another address for @workload than this node does. */
bool pairs_has_other_address(const struct work *work, node_id node, const char *workload);
/* Sets *@endpoint to @port on the pair's address. False: it has no address yet. */
bool pairs_endpoint(const struct work *work, const struct desired_workload *w, const char *port,
                    struct addr *endpoint);

/* ---- pair_process.c ---- */
/* Puts the copy's id into @generation, so that a restarted agent knows whose process it finds. */
uint64_t pair_tag_generation(const struct work *work, const struct desired_workload *w,
                             uint64_t generation);
void pair_view_process(const struct work *work, const struct pair_copy *copy,
                       struct pair_view *view);
/* Starts, keeps or stops @process as the machine wants. @allowed: nothing else delays a start. */
void pair_drive_process(struct work *work, const struct pair_copy *copy, struct process *process,
                        bool allowed);
void pair_fill_start(const struct work *work, const struct process *process,
                     struct effect_start *start);
/* Whether @instance is an outdated primary that runs on until its standby can take over. */
bool pair_awaits_standby(const struct work *work, const struct instance *instance);
/* Makes @process look outdated, and leaves the copy's id in its generation. */
void pair_mark_outdated(struct process *process);

#endif
