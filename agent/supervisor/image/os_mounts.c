#include "agent/supervisor/image/os_mounts.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/desired/image/container.h"
#include "agent/supervisor/image/os_project.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define FILLING ".%s.filling" /* beside a volume: its files are not complete */
#define COPY_MS (3600 * 1000)
#define FD_PATH_MAX 64

struct preparation {
    const struct container_order *order;
    const struct bundle_user *user;
    int root, data;
};

/* ---- volumes ---- */

static bool is_empty(int directory)
{
    return os_folder_check_empty(directory) == ERR_NONE;
}

/* cp gives the volume the owner and the mode of the image's folder too. */
static int copy_folder(int from, int to, struct err *err)
{
    char source[FD_PATH_MAX], target[FD_PATH_MAX];
    const char *const argv[] = {"cp", "--archive", "--remove-destination", source, target, NULL};
    const struct child_spec spec = {.argv = argv, .output_max = PATH_MAX, .timeout_ms = COPY_MS};
    struct child_result result;
    int rc;

    snprintf(source, sizeof source, "/proc/%d/fd/%d/.", (int)getpid(), from);
    snprintf(target, sizeof target, "/proc/%d/fd/%d/", (int)getpid(), to);
    rc = child_run(&spec, &result, err);
    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "fill it from the image");
    child_result_free(&result);
    return rc;
}

/* Whether a program, such as a first service that runs chown, has decided who may use @volume. */
static bool has_chosen_owner(int volume, struct stat *info)
{
    if (os_fstat(volume, info) != 0)
        return false;
    return info->st_uid != 0 || info->st_gid != 0 || (info->st_mode & ALLPERMS) != 0755;
}

/* Docker fills all volumes before any service runs. So a later start must not undo what a service
 * has done to an empty volume. */
static int fill_keeping_owner(int from, int volume, bool is_new, struct err *err)
{
    struct stat chosen;
    bool keeps_owner = !is_new && has_chosen_owner(volume, &chosen);
    int rc = keeps_owner && is_empty(from) ? ERR_NONE : copy_folder(from, volume, err);

    if (rc == ERR_NONE && keeps_owner &&
        (fchown(volume, chosen.st_uid, chosen.st_gid) != 0 ||
         fchmod(volume, chosen.st_mode & ALLPERMS) != 0))
        rc = err_errno(err, ERR_IO, errno, "give it back to its owner");
    return rc;
}

/* As with Docker, whichever container has files there fills a volume that is still empty. The mark
 * lets the next start complete what a power cut has interrupted. */
