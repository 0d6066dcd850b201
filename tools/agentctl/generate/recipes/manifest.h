/* Writes an app's manifest, and changes the variables in any manifest. Pure. */
#ifndef COVEY_AGENTCTL_APPS_MANIFEST_H
#define COVEY_AGENTCTL_APPS_MANIFEST_H

#include "tools/agentctl/generate/recipes/recipe.h"

#define APP_NAME_MAX 40 /* leaves room for the type of a process in a workload's name */

/* A generated manifest has this, the name of its language or its way, and ")". A stored format. */
#define MANIFEST_HEADER "# Do not edit: each push derives this file from the app's source ("

/* Errors: ERR_INVALID (@name cannot be that of an app that is pushed). */
int manifest_check_name(const char *name, struct err *err);

/* ERR_INVALID if the folder apps/@name is Covey's own. */
int manifest_check_reserved(const char *name, struct err *err);

/* Appends the manifest of the app @name to @out. */
void manifest_write(const char *name, const struct recipe_plan *plan, struct text *out);

/* ---- manifest_env.c ---- */

/* Appends @value as a quoted YAML string. @out fails if it is not UTF-8. */
void manifest_put_string(struct text *out, const char *value);

/* Appends an entry of spec.env, on a line of its own. */
void manifest_put_variable(struct text *out, size_t indent, const char *name, const char *value);

/* Sets the variable @name in spec.env of each workload and Settings of @manifest, or removes it if
 * @value is NULL. Other lines stay as they are. @file is for messages. Errors: ERR_INVALID (the
 * YAML is not valid, or a spec is in flow style), ERR_LIMIT, ERR_NOMEM. */
int manifest_set_variable(struct text *manifest, const char *file, const char *name,
                          const char *value, struct err *err);

/* Whether the first workload of @manifest has the variable @name. */
bool manifest_has_variable(const char *manifest, const char *name);

#endif
