#include "agent/sys/os_folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "proto/base/text.h"

#define BLOCK 512 /* of st_blocks */
#define REMOVE_TIMEOUT_MS 3600000
#define RESERVE_MAX (UINT64_C(512) << 20)
#define RESERVE_PART 20
#define OPEN_DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

/* ---- walking ---- */

struct walk {
    struct {
        DIR *list;
        size_t path_len; /* of its path, with the '/' at the end */
    } levels[WALK_DEPTH_MAX];
    size_t depth;
    unsigned flags;
    dev_t device; /* of the top */
    char path[PATH_MAX];
};

static int forgive(const struct walk *walk, int rc)
{
    return (walk->flags & WALK_LENIENT) != 0 ? ERR_NONE : rc;
}

static int enter_directory(struct walk *walk, int parent, const char *name, struct err *err)
{
    size_t len = strlen(walk->path);
    int fd, errnum;

    if (walk->depth == WALK_DEPTH_MAX)
        return err_set(err, ERR_LIMIT, "more than %d directories are nested in %.100s",
                       WALK_DEPTH_MAX, walk->path);
    /* An update of the access time would be a write to the card. Only the owner may prevent it. */
    fd = openat(parent, name, OPEN_DIRECTORY | O_NOFOLLOW | O_NOATIME);
    if (fd < 0 && errno == EPERM)
        fd = openat(parent, name, OPEN_DIRECTORY | O_NOFOLLOW);
    if (fd < 0 && (errno == ENOENT || errno == ENOTDIR || errno == ELOOP))
        return ERR_NONE; /* it was removed or replaced just now */
    walk->levels[walk->depth].list = fd >= 0 ? fdopendir(fd) : NULL;
    if (walk->levels[walk->depth].list == NULL) {
        errnum = errno;
        if (fd >= 0)
            close(fd);
        return err_errno(err, ERR_IO, errnum, "open the directory %.200s", walk->path);
    }
    if (len > 0)
        walk->path[len++] = '/';
    walk->levels[walk->depth++].path_len = len;
    return ERR_NONE;
}

static int visit_next(struct walk *walk, tree_visitor *visit, void *context, struct err *err)
{
    DIR *list = walk->levels[walk->depth - 1].list;
    size_t len = walk->levels[walk->depth - 1].path_len;
    struct tree_entry entry = {.dir = dirfd(list), .name = walk->path + len, .path = walk->path};
    const struct dirent *found;
    int rc;

    walk->path[len] = '\0';
    errno = 0;
    found = readdir(list);
    if (found == NULL && errno != 0 && errno != ENOENT && (walk->flags & WALK_LENIENT) == 0)
        return err_errno(err, ERR_IO, errno, "read the directory %.200s", walk->path);
    if (found == NULL) {
        closedir(walk->levels[--walk->depth].list);
        return ERR_NONE;
    }
    if (strcmp(found->d_name, ".") == 0 || strcmp(found->d_name, "..") == 0)
        return ERR_NONE;
    if (len + strlen(found->d_name) + 2 > sizeof walk->path)
        return forgive(walk, err_set(err, ERR_LIMIT, "a path in %.100s is too long", walk->path));
    memcpy(walk->path + len, found->d_name, strlen(found->d_name) + 1);
    if (os_fstatat(entry.dir, entry.name, &entry.stat, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT ? ERR_NONE
                               : forgive(walk, err_errno(err, ERR_IO, errno, "%.200s", walk->path));
    rc = visit(context, &entry, err);
    if (rc == ERR_NONE && S_ISDIR(entry.stat.st_mode) &&
        ((walk->flags & WALK_ONE_DEVICE) == 0 || entry.stat.st_dev == walk->device))
        rc = forgive(walk, enter_directory(walk, entry.dir, entry.name, err));
    return rc == WALK_SKIP ? ERR_NONE : rc;
}

int os_folder_walk(int top, unsigned flags, tree_visitor *visit, void *context, struct err *err)
{
    struct walk walk = {.flags = flags};
    struct stat st;
    int rc;

    if (os_fstat(top, &st) != 0)
        return err_errno(err, ERR_IO, errno, "inspect a directory");
    walk.device = st.st_dev;
    rc = enter_directory(&walk, top, ".", err);
    while (rc == ERR_NONE && walk.depth > 0)
        rc = visit_next(&walk, visit, context, err);
    while (walk.depth > 0)
        closedir(walk.levels[--walk.depth].list);
    return rc == WALK_STOP ? ERR_NONE : rc;
}

int os_folder_walk_path(const char *path, unsigned flags, tree_visitor *visit, void *context,
                        struct err *err)
{
    int top = open(path, OPEN_DIRECTORY | O_NOFOLLOW);
    int rc;

    if (top < 0 && (errno == ENOTDIR || errno == ELOOP))
        return ERR_NONE;
    if (top < 0)
        return err_errno(err, ERR_IO, errno, "open the directory %s", path);
    rc = os_folder_walk(top, flags, visit, context, err);
    close(top);
    return rc;
}

static int stop_at_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    (void)entry;
    (void)err;
    return ERR_EXISTS;
}

int os_folder_check_empty(int top)
{
    return os_folder_walk(top, 0, stop_at_entry, NULL, NULL);
}

int os_folder_check_empty_path(const char *path)
{
    return os_folder_walk_path(path, 0, stop_at_entry, NULL, NULL);
}

/* ---- whole trees ---- */

struct measure {
    uint64_t bytes;
    size_t files_left;
};

static int measure_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    struct measure *measure = context;

    (void)err;
    if (measure->files_left-- == 0)
        return WALK_STOP;
    if (S_ISREG(entry->stat.st_mode) || S_ISDIR(entry->stat.st_mode))
        measure->bytes += (uint64_t)entry->stat.st_blocks * BLOCK;
    return ERR_NONE;
}

