#include "agent/supervisor/image/os_unpack.h"

#include <archive.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/image/interface.h"
#include "agent/supervisor/image/os_archive.h"
#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/os_stack.h"
#include "agent/sys/namespaces/id_block.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/encoding.h"

#define WHITEOUT ".wh."            /* the OCI image specification, layer.md */
#define OPAQUE_WHITEOUT ".wh..opq" /* after that */
#define DISK_BLOCK 4096
#define FOLDER (O_RDONLY | O_DIRECTORY)

struct unpacking {
    struct layer_archive archive;
    int top;
    int parent; /* the folder of the last entry, or -1 */
    char parent_path[PATH_MAX];
};

/* ---- room ---- */

static int judge_room(uint64_t written, uint64_t bytes, uint64_t card, uint64_t usable,
                      struct err *err)
{
    char needed[SIZE_TEXT], left[SIZE_TEXT];

    if (written + bytes > card)
        return err_set(err, ERR_INVALID, "it needs %s, and the whole card has %s. Use a larger one",
                       size_format(written + bytes, needed), size_format(card, left));
    if (written + bytes > IMAGE_BYTES_MAX)
        return err_set(err, ERR_INVALID, "it needs %s, and an image may have at most %s",
                       size_format(written + bytes, needed), size_format(IMAGE_BYTES_MAX, left));
    if (bytes > usable)
        return err_set(err, ERR_NOSPACE,
                       "it needs %s, and the card has room for %s. Make room there",
                       size_format(bytes, needed), size_format(usable, left));
    return ERR_NONE;
}

int unpack_check_room(uint64_t written, uint64_t bytes, struct err *err)
{
    uint64_t card, usable;
    int rc = os_folder_space(".", &card, &usable, err);

    return rc == ERR_NONE ? judge_room(written, bytes, card, usable, err) : rc;
}

/* ---- folders ---- */

static bool mark_opaque(int dir, const char *name)
{
    int folder = os_layer_open(dir, name);
    bool is_marked = folder >= 0 && fsetxattr(folder, STACK_OPAQUE, "y", 1, 0) == 0;

    if (folder >= 0)
        close(folder);
    return is_marked;
}

/* Removes what an earlier entry has left there. *@was_deleted: that was a whiteout. */
static bool clear_name(int dir, const char *name, bool keeps_folder, bool *was_deleted)
{
    char path[PATH_MAX];
    struct stat old;

    if (os_fstatat(dir, name, &old, AT_SYMLINK_NOFOLLOW) != 0)
        return errno == ENOENT;
    *was_deleted = os_layer_is_whiteout(&old);
    if (!S_ISDIR(old.st_mode))
        return unlinkat(dir, name, 0) == 0;
    return keeps_folder ||
           (os_path_format(path, NULL, "/proc/%d/fd/%d/%s", (int)getpid(), dir, name) == ERR_NONE &&
            os_folder_remove(path, NULL) == ERR_NONE);
}

static bool make_folder(int dir, const char *name)
{
    bool was_deleted = false;

    return clear_name(dir, name, true, &was_deleted) &&
           (mkdirat(dir, name, 0755) == 0 || errno == EEXIST) &&
           (!was_deleted || mark_opaque(dir, name));
}

/* Opens the folder @path, and makes those on its way that the archive has not listed. As with
 * Docker, they belong to root, whatever a layer below has there. A symbolic link is followed only
 * inside the layer. */
static int open_folder(int top, char *path)
{
    int at = os_root_open(top, path, FOLDER);

    if (at >= 0 || (errno != ENOENT && errno != ENOTDIR))
        return at;
    at = os_root_open(top, ".", FOLDER);
    for (char *name = path, *end; at >= 0 && *name != '\0'; name = end + (*end == '/')) {
        char after;
        int next;

        end = name + strcspn(name, "/");
        after = *end;
        *end = '\0';
        next = os_root_open(top, path, FOLDER);
        if (next < 0 && make_folder(at, name))
            next = os_root_open(top, path, FOLDER);
        *end = after;
        close(at);
        at = next;
    }
    return at;
}

