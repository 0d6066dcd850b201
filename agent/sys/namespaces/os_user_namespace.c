#include "agent/sys/namespaces/os_user_namespace.h"

#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/os_file.h"

#define PROC_PATH_MAX 48

static bool write_map(pid_t pid, const char *map, struct id_mapping mapping, uint32_t outside)
{
    char path[PROC_PATH_MAX], line[48];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, map);
    snprintf(line, sizeof line, "%" PRIu32 " %" PRIu32 " %" PRIu32, mapping.inside, outside,
             mapping.count);
    return os_file_set(AT_FDCWD, path, line);
}

/* Only a process can make a namespace, and only one outside it can write its maps. */
int os_user_namespace_open(struct id_mapping mapping)
{
    char path[PROC_PATH_MAX];
    int status = 0, fd = -1, errnum;
    pid_t pid = fork();

    if (pid == 0) {
        if (unshare(CLONE_NEWUSER) == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0)
            (void)raise(SIGSTOP);
        _exit(0);
    }
    if (pid < 0 || waitpid(pid, &status, WUNTRACED) != pid)
        return -1;
    if (!WIFSTOPPED(status)) {
        errno = EPERM;
        return -1;
    }
    snprintf(path, sizeof path, "/proc/%d/ns/user", (int)pid);
    if (write_map(pid, "uid_map", mapping, mapping.uid) &&
        write_map(pid, "gid_map", mapping, mapping.gid))
        fd = open(path, O_RDONLY | O_CLOEXEC);
    errnum = errno;
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, NULL, 0);
    errno = errnum;
    return fd;
}
