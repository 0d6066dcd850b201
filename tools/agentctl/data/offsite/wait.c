#include "tools/agentctl/data/offsite/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/data/offsite/messages.h"
#include "tools/agentctl/lib/wait.h"

#define RETRIES_MAX 3
#define POLL_MS 20
#define PROGRESS_BYTES (64 << 10) /* more than restic needs to refresh its lock */

/* restic 0.18 retries for 15 minutes even if the bucket is missing or the credentials are wrong. */
static bool keeps_retrying(int errors)
{
    char messages[PATH_MAX] = "";
    unsigned count = 0;

    if (pread(errors, messages, sizeof messages - 1, 0) <= 0)
        return false;
    for (const char *at = messages; (at = strstr(at, MESSAGE_RETRYING)) != NULL; at++)
        count++;
    return count >= RETRIES_MAX;
}

/* *@bytes is what the process had read and written at the last call, on files, pipes and sockets.
 * True if the kernel does not count that. */
static bool has_progressed(pid_t pid, uint64_t *bytes)
{
    char path[32], counts[512];
    const char *written;
    uint64_t before = *bytes;

    snprintf(path, sizeof path, "/proc/%d/io", (int)pid);
    if (os_file_read_into(AT_FDCWD, path, 0, counts, sizeof counts) < 0)
        return true;
    written = strstr(counts, "\nwchar:");
    if (written == NULL)
        return true;
    *bytes = strtoull(counts + strlen("rchar:"), NULL, 10) +
             strtoull(written + strlen("\nwchar:"), NULL, 10);
    return *bytes - before >= PROGRESS_BYTES;
}

struct restic_child {
    pid_t pid;
    int errors, timeout_s, stall_s;
    int *status;
    uint64_t bytes;
    bool has_ended;
};

static enum wait_state check_restic(struct wait *wait, struct err *err)
{
    struct restic_child *child = wait->subject;
    int64_t period = child->stall_s * 1000LL / POLL_MS; /* checks, so that Ctrl-Z does not count */
    pid_t ended = waitpid(child->pid, child->status, WNOHANG);

    child->has_ended = ended != 0;
    if (ended < 0) {
        err_errno(err, ERR_IO, errno, "wait for restic");
        return WAIT_FAILED;
    }
    if (ended > 0 || (child->timeout_s > 0 && keeps_retrying(child->errors)))
        return WAIT_DONE; /* its messages tell the cause */
    if ((wait->checks + 1) % period == 0 && !has_progressed(child->pid, &child->bytes)) {
        err_set(err, ERR_TIMEOUT,
                "restic has made no progress for %d s. Check that the repository is reachable and "
                "has room",
                child->stall_s);
        return WAIT_FAILED;
    }
    return wait_pending(err, "the repository has not answered for %d s", child->timeout_s);
}

int restic_wait(pid_t pid, int errors, int timeout_s, int stall_s, int *status, struct err *err)
{
    struct restic_child child = {pid, errors, timeout_s, stall_s, .status = status};
    struct wait wait = {NULL, &child,
                        timeout_s > 0 ? wait_deadline(timeout_s * 1000LL) : MONO_NEVER,
                        .interval_ms = POLL_MS};
    int rc = wait_until(&wait, check_restic, err);

    if (!child.has_ended) {
        kill(pid, SIGKILL);
        (void)waitpid(pid, status, 0);
    }
    return rc;
}
