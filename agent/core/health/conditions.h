/* The table of health conditions: everything that can be wrong with the cluster. findings.h lists
 * those that are true. Pure.
 *
 * To add a condition, add a row to conditions.c, and a check function beside those of its
 * subject. A problem that a node reports about itself (NODE_TROUBLE) needs no function. It needs a
 * row only to get an alert of its own instead of PiHasTrouble. */
#ifndef COVEY_CORE_HEALTH_CONDITIONS_H
#define COVEY_CORE_HEALTH_CONDITIONS_H

#include "agent/core/status.h"

#define FINDING_SUMMARY_MAX 256
#define COMMIT_HELD_S 1800       /* a commit that waits for longer is a problem */
#define ALERT_NODE_DEAD "PiAway" /* the alert that holds back follow-up alerts */

/* What a condition is checked for. Of two findings of the same rank, the one in the earlier scope
 * is listed first. */
enum condition_scope {
    CONDITION_SECRETS, /* once */
    CONDITION_PAIR,    /* for each of status->pairs */
    CONDITION_NODE,    /* for each of status->nodes, and so on */
    CONDITION_VIP,
    CONDITION_DATA,
    CONDITION_APP,
    CONDITION_INSTANCE,
    CONDITION_DRIFT,
    CONDITION_TROUBLE,
    CONDITION_CLUSTER, /* once */
    CONDITION_SCOPES,
};

/* A condition that is true now, for one subject. Its code is the name of the condition. */
struct finding {
    const struct condition *condition;
    enum status_health health;    /* STATUS_DEGRADED unless changed; STATUS_OK: only an alert */
    int64_t since;                /* Unix seconds; 0: unknown */
    char subject[RECORD_KEY_MAX]; /* the value of the alert's label */
    char statement[STATUS_HEADLINE_MAX]; /* what is wrong; a check may leave it to .headline */
    char effect[FINDING_SUMMARY_MAX];    /* a sentence about what else is lost than running apps */
    struct advice next;          /* a check may leave it to .remedy, or else to the condition */
    const struct advice *remedy; /* what the producer of the problem advises, or NULL */
    /* Two released forms of the statement. */
    char headline[STATUS_HEADLINE_MAX];   /* for the first line of the status; it ends in .remedy */
    char summary[FINDING_SUMMARY_MAX];    /* for the alert; "": the same as .headline */
    const struct status_trouble *trouble; /* that it is about, or NULL */
    bool is_failed_push;
    bool is_crash;       /* which is a problem of its own, whatever else is wrong */
    bool is_failed_disk; /* it also explains why its Pi is dead */
    bool lists_room;     /* its statement says what takes the room on a disk */
    bool is_deploying;   /* a deployment in progress explains it */
};

struct condition {
    const char *name;  /* of its alert: "PiAway" */
    const char *label; /* the alert's label for the subject: "node", "vip"; "": it has none */
    struct {
        const char *words, *commands[ADVICE_COMMANDS];
    } next; /* what the operator should do: a struct advice with the placeholders of next_step.h */
    enum condition_scope scope;
    /* Whether the condition is true for item @i of its scope. Writes to @out only if it is. */
    bool (*check)(const struct status *status, size_t i, struct finding *out);
    /* For CONDITION_TROUBLE: the subject of the trouble record, or a prefix that ends in '/', or ""
     * for any subject. The first matching row counts, unless it has a .check that fails. */
    const char *trouble;
    enum status_data_problem data; /* for CONDITION_DATA: the problem that the row is about */
    int delay_s;                   /* the alert fires when the condition has lasted this long */
    bool is_note; /* it is added to the first line of the status, unless that names a cause */
    bool critical;
    bool is_cause;         /* it is a failure that explains others, so it is named before them */
    bool explains;         /* the same, but it fails nothing by itself: a dead Pi, a full card */
    bool stops_app;        /* as a cause, it concerns single apps, so a lost Pi comes before it */
    bool has_remedy;       /* its headline says what to do */
    bool may_be_deploying; /* it is also true for a while in a good deployment: deploying.h */
    bool intermittent;     /* it comes and goes, as a crash loop does: short gaps do not end it */
    bool follow_up;        /* a dead node can cause it: its delay starts when no node is dead */
};

/* Row @i of the list, or NULL after the last one. */
const struct condition *conditions_get(size_t i);

/* Whether @condition, whose scope has an item @i, is true for it. @out is all zero on entry.
 * It is written only for a finding, and for a trouble, which must match @condition. */
bool conditions_check(const struct status *status, const struct condition *condition, size_t i,
                      struct finding *out);

/* Whether the trouble @subject is one for @condition. */
bool conditions_match_trouble(const struct condition *condition, const char *subject);

#endif
