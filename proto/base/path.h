/* Compares paths as text. Neither has "." or "..", or a slash at its end. Pure. */
#ifndef COVEY_BASE_PATH_H
#define COVEY_BASE_PATH_H

#include <stdbool.h>
#include <string.h>

static inline bool path_is_below(const char *path, const char *folder)
{
    size_t length = strlen(folder);

    return length > 0 && strncmp(path, folder, length) == 0 && path[length] == '/';
}

static inline bool path_is_at_or_below(const char *path, const char *folder)
{
    return strcmp(path, folder) == 0 || path_is_below(path, folder);
}

#endif
