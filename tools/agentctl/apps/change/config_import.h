/* agentctl config APP import: the variables of a .env file. Nothing tells which of them are secret,
 * so all are sealed. They share one secret, because a cluster has at most DESIRED_SECRETS_MAX. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_CONFIG_IMPORT_H
#define COVEY_AGENTCTL_APPS_CHANGE_CONFIG_IMPORT_H

#include "agent/desired/desired.h"
#include "tools/agentctl/lib/agentctl.h"

struct config_import {
    const char *app;
    const json_t *present; /* its variables */
    const json_t *clear;   /* the set of those that are not sealed; NULL: it has no Compose file */
    json_t *values;        /* gets the new value of each variable, by name */
    json_t *secrets;       /* gets the document of the secret, by its path */
};

/* Reads a .env file from standard input, and seals its variables. It prints those that it leaves
 * out. Errors: those of secret_read_env_file and secret_seal_values. */
int config_import_read(const struct context *context, const struct config_import *import,
                       struct err *err);

/* Seals the variables of @imported, with results as above. */
int config_import_seal(const struct context *context, const char *app, json_t *imported,
                       json_t *values, json_t *secrets, struct err *err);

/* Chooses the @name and the @path of a new such secret of @app. */
void config_import_name_secret(const char *app, char name[NODE_NAME_MAX + 1],
                               char path[DESIRED_PATH_MAX]);

/* Whether the @value of a variable refers to one. */
bool config_import_is_named_in(const char *value, const char *app);

/* Says that a variable stays in clear for a Compose file. Errors: as secret_value_check_clear. */
int config_import_keep_clear(const char *name, const char *value, struct err *err);

/* Adds to @files, the changes to @base, the removal of each such secret that nothing names any
 * more, in the apps that they change. */
void config_import_remove_unused(const json_t *base, json_t *files);

#endif
