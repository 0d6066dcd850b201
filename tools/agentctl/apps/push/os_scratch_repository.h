/* A bare repository that lasts for one command. */
#ifndef COVEY_AGENTCTL_APPS_OS_SCRATCH_REPOSITORY_H
#define COVEY_AGENTCTL_APPS_OS_SCRATCH_REPOSITORY_H

#include "agent/deploy/git/os_git.h"

#define SCRATCH_IN_MEMORY "/dev/shm" /* for what is small, and may have a secret */
#define SCRATCH_ON_DISK "/var/tmp"

struct scratch_repository { /* it must not be moved while it is open */
    struct git_repo repo;
    char path[DESIRED_PATH_MAX]; /* "": it is not open */
};

/* Makes an empty one in @parent, which only this user can read. It also reads the objects of the
 * repository at @lender, unless that is NULL. Close it after an error too. Errors: those of Git. */
int scratch_repository_open(struct scratch_repository *scratch, const char *parent,
                            const char *lender, struct err *err);
void scratch_repository_close(struct scratch_repository *scratch);

#endif
