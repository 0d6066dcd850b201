/* The files of a container as its service sees them, for a process that runs beside it and so lacks
 * its mounts. A path "inside" begins with a slash and does not end with one, so the root is "". */
#ifndef COVEY_AGENTCTL_MANAGE_OS_VIEW_H
#define COVEY_AGENTCTL_MANAGE_OS_VIEW_H

#include <limits.h>

#include "agent/desired/image/container.h"
#include "proto/base/err.h"

#define VIEW_MOUNTS_MAX                                                                            \
    (3 * CONTAINER_MOUNTS_MAX) /* with folders, grants and the image's volumes */

struct view_mount {
    enum container_mount_type type;
    char inside[PATH_MAX];
    char source[PATH_MAX]; /* "": this process cannot reach it */
};

struct view {
    char root[PATH_MAX]; /* "": that of this process */
    struct view_mount mounts[VIEW_MOUNTS_MAX];
    size_t count;
};

struct view_sources {
    const char *mounts;    /* for container_mount_next */
    const char *home;      /* the data folder */
    const char *files;     /* the folder with its spec.files, or NULL */
    bool includes_missing; /* also the mounts whose source only a start would make */
};

/* Adds the volumes that are mounted below .root for this process too. Errors: ERR_LIMIT, ERR_IO. */
int view_add_volumes(struct view *view, struct err *err);

/* Errors: as view_resolve. */
int view_add_mounts(struct view *view, const struct view_sources *sources, struct err *err);

/* Follows the symbolic links and ".." of @path as the service would. Its end need not exist.
 * Errors: ERR_LIMIT, ERR_INVALID (a loop of links). */
int view_resolve(const struct view *view, const char *path, char inside[PATH_MAX], struct err *err);

/* The mount that has @inside, or NULL. */
const struct view_mount *view_find_mount(const struct view *view, const char *inside);

/* The mount whose top @inside is, or NULL. */
const struct view_mount *view_find_mount_point(const struct view *view, const char *inside);

/* Where this process finds @inside. Errors: ERR_INVALID (it cannot reach it), ERR_LIMIT. */
int view_locate(const struct view *view, const char *inside, char real[PATH_MAX], struct err *err);

/* The rest of @path below @folder, which is "" or begins with a slash; NULL: it is not there. */
const char *view_find_rest(const char *path, const char *folder);

#endif
