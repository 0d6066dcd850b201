/* agentctl config APP import: the variables of a .env file. Nothing tells which of them are secret,
 * so all are sealed. They share one secret, because a cluster has at most DESIRED_SECRETS_MAX. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_CONFIG_IMPORT_H
#define COVEY_AGENTCTL_APPS_CHANGE_CONFIG_IMPORT_H

#include "tools/agentctl/lib/agentctl.h"

/* Reads the file from standard input. Adds the new value of each variable to @values, and the file
 * of their secret to @secrets, by path. @present has the variables of @app. Errors: ERR_INVALID,
 * and those of secret_read_env_file and secret_seal_values. */
int config_import_read(const struct context *context, const char *app, const json_t *present,
                       json_t *values, json_t *secrets, struct err *err);

/* Adds to @files, the changes to @base, the removal of each such secret of @app that nothing names
 * any more. */
void config_import_remove_unused(const json_t *base, const char *app, json_t *files);

#endif
