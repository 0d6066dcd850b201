/* The files of a commit while it is read. For this folder only. */
#ifndef COVEY_DESIRED_PARSE_FILES_H
#define COVEY_DESIRED_PARSE_FILES_H

#include "agent/desired/parse/build.h"

#define CLUSTER_FILE "cluster.yaml"
#define APPS "apps/"

/* The files of the commit that concern Covey, by path. */
struct files {
    const struct desired_file **sorted;
    size_t count;
    const char **folders; /* with a kustomization.yaml or a chart, sorted */
    size_t folder_count;
};

/* Those that concern Covey, by path, within their limits; 0, or the code of an error that stands in
 * the report. */
int files_sort(struct build *build, const struct desired_file *all, size_t count,
               struct files *files);
int files_folders(struct build *build, struct files *files); /* after that: of kustomize */

/* A folder above the one that holds @path, or with @own that one itself, belongs to kustomize. */
bool files_in_folder(const struct files *files, const char *path, bool own);

/* The file @path of the commit, or NULL. */
const struct desired_file *files_find(const struct build *build, const char *path);

/* Whether it is read as YAML: also one that might be a source, for none may be lost. */
bool files_document(const struct desired_file *file);
/* One of its lines begins with @begin. */
bool files_has_line(const char *text, size_t size, const char *begin);
bool files_mentions(const struct desired_file *file, const char *word);
bool files_astray(const char *path);
int files_note_astray(struct build *build, const struct desired_file *file);
bool files_kustomization(const char *path);
const char *files_base_name(const char *path);
const char *files_folder_of(struct build *build, const char *path); /* in the scratch arena */
/* What follows "apps/APP/" in @path; NULL: it does not begin so. */
const char *files_skip_app(const char *path);

/* ---- app_settings.c ---- */

struct app_settings {
    const char *file;             /* in the result's arena */
    const struct tree_node *root; /* NULL: there are none */
};

/* If @file is a generated manifest, parses its settings into @trees, and notes an edit of it. */
struct app_settings app_settings_load(struct build *build, const struct desired_file *file,
                                      struct arena *trees);

/* Parses the Settings of @app into @trees. NULL: it has none. */
const struct tree_node *app_settings_find(struct build *build, const char *app,
                                          struct arena *trees);

/* Checks that all of the Settings @object takes effect. Its values are checked with the objects
 * that they change. Returns 0 or the code of an error in the report. */
int app_settings_check(const struct object *object);

#endif
