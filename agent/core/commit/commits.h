/* Commits: which one this node applies, which ones it fetches from peers, the probation and
 * rollback of the applied one, and suspended apps. */
#ifndef COVEY_CORE_COMMIT_COMMITS_H
#define COVEY_CORE_COMMIT_COMMITS_H

#include "agent/core/commit/judge.h"
#include "agent/core/commit/standing.h"
#include "agent/core/flock/flock.h"
#include "agent/core/machine/suspend.h"

#define COMMITS_FOREIGN_MAX 8 /* peers' commits whose fetch state is remembered */

struct foreign_commit {
    char commit[COMMIT_TEXT];
    node_id from;
    mono_t retry; /* MONO_NEVER: done, or being fetched */
    int64_t delay_ms;
};

struct held_commit {                 /* a commit that waits for its builds or a canary */
    struct node_event_desired event; /* .desired NULL: no commit is held */
    char subject[VALUE_REASON_MAX];
    char canary[DESIRED_CANARY_MAX];
    char instead[COMMIT_TEXT];
    char waits_for[NODE_NAME_MAX + 1]; /* the first canary that has not reported it ready */
    bool early;                        /* the previous commit is stored as applied */
    bool missed;                       /* waits_for is absent, and that was reported */
    mono_t missed_at; /* when to report that; MONO_NEVER: present, or already reported */
    uint64_t number;  /* grows whenever a commit is held or ceases to be */
    struct desired *dropped; /* an effect may still point into it; freed by a later step */

    /* unbuilt.c */
    bool unbuilt;                    /* it waits for its results */
    char progress[VALUE_REASON_MAX]; /* how far they are */
    mono_t fetch_until;              /* peers without the commit are awaited; MONO_NEVER: no more */
    char built[COMMIT_TEXT];         /* the last commit whose results all nodes had */
    uint64_t made_elsewhere;         /* the key of a result that fails only on this node */
};

enum refused_by { REFUSED_HERE, REFUSED_PEER, REFUSED_REMOTE }; /* a refused commit's source */

struct digests {     /* of the workloads of a state */
    uint64_t *pairs; /* (name hash, digest); NULL: the state is not known */
    size_t count;
};

struct app_list {
    bool known;
    size_t count; /* may exceed the room */
    char names[HOLDS_MAX][NODE_NAME_MAX + 1];
};

struct apps { /* apps.h */
    struct standings standings;
    uint64_t number;         /* of their holds */
    uint64_t reloaded;       /* the number for which a reload was last asked */
    struct held_apps held;   /* in the running state */
    struct app_list changed; /* by the running commit */
    bool unsettled;          /* a hold may have to move to the running commit */
    bool unsent, unshown;    /* the executor, or the status, does not know the latest yet */
};

struct commits {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct value_commit own;   /* as published */
    char refused[COMMIT_TEXT]; /* the commit that own.state and own.reason describe */
    enum refused_by refused_by;
    struct foreign_commit foreign[COMMITS_FOREIGN_MAX];
    size_t foreign_next;
    struct rollout rollout;
    struct digests baseline;       /* the last good state */
    struct digests previous;       /* the state that the applied commit has replaced */
    uint64_t unfit;                /* its workloads that fit no node, as bits of their hashes */
    struct apps apps;
    unsigned unproven;             /* commits that were applied since the last good one */
    char undone[VALUE_REASON_MAX]; /* what the last rollback undid; "": only the failed commit */
    struct held_commit held;
    mono_t apply_retry;             /* when to retry EFFECT_APPLY */
    char apply_commit[COMMIT_TEXT]; /* of the last EFFECT_APPLY */
    struct suspensions suspensions;
    struct value_k3s k3s;           /* as published; state 0: this node applies nothing to k3s */
    bool k3s_awaited;               /* this node applies to k3s, or will once it has the lease */
    char door_refused[COMMIT_TEXT]; /* the commit whose front door HAProxy refused; "": none */
    bool door_reloading;            /* the verdict waits for what HAProxy makes of it */
    bool suspend_dirty;             /* the executor has yet to receive the suspensions */
    mono_t suspend_at;              /* the next expiry check; MONO_NEVER: none expires */
};

/* What is known about a commit that is on probation here. It starts as {0}. */
struct commit_view {
    struct rollout_view rollout;
    struct evidence *items; /* malloc; commits_evaluate frees it */
    size_t count;
    const struct evidence *cause; /* of .items, once they are judged; NULL: all is ready */
};

void commits_create(struct commits *commits, const struct core *core, struct outbox *outbox,
                    struct flock *flock);
