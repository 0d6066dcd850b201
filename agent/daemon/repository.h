/* This node's copy of the cluster's Git repository, its remotes, and the sync that reads commits
 * from them. The git worker also reads logs for users and peers. Call on the loop thread only. */
#ifndef COVEY_DAEMON_REPOSITORY_H
#define COVEY_DAEMON_REPOSITORY_H

#include "agent/cluster/link/wire.h"
#include "agent/cluster/persist/persist.h"
#include "agent/daemon/remotes.h"
#include "agent/deploy/git/os_git.h"
#include "agent/deploy/git/uv_sync.h"

struct repository {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct persist *persist;
    struct wire *wire;
    void (*idle)(void *context); /* no sync is running or queued */
    void *context;
    const char *agentctl; /* the program, for git's hooks */
    const struct trust *trust;

    struct worker *git;
    struct git_repo repo;
    char socket[4096]; /* this agent's control socket, for the hooks */
    struct remotes remotes;
    struct uv_sync *sync;     /* closed before the workers end, freed after the loop */
    char tidied[COMMIT_TEXT]; /* the last commit that was counted */
    unsigned untidy;          /* commits since the repository was tidied */
    bool failed;              /* a commit could not be stored; see repository_retry */
    uint64_t check_at_ms;     /* of the branch, by the loop's clock; UINT64_MAX: one is under way */
    char checked[COMMIT_TEXT]; /* where the last check has found the branch */
};

/* Opens or creates the repository. Open persist and set the borrowed members first. */
int repository_open(struct repository *repository, struct err *err);

/* Retries a commit that could not be stored, for example on a full disk. */
void repository_retry(struct repository *repository);

/* Syncs the branch if it has moved. A push does that from its last hook, but Git may die before
 * that hook, as when its connection breaks. Call this periodically. */
void repository_check_branch(struct repository *repository);

/* Syncs the branch, after fetching the remotes if @remotes is set. Calls idle when done. */
void repository_sync(struct repository *repository, bool remotes);

#endif
