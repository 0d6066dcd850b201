/* The side of agentctl files that runs as a one-off command (docs/design/files.md). So it has the
 * app's sandbox and shares its locks. It is the app's user, or the root of an image. These
 * functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_APP_TRANSFER_H
#define COVEY_AGENTCTL_MANAGE_OS_APP_TRANSFER_H

#include <stdbool.h>

#include "tools/agentctl/apps/one_off/os_view.h"

#define FILES_REPLACED "files-replaced" /* in $HOME, with a folder for each put --force */

struct app_transfer {
    const struct view *view;
    const char *path;    /* of the file or folder in that view, from view_resolve */
    const char *name;    /* the same as the user has typed it */
    const char *home;    /* the data folder, without symbolic links */
    const char *volumes; /* the app's, one on each line, if .view shows its data folder; or NULL */
    int stream;
    bool may_replace;
    const char *checksum; /* only a file with this hash64, in hexadecimal, is replaced; or NULL */
    bool keeps_owners;    /* those of an archive */
    bool keeps_modes;
};

/* Writes the file to .stream, or a tar archive of the folder, as it was at one instant. After an
 * error, an archive lacks its end. Errors: ERR_NOTFOUND, ERR_BUSY (it changes too much),
 * ERR_CORRUPT, ERR_NOSPACE, ERR_LIMIT, ERR_IO. */
int app_transfer_get(const struct app_transfer *transfer, struct err *err);

/* Prints a line for each entry of the folder: its size in 10 columns, two spaces and its name, with
 * a slash after that of a folder. The page reads these lines. Errors: ERR_NOTFOUND, ERR_IO. */
int app_transfer_list(const struct app_transfer *transfer, struct err *err);

/* Reads all of .stream into the file, or if .name ends with a slash, adds the files of that tar
 * archive to the folder. All have arrived and are checked before the first is renamed into place.
 * Errors: ERR_EXISTS, ERR_INVALID, ERR_CONFLICT (.checksum differs), and as above. */
int app_transfer_put(const struct app_transfer *transfer, struct err *err);

#endif
