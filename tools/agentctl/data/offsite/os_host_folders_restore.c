/* Brings a host folder back from a snapshot. It fetches only what the folder lacks and replaces no
 * file, so a disk or a NAS that has survived is not downloaded again. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "agent/sys/os_mounts.h"
#include "proto/base/disk_paths.h"
#include "proto/base/encoding.h"
#include "proto/base/path.h"
#include "tools/agentctl/data/offsite/offsite.h"

#define STORED_AT "/" OFFSITE_FOLDERS /* a snapshot has each folder's path below this */
#define PART ".covey-part"            /* has the files until they are whole */
#define INCLUDES_MAX 256              /* of one run of restic */
#define FD_PATH "/proc/%d/fd/%d"

struct restoring {
    const struct offsite *offsite;
    const char *path, *id; /* the folder, and the snapshot */
    char disk_data[PATH_MAX];

    /* What the comparison finds. */
    bool is_found;                  /* the snapshot has the folder */
    uint32_t uid, gid, permissions; /* of that */
    json_t *missing;                /* the outermost paths that the folder lacks */
    uint64_t bytes;                 /* below those */
    size_t present;                 /* files that the folder has */
    size_t differing;
    char passed[PATH_MAX]; /* the last entry whose contents need no comparison */
    bool is_passed_missing;
    struct err failure;
};

/* An app may write in the folder, and could lead a path anywhere with a link. */
static int open_outside(const struct restoring *r, const char *path, int flags)
{
    return os_root_open_without_links(r->offsite->outer_root, path[1] != '\0' ? path + 1 : ".",
                                      flags);
}

static int open_parent(const struct restoring *r, const char *path)
{
    char parent[PATH_MAX];
    int length = (int)(strrchr(path, '/') - path);

    snprintf(parent, sizeof parent, "%.*s", length > 0 ? length : 1, path);
    return open_outside(r, parent, O_RDONLY | O_DIRECTORY);
}

/* ---- what is missing ---- */

static void pass_contents(struct restoring *r, const char *path, bool is_missing)
{
    snprintf(r->passed, sizeof r->passed, "%s", path);
    r->is_passed_missing = is_missing;
}

