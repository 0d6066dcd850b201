#include "agent/folders/os_space.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define BLOCK_BYTES 512 /* of st_blocks */

struct measurement {
    struct space *space;
    const atomic_bool *cancelled;
    uint64_t per_inode;
};

bool os_space_read(const char *state_dir, struct os_space_disk *disk)
{
    struct statvfs fs;

    if (statvfs(state_dir, &fs) != 0 || fs.f_blocks == 0)
        return false;
    disk->size = (uint64_t)fs.f_blocks * fs.f_frsize;
    disk->available = (uint64_t)fs.f_bavail * fs.f_frsize;
    disk->per_inode = fs.f_files > 0 ? disk->size / fs.f_files : 0;
    disk->lacks_inodes = disk->per_inode > 0 && fs.f_favail * disk->per_inode < disk->available;
    if (disk->lacks_inodes)
        disk->available = fs.f_favail * disk->per_inode;
    return true;
}

/* Each path begins with the name of an instance, "WORKLOAD.N". */
static int count_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct measurement *m = context;
    uint64_t bytes = (uint64_t)entry->stat.st_blocks * BLOCK_BYTES;
    char workload[NODE_NAME_MAX + 1];

    (void)err;
    if (atomic_load(m->cancelled))
        return ERR_BUSY;
    if (bytes < m->per_inode)
        bytes = m->per_inode;
    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(entry->path, "./"), entry->path);
    return space_add(m->space, workload, bytes) ? ERR_NONE : ERR_NOMEM;
}

bool os_space_measure(const char *state_dir, const atomic_bool *cancelled, struct space *space)
{
    struct measurement m = {.space = space, .cancelled = cancelled};
    struct os_space_disk disk;
    char path[PATH_MAX];

    if (!os_space_read(state_dir, &disk) ||
        os_path_format(path, NULL, "%s/instances", state_dir) != ERR_NONE)
        return false;
    m.per_inode = disk.per_inode;
    space_begin(space);
    if (access(path, F_OK) != 0) /* no workload has run yet */
        return true;
    return os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT, count_entry, &m, NULL) ==
           ERR_NONE;
}

/* The file has no name, so no backup copies it, and fallocate writes none of its blocks. */
int os_space_hold(const char *state_dir, uint64_t bytes)
{
    int fd = open(state_dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

    if (fd >= 0 && fallocate(fd, 0, 0, (off_t)bytes) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}
