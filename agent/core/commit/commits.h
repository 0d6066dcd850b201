/* Commits: which one this node runs, which ones it fetches, the trial of the running one, and
 * suspended apps. docs/design/commits.md has the rules. */
#ifndef COVEY_CORE_COMMIT_COMMITS_H
#define COVEY_CORE_COMMIT_COMMITS_H

#include "agent/core/commit/judge.h"
#include "agent/core/commit/standing.h"
#include "agent/core/commit/rows.h"
#include "agent/core/flock/flock.h"
#include "proto/record/value_trial.h"

#define COMMITS_LISTEN_MS 3000 /* after a boot, nothing starts so long while a peer is unheard */

struct held_commit {         /* the prepared commit, if it has had to wait */
    struct desired *desired; /* NULL: no commit is held */
    struct desired *dropped; /* the one before; the builds may still point into it */
    uint64_t number;         /* grows whenever .desired changes */
    mono_t since;
    struct value_holdup holdup;
    char waits_for[NODE_NAME_MAX + 1]; /* the first canary that has not reported it ready, or "" */
    mono_t missed_at;                  /* when its absence is reported; MONO_NEVER: it is present */
    uint64_t made_elsewhere;           /* the key of a result that fails only on this node */
};

struct blame { /* a failure, as the records "failure" and "culprit" say it */
    struct value_failure failure;
    struct value_culprit culprit;
};

struct refusal {
    uint8_t state; /* VALUE_COMMIT_FAILED or VALUE_COMMIT_DIVERGED; 0: nothing is refused */
    enum { REFUSED_HERE, REFUSED_PEER, REFUSED_REMOTE } source;
    char commit[COMMIT_TEXT], reason[VALUE_REASON_MAX];
};

struct commits {
    const struct core *core;
    struct outbox *outbox;
    struct flock *flock;
    struct commit_table table;
    struct commit_choice choice;
    struct rollout_marks marks; /* as stored; its good and bad commits come from the table */
    struct value_commit own;    /* as published */
    struct refusal refusal;
    struct held_commit held;
    struct desired *base, *guard; /* what the running state and its kept Routes were made from */
    struct desired *previous;     /* the state that the commit on trial has replaced, or NULL */
    struct desired *stored;       /* of the last EFFECT_STORE */
    bool store_failed;
    mono_t listen_until;            /* see COMMITS_LISTEN_MS; MONO_NEVER: that is over */
    bool is_uninformed;             /* a peer may run a newer commit, which is not loaded yet */
    const struct commit_row *ahead; /* a peer runs it, while this node builds; or NULL */

    struct rollout rollout;         /* the trial of the running commit */
    struct blame unready;           /* what it found last; without a commit, all was ready */
    uint64_t unfit;                 /* workloads of the last good state that fit no node, as bits */
    unsigned unproven;              /* commits that were applied since the last good one */
    char undone[VALUE_REASON_MAX];  /* what the last rollback undid; "": only the failed commit */
    char door_refused[COMMIT_TEXT]; /* the commit whose front door HAProxy refused; "": none */
    struct value_k3s k3s;           /* as published; state 0: this node applies nothing to k3s */
    bool k3s_awaited;               /* this node applies to k3s, or will once it has the lease */
    bool door_reloading;            /* the verdict waits for what HAProxy makes of it */

    struct standings standings;
    struct suspensions suspensions;
    uint64_t holds_number;              /* of the last EFFECT_HOLDS */
    bool suspend_dirty, standing_dirty; /* the store and the executor lack the latest */
    mono_t suspend_at;                  /* the next expiry check; MONO_NEVER: none expires */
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

void commits_loaded(struct commits *commits, const struct node_event_desired *event);
void commits_result(struct commits *commits, const struct node_event_commit *event);
mono_t commits_deadline(const struct commits *commits);

/* ---- in each step, in this order ---- */
/* Takes in the peers' records and chooses. True: .is_uninformed or .ahead has changed. */
bool commits_survey(struct commits *commits);
/* Returns the state that is to run from now on, which the caller frees; NULL: nothing changes. */
struct desired *commits_choose(struct commits *commits);
void commits_settle(struct commits *commits); /* asks for loads, and stores and publishes */

/* ---- questions ---- */
struct commit_row *commits_running(const struct commits *commits); /* or NULL */
bool commits_is_bad(const struct commits *commits, const char *commit);
bool commits_is_back(const struct commits *commits); /* a good commit runs in place of a bad one */
bool commits_all_current(const struct commits *commits); /* no member is older than release 0.4 */
/* Whether @peer runs a commit that has passed its health check. */
bool commits_peer_proven(const struct peer *peer);
/* Why @peer does not run a commit. False: it does not say, as no release before 0.4 does. */
bool commits_read_holdup(const struct commits *commits, const struct peer *peer,
                         struct value_holdup *holdup);

/* ---- the trial: probation.c ---- */
bool commits_on_trial(const struct commits *commits); /* true: call commits_evaluate */
void commits_add_evidence(const struct commits *commits, struct commit_view *view,
                          const struct evidence *item);
void commits_evaluate(struct commits *commits, struct commit_view *view);
/* Begins a new trial of the running commit, for a workload that is untried. */
void commits_reopen(struct commits *commits);
/* The good state that @w of @row is compared with; NULL: it is not known, or @w is proven. */
const struct desired *commits_find_before(const struct commits *commits,
                                          const struct commit_row *row,
                                          const struct desired_workload *w);
/* Whether @w differs from the last good state or is untried, so that it counts for the trial. A
 * CronWorkload is waived, since its next run may be a month away, and the push says so. */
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

/* ---- shared by the files of this folder ---- */
/* Stores the marks. @failed: the row that has just failed, or NULL; @reason: why. */
void commits_persist(struct commits *commits, const struct commit_row *failed, const char *reason);
void commits_mark_good(struct commits *commits, struct commit_row *row, bool was_tried);
void commits_keep(struct desired **kept, struct desired *desired); /* shares it; NULL is allowed */
void commits_request(struct commits *commits);
/* After a rollback from @old to @now: says in the commit record and an event what else it undid. */
void commits_report_rollback(struct commits *commits, const struct desired *old,
                             const struct desired *now);

#endif
