/* Loads commits for the node: reads one from the repository, a remote or a peer, checks that it
 * continues the branch, and parses it. The node chooses which one runs, and has that one stored.
 * Git runs on a worker's thread, the store on another; nothing blocks the loop. */
#ifndef COVEY_GIT_UV_SYNC_H
#define COVEY_GIT_UV_SYNC_H

#include "agent/core/effect.h"
#include "agent/git/os_git.h"
#include "agent/git/os_git_mixed.h"
#include "agent/core/post.h"
#include "agent/runtime/uv_worker.h"
#include "proto/base/err.h"

#define SYNC_WAITING_MAX 32 /* commits that wait for their turn: more than the node has rows */

struct uv_sync;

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
    /* What became of a look at the remotes: @reason NULL: one has answered. */
    void (*remote)(void *context, const char *reason);
    /* The repository is damaged: git_repair's answer; on git's thread. Then, on the loop, what
     * people are to be told. */
    int (*mend)(void *context, const char *applied, struct err *err);
    void (*mended)(void *context, const char *text);
    /* Lists the outdated members, before each poll of the remotes. May be NULL. */
    void (*outdated)(void *context, struct outdated_members *members);
    const struct git_remote *remotes; /* borrowed for the life of the object */
    size_t remote_count;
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

/* Looks at the remotes, in their order until one answers; what continues the branch is taken on. */
void uv_sync_remote(struct uv_sync *sync);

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
