/* The one way in which a command moves the cluster's branch: docs/design/changes.md. */
#ifndef COVEY_AGENTCTL_BRANCH_BRANCH_H
#define COVEY_AGENTCTL_BRANCH_BRANCH_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

#define BRANCH_TIMEOUT_S                                                                           \
    120                  /* for an answer, unless --timeout is given: an SD card can be slow       \
                          */
#define BRANCH_TURN_S 60 /* for the commit of another Pi to arrive, likewise */
#define BRANCH_REMOTE_S 5

/* How agentctl shell tells the hooks which app is pushed. */
#define APP_VARIABLE "COVEY_APP"

/* The error if another commit came first. Nothing was changed, and the caller may try again. No
 * answer of the agent has this code. */
#define BRANCH_MOVED ERR_BUSY

struct context branch_extend_timeout(const struct context *context);
int branch_report_moved(struct err *err); /* returns BRANCH_MOVED */

/* Call it before reading the branch for a change. If a connected Git remote answers within
 * BRANCH_REMOTE_S, the branch then has its commits. Otherwise they are merged later. */
void branch_take_remote_commits(const struct context *context);

/* Does that, and reads the branch as fetch_desired does. */
struct desired *branch_read_for_change(const struct context *context, json_t **files,
                                       struct err *err);

/* A @proposal is the agent's answer with the "text" of a commit. "": it has no parent. */
void branch_read_parent(const json_t *proposal, char parent[COMMIT_TEXT]);

/* Waits until no other Pi has or makes a commit on top of @parent. Errors: BRANCH_MOVED,
 * ERR_CONFLICT (that commit does not arrive), and those of client_request. */
int branch_await_turn(const struct context *context, const char *parent, struct err *err);

/* Signs @proposal if --key is given, and puts it on the branch. Sets *@done to the agent's answer
 * only if the commit is durably there. After ERR_TIMEOUT it may be there or still get there; after
 * any other error it never will. */
int branch_move(const struct context *context, const json_t *proposal, json_t **done,
                struct err *err);

/* Waits until the agent has read its branch, so that its status knows of every commit. */
int branch_await_load(const struct context *context, struct err *err);

/* The same for a command that does not follow the health check of its @commit. Errors:
 * ERR_TIMEOUT, ERR_CONFLICT (it has failed at once). */
int branch_await_start(const struct context *context, const char *commit, struct err *err);

/* Whether this Pi's history has @commit as failed, and @why. */
bool branch_has_failed(const struct context *context, const char *commit, char *why, size_t size);

#endif
