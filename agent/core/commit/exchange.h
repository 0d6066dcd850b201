/* Publishes and stores this node's revisions, and reads those of its peers. */
#ifndef COVEY_CORE_COMMIT_EXCHANGE_H
#define COVEY_CORE_COMMIT_EXCHANGE_H

#include "agent/core/commit/commits.h"

struct peer_progress { /* of a peer with a group */
    uint8_t state;     /* enum candidate_state; CANDIDATE_NONE: it lacks the group */
    bool tries_other;  /* it tries another revision of one of the group's apps instead */
};

/* Finding a peer's progress reads a record for each app of the group. A pass over the group's
 * workloads keeps the results here, so that its time does not grow with the square of the apps. Set
 * @group, and drop the cache before a peer or a record can change. */
struct progress_cache {
    const struct group *group;
    bool is_known[FLOCK_NODES_MAX]; /* by the index in flock->peers */
    struct peer_progress of_peer[FLOCK_NODES_MAX];
};

static inline bool peer_has_tried(struct peer_progress progress)
{
    return progress.state == CANDIDATE_READY || progress.state == CANDIDATE_UNTRIED;
}

static inline bool peer_applies_commits(const struct peer *peer) /* and is not this node */
{
    return !peer->self && peer->head.role != VALUE_ROLE_WITNESS;
}

/* False: some records of a present peer are still on their way. */
bool exchange_merge(struct commits *commits);
void exchange_publish(struct commits *commits); /* and stores */
/* Storing a group takes only a moment, so a large cluster's node publishes when that has ended, or
 * at this time. MONO_NEVER: it publishes at once. */
mono_t exchange_deadline(const struct commits *commits);

/* These give all zero if @peer has no such record. */
struct value_revisions exchange_read_summary(const struct commits *commits,
                                             const struct peer *peer);
struct app exchange_read_app(const struct commits *commits, const struct peer *peer,
                             const char *name);

/* A peer on which the group has passed counts as ready. */
struct peer_progress exchange_progress(const struct commits *commits, const struct peer *peer,
                                       const struct group *group);
struct peer_progress exchange_cached_progress(const struct commits *commits,
                                              const struct peer *peer,
                                              struct progress_cache *cache);
bool exchange_is_trying(const struct commits *commits, const struct peer *peer, const char *app);
/* Whether any peer runs the candidate @c of @app, or has proven it. */
bool exchange_runs_elsewhere(const struct commits *commits, const struct app *app,
                             const struct candidate *c);
/* The workloads of that candidate that any peer calls untried, as bits. */
uint64_t exchange_untried(const struct commits *commits, const struct app *app,
                          const struct candidate *c);
/* Whether @peer has yet to come to this node's last verdict on @app. */
bool exchange_is_behind(const struct commits *commits, const struct peer *peer,
                        const struct app *app);

#endif
