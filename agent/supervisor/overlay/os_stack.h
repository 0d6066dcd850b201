/* The lower folders of an overlay. A build is one folder. So is an image that Covey 0.7 has
 * unpacked, but any other has only its mount points there, on top of the layers that it lists.
 * agent/deploy/builds/helper/os_results.h shows where all these are. Every call blocks. */
#ifndef COVEY_OVERLAY_OS_STACK_H
#define COVEY_OVERLAY_OS_STACK_H

#include <stdbool.h>

#include "agent/supervisor/overlay/spec.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

/* These two folders lie beside that of all results. */
#define STACK_DETAILS "images"
#define STACK_SHARED "shared"
/* In an image's details: the names of its layers, the lowest first, one on each line. */
#define STACK_LIST "layers"

/* In a layer, a deleted file is a whiteout, and a folder with this attribute hides those below.
 * A user namespace can write and read only this form of LAYER_OPAQUE. */
#define STACK_OPAQUE "user.overlay.opaque"

#define STACK_NAME_MAX 160 /* bytes of a layer's name, terminating zero included */

struct stack {
    int folders[STACK_LAYERS_MAX + 1]; /* the lowest first */
    size_t count;
};

bool os_stack_is_name(const char *name);

/* Sets @names to STACK_LIST of the folder @result, or to nothing if it has none. Errors: ERR_IO,
 * ERR_LIMIT, ERR_NOMEM. */
int os_stack_read_names(const char *result, struct text *names, struct err *err);

/* Puts the folder @path of @dir on top. Errors: ERR_IO, ERR_LIMIT. */
int os_stack_push(struct stack *stack, int dir, const char *path, struct err *err);

/* Opens the layers of @result, and itself. Call os_stack_close, after an error too. Errors: as
 * os_stack_read_names. */
int os_stack_open(const char *result, struct stack *stack, struct err *err);
void os_stack_close(struct stack *stack);

/* Mounts an overlay over the top folder; a read-only one if @upper and @work are -1. All folders
 * must have been opened in the present mount namespace. False: errno says why. */
bool os_stack_mount(const struct stack *stack, int upper, int work, const char *options);

/* Moves this process into a new mount namespace, whose mounts reach no other. False: errno says
 * why. */
bool os_stack_unshare(void);

/* Opens a directory with all files of @result, or returns -1 with @err. It may call
 * os_stack_unshare. Errors: as os_stack_open. */
int os_stack_open_files(const char *result, struct err *err);

#endif