static void compare_entry(struct restoring *r, const struct restic_entry *entry, const char *path)
{
    int fd = open_outside(r, path, O_PATH | O_NOFOLLOW);
    struct stat info;

    if (fd < 0 && errno == ENOENT) {
        pass_contents(r, path, true);
        if (json_array_append_new(r->missing, json_string(path)) != 0)
            err_set(&r->failure, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else if (fd < 0 || os_fstat(fd, &info) != 0) {
        err_errno(&r->failure, ERR_IO, errno, "read %s", path);
    } else if (entry->is_directory && !S_ISDIR(info.st_mode)) {
        pass_contents(r, path, false);
        r->differing++;
    } else if (entry->is_file) {
        r->present++;
        r->differing += !S_ISREG(info.st_mode) || (uint64_t)info.st_size != entry->size;
    }
    if (fd >= 0)
        close(fd);
}

/* restic lists a directory before its contents. */
static void take_entry(void *context, const json_t *json)
{
    const struct restic_entry entry = restic_decode_entry(json);
    struct restoring *r = context;
    const char *stored = entry.path, *path;

    if (!text_starts_with(stored, STORED_AT) || r->failure.code != ERR_NONE)
        return;
    path = stored + strlen(STORED_AT);
    /* The apps' data on a disk has backups of its own, and the snapshot only its empty place. */
    if (!path_is_at_or_below(path, r->path) || path_is_at_or_below(path, r->disk_data))
        return;
    if (!r->is_found) {
        r->is_found = true;
        r->uid = entry.uid;
        r->gid = entry.gid;
        r->permissions = entry.permissions;
    }
    if (!path_is_at_or_below(path, r->passed))
        compare_entry(r, &entry, path);
    if (r->is_passed_missing && path_is_at_or_below(path, r->passed))
        r->bytes += entry.size;
}

static int compare(struct restoring *r, struct err *err)
{
    char stored[PATH_MAX];
    const char *const args[] = {"ls", "--no-lock", "--json", "--recursive", r->id, stored, NULL};
    int rc = os_path_format(stored, err, STORED_AT "%s", r->path);

    if (rc == ERR_NONE)
        rc = restic_read_objects(r->offsite, args, take_entry, r, err);
    if (rc == ERR_NONE && r->failure.code != ERR_NONE)
        return err_set(err, r->failure.code, "%s", r->failure.text);
    return rc;
}

/* ---- fetching it ---- */

/* Opens the folder, or else its parent, which it makes if need be. Returns -1 with errno. */
static int open_nearest(const struct restoring *r)
{
    char above[PATH_MAX];
    int fd = open_outside(r, r->path, O_RDONLY | O_DIRECTORY);

    if (fd >= 0 || errno != ENOENT)
        return fd;
    for (const char *end = strchr(r->path + 1, '/'); end != NULL; end = strchr(end + 1, '/')) {
        snprintf(above, sizeof above, "%.*s", (int)(end - r->path), r->path);
        fd = open_parent(r, above);
        if (fd < 0)
            return -1;
        (void)mkdirat(fd, strrchr(above, '/') + 1, 0755); /* the next open fails if it is missing */
        close(fd);
    }
    return open_parent(r, r->path);
}

static int check_room(const struct restoring *r, const char *near, struct err *err)
{
    char needed_text[SIZE_TEXT], usable_text[SIZE_TEXT];
    uint64_t size, usable;
    int rc = os_folder_space(near, &size, &usable, err);

    if (rc == ERR_NONE && r->bytes > usable)
        return err_set(err, ERR_NOSPACE, "it needs %s, and only %s are free there. Make room",
                       size_format(r->bytes, needed_text), size_format(usable, usable_text));
    return rc;
}

static int download(const struct restoring *r, size_t first, const char *target, struct err *err)
{
    const char *const restore[] = {"restore", "--no-lock", r->id, "--target", target, NULL};
    json_t *includes = json_array();
    const char **args = NULL;
    bool has_memory = true;
    int rc;

    for (size_t i = first; i < json_array_size(r->missing) && i < first + INCLUDES_MAX; i++) {
        struct text option = {0};

        text_put(&option, "--include=" STORED_AT);
        restic_put_pattern(&option, json_string_value(json_array_get(r->missing, i)));
        has_memory = has_memory && !option.failed &&
                     json_array_append_new(includes, json_string(option.data)) == 0;
        text_free(&option);
    }
    if (has_memory)
        args = restic_add_arguments(restore, includes);
    rc = restic_run(r->offsite, &(struct restic_call){.args = args, .shows_progress = true}, err);
    free((void *)args);
    json_decref(includes);
    return rc;
}

/* The app sees the folder's owner as its own user, so a new folder must not stay root's. A file
 * system without owners refuses that, and is open to all. */
static void give_top(const struct restoring *r)
{
    int fd = open_outside(r, r->path, O_RDONLY | O_DIRECTORY);
    struct stat info;

    if (fd < 0)
        return;
    if (os_fstat(fd, &info) == 0 && info.st_uid == 0 && fchown(fd, r->uid, r->gid) == 0)
        (void)fchmod(fd, r->permissions);
    close(fd);
}

static int move_in(const struct restoring *r, const char *target, const char *path, struct err *err)
{
    const char *name = strrchr(path, '/') + 1;
    char from[PATH_MAX];
    struct stat info;
    int parent, rc = os_path_format(from, err, "%s" STORED_AT "%s", target, path);

    if (rc != ERR_NONE)
        return rc;
    if (os_lstat(from, &info) != 0) { /* such as a socket, or a name that is not UTF-8 */
        offsite_note(r->offsite, "restic has not restored %s", path);
        return ERR_NONE;
    }
    parent = open_parent(r, path);
    if (parent < 0)
        return err_errno(err, ERR_IO, errno, "open the folder of %s", path);
    /* NFS and FUSE lack RENAME_NOREPLACE. A file that has appeared meanwhile stays. */
    if (os_fstatat(parent, name, &info, AT_SYMLINK_NOFOLLOW) != 0 &&
        renameat(AT_FDCWD, from, parent, name) != 0)
        rc = err_errno(err, ERR_IO, errno, "create %s", path);
    close(parent);
    return rc;
}

/* Everything is on the disk before the first file gets its name, so none is ever there in part. */
static int fetch_into(const struct restoring *r, int part, struct err *err)
{
    char target[PATH_MAX];
    const json_t *path;
    size_t i;
    int rc = os_path_format(target, err, FD_PATH "/files", getpid(), part);

    for (i = 0; rc == ERR_NONE && i < json_array_size(r->missing); i += INCLUDES_MAX)
        rc = download(r, i, target, err);
    if (rc == ERR_NONE)
        rc = os_folder_sync(target, err);
    if (rc == ERR_NONE)
        give_top(r);
    json_array_foreach(r->missing, i, path)
    {
        if (rc == ERR_NONE)
            rc = move_in(r, target, json_string_value(path), err);
    }
    return rc == ERR_NONE ? os_folder_sync(target, err) : rc;
}

static int fetch_beside(const struct restoring *r, int near, struct err *err)
{
    char near_path[PATH_MAX], part_path[PATH_MAX], size[SIZE_TEXT];
    int part, rc;

    snprintf(near_path, sizeof near_path, FD_PATH, getpid(), near);
    snprintf(part_path, sizeof part_path, FD_PATH "/" PART, getpid(), near);
    rc = os_folder_remove(part_path, err); /* of an attempt that was interrupted */
    if (rc == ERR_NONE)
        rc = check_room(r, near_path, err);
    if (rc != ERR_NONE)
        return rc;
    part = mkdirat(near, PART, 0700) == 0
               ? openat(near, PART, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
               : -1;
    if (part < 0)
        return err_errno(err, ERR_IO, errno, "create a folder there");
    offsite_say(r->offsite, "Fetching %s of %s from snapshot %s", size_format(r->bytes, size),
                r->path, r->id);
    rc = fetch_into(r, part, err);
    close(part);
    (void)os_folder_remove(part_path, NULL);
    return rc;
}

static int fetch(const struct restoring *r, struct err *err)
{
    int rc, near = open_nearest(r);

    if (near < 0)
        return err_errno(err, ERR_IO, errno, "open it");
    rc = fetch_beside(r, near, err);
    close(near);
    if (rc == ERR_NONE)
        offsite_say(r->offsite, "%s is back", r->path);
    return rc;
}

/* ---- the folder ---- */

int host_folder_check_mounted(const struct offsite *offsite, const struct saved_folder *folder,
                              struct err *err)
{
    const char *path = folder->path, *disk = folder->disk;
    const char *node = offsite->settings.node;
    const struct needed_mount needed = os_mounts_find_needed(path);

    if (os_mounts_have(offsite->outer_mounts, &needed))
        return ERR_NONE;
    if (disk[0] == '\0')
        return err_set(err, ERR_UNREACHABLE,
                       "%s waits for its disk or share. Mount that on %s, and restore again", path,
                       node);
    return err_set(err, ERR_UNREACHABLE,
                   "%s waits for its disk. Plug that into %s, and restore again. For a new disk, "
                   "first run \"disk remove %s\" and \"disk add LABEL --name %s\"",
                   path, node, disk, disk);
}

static int fill(const struct restoring *r, bool only_if_lost, struct err *err)
{
    bool has_missing = json_array_size(r->missing) > 0;

    if (!r->is_found) {
        offsite_note(r->offsite, "no snapshot of this cluster's apps has %s", r->path);
        return ERR_NONE;
    }
    if (r->present > 0 && (only_if_lost || !has_missing)) {
        offsite_say(r->offsite, "%s has files, and is left as it is", r->path);
        has_missing = false;
    }
    if (r->differing > 0 && !only_if_lost)
        offsite_note(r->offsite,
                     "%s has files that differ from snapshot %s (%zu), and they stay. To get the "
                     "snapshot's: sudo agentctl offsite get PATH --to NEW",
                     r->path, r->id, r->differing);
    return has_missing ? fetch(r, err) : ERR_NONE;
}

int host_folder_restore(const struct offsite *offsite, const json_t *snapshots,
                        struct answer_snapshot snapshot, const char *path, bool only_if_lost,
                        struct err *err)
{
    struct restoring r = {.offsite = offsite, .path = path, .missing = json_array()};
    int rc = os_path_format(r.disk_data, err, "%s/" DISK_DATA_FOLDER, path);

    /* A backup leaves a folder out while its disk is unplugged. */
    for (; rc == ERR_NONE && snapshot.json != NULL && !r.is_found;
         snapshot = snapshot_find_older(snapshots, &snapshot, NULL)) {
        r.id = snapshot.id;
        rc = compare(&r, err);
    }
    if (rc == ERR_NONE)
        rc = fill(&r, only_if_lost, err);
    json_decref(r.missing);
    return rc == ERR_NONE ? rc : err_wrap(err, "%s was not restored", path);
}
