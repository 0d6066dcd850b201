/* Moves the files that a put has received to their places in the app. These functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_MERGE_H
#define COVEY_AGENTCTL_MANAGE_OS_MERGE_H

#include "tools/agentctl/apps/one_off/os_app_transfer.h"
#include "tools/agentctl/apps/one_off/os_scratch.h"

/* A folder with this mode keeps the attributes that it has in the app, because the archive has no
 * entry for it. */
#define MERGE_UNNAMED_MODE 01710

/* What goes to one place of one mount. It waits on that mount, so that it needs only renames. */
struct merge_part {
    char inside[PATH_MAX], real[PATH_MAX]; /* that place */
    char name[PATH_MAX];                   /* the same for messages */
    char staged[PATH_MAX];                 /* the file or folder in .scratch */
    struct scratch scratch;
    struct merge_part *next;
};

struct merge {
    const struct app_transfer *transfer;
    struct merge_part *parts;
    char kept[PATH_MAX]; /* the folder for what it replaces; "": there is none yet */
};

/* Adds a part, whose .staged the caller makes. Errors: ERR_INVALID (nothing can be written there),
 * ERR_IO, ERR_NOSPACE, ERR_NOMEM. */
int merge_add_part(struct merge *merge, const char *inside, const char *name,
                   struct merge_part **added, struct err *err);

/* Whether a file may go to @real, which the user calls @name. Errors: ERR_EXISTS, ERR_INVALID. */
int merge_check_file(const struct merge *merge, const char *real, const char *name,
                     struct err *err);

/* Checks all parts, and then moves them into place. Errors: as app_transfer_put. */
int merge_commit(struct merge *merge, struct err *err);

void merge_close(struct merge *merge);

#endif
