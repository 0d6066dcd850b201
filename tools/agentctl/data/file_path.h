/* Where a file is in a data folder, for every command with --file. Pure. */
#ifndef COVEY_AGENTCTL_DATA_FILE_PATH_H
#define COVEY_AGENTCTL_DATA_FILE_PATH_H

#include <limits.h>

#include "agent/desired/desired.h"

/* A path is first looked for in the data folder as it is. This sets @full to the second place: that
 * of what @workload, which may be NULL, calls @path beside its code or in its container. Errors:
 * ERR_LIMIT. */
int file_path_locate(const struct desired_workload *workload, const char *path, char full[PATH_MAX],
                     struct err *err);

#endif
