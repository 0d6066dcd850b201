/* The gates that a loaded commit passes before it is applied: it must fit the nodes, every present
 * node must have its builds and downloads, and its canaries must report it ready. The previous
 * commit stays applied meanwhile, so a crash or a failover starts the old version at once, no
 * health timeout runs, and a failure stops nothing. */
#ifndef COVEY_CORE_COMMIT_GATES_H
#define COVEY_CORE_COMMIT_GATES_H

#include "agent/core/commit/commits.h"

#define GATES_KNOWN_MS 5000      /* until gossip has told every node of a new member */
#define UNBUILT_FETCH_MS 10000   /* how long to wait for a present peer to fetch the commit */
#define UNBUILT_PROGRESS_MAX 128 /* bytes that the record "commit" has room for */
#define UNBUILT_RETRY_MINUTES 30 /* how long a node that cannot make a result holds the commit */

struct unbuilt_progress { /* of all results of a commit that this node needs */
    enum prerequisite_state state;
    struct evidence item; /* about the workload that lacks a result, unless all are met */
    uint64_t key;         /* of that result */
    bool runs_elsewhere;  /* a peer runs that workload with this commit */
};

void gates_enter(struct commits *commits, struct commit_row *row);
void gates_open(struct commits *commits, struct commit_row *row); /* the prepared one, or NULL */
mono_t gates_deadline(const struct commits *commits);

/* The row whose state is about to replace the running one, if nobody has checked that it fits. */
struct commit_row *gates_find_unplaced(struct commits *commits);
/* @misfit: why that row does not fit, or NULL. With @may_wait, a new member may still take it. */
void gates_place(struct commits *commits, struct commit_row *row, const struct evidence *misfit,
                 bool may_wait);

/* The held commit, if it waits for its results; or NULL. */
const struct desired *unbuilt_commit(const struct commits *commits);
/* Tells how far this node is with the results of the held commit, and why they are not met.
 * @overdue: one of them still fails after UNBUILT_RETRY_MINUTES. It may give the commit up. */
void unbuilt_update(struct commits *commits, const struct unbuilt_progress *progress, bool overdue);
/* Whether the held commit still waits for the results of @peer. */
bool unbuilt_awaits(const struct commits *commits, const struct peer *peer);
/* Whether a present peer holds @commit because it still lacks a result. */
bool unbuilt_peer_builds(const struct commits *commits, const char *commit);

/* Whether @row has canaries, and this node is not one of them. */
bool canary_is_other(const struct commits *commits, const struct commit_row *row);
/* Whether @peer holds @commit back until the canaries have tried it. */
bool canary_holds(const struct peer *peer, const char *commit);

#endif
