/* Reading a layer. Its program may change it at any time, so nothing here follows a symbolic link.
 * Every call blocks. Covey's facts are extended attributes, so a layer holds only the program's
 * files. Copies of a data folder keep those named user.*, and not the others. */
#ifndef COVEY_OVERLAY_OS_LAYER_H
#define COVEY_OVERLAY_OS_LAYER_H

#include "agent/supervisor/overlay/spec.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define LAYER_BASE "user.covey.base"          /* the id of its base */
#define LAYER_STAMP "trusted.covey.base"      /* "ID UID": it is ready for that build and user */
#define LAYER_CACHES "trusted.covey.caches"   /* the patterns of its caches */
#define LAYER_RESET "trusted.covey.reset"     /* the label of its reset: os_reset.h */
#define LAYER_MARK "user.covey.written"       /* of a file: OVERLAY_MARK */
#define LAYER_VOLUME "user.covey.volume"      /* of a directory: os_volumes.h */
#define LAYER_UNOWNED "user.covey.unowned"    /* of a new volume: it is still root's */
#define LAYER_OPAQUE "trusted.overlay.opaque" /* of a directory: it hides the build's */
#define LAYER_STAMP_MAX 128

/* Opens the directory @name in @dir. Returns -1 with errno, also for a link. */
int os_layer_open(int dir, const char *name);

/* Opens the directory that holds @path below @top. With @make, missing directories are made for the
 * owner of @top. Returns -1 with errno. */
int os_layer_open_parent(int top, const char *path, bool make);

/* Opens the directory that holds the layers of @spec, and makes it for a container. Returns -1 with
 * errno. */
int os_layer_open_place(const struct overlay_spec *spec);

/* Reads an attribute as a string, which is "" if it is missing or too long. */
void os_layer_read(int fd, const char *attribute, char *text, size_t size);

/* Sets an attribute, and writes nothing if it has that value. False: errno says why. */
bool os_layer_write(int fd, const char *attribute, const char *text);

/* Whether @info is the kernel's note that a file of the build was deleted. */
bool os_layer_is_whiteout(const struct stat *info);

/* Whether @layer has a file or a link that is no cache. What cannot be read counts as one. */
bool os_layer_has_data(int layer);

/* The patterns of the caches in one data folder. */
struct layer_caches {
    char patterns[OVERLAY_LAYERS][OVERLAY_PATTERNS_MAX];
    char of_containers[OVERLAY_PATTERNS_MAX]; /* all have the same, because all are images */
};

void os_layer_read_caches(int home, struct layer_caches *caches);

/* @path is relative to the data folder. */
bool os_layer_is_cache(const struct layer_caches *caches, const char *path);

#endif
