/* Seals those of a command's variables that look like secrets, before they are written anywhere.
 * They share one secret with a new name, as those of an import do (config_import.h). */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_VARIABLE_SEAL_H
#define COVEY_AGENTCTL_APPS_CHANGE_VARIABLE_SEAL_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

struct variable_seal {
    const struct context *context;
    const char *app;
    const json_t *before;          /* the answer to GET /v1/files */
    const struct desired *desired; /* of those files */
};

/* Replaces each secret in @variables, values by name, with a text that refers to its sealed form,
 * and prints one line that names them. @files gets the document of the new secret, by its path. A
 * value that the app has sealed already keeps its text, so a repeated command changes nothing.
 * Errors: those of secret_value_check_clear and secret_seal_values. */
int variable_seal_values(const struct variable_seal *seal, json_t *variables, json_t *files,
                         struct err *err);

/* The same for the variables in @yaml, which is the value of the setting whose last key is @key.
 * These are a workload's own, so no Compose file reads them. */
int variable_seal_setting(const struct variable_seal *seal, const char *key, struct text *yaml,
                          json_t *files, struct err *err);

#endif
