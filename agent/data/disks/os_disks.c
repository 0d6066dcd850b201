#include "agent/data/disks/os_disks.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/sys/os_data_root.h"
#include "agent/sys/os_device.h"
#include "agent/sys/os_disk_probe.h"
#include "agent/sys/os_folder.h"

#define KNOWN_DISKS "data/disks"
#define MOUNT_LINE_MAX 1024 /* only the options of a longer line are lost */

static const char *last_part(const char *path)
{
    return strrchr(path, '/') + 1;
}

/* ---- the card ---- */

size_t os_disks_load(const char *state_dir, struct known_disk disks[NODE_DISKS_MAX])
{
    size_t count = 0;
    glob_t found;

    (void)os_folder_glob(state_dir, KNOWN_DISKS "/*", 0, &found, NULL);
    for (size_t i = 0; i < found.gl_pathc && count < NODE_DISKS_MAX; i++) {
        struct known_disk *disk = &disks[count];
        char line[sizeof *disk] = "";

        *disk = (struct known_disk){0};
        snprintf(disk->uuid, sizeof disk->uuid, "%s", last_part(found.gl_pathv[i]));
        (void)os_file_read_into(AT_FDCWD, found.gl_pathv[i], 0, line, sizeof line);
        count += sscanf(line, "%63s %11s", disk->name, disk->type) >= 1 && name_valid(disk->name);
    }
    globfree(&found);
    return count;
}

int os_disks_store(const char *state_dir, const struct known_disk *disk, struct err *err)
{
    char path[PATH_MAX], line[sizeof *disk];
    int rc = os_path_format(path, err, "%s/" KNOWN_DISKS "/%s", state_dir, disk->uuid);

    snprintf(line, sizeof line, "%s %s\n", disk->name, disk->type);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(path, 0700, true, err);
    return rc == ERR_NONE
               ? os_file_replace(AT_FDCWD, path, line, strlen(line), 0600, OS_DURABLE, err)
               : rc;
}

void os_disks_forget(const char *state_dir, const struct known_disk *disk)
{
    char path[PATH_MAX];

    if (os_path_format(path, NULL, "%s/" KNOWN_DISKS "/%s", state_dir, disk->uuid) == ERR_NONE)
        (void)unlink(path);
}

static bool read_link(const char *path, struct root_link *link)
{
    char target[PATH_MAX] = "", *slash;

    if (readlink(path, target, sizeof target - 1) <= 0 || (slash = strrchr(target, '/')) == NULL)
        return false;
    *slash = '\0';
    snprintf(link->workload, sizeof link->workload, "%s", last_part(path));
    snprintf(link->root, sizeof link->root, "%s", slash + 1);
    slash = strrchr(target, '/');
    snprintf(link->uuid, sizeof link->uuid, "%s", slash != NULL ? slash + 1 : "");
    return true;
}

int os_disks_list_links(const char *state_dir, struct root_link **links, size_t *count)
{
    glob_t found;
    int rc = os_folder_glob(state_dir, DATA_ROOT_LINKS "/*", 0, &found, NULL);

    *count = 0;
    *links = rc == ERR_NONE ? calloc(found.gl_pathc + 1, sizeof **links) : NULL;
    for (size_t i = 0; *links != NULL && i < found.gl_pathc; i++)
        *count += read_link(found.gl_pathv[i], &(*links)[*count]);
    globfree(&found);
    return *links != NULL ? ERR_NONE : ERR_NOMEM;
}

/* ---- the kernel ---- */

uint64_t os_disks_find_device(const char *uuid)
{
    char path[sizeof DISK_DEVICES + DISK_UUID_MAX];

    snprintf(path, sizeof path, DISK_DEVICES "/%s", uuid);
    return os_device_find_block(path);
}

bool os_disks_look(const struct known_disk *disk, struct watch_view *view)
{
    char place[sizeof DISKS_FOLDER + sizeof disk->name], line[MOUNT_LINE_MAX];
    FILE *table = setmntent("/proc/self/mounts", "re");
    bool is_read_only = false;
    struct mntent entry;

    snprintf(place, sizeof place, DISKS_FOLDER "/%s", disk->name);
    view->device = os_disks_find_device(disk->uuid);
    while (table != NULL && getmntent_r(table, &entry, line, sizeof line) != NULL) {
        if (strcmp(entry.mnt_dir, place) != 0)
            continue;
        view->is_mounted = true;
        view->mounted = text_starts_with(entry.mnt_fsname, "/dev/")
                            ? os_device_find_block(entry.mnt_fsname)
                            : 0;
        is_read_only = hasmntopt(&entry, MNTOPT_RO) != NULL;
    }
    if (table != NULL)
        (void)endmntent(table);
    view->has_requests = os_disk_has_requests(view->device, &view->finished);
    return is_read_only;
}

