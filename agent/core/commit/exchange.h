/* Reads the revisions of the peers, and merges them into this node's. */
#ifndef COVEY_CORE_COMMIT_EXCHANGE_H
#define COVEY_CORE_COMMIT_EXCHANGE_H

#include "agent/core/commit/commits.h"

struct peer_progress { /* of a peer with a group */
    uint8_t state;     /* enum candidate_state; CANDIDATE_NONE: it lacks the group */
    bool tries_other;  /* it tries another revision of one of the group's apps instead */
};

/* What a peer does with the parts that define a workload: its app, cluster.yaml, and the apps of
 * its secrets. */
struct peer_release {
    bool is_on_trial;   /* it runs a revision that may yet fail, or that has failed here */
    bool has_failed;    /* a revision has failed there, and no later commit has passed */
    bool is_going_back; /* it still runs that revision */
    bool is_at_gate;    /* with a revision that runs here */
};

static inline bool peer_has_tried(struct peer_progress progress)
{
    return progress.state == CANDIDATE_READY || progress.state == CANDIDATE_UNTRIED;
}

static inline bool peer_applies_commits(const struct peer *peer) /* and is not this node */
{
    return !peer->self && peer->head.role != VALUE_ROLE_WITNESS;
}

/* Whether a commit may wait for @peer. One whose disk has failed cannot store it, and catches up
 * later, as an absent one does. */
static inline bool peer_can_follow(const struct flock *flock, const struct peer *peer)
{
    return flock_present(peer) && !problem_is_disk_failure(flock_disk_problem(flock, peer));
}

/* False: some records of a present peer are still on their way. */
bool exchange_merge(struct commits *commits);
/* Of the records "revision/APP" of @author, as far as they have arrived. */
uint64_t exchange_digest(const struct commits *commits, node_id author);

/* All zero if @peer has no such record. */
struct app exchange_read_app(const struct commits *commits, const struct peer *peer,
                             const char *name);

/* A peer on which the group has passed counts as ready. */
struct peer_progress exchange_progress(const struct commits *commits, const struct peer *peer,
                                       const struct group *group);
/* The same for one app, which reads only one record. If the app @name is not in @group, as when
 * cluster.yaml has changed its workloads, another one stands for it. */
struct peer_progress exchange_app_progress(const struct commits *commits, const struct peer *peer,
                                           const struct group *group, const char *name);
bool exchange_is_trying(const struct commits *commits, const struct peer *peer, const char *app);
struct peer_release exchange_view_workload(const struct commits *commits, const struct peer *peer,
                                           const struct desired_workload *w);
/* Whether a candidate of any app is in @state on @peer. False for this node. */
bool exchange_has_state(const struct commits *commits, const struct peer *peer, uint8_t state);
/* Whether any peer runs the candidate @c of @app, or has proven it. */
bool exchange_runs_elsewhere(const struct commits *commits, const struct app *app,
                             const struct candidate *c);
/* The workloads of that candidate that any peer calls untried, as bits. */
uint64_t exchange_untried(const struct commits *commits, const struct app *app,
                          const struct candidate *c);
/* Sets @commit if a candidate of @peer is unhealthy. */
void exchange_find_unhealthy(const struct commits *commits, const struct peer *peer,
                             char commit[COMMIT_TEXT]);
/* Whether @peer has yet to come to this node's last verdict on @app. */
bool exchange_is_behind(const struct commits *commits, const struct peer *peer,
                        const struct app *app);

#endif
