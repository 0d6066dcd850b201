/* The scratch folders of agentctl files, and copies of single files. These functions block. */
#ifndef COVEY_AGENTCTL_MANAGE_OS_SCRATCH_H
#define COVEY_AGENTCTL_MANAGE_OS_SCRATCH_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

#include "proto/base/err.h"

#define SCRATCH_PREFIX ".covey-files-"

struct scratch {
    char path[PATH_MAX]; /* "": it is not open */
    int lock;
};

/* Makes one in @parent, and removes those that a power cut has left there. From then on, SIGTERM
 * only interrupts system calls and fails scratch_check_stop. Errors: ERR_IO, ERR_NOSPACE. */
int scratch_open(struct scratch *scratch, const char *parent, struct err *err);
void scratch_close(struct scratch *scratch); /* it need not be open */

int scratch_check_stop(struct err *err); /* Errors: ERR_CONFLICT. */

/* The same, but if it succeeds, SIGTERM has no effect from then on. */
int scratch_pass_last_stop(struct err *err);

/* Copies up to @size bytes. Adds them to *@hash unless that is NULL, and only that if @to is -1.
 * Errors: ERR_IO, ERR_NOSPACE, ERR_CONFLICT. */
int scratch_copy_bytes(int from, int to, uint64_t size, uint64_t *hash, struct err *err);

/* Gives the file or folder @to the owner, mode and times of @info, and the extended attributes of
 * @from. Errors: ERR_IO. */
int scratch_copy_attributes(const char *from, const struct stat *info, const char *to,
                            struct err *err);

/* The beginnings of the names of those extended attributes that travel with a file. */
#define SCRATCH_USER_ATTRIBUTES "user."
#define SCRATCH_OWN_ATTRIBUTES "user.covey." /* except these */
#define SCRATCH_ACL_ATTRIBUTES "system.posix_acl_"

#endif