static int fill_volume(const struct preparation *p, const struct kind_mount *mount, int all,
                       int volume, bool is_new, struct err *err)
{
    int from = os_root_open(p->root, mount->path, O_RDONLY | O_DIRECTORY), rc = ERR_NONE;
    char mark[NAME_MAX + 1];
    bool is_interrupted;

    if (from < 0)
        return ERR_NONE;
    snprintf(mark, sizeof mark, FILLING, mount->source);
    for (char *slash = mark; (slash = strchr(slash, '/')) != NULL;) /* of a subpath */
        *slash = ':';
    is_interrupted = faccessat(all, mark, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
    if (is_interrupted || is_empty(volume)) {
        if (!is_empty(from))
            rc = os_file_replace(all, mark, "", 0, 0644, OS_DURABLE, err);
        if (rc == ERR_NONE)
            rc = fill_keeping_owner(from, volume, is_new || is_interrupted, err);
        if (rc == ERR_NONE && !is_empty(from) &&
            (syncfs(volume) != 0 || unlinkat(all, mark, 0) != 0 || fsync(all) != 0))
            rc = err_errno(err, ERR_IO, errno, "store it");
    }
    close(from);
    return rc;
}

/* Opens a folder of the data folder, and locks it against the starts of other containers. */
static int lock_part(const struct preparation *p, const char *name, uid_t uid, gid_t gid)
{
    int part = os_root_make_folder(p->data, name, uid, gid);

    if (part >= 0 && flock(part, LOCK_EX) != 0) {
        close(part);
        return -1;
    }
    return part;
}

/* A service can replace the folder of a subpath by a symbolic link, which must not lead into
 * another volume. */
static int open_volume(const struct preparation *p, const struct kind_mount *mount, int *source,
                       struct err *err)
{
    int all = lock_part(p, CONTAINER_VOLUMES, 0, 0), rc = ERR_NONE;
    bool is_new;

    if (all < 0)
        return err_errno(err, ERR_IO, errno, "create it");
    *source = os_root_open_without_links(all, mount->source, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    is_new = *source < 0 && errno == ENOENT;
    if (is_new)
        *source = os_root_make_folder(all, mount->source, p->user->uid, p->user->gid);
    else if (*source < 0 && errno == ENOTDIR) /* a subpath may be a file */
        *source = os_root_open_without_links(all, mount->source, O_PATH | O_CLOEXEC);
    if (*source < 0)
        rc = err_errno(err, ERR_IO, errno, "open the volume %s", mount->source);
    else if (!mount->has_no_copy)
        rc = fill_volume(p, mount, all, *source, is_new, err);
    close(all);
    return rc;
}

/* ---- the other types ---- */

static int open_in_project(const struct preparation *p, const struct kind_mount *mount, int *source,
                           struct err *err)
{
    bool is_root = p->user->uid == 0;
    struct project project = {p->data, .pushed = p->order->pushed,
                              .owner = is_root ? CONTAINER_FIRST_USER : p->user->uid,
                              .group = is_root ? CONTAINER_FIRST_USER : p->user->gid};
    int rc = ERR_NONE;

    project.folder = lock_part(p, CONTAINER_PROJECT, project.owner, project.group);
    if (project.folder < 0)
        return err_errno(err, ERR_IO, errno, "create the project's folder");
    if (mount->revision != NULL && project.pushed != NULL)
        rc = project_update(&project, mount->source, mount->origin, err);
    *source = os_root_open(project.folder, mount->source, O_PATH);
    if (rc == ERR_NONE && *source < 0 && errno == ENOENT)
        *source = os_root_make_folder(project.folder, mount->source, p->user->uid, p->user->gid);
    if (rc == ERR_NONE && *source < 0)
        rc = err_errno(err, ERR_IO, errno, "open it");
    close(project.folder);
    return rc;
}

static int open_in_layer(const struct preparation *p, const struct kind_mount *mount)
{
    int all = os_root_open(p->data, CONTAINER_LAYERS, O_RDONLY | O_DIRECTORY), source;

    if (all < 0)
        return -1;
    source = os_root_make_folder(all, mount->source, p->user->uid, p->user->gid);
    close(all);
    return source;
}

static int open_file(const char *files, const char *name)
{
    char path[PATH_MAX];

    errno = ENOENT;
    return files != NULL && os_path_format(path, NULL, "%s/%s", files, name) == ERR_NONE
               ? open(path, O_PATH | O_CLOEXEC)
               : -1;
}

/* Leaves *@source at -1 for a folder in memory, which the bundle's own folder is. */
static int open_source(const struct preparation *p, const struct kind_mount *mount, int *source,
                       struct err *err)
{
    switch ((enum container_mount_type)mount->type) {
    case CONTAINER_MOUNT_VOLUME:
        return open_volume(p, mount, source, err);
    case CONTAINER_MOUNT_PROJECT:
        return open_in_project(p, mount, source, err);
    case CONTAINER_MOUNT_TMPFS:
        return ERR_NONE;
    case CONTAINER_MOUNT_FILE:
        *source = open_file(p->order->files, mount->source);
        break;
    case CONTAINER_MOUNT_FOLDER: /* the sandbox has these at the same path as the Pi */
    case CONTAINER_MOUNT_HOST:
        *source = open_file("", mount->source);
        break;
    case CONTAINER_MOUNT_LAYER:
        *source = open_in_layer(p, mount);
        break;
    case CONTAINER_MOUNT_IMAGE:
        *source = os_root_make_folder(p->root, mount->path, p->user->uid, p->user->gid);
        break;
    }
    return *source >= 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "open it");
}

/* ---- binding ---- */

static int bind_source(int source, size_t index, struct err *err)
{
    char point[PATH_MAX], by_fd[FD_PATH_MAX];
    struct stat info;
    bool is_file = source >= 0 && os_fstat(source, &info) == 0 && !S_ISDIR(info.st_mode);

    snprintf(point, sizeof point, BUNDLE_MOUNT, index);
    snprintf(by_fd, sizeof by_fd, "/proc/self/fd/%d", source);
    if (is_file ? mknod(point, S_IFREG | 0600, 0) != 0
                : mkdir(point, 0700) != 0 || chmod(point, 01777) != 0)
        return err_errno(err, ERR_IO, errno, "create %s", point);
    if (source >= 0 && mount(by_fd, point, NULL, MS_BIND | MS_REC, NULL) != 0)
        return err_errno(err, ERR_IO, errno, "mount it");
    return ERR_NONE;
}

/* The bundle's folder has the size of the memory limit, which no size of a tmpfs may raise. */
static int mount_own_tmpfs(const char *text, size_t index, struct err *err)
{
    char point[PATH_MAX], data[2 * TMPFS_OPTIONS_MAX];
    struct tmpfs_options options;
    struct statvfs outer;
    uint64_t size;

    snprintf(point, sizeof point, BUNDLE_MOUNT, index);
    if (!tmpfs_options_parse(text, &options))
        return err_set(err, ERR_INVALID, "expected %s", format_tmpfs_options.expected);
    if (statvfs(point, &outer) != 0)
        return err_errno(err, ERR_IO, errno, "measure %s", point);
    size = (uint64_t)outer.f_blocks * outer.f_frsize;
    if (options.size != 0 && options.size < size)
        size = options.size;
    snprintf(data, sizeof data, "size=%" PRIu64 ",mode=%" PRIo64 ",uid=%" PRIu64 ",gid=%" PRIu64,
             size, options.mode, options.uid, options.gid);
    if (mount("tmpfs", point, "tmpfs", MS_NOSUID | MS_NODEV, data) != 0)
        return err_errno(err, ERR_IO, errno, "mount it");
    return ERR_NONE;
}

int mounts_prepare(const struct container_order *order, int root, const struct bundle_user *user,
                   struct err *err)
{
    const struct preparation p = {order, user, root,
                                  open(order->data, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    char line[CONTAINER_MOUNT_LINE_MAX];
    const char *rest = order->mounts;
    struct kind_mount mount;
    int rc = ERR_NONE;

    if (p.data < 0)
        return err_errno(err, ERR_IO, errno, "open its data folder");
    for (size_t i = 0; rc == ERR_NONE && container_mount_next(&rest, line, &mount); i++) {
        int source = -1;

        rc = open_source(&p, &mount, &source, err);
        if (rc == ERR_NONE)
            rc = bind_source(source, i, err);
        if (rc == ERR_NONE && mount.options != NULL)
            rc = mount_own_tmpfs(mount.options, i, err);
        if (rc != ERR_NONE)
            err_wrap(err, "its mount at %s", mount.path);
        if (source >= 0)
            close(source);
    }
    close(p.data);
    return rc;
}
