/* Finds all variables of an app's settings: those for the app, a workload, a job or a build. Pure.
 */
#ifndef COVEY_AGENTCTL_GENERATE_SETTINGS_VARIABLES_H
#define COVEY_AGENTCTL_GENERATE_SETTINGS_VARIABLES_H

#include "agent/desired/settings/settings.h"

/* @keys lead to the variable's list, as settings_file_set takes them. An error ends the search. */
typedef int settings_variable_visitor(void *context, const char *const *keys, const char *name,
                                      const char *value);

/* @settings is a Settings document, or NULL. Returns the first error of @visit. */
int settings_variables_visit(const struct tree_node *settings, settings_variable_visitor *visit,
                             void *context);

/* Puts a new value into the empty @edited, or leaves it empty. An error ends the edit. */
typedef int settings_variable_editor(void *context, const char *name, const char *value,
                                     struct text *edited);

/* Edits the variables in @yaml, which is the value of a setting whose last key is @key. Errors: the
 * first of @edit, ERR_INVALID, ERR_NOMEM. */
int settings_variables_edit(const char *key, struct text *yaml, settings_variable_editor *edit,
                            void *context, struct err *err);

#endif
