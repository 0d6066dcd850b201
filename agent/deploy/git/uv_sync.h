/* Loads commits for the node: reads one from the repository, a remote or a peer, checks that it
 * continues the branch, and parses it. The node chooses which one runs, and has that one stored.
 * Git runs on a worker's thread, the store on another; nothing blocks the loop. */
#ifndef COVEY_GIT_UV_SYNC_H
#define COVEY_GIT_UV_SYNC_H

#include "agent/core/effect.h"
#include "agent/core/post.h"
#include "agent/deploy/git/os_git.h"
#include "agent/deploy/git/os_git_mixed.h"
#include "agent/runtime/uv_worker.h"
#include "proto/base/err.h"

#define SYNC_WAITING_MAX 32 /* commits that wait for their turn: more than the node has rows */

struct uv_sync;

enum offer_result {
    OFFER_TAKEN,    /* the branch has it, or a merge with it */
    OFFER_LATER,    /* another node is to merge it, or the branch has just moved */
    OFFER_DIVERGED, /* a person must merge it */
    OFFER_REFUSED,  /* it is not valid, or cannot be applied now */
};

struct uv_sync_config {
    const struct git_repo *repo; /* borrowed for the life of the object, as the workers are */
    struct worker *git;
    struct worker *store;
    struct post post;
    /* Asks the peer @from for a bundle that leads from @have ("" for nothing) to @want, and calls
     * uv_sync_bundle_done exactly once, later. */
    void (*ask)(void *context, node_id from, const char *have, const char *want);
    /* Nothing is under way or waits any more; @failed: the branch stands at a commit that could not
     * be applied now (the store, the disk), and uv_sync_branch is to be called again later. */
    void (*idle)(void *context, bool failed);
    /* What became of the commit that a connected remote has offered. */
    void (*offered)(void *context, enum offer_result result, const char *reason);
    /* The repository is damaged: git_repair's answer; on git's thread. Then, on the loop, what
     * people are to be told. */
    int (*mend)(void *context, const char *applied, struct err *err);
    void (*mended)(void *context, const char *text);
    /* Lists the outdated members, before a remote's commit is judged. */
    void (*outdated)(void *context, struct outdated_members *members);
    /* Whether the node follows a remote that it cannot push to, which would lack any merge. */
    bool (*pulls)(void *context);
    void *context;
};

/* Errors: ERR_NOMEM. */
int uv_sync_create(const struct uv_sync_config *config, struct uv_sync **sync, struct err *err);

/* Before the workers are stopped, git's first: what is under way ends, nothing follows it, and idle
 * is called a last time if there was something. NULL is allowed. */
void uv_sync_close(struct uv_sync *sync);

/* Free only when both workers have stopped. NULL is allowed. */
void uv_sync_free(struct uv_sync *sync);

/* The branch may have moved (start, push, agentctl sync): loads its head, if that is new. This and
 * the other requests do nothing after uv_sync_close. */
void uv_sync_branch(struct uv_sync *sync);

void uv_sync_follow(struct uv_sync *sync, const struct effect_follow *effect);
void uv_sync_mix(struct uv_sync *sync, const struct recipe *recipe);         /* one at a time */
void uv_sync_load(struct uv_sync *sync, const struct effect_load *effect);   /* EFFECT_LOAD */
void uv_sync_store(struct uv_sync *sync, const struct effect_store *effect); /* EFFECT_STORE */

/* Takes on the fetched commit of a remote, if it continues the branch; replaces an offer that still
 * waits. Unless .merge is LOAD_MERGE_NEVER, the remote is a connected one: its commit is merged as
 * a peer's is, and config.offered hears of a refusal instead of the node. */
void uv_sync_offer(struct uv_sync *sync, const struct effect_load *offer);

/* The answer to config.ask; also after uv_sync_close. @bundle is the sync's from then on. */
void uv_sync_bundle_done(struct uv_sync *sync, int code, char *bundle, size_t size,
                         const char *reason);

/* The commit that was last stored as applied, "" for none. */
const char *uv_sync_applied(const struct uv_sync *sync);

/* The head of the branch as the node knows it, "" for none. */
const char *uv_sync_head(const struct uv_sync *sync);

/* Nothing is under way and nothing waits. */
bool uv_sync_idle(const struct uv_sync *sync);

#endif
