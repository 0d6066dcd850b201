/* The project folder is to containers what a clone is on a host with Docker: pushes change its
 * files, and the programs write there too. A list beside it has each file as it was pushed last. */
#ifndef COVEY_IMAGE_OS_PROJECT_H
#define COVEY_IMAGE_OS_PROJECT_H

#include <sys/types.h>

#include "proto/base/err.h"

/* Names in the data folder. The list is a stored format: a JSON object with a hash for each path.
 */
#define PROJECT_LIST "project-pushed.json"
#define PROJECT_REPLACED "project-replaced"

struct project {
    int data, folder;   /* open directories: the data folder, and the project in it */
    const char *pushed; /* the folder with the pushed files */
    uid_t owner;        /* of new files */
    gid_t group;
};

/* Brings the pushed file or folder @source to the project, and prints a line for each file of the
 * programs that it sets aside. With @origin, the files of that pushed folder go to @source. The
 * next call completes an interrupted one. The caller has locked the project. Errors: ERR_IO,
 * ERR_NOSPACE, ERR_LIMIT, ERR_NOMEM. */
int project_update(const struct project *project, const char *source, const char *origin,
                   struct err *err);

#endif
