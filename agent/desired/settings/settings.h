/* A generated manifest, apps/APP/APP.yaml, and its owner's settings, apps/APP/settings.yaml, which
 * are merged into it whenever a commit is read (docs/reference/settings.md). Nothing here knows
 * what the manifest was generated from. Pure. */
#ifndef COVEY_DESIRED_SETTINGS_H
#define COVEY_DESIRED_SETTINGS_H

#include "agent/desired/settings/patch.h"
#include "agent/desired/yaml/values.h"
#include "proto/base/text.h"

#define SETTINGS_KIND "Settings"
#define SETTINGS_JOBS_MAX 16 /* of one app */
#define GENERATED_HEADER_0_4                                                                       \
    "# Written by Covey (" /* of a pushed app's manifest in that release                           \
                            */

enum generated_state {
    GENERATED_NO,     /* its first line has no checksum */
    GENERATED_INTACT, /* line ends and a byte order mark do not count */
    GENERATED_EDITED,
};

enum generated_state generated_state(const char *data, size_t size);
/* Whether that is not GENERATED_NO. It reads only the first line. */
bool generated_has_checksum(const char *data, size_t size);

/* The checksum. It leaves out the line ends, which Git on Windows may change. */
uint64_t generated_hash(const char *data, size_t size);

/* Appends a line with the checksum of @body, and then @body. That line is a stored format. */
void generated_write(const char *body, struct text *out);

void generated_path(const char *app, char path[DESIRED_PATH_MAX]);
void settings_path(const char *app, char path[DESIRED_PATH_MAX]);

/* The root of the first Settings among @documents, or NULL. */
const struct tree_node *settings_find(const struct tree_document *documents);

/* The key of a Settings' spec below which the document @root is changed; "": there is none. */
const char *settings_section(const struct tree_node *root);

/* The name of its entry there. */
const char *settings_name_of(const struct tree_node *root);

/* The root of the one of @documents that the entry @name of @section changes, or NULL. */
const struct tree_node *settings_find_target(const struct tree_document *documents,
                                             const char *section, const char *name);

/* Returns the document @root with @settings, which may be NULL: @root itself if they do not mention
 * it, and NULL if they remove it. Otherwise all lines of the result are lines of the settings,
 * because only those can be corrected: a generated value has the line of the object's entry. */
const struct tree_node *settings_apply(struct patcher *patcher, const struct tree_node *settings,
                                       const struct tree_node *root);

/* Returns the CronWorkload of @job, an entry of spec.jobs in @settings. It has all that a process
 * of the Workload @first has, to which the settings are applied already. */
const struct tree_node *settings_derive_job(struct patcher *patcher,
                                            const struct tree_node *settings,
                                            const struct tree_node *first,
                                            const struct tree_node *job);

#endif