/* ---- the run directory ---- */

static int format_way(char path[PATH_MAX], const char *run_dir, const struct known_disk *disk)
{
    return os_path_format(path, NULL, "%s/" DATA_ROOT_LINKS "/%s", run_dir, disk->uuid);
}

bool os_disks_is_open(const char *run_dir, const struct known_disk *disk)
{
    char path[PATH_MAX];
    struct stat info;

    return format_way(path, run_dir, disk) == ERR_NONE && os_lstat(path, &info) == 0;
}

void os_disks_set_open(const char *run_dir, const struct known_disk *disk, bool is_open)
{
    char path[PATH_MAX], target[PATH_MAX];

    snprintf(target, sizeof target, DISKS_FOLDER "/%s/" DISK_DATA_FOLDER, disk->name);
    if (format_way(path, run_dir, disk) != ERR_NONE)
        return;
    if (!is_open)
        (void)unlink(path);
    else if (os_folder_make_parents(path, 0700, false, NULL) == ERR_NONE)
        (void)!symlink(target, path); /* if this fails, the workloads wait for their folders */
}

/* ---- the disk ---- */

bool os_disks_can_hold_data(const char *type)
{
    static const char *const types[] = {"ext4", "ext3", "btrfs", "xfs", "f2fs", NULL};

    return text_list_has(types, type);
}

/* A root that is not complete, or no longer needed, has a further suffix. */
static void list_roots(const char *folder, struct disk_findings *found)
{
    glob_t roots, ids;

    if (os_folder_glob(folder, "*.*", GLOB_ONLYDIR | GLOB_ERR, &roots, NULL) == ERR_NONE)
        found->roots = calloc(roots.gl_pathc + 1, sizeof *found->roots);
    for (size_t i = 0; found->roots != NULL && i < roots.gl_pathc; i++) {
        const char *name = last_part(roots.gl_pathv[i]);
        struct found_root *root = &found->roots[found->root_count];

        if (strchr(name, '.') != strrchr(name, '.') || strlen(name) >= sizeof root->name)
            continue;
        snprintf(root->name, sizeof root->name, "%s", name);
        (void)os_folder_glob(roots.gl_pathv[i], "data/ids/*", 0, &ids, NULL);
        root->has_folder = ids.gl_pathc > 0;
        globfree(&ids);
        found->root_count++;
    }
    globfree(&roots);
}

static uint32_t count_mib(uint64_t blocks, uint64_t block_size)
{
    uint64_t mib = blocks * block_size >> 20;

    return mib < UINT32_MAX ? (uint32_t)mib : UINT32_MAX;
}

/* The probe has a descriptor of the mount, and so cannot write to the card after an unmount. */
void os_disks_probe(const struct known_disk *disk, bool lists_roots, struct disk_findings *found)
{
    char path[PATH_MAX];
    struct stat top, parent;
    struct statvfs fs;
    int fd;

    *found = (struct disk_findings){0};
    snprintf(path, sizeof path, DISKS_FOLDER "/%s", disk->name);
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (os_fstat(fd, &top) == 0 && os_stat(DISKS_FOLDER, &parent) == 0 &&
        top.st_dev != parent.st_dev && fstatvfs(fd, &fs) == 0) {
        found->size_mib = count_mib(fs.f_blocks, fs.f_frsize);
        found->free_mib = count_mib(fs.f_bavail, fs.f_frsize);
        found->is_writable = (fs.f_flag & ST_RDONLY) == 0;
    }
    if (found->is_writable && os_disks_can_hold_data(disk->type)) {
        int result = mkdirat(fd, DISK_DATA_FOLDER, 0700) == 0 || errno == EEXIST ? 0 : errno;

        snprintf(path, sizeof path, "/proc/self/fd/%d/" DISK_DATA_FOLDER, fd);
        if (result == 0)
            result = os_disk_probe(path, DISK_PROBE_OPEN);
        found->is_writable = os_disk_failure(result) == NULL;
        if (found->is_writable && lists_roots)
            list_roots(path, found);
    }
    close(fd);
}