uint64_t os_folder_bytes(const char *path, size_t files_max)
{
    struct measure measure = {.files_left = files_max};
    struct tree_entry top = {0};

    if (os_lstat(path, &top.stat) == 0 && measure_entry(&measure, &top, NULL) == ERR_NONE)
        (void)os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT, measure_entry, &measure,
                                  NULL);
    return measure.bytes;
}

struct new_owner {
    uid_t uid;
    gid_t gid;
    const char *except;
};

static int give_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct new_owner *owner = context;
    uid_t uid = id_block_move(entry->stat.st_uid, owner->uid);
    gid_t gid = id_block_move(entry->stat.st_gid, owner->gid);

    if (owner->except != NULL && strcmp(entry->path, owner->except) == 0)
        return WALK_SKIP;
    /* Even the same owner would be a write to the card, and make the file look changed. */
    if (entry->stat.st_uid == uid && entry->stat.st_gid == gid)
        return ERR_NONE;
    if (fchownat(entry->dir, entry->name, uid, gid, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "change the owner of %.200s", entry->path);
    return ERR_NONE;
}

int os_folder_give(const char *path, uid_t uid, gid_t gid, const char *except, struct err *err)
{
    struct new_owner owner = {.uid = uid, .gid = gid, .except = except};
    int rc = os_folder_walk_path(path, WALK_ONE_DEVICE, give_entry, &owner, err);

    if (rc == ERR_NONE && lchown(path, uid, gid) != 0)
        rc = err_errno(err, ERR_IO, errno, "change the owner of %s", path);
    return rc;
}

static int make_writable(void *context, const struct tree_entry *entry, struct err *err)
{
    (void)context;
    (void)err;
    if (!S_ISDIR(entry->stat.st_mode) || (entry->stat.st_mode & S_IRWXU) == S_IRWXU)
        return ERR_NONE;
    return fchmodat(entry->dir, entry->name, S_IRWXU, AT_SYMLINK_NOFOLLOW) == 0 ? ERR_NONE
                                                                                : WALK_SKIP;
}

/* rm has no limit on the depth. It cannot empty a read-only folder unless it runs as root. */
int os_folder_remove(const char *path, struct err *err)
{
    const char *const argv[] = {"rm", "-rf", "--one-file-system", "--", path, NULL};
    struct tree_entry top = {.dir = AT_FDCWD, .name = path};

    if (os_lstat(path, &top.stat) != 0 && errno == ENOENT)
        return ERR_NONE;
    if (geteuid() != 0 && make_writable(NULL, &top, NULL) == ERR_NONE)
        (void)os_folder_walk_path(path, WALK_ONE_DEVICE | WALK_LENIENT, make_writable, NULL, NULL);
    return child_call(argv, "", REMOVE_TIMEOUT_MS, err);
}

int os_folder_glob(const char *dir, const char *pattern, int flags, glob_t *found, struct err *err)
{
    struct text escaped = {0};
    int rc;

    *found = (glob_t){0};
    for (const char *c = dir; *c != '\0'; c++)
        text_put(&escaped, "%s%c", strchr("*?[\\", *c) != NULL ? "\\" : "", *c);
    text_put(&escaped, "/%s", pattern);
    rc = escaped.failed ? GLOB_NOSPACE : glob(escaped.data, flags, NULL, found);
    text_free(&escaped);
    if (rc != 0 && rc != GLOB_NOMATCH)
        return err_set(err, ERR_NOMEM, "list %s: %s", dir, err_text(ERR_NOMEM));
    return ERR_NONE;
}

/* ---- the file system ---- */

int os_folder_lock(const char *path, int *lock, struct err *err)
{
    int error;

    *lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*lock >= 0 && flock(*lock, LOCK_EX | LOCK_NB) == 0)
        return ERR_NONE;
    error = errno;
    if (*lock >= 0)
        close(*lock);
    *lock = -1;
    if (error == EWOULDBLOCK)
        return err_set(err, ERR_BUSY, "another command is changing %s. Try again when it has ended",
                       path);
    if (error == EACCES)
        return err_errno(err, ERR_DENIED, error, "lock %s", path);
    return err_errno(err, error == ENOENT ? ERR_NOTFOUND : ERR_IO, error, "lock %s", path);
}

int os_folder_sync(const char *path, struct err *err)
{
    int fd = open(path, OPEN_DIRECTORY);
    int rc = fd >= 0 && syncfs(fd) == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "sync %s", path);

    if (fd >= 0)
        close(fd);
    return rc;
}

int os_folder_space(const char *path, uint64_t *size, uint64_t *usable, struct err *err)
{
    struct statvfs disk;
    uint64_t available, reserve;
    bool lacks_inodes;

    *size = *usable = 0;
    if (statvfs(path, &disk) != 0)
        return err_errno(err, ERR_IO, errno, "find the free space of %s", path);
    *size = (uint64_t)disk.f_blocks * disk.f_frsize;
    available = (uint64_t)disk.f_bavail * disk.f_frsize;
    reserve = *size / RESERVE_PART < RESERVE_MAX ? *size / RESERVE_PART : RESERVE_MAX;
    lacks_inodes = disk.f_favail < disk.f_files / RESERVE_PART;
    *usable = available > reserve && !lacks_inodes ? available - reserve : 0;
    return ERR_NONE;
}
