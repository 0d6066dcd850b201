/* What the verbs of agentctl remote share. A @remote is the answer to GET /v1/remote. */
#ifndef COVEY_AGENTCTL_MANAGE_REMOTE_H
#define COVEY_AGENTCTL_MANAGE_REMOTE_H

#include "tools/agentctl/lib/agentctl.h"

/* For requests that wait for the network: the agent gives one transfer ten minutes. */
struct context remote_extend_timeout(const struct context *context);

/* Has the agent exchange commits with the remote, and prints the result. @is_new: the other Pis may
 * still report the previous connection. Returns the exit status. */
int remote_sync(const struct context *context, bool is_new);

/* Commits the connection's secret @document, or removes the connection if that is NULL. */
int remote_commit(const struct context *context, const json_t *remote, const char *document,
                  struct err *err);

/* remote_connect.c. @url is NULL for the connected one. Returns the exit status. */
int remote_connect(const struct context *context, const json_t *remote, const char *url);

#endif
