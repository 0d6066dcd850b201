#include "tools/agentctl/offsite/wait.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/offsite/messages.h"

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

static void stop(pid_t pid, int *status)
{
    kill(pid, SIGKILL);
    (void)waitpid(pid, status, 0);
}

int restic_wait(pid_t pid, int errors, int timeout_s, int stall_s, int *status, struct err *err)
{
    int64_t end_ms = os_clock_now().ms + (int64_t)timeout_s * 1000;
    int64_t period = (int64_t)stall_s * 1000 / POLL_MS; /* polls, so that Ctrl-Z does not count */
    uint64_t bytes = 0;
    pid_t ended;

    for (int64_t polls = 1; (ended = waitpid(pid, status, WNOHANG)) == 0; polls++) {
        if (timeout_s > 0 && keeps_retrying(errors)) {
            stop(pid, status);
            return ERR_NONE; /* its messages tell the cause */
        }
        if (timeout_s > 0 && os_clock_now().ms >= end_ms) {
            stop(pid, status);
            return err_set(err, ERR_TIMEOUT, "the repository has not answered for %d s", timeout_s);
        }
        if (polls % period == 0 && !has_progressed(pid, &bytes)) {
            stop(pid, status);
            return err_set(err, ERR_TIMEOUT,
                           "restic has made no progress for %d s. Check that the repository is "
                           "reachable and has room",
                           stall_s);
        }
        os_clock_sleep(POLL_MS);
    }
    return ended > 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "wait for restic");
}
