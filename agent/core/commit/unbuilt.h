/* A commit with new builds or downloads is held, as for a canary, until every present node has
 * them. The previous commit stays applied meanwhile, so a crash or a failover starts the old
 * version at once, no health timeout runs, and a failed build changes nothing. */
#ifndef COVEY_CORE_COMMIT_UNBUILT_H
#define COVEY_CORE_COMMIT_UNBUILT_H

#include "agent/core/commit/commits.h"

#define UNBUILT_FETCH_MS 10000   /* how long to wait for a present peer to fetch the commit */
#define UNBUILT_PROGRESS_MAX 128 /* bytes that the record "commit" has room for */
#define UNBUILT_RETRY_MINUTES 30 /* how long a node that cannot make a result holds the commit */

struct unbuilt_progress { /* of all results of a commit that this node needs */
    enum prerequisite_state state;
    const struct desired_workload *workload; /* that lacks a result; NULL: all are met */
    uint64_t key;                            /* of that result */
    bool runs_elsewhere;                     /* a peer runs that workload with this commit */
    char reason[VALUE_REASON_MAX];
    char log[INSTANCE_MAX]; /* the process whose log explains a failure; "": none */
    int64_t log_since;      /* Unix seconds */
};

/* Whether the commit @desired must wait for its results. */
bool unbuilt_must_hold(const struct commits *commits, const struct desired *desired);

/* Tells how far this node is with the results of the held commit, and why they are not met.
 * @overdue: one of them still fails after UNBUILT_RETRY_MINUTES. It may give the commit up. */
void unbuilt_update(struct commits *commits, const struct unbuilt_progress *progress, bool overdue);

/* Whether the held commit still waits for the results of @peer. */
bool unbuilt_awaits(const struct commits *commits, const struct peer *peer);

/* Whether a present peer holds @commit because it still lacks a result. */
bool unbuilt_peer_builds(const struct commits *commits, const char *commit);

/* The held commit, if it waits for its results; or NULL. */
const struct desired *unbuilt_commit(const struct commits *commits);

#endif
