/* Hides the builds, data folders and processes of other apps from a workload or a build. */
#ifndef COVEY_PROCESS_OS_NEIGHBOURS_H
#define COVEY_PROCESS_OS_NEIGHBOURS_H

#include "agent/supervisor/shim/shim.h"

struct os_neighbours { /* owns the paths that a sandbox borrows; starts as {0} */
    char *paths[SHIM_HIDDEN_MAX + SHIM_PATHS_MAX];
    size_t count;
};

/* Sets what is hidden in the sandbox of @spec, whose user must be set. Root sees everything. With
 * @shares_data, or as a user of the system, it sees the data folders that it may read.
 * Errors: ERR_IO, ERR_NOMEM. */
int os_neighbours_hide(struct os_neighbours *neighbours, const char *state_dir, bool shares_data,
                       struct shim_spec *spec, struct err *err);

/* Lets @spec read the folder @path. Errors: ERR_LIMIT, ERR_NOMEM. */
int os_neighbours_show(struct os_neighbours *neighbours, const char *path, struct shim_spec *spec,
                       struct err *err);

/* The same for the folder of one of Covey's programs, if a private /tmp would cover it. */
int os_neighbours_show_program(struct os_neighbours *neighbours, const char *program,
                               struct shim_spec *spec, struct err *err);

/* The same for the build or download @id. */
int os_neighbours_show_result(struct os_neighbours *neighbours, const char *state_dir,
                              const char *id, struct shim_spec *spec, struct err *err);

void os_neighbours_free(struct os_neighbours *neighbours);

#endif
