/* Commits: which ones this node fetches, the gates and trials of their apps, and the state that
 * runs. agent/core/revision/revisions.h has the rules, and docs/design/commits.md explains them. */
#ifndef COVEY_CORE_COMMIT_COMMITS_H
#define COVEY_CORE_COMMIT_COMMITS_H

#include "agent/core/commit/groups.h"
#include "agent/core/commit/judge.h"
#include "agent/core/commit/migration.h"
#include "agent/core/flock/flock.h"
#include "agent/core/machine/suspend.h"
#include "agent/core/revision/release_log.h"

#define COMMITS_LISTEN_MS 3000 /* after a boot, nothing starts so long while a peer is unheard */
#define FETCHES_MAX 24

struct fetch { /* a commit that a peer names, or that was the head */
    char id[COMMIT_TEXT];
    enum { FETCH_WANTED, FETCH_REFUSED, FETCH_DONE } state;
    node_id from;    /* a peer that has it; NODE_NONE: none */
    bool is_present; /* that peer is */
    mono_t retry;    /* MONO_NEVER: no request is due */
    int64_t delay_ms;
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

    struct revisions revisions;
    struct group *groups;  /* a list */
    uint64_t followed;     /* .revisions.number, as the groups and the states have it */
    uint64_t group_number; /* grows when a group or its trial begins or ends, or gets a new plan */

    struct states states;              /* owns the next six, each of which may be NULL */
    struct state *head;                /* all apps as the branch has them */
    struct state *chosen, *running;    /* what is to run, and the last such state that was loaded */
    struct state *fallback, *baseline; /* what runs if all open groups fail, and likewise */
    struct state *guard;               /* whose passwords are in force besides those of .running */
    uint32_t chosen_place, place;      /* of the commits of .chosen and .running */

    struct fetch fetches[FETCHES_MAX]; /* oldest first */
    size_t fetch_count;
    struct refusal refusal;
    mono_t listen_until;    /* see COMMITS_LISTEN_MS; MONO_NEVER: that is over */
    bool is_uninformed;     /* other revisions may be about to run, so no process starts */
    bool may_lack_verdicts; /* a peer's news is on its way, so no group enters the gates */
    bool lacks_records;     /* a part of such news is here, so no trial ends either */
    uint64_t lag;           /* a hash of what the peers run and this node does not */

    uint64_t merged; /* identifies what exchange_merge took in last */
    struct {
        uint64_t number, examined; /* .revisions.number, as the records and .stored have it */
        uint64_t stored;           /* a hash of what the store has */
    } published;
    struct {
        char has[COMMIT_TEXT]; /* as applied */
        int64_t applied;       /* Unix seconds; 0: not known */
        uint64_t key;          /* of the state of the last EFFECT_STORE */
        bool has_failed;
    } store;

    struct {
        struct release_log log;
        uint64_t followed, stored, asked; /* identify what was last so */
        bool has_new_failure;             /* in .marks */
        bool has_answers;                 /* that are published */
    } releases;

    /* Derived from the revisions. */
    struct rollout_marks marks;         /* as stored */
    struct value_commit own;            /* as published */
    uint64_t reported;                  /* .revisions.number, as the troubles have it */
    char undone[VALUE_REASON_MAX];      /* what the last rollback took away, or "" */
    char failed_on_canary[COMMIT_TEXT]; /* the canary shows that rollback, and not this node */

    uint64_t made_elsewhere; /* the key of a result that fails only on this node */
    uint64_t unfit;          /* workloads of the last good state that fit no node, as bits */
    struct value_k3s k3s;    /* as published; state 0: this node applies nothing to k3s */
    bool k3s_awaited;        /* this node applies to k3s, or will once it has the lease */
    bool proxy_reloading;    /* the verdicts wait for what HAProxy makes of it */

    struct suspensions suspensions;
    mono_t suspend_at;  /* the next expiry check; MONO_NEVER: none expires */
    bool suspend_dirty; /* the store lacks the latest */

    bool head_is_empty; /* for migration.c, as is the next */
    struct standings standings;
};

