/* The lists of the connected stores are in the cluster's repository, but only agentctl reads them.
 */
#ifndef COVEY_DESIRED_PARSE_STORE_PATH_H
#define COVEY_DESIRED_PARSE_STORE_PATH_H

#include <stdio.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

#define STORE_PATH_FOLDER "stores/"
#define STORE_PATH_ENDING ".json"

/* Whether @path is that of such a list, whose store is @name. */
static inline bool store_path_read(const char *path, char name[NODE_NAME_MAX + 1])
{
    size_t length = strlen(path) - strlen(STORE_PATH_FOLDER STORE_PATH_ENDING);

    if (!text_starts_with(path, STORE_PATH_FOLDER) || !text_ends_with(path, STORE_PATH_ENDING) ||
        length > NODE_NAME_MAX)
        return false;
    snprintf(name, NODE_NAME_MAX + 1, "%.*s", (int)length, path + strlen(STORE_PATH_FOLDER));
    return name_valid(name);
}

#endif
