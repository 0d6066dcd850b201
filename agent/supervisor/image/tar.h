/* Reads the archive of a layer: ustar, with the extensions of pax and GNU. Pure. */
#ifndef COVEY_IMAGE_TAR_H
#define COVEY_IMAGE_TAR_H

#include <limits.h>
#include <stdint.h>

#include "proto/base/err.h"
#include "proto/base/text.h"

#define TAR_EXTENSION_MAX ((size_t)1 << 20) /* bytes of the extended header of one entry */
#define TAR_SIZE_MAX (UINT64_C(1) << 40)    /* of a file; it keeps the sums small */

enum tar_type {
    TAR_END,
    TAR_FILE,
    TAR_FOLDER,
    TAR_HARD_LINK,
    TAR_SYMBOLIC_LINK,
    TAR_FIFO,
    TAR_DEVICE,
    TAR_WHITEOUT, /* as an overlay has it: the character device 0:0 */
};

struct tar_entry {
    enum tar_type type;
    char path[PATH_MAX];   /* relative, without an empty part, "." or ".."; "" is the top */
    char target[PATH_MAX]; /* of a link; that of a hard link has the form of .path */
    uint64_t mode, uid, gid, size, seconds;
    uint32_t nanoseconds;
};

struct tar { /* starts as {0}, but for the first two members */
    /* Returns fewer than @size bytes only at the end of the input. */
    size_t (*read)(void *context, void *bytes, size_t size);
    void *context;
    uint64_t unread;     /* of the entry's content */
    size_t padding;      /* after that */
    struct text records; /* of the entry's pax header */
};

/* Skips the rest of the last entry, and reads the next. Errors: ERR_INVALID, ERR_NOMEM. */
int tar_next(struct tar *tar, struct tar_entry *entry, struct err *err);

/* Reads the next @size bytes of the entry's content. Errors: ERR_INVALID (it is cut off). */
int tar_read(struct tar *tar, void *bytes, size_t size, struct err *err);

struct tar_attribute { /* starts as {0} */
    char name[256];
    const char *value; /* borrowed */
    size_t size;
    size_t at; /* of the next record */
};

/* Moves on to the next extended attribute of the entry. False: it has no more. */
bool tar_next_attribute(const struct tar *tar, struct tar_attribute *attribute);

void tar_free(struct tar *tar);

#endif
