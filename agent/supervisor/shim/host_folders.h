/* Shows a workload the existing folders that it was given, as if it owned them. Nothing on their
 * file systems changes for that. Errors: -1 and errno. */
#ifndef COVEY_SHIM_HOST_FOLDERS_H
#define COVEY_SHIM_HOST_FOLDERS_H

#include "agent/supervisor/shim/shim.h"

struct host_folders {
    const char *const *entries; /* of struct shim_sandbox */
    int trees[SHIM_FOLDERS_MAX];
    size_t count;
};

/* Takes the folders out, before the sandbox covers or locks anything. */
int host_folders_detach(const struct shim_sandbox *sandbox, struct host_folders *folders);
/* Lets the workload reach their places. Call it before its file systems become read-only. */
int host_folders_open_ways(const struct host_folders *folders);
int host_folders_attach(const struct host_folders *folders);

/* Errors: ERR_NOTFOUND, if one is no directory or has a symbolic link in its path. */
int host_folders_check(const struct shim_sandbox *sandbox, struct err *err);

#endif
