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
#include "proto/base/text.h"

#define PROC_PATH_MAX 48
#define MAP_MAX 4096 /* the kernel takes no more */
#define MAP_LINE "%" PRIu32 " %" PRIu32 " %" PRIu32 "\n"

static bool write_maps(pid_t pid, struct id_mapping mapping)
{
    char path[PROC_PATH_MAX], map[MAP_MAX];
    uint32_t first_group = mapping.inside_gid != NULL ? *mapping.inside_gid : mapping.inside;
    uint32_t next = first_group + mapping.count;

    snprintf(path, sizeof path, "/proc/%d/uid_map", (int)pid);
    snprintf(map, sizeof map, MAP_LINE, mapping.inside, mapping.uid, mapping.count);
    if (!os_file_set(AT_FDCWD, path, map))
        return false;
    snprintf(path, sizeof path, "/proc/%d/gid_map", (int)pid);
    snprintf(map, sizeof map, MAP_LINE, first_group, mapping.gid, mapping.count);
    for (size_t i = 0; i < mapping.group_count; i++)
        text_join(map, sizeof map, "", MAP_LINE, next++, mapping.groups[i], UINT32_C(1));
    return os_file_set(AT_FDCWD, path, map);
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
    if (write_maps(pid, mapping))
        fd = open(path, O_RDONLY | O_CLOEXEC);
    errnum = errno;
    (void)kill(pid, SIGKILL);
    (void)waitpid(pid, NULL, 0);
    errno = errnum;
    return fd;
}