/* What is known about a group whose health check runs here. It starts with only .group. */
struct commit_view {
    struct group *group;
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
/* Takes in the peers' records. True: the revisions have changed. */
bool commits_survey(struct commits *commits);
/* Returns the state that is to run from now on, which the caller frees; NULL: nothing changes. */
struct desired *commits_choose(struct commits *commits);
/* True: .is_uninformed has changed, or which groups run on a peer but not yet here. */
bool commits_find_lag(struct commits *commits);
void commits_settle(struct commits *commits); /* asks for loads, and stores and publishes */

/* ---- questions ---- */
bool commits_are_stale(const struct commits *commits);    /* commits_choose is due */
bool commits_is_switching(const struct commits *commits); /* another state is about to run */
bool commits_is_busy(const struct commits *commits);      /* a group is at a gate or on trial */
bool commits_is_bad(const struct commits *commits, const char *commit);
/* The newest commit that has failed, unless a later one runs; else NULL. */
const char *commits_find_failed(const struct commits *commits);
bool commits_runs_on_peer(const struct commits *commits, const struct group *group);
/* A present node that has yet to come to this node's last verdict on @app, or NULL. */
const char *commits_find_behind(const struct commits *commits, const struct app *app);
/* Sets @commit if one is not ready on @peer, which may be this node, and stays applied there. */
void commits_find_unhealthy(const struct commits *commits, const struct peer *peer,
                            char commit[COMMIT_TEXT]);
void commits_describe_undone(const struct commits *commits, char text[VALUE_REASON_MAX]);
/* The newest group that has had to wait at a gate, or NULL. */
const struct group *commits_next(const struct commits *commits);
void commits_describe_gate(const struct group *group, char text[VALUE_REASON_MAX]);
/* Why @peer does not run a commit. False: it does not say. */
bool commits_read_holdup(const struct commits *commits, const struct peer *peer,
                         struct value_holdup *holdup);

/* ---- trials: probation.c ---- */
bool commits_on_trial(const struct commits *commits);       /* something that runs has not passed */
bool commits_awaits_verdict(const struct commits *commits); /* and its time is not up */
bool commits_can_judge(const struct commits *commits);
void commits_begin_trial(struct commits *commits, struct group *group);
void commits_add_evidence(const struct commits *commits, struct commit_view *view,
                          const struct evidence *item);
void commits_evaluate(struct commits *commits, struct commit_view *view);

bool commits_may_go_back(const struct desired *desired); /* its settings allow a rollback */
/* Whether @desired, which may be NULL, lacks @w or has another version of it. */
bool commits_differs(const struct desired *desired, const struct desired_workload *w);
/* The group on trial that has changed the running workload @w, or in which it is untried; or NULL.
 */
struct group *commits_find_group(const struct commits *commits, const struct desired_workload *w);
/* The same, if @w counts for a health check now. A CronWorkload is waived, since its next run may
 * be a month away, and the push says so. */
struct group *commits_find_trial(const struct commits *commits, const struct desired_workload *w);
bool commits_is_untried(const struct commits *commits, const struct desired_workload *w);
/* Whether the running revision of @w may still be rolled back, or is being so. */
bool commits_may_undo(const struct commits *commits, const struct desired_workload *w);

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
/* Records whether HAProxy refuses the reverse proxy configuration of the running commit. */
void commits_proxy(struct commits *commits, const struct node_event_proxy *proxy);

/* ---- the commit's k3s objects: k3s.c ---- */
void commits_k3s(struct commits *commits, const struct value_k3s *value);
void commits_object(struct commits *commits, const struct node_event_object *event);
void commits_view_k3s(const struct commits *commits, struct commit_view *view);
/* The first present member that applies to a reachable k3s; NULL: none. */
const struct peer *commits_applier(const struct flock *flock);
/* Reads the k3s state that @peer publishes; false: it publishes none. */
bool commits_peer_k3s(const struct flock *flock, const struct peer *peer, struct value_k3s *value);

/* ---- shared by the files of this folder ---- */
void commits_begin_trials(struct commits *commits); /* of the groups that have begun to run */

void fetch_survey(struct commits *commits);
void fetch_request(struct commits *commits);
void fetch_loaded(struct commits *commits, const char *commit, uint32_t place);
void fetch_refuse(struct commits *commits, const struct node_event_commit *event, bool from_peer);
void fetch_end_refusal(struct commits *commits);
void fetch_end_own_refusal(struct commits *commits, const char *commit); /* if it is about that */
bool fetch_is_under_way(const struct commits *commits); /* the first try for a peer's commit */
bool fetch_is_awaited(const struct commits *commits);   /* or one of the first retries */
mono_t fetch_deadline(const struct commits *commits);

void marks_add_bad(struct commits *commits, const char *commit); /* marks_note_cause stores it */
void marks_remove_bad(struct commits *commits, const char *commit);
void marks_note_cause(struct commits *commits, const char *commit, const char *cause);
void marks_note_ready(struct commits *commits, const char *commit);
void marks_note_unready(struct commits *commits, const char *commit);
void marks_update(struct commits *commits);

void publish_to_store(struct commits *commits);
void publish_to_peers(struct commits *commits, bool has_new_commit); /* in .own */
/* Storing a group takes only a moment, so a large cluster's node publishes when that has ended, or
 * at this time. MONO_NEVER: it publishes at once. */
mono_t publish_deadline(const struct commits *commits);

bool report_commit(struct commits *commits); /* true: .own has changed */
void report_failed_apps(struct commits *commits);
/* After a rollback from @old to @now: says in the commit record and an event what else it undid. */
void commits_report_rollback(struct commits *commits, const struct desired *old,
                             const struct desired *now);

#endif
