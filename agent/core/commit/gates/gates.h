/* The gates that a group passes before it runs: it must be valid and fit the nodes, every present
 * node must have its builds and downloads, its canaries must report it ready, and the store must
 * have it. The earlier revisions run meanwhile, so a crash or a failover starts the old version at
 * once, no health timeout runs, and a failure stops nothing. */
#ifndef COVEY_CORE_COMMIT_GATES_H
#define COVEY_CORE_COMMIT_GATES_H

#include "agent/core/commit/commits.h"

#define GATES_KNOWN_MS 5000      /* until gossip has told every node of a new member */
#define UNBUILT_FETCH_MS 10000   /* how long to wait for a present peer to fetch the commit */
#define UNBUILT_PROGRESS_MAX 128 /* bytes that the record "commit" has room for */
#define UNBUILT_RETRY_MINUTES 30 /* how long a node that cannot make a result delays the group */

struct unbuilt_progress { /* of all results of a group that this node needs */
    enum prerequisite_state state;
    struct evidence item; /* about the workload that lacks a result, unless all are met */
    uint64_t key;         /* of that result */
    bool runs_elsewhere;  /* a peer runs that workload with this group */
};

/* Lets @group pass the gates that need no word from the workloads. */
void gates_open(struct commits *commits, struct group *group);
mono_t gates_deadline(const struct commits *commits, const struct group *group);

/* The state that @group would run; NULL: it is at no gate, or that is not loaded. */
const struct desired *gates_plan(const struct group *group);
/* Whether @group changes @w, which is of that state, or the app of @w. */
bool gates_changes(const struct commits *commits, const struct group *group,
                   const struct desired_workload *w);

bool gates_needs_placing(const struct commits *commits, const struct group *group);
/* @misfit: why @group does not fit, or NULL. With @may_wait, a new member may still take it. */
void gates_place(struct commits *commits, struct group *group, const struct evidence *misfit,
                 bool may_wait);

bool unbuilt_is_waiting(const struct group *group); /* for its results */
/* Tells how far this node is with those results, and why they are not met. @overdue: one of them
 * still fails after UNBUILT_RETRY_MINUTES. It may fail the group. */
void unbuilt_update(struct commits *commits, struct group *group,
                    const struct unbuilt_progress *progress, bool overdue);
/* Whether @group still waits for the results of @peer. */
bool unbuilt_awaits(const struct commits *commits, const struct group *group,
                    const struct peer *peer);
/* Whether a present peer does not run @group because it still lacks a result. */
bool unbuilt_peer_builds(const struct commits *commits, const struct group *group);

/* Whether @peer waits with the revision of @w that runs here until the canaries have tried it. */
bool canary_delays(const struct commits *commits, const struct peer *peer,
                   const struct desired_workload *w);

#endif
