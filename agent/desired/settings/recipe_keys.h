/* The sections "processes" and "source" of an app's settings. They are not merged into its
 * manifest: agentctl reads them when it generates that, and agentd only checks their form. Pure. */
#ifndef COVEY_DESIRED_SETTINGS_RECIPE_KEYS_H
#define COVEY_DESIRED_SETTINGS_RECIPE_KEYS_H

#include "agent/desired/yaml/tree.h"

#define RECIPE_FOLDER_MAX 64 /* bytes of the path of an app's part, terminating zero included */
#define RECIPE_TYPE_MAX 20   /* characters in the type of a process */

extern const char *const recipe_sections[];       /* ends with NULL */
extern const char *const recipe_container_keys[]; /* likewise: those of source that came with 0.7 */
extern const char *const recipe_keys_of_0_8[];

/* Both take one of those sections. Errors: ERR_USAGE, with what was expected. */
int recipe_keys_check_name(const char *section, const char *name, struct err *err);
int recipe_keys_check_value(const char *section, const char *name, const struct tree_node *value,
                            struct err *err);

#endif
