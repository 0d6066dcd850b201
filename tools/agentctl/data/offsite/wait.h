/* Waits for restic, and ends one that will not finish. */
#ifndef COVEY_AGENTCTL_OFFSITE_WAIT_H
#define COVEY_AGENTCTL_OFFSITE_WAIT_H

#include <sys/types.h>

#include "proto/base/err.h"

/* restic 0.14 to 0.18 wait for ever if an upload fails while the last packs are being queued. */
#define RESTIC_STALL_S 600

/* Waits for the child @pid, whose standard error is the file @errors, and sets *@status. The child
 * is killed if it has read and written next to nothing in one period of @stall_s. A call with a
 * @timeout_s above 0 only reads, so it is also killed after that time or a few retries. Errors:
 * ERR_TIMEOUT, ERR_IO. */
int restic_wait(pid_t pid, int errors, int timeout_s, int stall_s, int *status, struct err *err);

#endif
