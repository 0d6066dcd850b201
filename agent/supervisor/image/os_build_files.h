/* Finds, chooses and copies the files that a step of a Dockerfile takes. A @root is an open folder
 * out of which no path or link leads. Lists of patterns are those of dockerfile/patterns.h. */
#ifndef COVEY_IMAGE_OS_BUILD_FILES_H
#define COVEY_IMAGE_OS_BUILD_FILES_H

#include <jansson.h>

#include "agent/supervisor/image/os_store.h"
#include "proto/base/text.h"

struct file_choice {
    const struct text *included; /* NULL: all */
    const struct text *excluded;
};

/* All of these may fail with ERR_IO, ERR_LIMIT, ERR_NOMEM or ERR_NOSPACE. */

/* Appends the paths in @root that match the shell's @pattern to @paths, sorted. */
int build_files_find(int root, const char *pattern, json_t *paths, struct err *err);

/* Copies the chosen contents of the folder @path in @root into the folder @to, with their owners,
 * modes and times. Another @path is copied there itself. */
int build_files_copy(int root, const char *path, const struct file_choice *choice, const char *to,
                     struct err *err);

/* Removes all from @root that the @patterns match. */
int build_files_remove(int root, const struct text *patterns, struct err *err);

/* Changes the mode of all in the @folder by chmod's letters, such as "u+x". */
int build_files_change_mode(const char *folder, const char *letters, struct err *err);

/* Sets @digits to the file's SHA-256. */
int build_files_hash(const char *path, char digits[STORE_ID_TEXT], struct err *err);

#endif
