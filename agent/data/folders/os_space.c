#include "agent/data/folders/os_space.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/data/folders/os_unlinked.h"
#include "agent/supervisor/query_limits/server_files.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define BLOCK_BYTES 512 /* of st_blocks */

struct measurement {
    char instances[PATH_MAX]; /* the folder of the data folders */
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
    disk->used = disk->size - (uint64_t)fs.f_bfree * fs.f_frsize;
    disk->available = (uint64_t)fs.f_bavail * fs.f_frsize;
    disk->per_inode = fs.f_files > 0 ? disk->size / fs.f_files : 0;
    disk->lacks_inodes = disk->per_inode > 0 && fs.f_favail * disk->per_inode < disk->available;
    if (disk->lacks_inodes)
        disk->available = fs.f_favail * disk->per_inode;
    return true;
}

static int count_databases(const struct measurement *m, const struct tree_entry *list)
{
    int instance_len = (int)strcspn(list->path, "/"), rc = ERR_NONE;
    char name[FILLER_NAME_MAX], path[PATH_MAX], *rest;
    struct text lines;

    if (os_file_read(list->dir, list->name, O_NOFOLLOW | O_NONBLOCK, SERVER_FILE_MAX, &lines,
                     NULL) != ERR_NONE)
        return ERR_NONE;
    for (rest = lines.data; rest != NULL && rc == ERR_NONE;) {
        char *folder = strsep(&rest, "\n");
        const char *app = strsep(&folder, " ");

        if (folder == NULL || !name_valid(app) ||
            os_path_format(path, NULL, "%s/%.*s/%s", m->instances, instance_len, list->path,
                           folder) != ERR_NONE)
            continue;
        filler_format_database(app, name);
        rc = space_add(m->space, name, os_folder_bytes(path, SIZE_MAX)) ? ERR_NONE : ERR_NOMEM;
    }
    text_free(&lines);
    return rc;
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
    if (!space_add(m->space, workload, bytes))
        return ERR_NOMEM;
    /* Only the owner can make a workload exempt, so no pushed app can blame another. */
    if (text_equals(strchr(entry->path, '/'), "/" SERVER_DATABASES) &&
        space_is_exempt(m->space, workload))
        return count_databases(m, entry);
    return ERR_NONE;
}

static bool measure_data(const char *state_dir, const atomic_bool *cancelled, uint64_t per_inode,
                         struct space *space)
{
    struct measurement m = {.space = space, .cancelled = cancelled, .per_inode = per_inode};
    int rc;

    if (os_path_format(m.instances, NULL, "%s/instances", state_dir) != ERR_NONE)
        return false;
    space_begin(space);
    if (access(m.instances, F_OK) != 0) /* no workload has run yet */
        return true;
    rc = os_folder_walk_path(m.instances, WALK_ONE_DEVICE | WALK_LENIENT, count_entry, &m, NULL);
    return rc == ERR_NONE && os_unlinked_walk(m.instances, count_entry, &m) == ERR_NONE;
}

bool os_space_measure(const char *state_dir, const atomic_bool *cancelled, struct space *space)
{
    struct os_space_disk disk;

    return os_space_read(state_dir, &disk) &&
           measure_data(state_dir, cancelled, disk.per_inode, space);
}

/* ---- what takes the room ---- */

struct survey {
    const atomic_bool *cancelled;
    uint64_t bytes[SHARE_DATA]; /* by enum share_kind */
};

/* Backups share unchanged files, and builds their dependencies, so each link counts in part. */
static int count_share(void *context, const struct tree_entry *entry, struct err *err)
{
    static const struct {
        const char *prefix;
        enum share_kind kind;
    } folders[] = {{"data/aside/", SHARE_ASIDE},
                   {"data/", SHARE_BACKUPS},
                   {"builds/", SHARE_BUILDS},
                   {"logs/", SHARE_LOGS}};
    struct survey *survey = context;
    bool is_shared = S_ISREG(entry->stat.st_mode) && entry->stat.st_nlink > 1;
    uint64_t bytes = (uint64_t)entry->stat.st_blocks * BLOCK_BYTES;

    (void)err;
    if (atomic_load(survey->cancelled))
        return ERR_BUSY;
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        if (!text_starts_with(entry->path, folders[i].prefix))
            continue;
        survey->bytes[folders[i].kind] += is_shared ? bytes / entry->stat.st_nlink : bytes;
        return ERR_NONE;
    }
    return strchr(entry->path, '/') != NULL ? WALK_SKIP : ERR_NONE;
}

bool os_space_survey(const char *state_dir, const atomic_bool *cancelled,
                     struct space_shares *shares)
{
    struct survey survey = {.cancelled = cancelled};
    struct os_space_disk disk;
    struct space data = {0};
    char top[PATH_MAX]; /* with a slash, since the state directory may be a link */
    uint64_t known = 0;
    bool is_complete;

    if (!os_space_read(state_dir, &disk) || os_path_format(top, NULL, "%s/", state_dir) != ERR_NONE)
        return false;
    is_complete =
        measure_data(state_dir, cancelled, disk.lacks_inodes ? disk.per_inode : 0, &data) &&
        os_folder_walk_path(top, WALK_ONE_DEVICE | WALK_LENIENT, count_share, &survey, NULL) ==
            ERR_NONE;
    for (size_t i = 0; i < data.count; i++) {
        struct space_share share = {SHARE_DATA, .bytes = data.users[i].bytes};

        snprintf(share.workload, sizeof share.workload, "%.*s", NODE_NAME_MAX, data.users[i].name);
        space_shares_offer(shares, &share);
        known += share.bytes;
    }
    space_free(&data);
    for (enum share_kind kind = SHARE_BACKUPS; kind < SHARE_DATA; kind++) {
        space_shares_offer(shares, &(struct space_share){kind, .bytes = survey.bytes[kind]});
        known += survey.bytes[kind];
    }
    if (disk.used > known)
        space_shares_offer(shares, &(struct space_share){SHARE_OTHER, .bytes = disk.used - known});
    return is_complete;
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
