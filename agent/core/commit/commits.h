/* Commits: which one this node applies, which of others it fetches, what becomes of the applied
 * one, and which apps commits do not reach. */
#ifndef COVEY_CORE_COMMIT_COMMITS_H
#define COVEY_CORE_COMMIT_COMMITS_H

#include "agent/core/flock/flock.h"
#include "agent/core/machine/rollout.h"
#include "agent/core/machine/suspend.h"

#define COMMITS_FOREIGN_MAX 8 /* commits of others whose fate is remembered */

struct foreign_commit {
    char commit[COMMIT_TEXT];
    node_id from;
    mono_t retry; /* MONO_NEVER: settled, or being fetched */
    int64_t delay_ms;
};

struct held_commit {                 /* waits until another node has tried it */
    struct node_event_desired event; /* .desired NULL: none does */
    char subject[VALUE_REASON_MAX];
    char canary[DESIRED_CANARY_MAX];
    char waits_for[NODE_NAME_MAX + 1]; /* the first that has not shown it ready */
    bool early;                        /* what ran before is stored as applied */
    bool missed;                       /* waits_for is away, and people were told */
    mono_t missed_at;                  /* then they are; MONO_NEVER: it is here, or they were */
};

enum refused_by { REFUSED_HERE, REFUSED_PEER, REFUSED_REMOTE }; /* who has a refused commit */

struct commits {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct value_commit own;   /* as published */
    char refused[COMMIT_TEXT]; /* that own.state and own.reason speak of */
    enum refused_by refused_by;
    struct foreign_commit foreign[COMMITS_FOREIGN_MAX];
    size_t foreign_next;
    struct rollout rollout;
    uint64_t *baseline; /* names and digests, in turn, of the workloads of the last good state */
    size_t baseline_count;
    struct held_commit held;
    mono_t apply_retry;             /* EFFECT_APPLY is tried again */
    char apply_commit[COMMIT_TEXT]; /* with this one */
    struct suspensions suspensions;
    struct value_k3s k3s;           /* as published; state 0: this node applies nothing to k3s */
    bool k3s_awaited;               /* it does, or will as soon as it has the lease */
    char door_refused[COMMIT_TEXT]; /* the commit whose front door is not in force; "": none */
    bool suspend_dirty;             /* the executor is to be told */
    mono_t suspend_at;              /* one of them ends; MONO_NEVER: none does */
};

/* What work/ sees of a commit that is on trial here. */
struct commit_view {
    struct rollout_view rollout;
    char why[VALUE_REASON_MAX]; /* the first thing that is not ready, for people */
};

void commits_create(struct commits *commits, const struct core *core, struct outbox *outbox,
                    struct flock *flock);
void commits_free(struct commits *commits);

/* ---- events ---- */
/* Whether the commit of @event is to be applied now. False: it was given up while it was on its way
 * and is freed, or it is kept until other nodes have tried it. */
bool commits_take(struct commits *commits, const struct node_event_desired *event);
void commits_applied(struct commits *commits, const struct node_event_desired *event);
void commits_result(struct commits *commits, const struct node_event_commit *event);
void commits_seen(struct commits *commits, const struct peer *peer); /* its "commit" record */
void commits_tick(struct commits *commits);
mono_t commits_deadline(const struct commits *commits);

/* ---- at the end of a step ---- */
/* Moves the commit that was kept to @event if it may be applied now. */
bool commits_release(struct commits *commits, struct node_event_desired *event);
bool commits_update(struct commits *commits); /* one is on trial: commits_judge wants a view */
void commits_judge(struct commits *commits, struct commit_view *view);
/* Whether the applied commit has changed @w, so that it counts for the trial. */
bool commits_changed(const struct commits *commits, const struct desired_workload *w);

/* ---- suspended apps: suspended.c ---- */
void commits_suspend_create(struct commits *commits);
void commits_suspend_seen(struct commits *commits, const struct record_view *record);
void commits_suspend(struct commits *commits, const struct node_event_suspend *event);
void commits_suspend_update(struct commits *commits);
const struct suspension *commits_suspended(const struct commits *commits, const char *app);

/* ---- what is not as the commit says: drift.c ---- */
enum drift_kind { DRIFT_NONE, DRIFT_KILLED, DRIFT_FILES, DRIFT_EXTRA, DRIFT_MISSING };
#define DRIFT_MISSING_TEXT "was removed from the interface by somebody"

/* How drift of @app is treated, "" for what belongs to none; suspended apps are corrected. */
enum desired_drift commits_drift(const struct commits *commits, const char *app);
/* Tells people, and the flock by a record, what is left of @subject ("app/rest-api.0") where that
 * is another kind than *@shown. */
void commits_show_drift(struct commits *commits, const char *subject, const char *app,
                        enum drift_kind kind, uint8_t *shown);
/* Whether HAProxy has begun to refuse the front door of the commit that runs. */
void commits_door(struct commits *commits, bool refused);

/* ---- what it asks of k3s: k3s.c ---- */
void commits_k3s(struct commits *commits, const struct value_k3s *value);
void commits_object(struct commits *commits, const struct node_event_object *event);
void commits_view_k3s(const struct commits *commits, struct commit_view *view);
/* The first member that is here and applies to a k3s that answers; NULL: none. */
const struct peer *commits_applier(const struct flock *flock);
/* What @peer says of its k3s; false: nothing. */
bool commits_peer_k3s(const struct flock *flock, const struct peer *peer, struct value_k3s *value);

/* ---- fetch.c, trial.c and canary.c among each other ---- */
void commits_publish(struct commits *commits);
void commits_forgive(struct commits *commits); /* a refused commit that nobody has any more */
void commits_go(struct commits *commits, const char *commit); /* to an earlier one, or a held one */
void commits_persist(struct commits *commits, const char *reason);       /* the marks */
void commits_given_up(struct commits *commits, const struct peer *peer); /* what it has given up */
bool canary_hold(struct commits *commits, const struct node_event_desired *event);
void canary_passed(struct commits *commits, const struct node_event_desired *event);
void canary_drop(struct commits *commits);
/* Whether @peer keeps @commit back until others have tried it. */
bool canary_holds(const struct peer *peer, const char *commit);
void canary_fill(const struct commits *commits, struct value_commit *value);

#endif
