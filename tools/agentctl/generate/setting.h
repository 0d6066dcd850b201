/* One KEY=VALUE of agentctl settings: where it belongs in settings.yaml, and who may set it. Pure.
 */
#ifndef COVEY_AGENTCTL_MANIFEST_SETTING_H
#define COVEY_AGENTCTL_MANIFEST_SETTING_H

#include "agent/desired/yaml/schema.h"

#define SETTING_KEY_MAX 256 /* bytes of a key */
#define SETTING_DEPTH_MAX 12

/* The positions in .keys, which begins with "spec". */
enum { SETTING_SECTION = 1, SETTING_OBJECT, SETTING_FIELD };

/* It points into itself, so it cannot be copied. */
struct setting {
    const char *key;                         /* as it was typed; borrowed */
    const char *keys[SETTING_DEPTH_MAX + 1]; /* from the top of the document; ends with NULL */
    struct schema_field field;               /* what its value must be */
    char words[SETTING_KEY_MAX];
    bool is_for_image; /* which may lack bash; the caller sets this after setting_parse_key */
};

/* @key is a dotted path below spec, or a field of the workload or the Route @app, which is
 * borrowed. Errors: ERR_USAGE, with the nearest key that exists. */
int setting_parse_key(struct setting *setting, const char *app, const char *key, struct err *err);

/* Whether the manifest is generated from this setting, instead of being merged with it. */
bool setting_is_for_recipe(const struct setting *setting);

/* Checks the typed @value, and appends it to @yaml. Errors: ERR_USAGE, ERR_NOMEM. */
int setting_parse_value(const struct setting *setting, const char *app, const char *value,
                        struct text *yaml, struct err *err);

/* Whether a key that is limited to the app may set this to @yaml, as setting_parse_value wrote it,
 * or unset it if that is NULL. */
bool setting_is_confined(const struct setting *setting, const char *yaml);

/* Appends a line KEY=VALUE for each setting in @file, the text of @app's settings.yaml, except the
 * variables. Errors: those of tree_parse. */
int setting_list(const char *file, const char *app, struct text *lines, struct err *err);

/* Passes the same keys and values to @visit, which only borrows them. */
typedef void setting_visitor(void *context, const char *key, const char *value);
int setting_each(const char *file, const char *app, setting_visitor *visit, void *context,
                 struct err *err);

/* Whether the same manifest is generated from two texts of settings.yaml. */
bool setting_agree_for_recipe(const char *file, const char *other);

/* ---- setting_nearest.c ---- */

/* The key of a field of @tables (NULL-terminated) that the @words were probably meant to be. False:
 * none is near. */
bool setting_find_nearest(const struct schema_table *const *tables, const char *const *words,
                          char nearest[SETTING_KEY_MAX]);

/* The same for a @word that other platforms use for a setting of the app; or NULL. */
const char *setting_translate(const char *word);

#endif
