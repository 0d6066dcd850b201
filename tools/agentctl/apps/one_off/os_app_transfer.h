/* The side of agentctl files that runs as a one-off command. So it has the app's user and sandbox,
 * sees its files as the app does, and shares its locks. These functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_APP_TRANSFER_H
#define COVEY_AGENTCTL_MANAGE_OS_APP_TRANSFER_H

#include <limits.h>
#include <stdbool.h>

#include "proto/base/err.h"

#define FILES_REPLACED "files-replaced" /* in $HOME, with a folder for each put --force */

struct app_transfer {
    const char *path; /* of the file or folder */
    const char *home; /* a folder on the card, for scratch files; /tmp is in memory */
    int stream;
    bool may_replace;
};

/* Makes @root, the files of an image, the working directory. Replaces @path, which is one in the
 * image, by a relative one without symbolic links. Errors: ERR_IO, ERR_LIMIT. */
int app_transfer_enter_image(const char *root, char path[PATH_MAX], struct err *err);

/* Writes the file to .stream, or a tar archive of the folder. A SQLite database is a snapshot.
 * Errors: ERR_NOTFOUND, ERR_BUSY, ERR_CORRUPT, ERR_NOSPACE, ERR_LIMIT, ERR_IO. */
int app_transfer_get(const struct app_transfer *transfer, struct err *err);

/* Reads all of .stream into the file, or if .path ends with a slash, adds the files of that tar
 * archive to the folder. All are checked before the first is written, and each is written
 * atomically. Errors: ERR_EXISTS, ERR_INVALID, and as above. */
int app_transfer_put(const struct app_transfer *transfer, struct err *err);

/* Whether @path, as the user has typed it, is FILES_REPLACED or one of its folders. */
bool app_transfer_is_kept_folder(const char *path);

/* Removes the folder .path, which is in .home. A command of an image cannot, because it does not
 * see .home. Errors: ERR_NOTFOUND, ERR_IO. */
int app_transfer_remove(const struct app_transfer *transfer, struct err *err);

#endif
