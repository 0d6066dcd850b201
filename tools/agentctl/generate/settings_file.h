/* Writes and edits the text of an app's settings.yaml (agent/desired/settings/settings.h). Pure. */
#ifndef COVEY_AGENTCTL_APPS_SETTINGS_FILE_H
#define COVEY_AGENTCTL_APPS_SETTINGS_FILE_H

#include "agent/desired/settings/settings.h"

/* Appends a Settings document with @spec, which may be NULL, to @file. It has an entry for each
 * object of the manifest @generated, and examples. */
void settings_file_write(struct text *file, const char *app, const char *generated,
                         const struct tree_node *spec);

/* Sets the field at @keys (NULL-terminated, such as spec, routes, shop, hosts) to the YAML @value.
 * To a list that merges by entry, the value's entries are added. Other lines stay as they are.
 * @path is for messages. Errors: ERR_INVALID, ERR_LIMIT, ERR_NOMEM. */
int settings_file_set(struct text *file, const char *path, const char *const *keys,
                      const char *value, struct err *err);

/* Removes the field at @keys, and the maps below spec that this leaves empty. Errors: as above,
 * and ERR_NOTFOUND, without a message, if it is not set. */
int settings_file_unset(struct text *file, const char *path, const char *const *keys,
                        struct err *err);

/* As the two above, for the Cluster document in @file. */
int settings_file_set_cluster(struct text *file, const char *path, const char *const *keys,
                              const char *value, struct err *err);
int settings_file_unset_cluster(struct text *file, const char *path, const char *const *keys,
                                struct err *err);

/* Sets the variable @name for all workloads of the manifest @generated, or removes it if @value is
 * NULL. Errors: as above. */
int settings_file_set_variable(struct text *file, const char *path, const char *generated,
                               const char *name, const char *value, struct err *err);

/* These read a Settings document, which may be NULL. */
bool settings_file_names_python_modules(const struct tree_node *settings); /* among its packages */
const struct tree_node *settings_file_find_route(const struct tree_node *settings, const char *app);
/* A @field of the workload with the app's name, such as devices. */
const struct tree_node *settings_file_find_field(const struct tree_node *settings, const char *app,
                                                 const char *field);

#endif
