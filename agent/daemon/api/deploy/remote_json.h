/* The documents of agentctl remote: the state of the connection, and the survey for a new one. */
#ifndef COVEY_DAEMON_API_DEPLOY_REMOTE_JSON_H
#define COVEY_DAEMON_API_DEPLOY_REMOTE_JSON_H

#include <jansson.h>

#include "agent/daemon/remotes.h"

json_t *remote_json_describe(const struct remotes *remotes); /* NULL: no memory */

struct survey_task { /* wipe it after use */
    char node[NODE_NAME_MAX + 1];
    struct connection_site site;
    struct connection connection;
};

/* Keeps the keys of a connection to the same repository. @url and @branch may be NULL. Errors:
 * ERR_INVALID, ERR_CONFLICT (another one is connected), ERR_DENIED (commits must be signed). */
int remote_json_plan_survey(const struct remotes *remotes, const char *url, const char *branch,
                            bool is_without_history, struct survey_task *task, struct err *err);

/* On the remotes' worker. The answer has the private key, for agentctl to seal. Without signatures,
 * whoever can use the socket can commit a program that reads it. NULL: @err says why. */
json_t *remote_json_survey(struct survey_task *task, struct err *err);

#endif
