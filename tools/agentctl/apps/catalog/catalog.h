/* The entries of agentctl add, and the files of the app that each one becomes.
 * provisioning/catalog/README.md has their format. Pure. */
#ifndef COVEY_AGENTCTL_CATALOG_CATALOG_H
#define COVEY_AGENTCTL_CATALOG_CATALOG_H

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/embedded.h"

#define CATALOG_PARTS_MAX 8
#define CATALOG_SEVERAL_PIS "several-pis" /* the "when" of a variant */
#define CATALOG_RELEASE "release-"        /* likewise, before a version of Covey */
#define CATALOG_WITH "with-"              /* likewise, before the name of another entry */

struct catalog { /* starts as {0} */
    struct patcher patcher;
    struct patch_parent entries; /* a map, by name */
};

/* An entry, followed by those of its variants that apply. */
struct catalog_parts {
    const struct tree_node *list[CATALOG_PARTS_MAX];
    size_t count;
    bool has_former_wording; /* its files are noted as they were before the entry's "reworded" */
};

/* Free @catalog also after an error. Errors: ERR_INVALID, ERR_NOMEM. */
int catalog_load(struct catalog *catalog, struct err *err);
void catalog_free(struct catalog *catalog);

/* Adds @entry once more under @name. Errors: as above, and ERR_NOTFOUND. */
int catalog_load_copy(struct catalog *catalog, const char *entry, const char *name,
                      struct err *err);

/* Appends @text to @out. @words has each word followed by what replaces it, and ends with NULL. */
void catalog_substitute(const char *text, const char *const *words, struct text *out);

/* The entry, whose .key is @name; or NULL. */
const struct tree_node *catalog_find(const struct catalog *catalog, const char *name);

/* Returns ERR_NOTFOUND, with a message that suggests a similar name. */
int catalog_refuse_name(struct catalog *catalog, const char *name, struct err *err);

/* Whether @entry becomes an app. Otherwise it only names others. */
bool catalog_is_app(const struct tree_node *entry);

/* The path that @file has in the app of @entry, such as "files/run.sh"; or NULL. */
const char *catalog_path_of(const struct tree_node *entry, const struct embedded_file *file);

/* Appends the generated manifest to @out. Errors: ERR_INVALID, ERR_NOMEM. */
int catalog_write_manifest(struct catalog *catalog, const struct catalog_parts *parts,
                           struct text *out, struct err *err);

/* The comments at the top of such a @manifest record what it was made of. They are a stored
 * format, in which line ends do not count. */

bool catalog_has_written(const char *manifest, const char *name); /* @manifest may be NULL */
bool catalog_has_variant(const char *manifest, const char *when);
bool catalog_has_file(const char *manifest, const char *path, const char *text);

bool catalog_is_same_text(const char *a, const char *b); /* apart from their line ends */

#endif