void commits_free(struct commits *commits);

/* ---- events ---- */
/* Whether to apply the commit of @event now. False: it was rolled back meanwhile and has been
 * freed, or it is held until the canaries have tried it. */
bool commits_accept(struct commits *commits, const struct node_event_desired *event);
/* @old is the state that @event replaces, or NULL. */
void commits_applied(struct commits *commits, const struct node_event_desired *event,
                     const struct desired *old);
/* After a rollback from @old: says in the commit record and in an event what else it undid. */
void commits_report_rollback(struct commits *commits, const struct desired *old);
void commits_result(struct commits *commits, const struct node_event_commit *event);
void commits_seen(struct commits *commits, const struct peer *peer); /* a new "commit" record */
void commits_tick(struct commits *commits);
mono_t commits_deadline(const struct commits *commits);

/* ---- at the end of a step ---- */
/* Moves the held commit to @event if it may be applied now. */
bool commits_release(struct commits *commits, struct node_event_desired *event);
bool commits_update(struct commits *commits); /* true: on probation; call commits_evaluate */
void commits_add_evidence(const struct commits *commits, struct commit_view *view,
                          const struct evidence *item);
void commits_evaluate(struct commits *commits, struct commit_view *view);
/* Begins a new trial of the running commit, for a workload that is untried. */
void commits_reopen(struct commits *commits);
/* Whether the last good state is known, and has a workload with the name of @w. */
bool commits_had(const struct commits *commits, const struct desired_workload *w);
/* Whether @w differs from the last good state or is untried, so that it counts for the probation.
 */
bool commits_changed(const struct commits *commits, const struct desired_workload *w);
/* Whether @w differs from the commit that was applied before, good or not. */
bool commits_just_changed(const struct commits *commits, const struct desired_workload *w);

/* ---- suspended apps: suspended.c ---- */
void commits_suspend_create(struct commits *commits);
void commits_suspend_seen(struct commits *commits, const struct record_view *record);
void commits_suspend(struct commits *commits, const struct node_event_suspend *event);
void commits_suspend_update(struct commits *commits);
const struct suspension *commits_suspended(const struct commits *commits, const char *app);

/* ---- drift from the commit: drift.c ---- */
enum drift_kind { DRIFT_NONE, DRIFT_KILLED, DRIFT_FILES, DRIFT_EXTRA, DRIFT_MISSING };
#define DRIFT_MISSING_TEXT "was removed from the interface outside Covey"

/* The drift policy of @app ("" for objects of no app). Drift of suspended apps is corrected. */
enum desired_drift commits_drift(const struct commits *commits, const char *app);
/* Reports the uncorrected drift of @subject ("app/rest-api.0") in an event and a record, if @kind
 * differs from *@shown. */
void commits_show_drift(struct commits *commits, const char *subject, const char *app,
                        enum drift_kind kind, uint8_t *shown);
/* Records whether HAProxy refuses the front door configuration of the running commit. */
void commits_door(struct commits *commits, const struct node_event_door *door);

/* ---- the commit's k3s objects: k3s.c ---- */
void commits_k3s(struct commits *commits, const struct value_k3s *value);
void commits_object(struct commits *commits, const struct node_event_object *event);
void commits_view_k3s(const struct commits *commits, struct commit_view *view);
/* The first present member that applies to a reachable k3s; NULL: none. */
const struct peer *commits_applier(const struct flock *flock);
/* Reads the k3s state that @peer publishes; false: it publishes none. */
bool commits_peer_k3s(const struct flock *flock, const struct peer *peer, struct value_k3s *value);

/* ---- shared by fetch.c, probation.c and canary.c ---- */
void commits_save_digests(struct commits *commits, const struct desired *desired,
                          struct digests *digests);
void commits_publish(struct commits *commits);
void commits_clear_refusal(struct commits *commits); /* if no peer has that commit any more */
void commits_switch_to(struct commits *commits,
                       const char *commit);                        /* an earlier or a held commit */
void commits_persist(struct commits *commits, const char *reason); /* stores the marks */
void commits_follow_rollback(struct commits *commits, const struct peer *peer);
bool canary_hold(struct commits *commits, const struct node_event_desired *event);
void canary_passed(struct commits *commits, const struct node_event_desired *event);
void canary_drop(struct commits *commits);
/* Whether @peer holds @commit back until the canaries have tried it. */
bool canary_holds(const struct peer *peer, const char *commit);
void canary_fill(const struct commits *commits, struct value_commit *value);

#endif
