#include "agent/sys/namespaces/os_root.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/openat2.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define TRIES_MAX 64

static int open_resolving(int root, const char *path, int flags, unsigned resolve)
{
    struct open_how how = {.flags = (unsigned)(flags | O_CLOEXEC), .resolve = resolve};
    long fd = -1;

    /* The kernel gives up on a ".." if anything on the machine is renamed at that moment. */
    for (int tries = 0; tries < TRIES_MAX; tries++) {
        fd = syscall(SYS_openat2, root, path, &how, sizeof how);
        if (fd >= 0 || errno != EAGAIN)
            break;
    }
    return (int)fd;
}

int os_root_open(int root, const char *path, int flags)
{
    return open_resolving(root, path, flags, RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS);
}

int os_root_open_without_links(int dir, const char *path, int flags)
{
    return open_resolving(dir, path, flags, RESOLVE_NO_SYMLINKS);
}

int os_root_make_folder(int root, const char *path, uid_t uid, gid_t gid)
{
    int at = os_root_open(root, "/", O_RDONLY | O_DIRECTORY);
    char walked[PATH_MAX];

    snprintf(walked, sizeof walked, "%s", path);
    for (char *name = walked; at >= 0 && *(name += strspn(name, "/")) != '\0';) {
        char *end = name + strcspn(name, "/"), after = *end;
        bool has_failed;

        *end = '\0';
        has_failed =
            mkdirat(at, name, 0755) == 0 && fchownat(at, name, uid, gid, AT_SYMLINK_NOFOLLOW) != 0;
        close(at);
        at = has_failed ? -1 : os_root_open(root, walked, O_RDONLY | O_DIRECTORY);
        *end = after;
        name = end;
    }
    return at;
}