/* Sets @folder to all of @path but its last part, which it returns. */
static const char *split_path(const char *path, char folder[PATH_MAX])
{
    const char *slash = strrchr(path, '/');

    snprintf(folder, PATH_MAX, "%.*s", slash != NULL ? (int)(slash - path) : 1,
             slash != NULL ? path : ".");
    return slash != NULL ? slash + 1 : path;
}

static const char *enter_parent(struct unpacking *u)
{
    char folder[PATH_MAX];
    const char *name = split_path(u->archive.path, folder);

    if (u->parent >= 0 && strcmp(folder, u->parent_path) == 0)
        return name;
    if (u->parent >= 0)
        close(u->parent);
    u->parent = open_folder(u->top, folder);
    memcpy(u->parent_path, folder, strlen(folder) + 1);
    return u->parent >= 0 ? name : NULL;
}

/* ---- entries ---- */

/* An app has no ids above its block. Such an owner is an accident of the image's build, as in some
 * packages of npm, and so the file belongs to root. */
static uint32_t map_id(int64_t id)
{
    return id >= 0 && id < ID_BLOCK_SIZE ? (uint32_t)id : 0;
}

/* The time must fit a Pi with 32 bits. */
static bool set_owner_and_time(const struct unpacking *u, const char *name)
{
    struct archive_entry *entry = u->archive.entry;
    int64_t seconds = archive_entry_mtime(entry);
    struct timespec when = {0};

    if (seconds >= 0)
        when = (struct timespec){seconds < INT32_MAX ? (int32_t)seconds : INT32_MAX,
                                 archive_entry_mtime_nsec(entry)};
    return fchownat(u->parent, name, map_id(archive_entry_uid(entry)),
                    map_id(archive_entry_gid(entry)), AT_SYMLINK_NOFOLLOW) == 0 &&
           utimensat(u->parent, name, (struct timespec[]){when, when}, AT_SYMLINK_NOFOLLOW) == 0;
}

/* A new owner would remove the setuid bit and the capabilities, so it comes first. As with Docker,
 * an attribute that cannot be set is left out. */
static bool set_details(const struct unpacking *u, const char *name, int fd)
{
    struct archive_entry *entry = u->archive.entry;
    const char *attribute;
    const void *value;
    size_t size;

    if (!set_owner_and_time(u, name) || fchmod(fd, archive_entry_mode(entry) & ALLPERMS) != 0)
        return false;
    (void)archive_entry_xattr_reset(entry);
    while (archive_entry_xattr_next(entry, &attribute, &value, &size) == ARCHIVE_OK)
        (void)fsetxattr(fd, attribute, value, size, 0);
    return true;
}

static bool add_folder(const struct unpacking *u, const char *name)
{
    int folder = make_folder(u->parent, name) ? os_layer_open(u->parent, name) : -1;
    bool is_added;

    if (folder < 0)
        return false;
    is_added = set_details(u, name, folder);
    close(folder);
    return is_added;
}

