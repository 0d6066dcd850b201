/* What the parts of uv_sync share: one piece of work at a time, which goes from the loop's thread
 * to the git worker's (uv_sync_load.c) and the store worker's (uv_sync_store.c) and back. */
#ifndef COVEY_GIT_UV_SYNC_INSIDE_H
#define COVEY_GIT_UV_SYNC_INSIDE_H

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/uv_sync.h"

enum phase {
    PHASE_BRANCH, /* the head of the branch */
    PHASE_CHECK,  /* a peer's commit: is it here, older, newer, of another history? */
    PHASE_REMOTE, /* a remote's commit, whose objects are here */
    PHASE_MIX,    /* apps from several commits of the branch */
    PHASE_BUNDLE, /* take in a peer's bundle, then as PHASE_CHECK */
    PHASE_STORE,  /* record a commit as applied */
};

enum outcome {
    OUTCOME_NOTHING, /* nothing new */
    OUTCOME_LOADED,
    OUTCOME_STORED,
    OUTCOME_NEED_BUNDLE,
    OUTCOME_OLDER,
    OUTCOME_DIVERGED,
    OUTCOME_MERGED,      /* the branch has moved to a merge with it */
    OUTCOME_FAILED,      /* the commit itself is at fault */
    OUTCOME_BLOCKED,     /* something is wrong here: said, and tried again */
    OUTCOME_UNREACHABLE, /* the peer does not give it, or is to merge it: tried again */
};

struct to_store {
    struct desired *desired; /* a share; NULL: there is nothing to store */
    struct store_commit commit;
};

struct uv_sync {
    struct worker_job job; /* first: the job is the sync */
    struct uv_sync_config config;
    char applied[COMMIT_TEXT];
    char loaded_head[COMMIT_TEXT]; /* the head that the node has; "": it is to be loaded again */
    bool busy;
    bool closing;
    bool branch_waits;
    bool must_reload; /* .loaded_head is cleared once no worker reads it */
    bool remote_waits;
    struct effect_load offer; /* that waits */
    char
        remote_failed[COMMIT_TEXT]; /* of a read-only remote: found at fault, not looked at again */
    char since[COMMIT_TEXT], next_since[COMMIT_TEXT]; /* the head that the node knows */
    struct recipe *recipe, *next_recipe; /* the worker's while it is busy; that of the next work */
    struct to_store store, next_store;   /* likewise */
    bool branch_failed;                  /* what the branch stands at could not be read or stored */
    struct effect_load waiting[SYNC_WAITING_MAX];
    size_t waiting_count;
    struct git_conflicts reported; /* to the node */

    /* of the work under way; the workers' threads change nothing else */
    enum phase phase;
    struct effect_load load;
    struct outdated_members outdated; /* for PHASE_REMOTE */
    bool pulls;                       /* config.pulls */
    char commit[COMMIT_TEXT];
    char *bundle;
    size_t bundle_size;
    enum outcome outcome;
    struct node_event_desired loaded; /* without its texts */
    struct git_commit info;
    struct git_conflicts conflicts; /* of the head that was loaded last */
    struct err err;
    bool mend_tried;           /* the repository; since a commit was loaded */
    bool emptied;              /* it has nothing of what is applied any more */
    char mended[ERR_TEXT_MAX]; /* what people are to be told of that; "" */
};

/* On the git worker's thread: reads, checks and parses what the phase asks for. */
void uv_sync_run_git(struct worker_job *job, struct store *store);

/* On the store worker's thread: writes .store, or that a commit is at fault; or finds out whether
 * the loaded one is stored as applied. */
void uv_sync_run_store(struct worker_job *job, struct store *store);

/* On the git worker's thread: judges @commit, which has a remote's changes and holds @desired, as a
 * push on top of @head. OUTCOME_LOADED: it may follow. */
enum outcome uv_sync_judge_push(struct uv_sync *sync, const char *head, const char *commit,
                                const struct desired *desired);

/* On the git worker's thread: neither .commit nor the branch's @head descends from the other. */
enum outcome uv_sync_merge(struct uv_sync *sync, const char *head);

/* On the loop's thread: tells the node how .conflicts have changed. */
void uv_sync_report_conflicts(struct uv_sync *sync);

#endif
