/* What has become of a commit, read from the answer to GET /v1/status. git push, agentctl push,
 * sync --wait and wait all decide by this. A commit may be given by a prefix of its id. */
#ifndef COVEY_AGENTCTL_DEPLOY_VERDICT_H
#define COVEY_AGENTCTL_DEPLOY_VERDICT_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

#define VERDICT_POLL_MS 200
#define VERDICT_WAIT_S 300 /* how long a health check is followed by default */

enum verdict {
    VERDICT_PENDING,
    VERDICT_GOOD,        /* it has passed its health check on every live node */
    VERDICT_ROLLED_BACK, /* final */
    VERDICT_UNHEALTHY,   /* it has failed and stays applied; it may recover */
    VERDICT_REFUSED,     /* a node cannot apply it; that may be retried */
};

enum verdict verdict_of(const json_t *status, const char *commit);
/* A live node that cannot apply @commit for now, as with a full card; or NULL. */
const json_t *verdict_find_blocked(const json_t *status, const char *commit);

/* The member "commit" of @node if that node is live and applies commits; else NULL. */
const json_t *verdict_state(const json_t *node);
const json_t *verdict_find_state(const json_t *status, const char *name); /* of the node @name */
/* Whether the member @name of such a state, such as "next", is @commit. */
bool verdict_names(const json_t *state, const char *name, const char *commit);

/* A commit that a live node has on probation, or NULL. It is borrowed from @status. */
const char *verdict_on_probation(const json_t *status);
/* The rolled back commit in whose place a live node runs @commit, or NULL. Likewise borrowed. */
const char *verdict_replaced(const json_t *status, const char *commit);

/* Whether the rollback of a later commit has undone @commit. It asks for the history. */
bool verdict_is_undone(const struct context *context, const char *commit);

/* Sets @successor, which may share @commit's buffer, to the head of the branch. False: no later
 * commit contains @commit, or @commit has had a verdict of its own. */
bool verdict_find_successor(const struct context *context, const char *commit,
                            char successor[COMMIT_TEXT]);

/* Appends the text from @at to @end as a quoted line. Leaves out colours and cursor movements, of
 * which the terminal's filter would show the rest. */
void verdict_put_log_line(const char *prefix, const char *at, const char *end, struct text *out);

/* Prints to standard error the last lines that the process @log wrote on @node from @since to
 * @until, in microseconds since 1970. False: there are none. */
bool verdict_print_log(const struct context *context, const char *log, const char *node,
                       int64_t since, int64_t until, const char *prefix);

/* Prints to standard error why @commit has failed, the last log lines of what failed, and what
 * runs now. Each line begins with @prefix, and the first goes on with VERDICT_FAILED_TEXT, or with
 * VERDICT_UNHEALTHY_TEXT if the commit stays applied. */
void verdict_print_failure(const struct context *context, const json_t *status, const char *commit,
                           const char *prefix);

/* ---- the output of a push: progress.c ---- */

/* agentctl push finds the outcome by these beginnings of a line of the hook. */
#define VERDICT_PREFIX "covey: "
#define VERDICT_ACCEPTED_TEXT "accepted"
#define VERDICT_READY_TEXT "ready: "
#define VERDICT_FAILED_TEXT "failed: "
#define VERDICT_PENDING_TEXT "no verdict yet: "
#define VERDICT_UNHEALTHY_TEXT VERDICT_PENDING_TEXT "unhealthy: "

#define PROGRESS_WAIT_MAX_S 3600 /* the longest time for which a push is followed */

/* Prints the progress of @commit to standard error, and then its outcome. It ends after @seconds.
 * 0: after VERDICT_WAIT_S, not counting the time for which a node holds the commit back. */
void progress_follow(const struct context *context, const char *commit, long seconds);
/* The same for a push of several commits. @earlier has the ids of the others, one a line. */
void progress_follow_all(const struct context *context, const char *commit, const char *earlier,
                         long seconds);

#endif
