/* Prints what has become of a commit. The agent decides that, and answers GET /v1/verdict with a
 * record. A commit may be given by a prefix of its id. */
#ifndef COVEY_AGENTCTL_DEPLOY_VERDICT_H
#define COVEY_AGENTCTL_DEPLOY_VERDICT_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

#define VERDICT_POLL_MS 200
#define VERDICT_WAIT_S 300 /* how long a health check is followed by default */

enum verdict {
    VERDICT_PENDING,
    VERDICT_GOOD,      /* it has passed its health check on every live node */
    VERDICT_DEFERRED,  /* it has passed, but an app is suspended or a replica has no node */
    VERDICT_REPLACED,  /* by a later commit that contains it, and whose verdict counts */
    VERDICT_SET_ASIDE, /* by a merge that has taken another version */
    VERDICT_BLOCKED,   /* a node cannot apply it for now, as with a full card */
    VERDICT_UNHEALTHY, /* it has failed and stays applied; it may recover */
    VERDICT_ROLLED_BACK,
    VERDICT_UNDONE,  /* a later commit has taken it back before its verdict */
    VERDICT_REFUSED, /* a node has another history */
};

/* Returns the record of @commit, which the caller releases; or NULL and @err. */
json_t *verdict_fetch(const struct context *context, const char *commit, struct err *err);
enum verdict verdict_read(const json_t *record);             /* VERDICT_PENDING for NULL */
bool verdict_has_app(const json_t *record, const char *app); /* the commit has a release of it */
bool verdict_has_failed(enum verdict verdict);               /* for good */
int verdict_exit_status(enum verdict verdict);

/* The member "commit" of @node if that node is live and applies commits; else NULL. */
const json_t *verdict_state(const json_t *node);
const json_t *verdict_find_state(const json_t *status, const char *name); /* of the node @name */
/* Whether the member @name of such a state, such as "next", is @commit. */
bool verdict_names(const json_t *state, const char *name, const char *commit);

/* A commit that this node has on probation, or NULL. It is borrowed from @status. */
const char *verdict_on_probation(const json_t *status);
/* The rolled back commit in whose place this node runs @commit, or NULL. Likewise borrowed. */
const char *verdict_replaced(const json_t *status, const char *commit);

/* Appends the text from @at to @end as a quoted line. Leaves out colours and cursor movements, of
 * which the terminal's filter would show the rest. */
void verdict_put_log_line(const char *prefix, const char *at, const char *end, struct text *out);

/* Prints to standard error the last lines that the process @log wrote on @node from @since to
 * @until, in microseconds since 1970. False: there are none. */
bool verdict_print_log(const struct context *context, const char *log, const char *node,
                       int64_t since, int64_t until, const char *prefix);

/* Whether the app of @record had a version to go back to. */
bool verdict_has_earlier_version(const json_t *status, const json_t *record);

/* Prints to standard error why the commit has failed, the last log lines of what failed, and what
 * runs now. Each line begins with @prefix, and the first goes on with VERDICT_FAILED_TEXT, or with
 * VERDICT_UNHEALTHY_TEXT if the commit stays applied. @shown_build is as in builds.h. */
void verdict_print_failure(const struct context *context, const json_t *record, const char *prefix,
                           const char *shown_build);

/* ---- the output of a push: progress.c ---- */

/* agentctl push finds the outcome by these beginnings of a line of the hook. */
#define VERDICT_PREFIX "covey: "
#define VERDICT_ACCEPTED_TEXT "accepted"
#define VERDICT_ACCEPTED_HERE_TEXT VERDICT_ACCEPTED_TEXT " here; " /* and nothing is wrong */
#define VERDICT_READY_TEXT "ready: "
#define VERDICT_FAILED_TEXT "failed: "
#define VERDICT_PENDING_TEXT "no verdict yet: "
#define VERDICT_UNHEALTHY_TEXT VERDICT_PENDING_TEXT "unhealthy: "

#define PROGRESS_WAIT_MAX_S 3600 /* the longest time for which a push is followed */

/* Prints the progress of @commit to standard error, and then its outcome, which it returns. It ends
 * after @seconds. 0: after VERDICT_WAIT_S, not counting the time for which a node holds the commit
 * back. It speaks only of @app and of the apps that the commit changes. */
enum verdict progress_follow_app(const struct context *context, const char *commit, const char *app,
                                 long seconds);
/* The same for a push of @app itself. */
enum verdict progress_follow_push(const struct context *context, const char *commit,
                                  const char *app, bool is_first, long seconds);
/* The same for a push to the cluster's repository, which is also told what else in it does not run.
 * @earlier has the ids of its other commits, one a line. */
void progress_follow_all(const struct context *context, const char *commit, const char *earlier,
                         long seconds);
void progress_print_pending(const char *commit, const char *why);

/* False for the commands that push nothing, and say themselves what to do after a failure. */
bool verdict_is_of_push(const struct context *context);

#endif
