#include "tools/agentctl/lib/os_push_limit.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/deploy/git/os_git.h"
#include "agent/sys/os_file.h"

/* Copies standard input to standard output until either is closed. False: the limit came first. */
static bool relay(void)
{
    struct pollfd ends[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.fd = STDOUT_FILENO}};
    char block[65536];
    ssize_t total = 0;

    while (poll(ends, 2, -1) > 0 && ends[1].revents == 0) {
        ssize_t size = read(STDIN_FILENO, block, sizeof block);

        if (size <= 0)
            break;
        total += size;
        if (total > (ssize_t)GIT_PUSH_MAX)
            return false;
        if (!os_write_all(STDOUT_FILENO, block, (size_t)size))
            break;
    }
    return true;
}

static _Noreturn void run_child(int to_git)
{
    if (dup2(to_git, STDOUT_FILENO) < 0)
        _exit(1);
    closefrom(STDERR_FILENO + 1);
    if (!relay())
        dprintf(STDERR_FILENO,
                "\ncovey: this push is refused, and nothing has changed: it exceeds the limit of "
                "%d MiB.\n"
                "  If an app's history is large, push only its last commit: git clone --depth 1 "
                "--no-local . ../small, and push from there.\n"
                "  If files are large, take them out of the commits, and list them in downloads "
                "(docs/reference/building.md).\n",
                GIT_PUSH_MAX >> 20);
    _exit(0);
}

int push_limit_watch(struct err *err)
{
    int ends[2], rc = ERR_NONE;
    pid_t pid;

    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_errno(err, ERR_IO, errno, "create a pipe for the push");
    pid = fork();
    if (pid == 0)
        run_child(ends[1]);
    if (pid < 0 || dup2(ends[0], STDIN_FILENO) < 0)
        rc = err_errno(err, ERR_IO, errno, "start to receive the push");
    close(ends[0]);
    close(ends[1]);
    return rc;
}