static bool add_file(struct unpacking *u, const char *name)
{
    int file = openat(u->parent, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool is_added =
        file >= 0 && layer_archive_copy(&u->archive, file) && set_details(u, name, file);

    if (file >= 0)
        close(file);
    return is_added;
}

static bool add_hard_link(const struct unpacking *u, const char *name)
{
    char folder[PATH_MAX];
    const char *target = split_path(u->archive.hard_link, folder);
    int from = os_root_open(u->top, folder, FOLDER);
    bool is_added = from >= 0 && linkat(from, target, u->parent, name, 0) == 0;

    if (from >= 0)
        close(from);
    return is_added;
}

/* A whiteout deletes only what the layers below have. */
static bool add_whiteout(const struct unpacking *u, const char *name)
{
    struct stat own;

    if (strcmp(name, OPAQUE_WHITEOUT) == 0)
        return mark_opaque(u->parent, ".");
    if (name[0] == '\0' || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return true;
    if (os_fstatat(u->parent, name, &own, AT_SYMLINK_NOFOLLOW) != 0)
        return mknodat(u->parent, name, S_IFCHR, 0) == 0;
    return !S_ISDIR(own.st_mode) || mark_opaque(u->parent, name);
}

/* Only the Pi's root could make a device, so one becomes an empty file. */
static bool create_entry(struct unpacking *u, const char *name)
{
    struct archive_entry *entry = u->archive.entry;
    const char *target = archive_entry_symlink(entry);

    if (archive_entry_hardlink(entry) != NULL)
        return add_hard_link(u, name);
    if (archive_entry_filetype(entry) == AE_IFLNK)
        return symlinkat(target != NULL ? target : "", u->parent, name) == 0 &&
               set_owner_and_time(u, name);
    if (archive_entry_filetype(entry) == AE_IFIFO)
        return mkfifoat(u->parent, name, 0600) == 0 && set_owner_and_time(u, name) &&
               fchmodat(u->parent, name, archive_entry_mode(entry) & ALLPERMS, 0) == 0;
    return add_file(u, name);
}

static bool add_entry(struct unpacking *u)
{
    struct archive_entry *entry = u->archive.entry;
    bool is_overlay_whiteout =
        archive_entry_filetype(entry) == AE_IFCHR && archive_entry_rdev(entry) == 0;
    const char *name = enter_parent(u);

    if (name == NULL)
        return false;
    if (text_starts_with(name, WHITEOUT))
        return add_whiteout(u, name + strlen(WHITEOUT));
    if (is_overlay_whiteout)
        return add_whiteout(u, name);
    if (archive_entry_filetype(entry) == AE_IFDIR)
        return add_folder(u, name);
    return create_entry(u, name) ||
           (errno == EEXIST && clear_name(u->parent, name, false, &(bool){false}) &&
            create_entry(u, name));
}

static int explain_entry(const char *path, struct err *err)
{
    bool is_of_card = errno == EIO || errno == EROFS || errno == ENOSPC || errno == EDQUOT ||
                      errno == ENOMEM || errno == EUCLEAN;

    return err_errno(err, is_of_card ? ERR_IO : ERR_INVALID, errno, "create /%.100s", path);
}

/* Once the room is used up, it only counts. So the message has the whole size, and a layer that can
 * never fit is not tried again. */
static int add_entries(struct unpacking *u, uint64_t *written, struct err *err)
{
    uint64_t card, usable, bytes = 0;
    int rc = os_folder_space(".", &card, &usable, err);

    while (rc == ERR_NONE && bytes <= IMAGE_BYTES_MAX &&
           (rc = layer_archive_next(&u->archive, err)) == ERR_NONE && u->archive.entry != NULL) {
        bytes += (u->archive.size / DISK_BLOCK + 1) * DISK_BLOCK;
        if (bytes <= usable && bytes <= IMAGE_BYTES_MAX && u->archive.path[0] != '\0' &&
            !add_entry(u))
            rc = explain_entry(u->archive.path, err);
    }
    if (rc == ERR_NONE)
        rc = judge_room(*written, bytes, card, usable, err);
    *written += bytes;
    return rc;
}

int unpack_layer(const char *file, const char *folder, uint64_t *written, struct err *err)
{
    struct unpacking *u = calloc(1, sizeof *u);
    int archive = open(file, O_RDONLY | O_CLOEXEC), rc;

    if (u == NULL || archive < 0 || mkdir(folder, 0755) != 0 ||
        (u->top = os_layer_open(AT_FDCWD, folder)) < 0) {
        rc = err_errno(err, ERR_IO, errno, "create its folder");
        goto err_after_open;
    }
    u->parent = -1;
    rc = layer_archive_open(&u->archive, archive, err);
    if (rc == ERR_NONE)
        rc = add_entries(u, written, err);
    rc = layer_archive_close(&u->archive, rc, err);
    if (u->parent >= 0)
        close(u->parent);
    close(u->top);
err_after_open:
    if (archive >= 0)
        close(archive);
    free(u);
    return rc;
}
