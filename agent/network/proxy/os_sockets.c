#include "agent/network/proxy/os_sockets.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

struct scan {
    os_sockets_visit *visit;
    const void *context;
};

static void scan_process(void *context, enum os_shim_found how, const struct shim_record *record)
{
    const struct scan *scan = context;
    int process = how == OS_SHIM_FOUND_ALIVE ? (int)syscall(SYS_pidfd_open, record->pid, 0) : -1;
    const struct dirent *entry;
    char path[32];
    DIR *folder;

    if (process < 0)
        return;
    snprintf(path, sizeof path, "/proc/%d/fd", (int)record->pid);
    folder = opendir(path);
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        int fd = (int)syscall(SYS_pidfd_getfd, process, (int)strtol(entry->d_name, NULL, 10), 0);

        if (fd < 0)
            continue;
        scan->visit(scan->context, fd);
        close(fd);
    }
    if (folder != NULL)
        closedir(folder);
    close(process);
}

void os_sockets_scan(const struct os_shims *shims, os_sockets_visit *visit, const void *context)
{
    struct scan scan = {visit, context};
    unsigned damaged;

    (void)os_shim_scan(shims, scan_process, &scan, &damaged, NULL);
}
