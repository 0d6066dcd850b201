/* The off-site commands that the agent carries out, as root and whatever becomes of the client
 * (docs/design/offsite.md). Each function prints the command's output and returns its exit status.
 */
#ifndef COVEY_AGENTCTL_OFFSITE_REQUEST_H
#define COVEY_AGENTCTL_OFFSITE_REQUEST_H

#include "tools/agentctl/data/offsite/offsite.h"

/* @argv has the arguments after "add offsite". */
int offsite_request_add(const struct context *context, int argc, char **argv);

/* @destination replaces that of the recovery sheet, unless it is NULL. */
int offsite_request_recover(const struct context *context, const char *destination);

/* Root carries @order out by itself, because it may be asked for a password. */
int offsite_restore_data(const struct context *context, const struct snapshot_order *order);
int offsite_serve_restore(const struct context *context, json_t *request); /* within that job */

/* For the command line of @context, which is one of agentctl offsite. */
int offsite_request_command(const struct context *context);

#endif
