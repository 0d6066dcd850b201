/* Checks out a commit and renders its folders with kustomize. Blocks. */
#ifndef COVEY_K3S_MANIFEST_OS_RENDER_H
#define COVEY_K3S_MANIFEST_OS_RENDER_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/id.h"

#define RENDER_TREE "tree"                   /* the checkout, below the work directory */
#define RENDER_FILE_MAX (4 * 1024 * 1024)    /* bytes of one manifest file */
#define RENDER_OUTPUT_MAX (32 * 1024 * 1024) /* bytes of kustomize's output for one folder */
#define RENDER_PATH_MAX 512                  /* bytes of a path in the repository */
#define RENDER_SOURCES_MAX 256

struct render {
    const char *repository; /* a bare Git repository */
    const char *folder;     /* private work directory; holds secrets, so it should be on a tmpfs */
    const char *k3s; /* path of k3s or kubectl, which runs kustomize; NULL: see plan_add_folder */
    uid_t uid;       /* the repository's owner; Git and kustomize run as this user */
    gid_t gid;
    char commit[COMMIT_TEXT];             /* that is checked out */
    int overlays;                         /* number of overlays written for this commit */
    uint64_t sources[RENDER_SOURCES_MAX]; /* hashes of the paths of the builds' source folders */
    size_t source_count;
};

/* Checks out @commit over the previous checkout. Errors: ERR_IO, ERR_NOMEM. */
int render_open(struct render *render, const char *commit, struct err *err);
/* Whether a push of an app has written @folder (desired/parse/sources.h). Errors: ERR_IO. */
int render_was_pushed(const struct render *render, const char *folder, bool *was_pushed,
                      struct err *err);
/* Evicts cached kustomize output that has not been used since render_open. */
void render_close(struct render *render);

/* Sets *@behind if the repository has the commit @other, and @commit is not in its history. Needs
 * no checkout. Returns false if Git could not be run. */
bool render_is_behind(const struct render *render, const char *other, const char *commit,
                      bool *behind);

/* Returns the sorted names in the checkout's folder @path, or NULL if it is not a folder. Folder
 * names end in "/". Hidden files and symbolic links are skipped. */
json_t *render_list(const struct render *render, const char *path);

/* Writes the path of @name, an item of the list of @folder, without its final "/". False: it is too
 * long. */
bool render_join(const char *folder, const json_t *name, char path[RENDER_PATH_MAX]);

/* Returns the paths of the files that @list, which is render_list or a filter of it, finds in the
 * folder @path and up to @depth folders below it. If @path is no folder, it is the only one. */
json_t *render_find(const struct render *render, const char *path, int depth,
                    json_t *(*list)(const struct render *render, const char *path));

/* Reads the checkout's file @path. The caller frees the result. Returns NULL if the file is missing
 * or too large. */
char *render_text(const struct render *render, const char *path, size_t *size);

/* Writes @value to the checkout's file @path for kustomize, or removes the file if @value is NULL.
 * Returns false on failure. */
bool render_put(const struct render *render, const char *path, const json_t *value);

/* Renders the folder @path and sets *@text to the YAML, which the caller frees. @overlay, unless
 * NULL, holds the fields of a kustomization.yaml that wraps the folder. Errors: ERR_INVALID with
 * kustomize's message, ERR_NOTFOUND (it is not installed), ERR_IO. */
int render_kustomize(struct render *render, const char *path, const json_t *overlay, char **text,
                     struct err *err);

/* Searches the file or folder @path for the document with @kind and @name, and writes its location
 * or that of @field ("apps/web/api.yaml:12"). Writes @path if it is not found. */
void render_locate(const struct render *render, const char *path, const char *kind,
                   const char *name, const char *field, char *place, size_t size);

#endif
