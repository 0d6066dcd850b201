/* Generates a pushed app's manifest again, for a command that changes what it is derived from. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_REGENERATE_H
#define COVEY_AGENTCTL_APPS_CHANGE_REGENERATE_H

#include "tools/agentctl/apps/push/os_import.h"

/* @base is an answer to GET /v1/files, and @files has the changes to it. */

/* Adds what a push of the app's files in @base would generate with import->settings. Errors: those
 * of apps_plan_push. */
int regenerate_app(const struct context *context, const json_t *base, struct import *import,
                   json_t *files, struct err *err);

/* Does that for each app whose variables @files changes, if they may choose an image. */
int regenerate_for_variables(const struct context *context, const json_t *base, json_t *files,
                             struct err *err);

bool regenerate_is_compose(const json_t *base, const char *app);
bool regenerate_has_images(const json_t *base, const char *app);     /* that, or a Dockerfile */
bool regenerate_has_password(const char *app, const char *settings); /* in that text */

/* Whether the texts of two settings files have the same variables, devices, folders and access.
 */
bool regenerate_has_same_inputs(const char *app, const char *settings, const char *other);

/* A new set of the variables that the Compose file of @app needs in clear. NULL: it has none. */
json_t *regenerate_list_clear_variables(const struct context *context, const json_t *base,
                                        const char *app);

#endif
