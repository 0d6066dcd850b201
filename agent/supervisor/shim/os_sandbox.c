#include "agent/supervisor/shim/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/supervisor/overlay/os_stack.h"
#include "agent/supervisor/shim/host_folders.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define CAPABILITIES 64 /* more than there are: those that the kernel does not know are skipped */
#define OVERLAY_TMP ".covey-tmp" /* in a writable build */
#define TMP_OPTIONS "mode=1777"
#define INERT (MS_NOSUID | MS_NODEV | MS_NOEXEC)

/* ---- the file systems ---- */

static int set_read_only(const char *path, bool on, unsigned flags)
{
    struct mount_attr attributes = {0};

    if (on)
        attributes.attr_set = MOUNT_ATTR_RDONLY;
    else
        attributes.attr_clr = MOUNT_ATTR_RDONLY;
    return mount_setattr(AT_FDCWD, path, flags, &attributes, sizeof attributes);
}

static int mount_tmp(uint64_t bytes)
{
    static const char *const places[] = {"/tmp", "/var/tmp", "/dev/shm"};
    char options[64] = TMP_OPTIONS;

    if (bytes > 0)
        snprintf(options, sizeof options, TMP_OPTIONS ",size=%llu", (unsigned long long)bytes);
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        /* A small system may lack one of them; a workload will not find it either. */
        if (mount("tmpfs", places[i], "tmpfs", MS_NOSUID | MS_NODEV, options) != 0 &&
            errno != ENOENT)
            return -1;
    }
    return 0;
}

/* Covers @path with a copy in the private /tmp that has one more line. Best effort: most programs
 * run without it. The kernel drops the cover when the node's file is replaced. */
static void add_line(const char *path, const char *line)
{
    static const char copy[] = "/tmp/.covey-copy";
    int from = line != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    int to = from >= 0 ? open(copy, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644) : -1;
    char block[4096];
    ssize_t n = -1;

    while (to >= 0 && (n = read(from, block, sizeof block)) > 0 &&
           os_write_all(to, block, (size_t)n))
        continue;
    if (n == 0 && os_write_all(to, line, strlen(line)))
        (void)mount(copy, path, NULL, MS_BIND, NULL);
    if (to >= 0) {
        close(to);
        unlink(copy);
    }
    if (from >= 0)
        close(from);
}

/* Everything becomes read-only but devices, /proc and the private folders in memory. */
static int lock_root(bool private_tmp)
{
    static const char *const open_places[] = {"/dev", "/proc", "/tmp", "/var/tmp", "/dev/shm"};
    size_t count = private_tmp ? 5 : 2;

    if (set_read_only("/", true, AT_RECURSIVE) != 0)
        return -1;
    for (size_t i = 0; i < count; i++) {
        /* EINVAL: no mount of its own. */
        if (set_read_only(open_places[i], false, 0) != 0 && errno != EINVAL && errno != ENOENT)
            return -1;
    }
    return 0;
}

static bool has_mount_flag(const char *path, unsigned long flag)
{
    struct statvfs fs;

    return path != NULL && statvfs(path, &fs) == 0 && (fs.f_flag & flag) != 0;
}

/* Undoes ProtectSystem of agentd.service, so that the manifest alone says what is writable. Best
 * effort: without that setting, these are usually no mounts. */
static void unlock_system(void)
{
    static const char *const places[] = {"/usr", "/etc", "/boot", "/boot/firmware"};

    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++)
        (void)set_read_only(places[i], false, 0);
}

/* Debian mounts /run with noexec. A bind mount has flags of its own, so the files stay in memory
 * and the rest of /run stays as it is. Best effort: a container may have locked the flag, and most
 * files are only read. */
static void allow_execution(const char *path)
{
    struct mount_attr attributes = {.attr_clr = MOUNT_ATTR_NOEXEC};

    if (mount(path, path, NULL, MS_BIND, NULL) == 0)
        (void)mount_setattr(AT_FDCWD, path, 0, &attributes, sizeof attributes);
}

/* Folders that are taken out before what lies around them is covered or locked. */
struct trees {
    const char *const *paths;
    int fds[SHIM_PATHS_MAX]; /* -1: that path is missing */
    size_t count;
};

static int detach_trees(const char *const *paths, struct trees *trees)
{
    *trees = (struct trees){.paths = paths};
    while (trees->count < SHIM_PATHS_MAX && paths[trees->count] != NULL) {
        int fd = open_tree(AT_FDCWD, paths[trees->count],
                           OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);

        if (fd < 0 && errno != ENOENT)
            return -1;
        trees->fds[trees->count++] = fd;
    }
    return 0;
}

/* A program that a workload has written gives its user to no other workload. */
static int ignore_setuid(const struct trees *trees)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_NOSUID};

    for (size_t i = 0; i < trees->count; i++) {
        if (trees->fds[i] >= 0 && mount_setattr(trees->fds[i], "", AT_EMPTY_PATH | AT_RECURSIVE,
                                                &attributes, sizeof attributes) != 0)
            return -1;
    }
    return 0;
}

/* A path that a new tmpfs covers needs a folder there. */
static void make_mount_points(const struct trees *trees, bool also_missing)
{
    for (size_t i = 0; i < trees->count; i++)
        if (trees->fds[i] >= 0 || also_missing)
            (void)os_folder_make(trees->paths[i], 0755, 0755, NULL);
}

static int attach_trees(const struct trees *trees)
{
    for (size_t i = 0; i < trees->count; i++) {
        if (trees->fds[i] < 0)
            continue;
        if (move_mount(trees->fds[i], "", AT_FDCWD, trees->paths[i], MOVE_MOUNT_F_EMPTY_PATH) != 0)
            return -1;
        close(trees->fds[i]);
    }
    return 0;
}

static int hide_neighbours(const struct shim_sandbox *s)
{
    for (const char *const *folder = s->hidden; *folder != NULL; folder++)
        if (mount("tmpfs", *folder, "tmpfs", INERT, "mode=0755") != 0 && errno != ENOENT)
            return -1;
    return s->hide_processes ? mount("proc", "/proc", "proc", INERT, "hidepid=invisible") : 0;
}

/* Whether the shim has mounted the overlay, which is then at the build's path and at @path. */
static bool find_overlay(const struct overlay_spec *overlay, char path[PATH_MAX])
{
    struct stat at_build, at_home;

    return overlay->build != NULL &&
           os_path_format(path, NULL, "%s/%s" OVERLAY_MAIN, overlay->home,
                          overlay_place(overlay)) == ERR_NONE &&
           os_stat(overlay->build, &at_build) == 0 && os_lstat(path, &at_home) == 0 &&
           at_build.st_dev == at_home.st_dev && at_build.st_ino == at_home.st_ino;
}

/* Programs store the absolute paths of their files, and a build's path changes with each push. So
 * that path becomes a link to @overlay, where the folder of all builds is covered. */
static int link_build(const char *build, const char *overlay, struct trees *readable)
{
    for (size_t i = 0; i < readable->count; i++) {
        if (strcmp(readable->paths[i], build) == 0) {
            close(readable->fds[i]);
            readable->fds[i] = -1;
        }
    }
    (void)os_folder_make_parents(build, 0755, false, NULL);
    return symlink(overlay, build);
}

static int lock_folder(const char *path)
{
    struct mount_attr attributes = {.attr_set = MOUNT_ATTR_RDONLY};
    int tree = open_tree(AT_FDCWD, path, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_SYMLINK_NOFOLLOW);

    if (tree < 0)
        return errno == ENOENT ? 0 : -1;
    if (mount_setattr(tree, "", AT_EMPTY_PATH, &attributes, sizeof attributes) != 0 ||
        move_mount(tree, "", AT_FDCWD, path, MOVE_MOUNT_F_EMPTY_PATH) != 0)
        return -1;
    return close(tree);
}

int sandbox_mount(const struct shim_sandbox *s, bool is_workload)
{
    struct trees writable, readable;
    struct host_folders given;
    bool needed = s->private_tmp || s->read_only || s->folders[0] != NULL;
    char overlay[PATH_MAX];
    bool has_overlay = find_overlay(&s->overlay, overlay);
    bool has_link = has_overlay && s->hidden[0] != NULL;
    bool noexec = has_mount_flag(s->executable, ST_NOEXEC);
    bool unlocks =
        is_workload && has_mount_flag("/etc", ST_RDONLY) && !has_mount_flag("/", ST_RDONLY);

    if (!needed && !noexec && !unlocks)
        return 0;
    if (!os_stack_unshare())
        return needed ? -1 : 0;
    if (unlocks)
        unlock_system();
    if (noexec)
        allow_execution(s->executable);
    if (!needed)
        return 0;
    if (detach_trees(s->paths, &writable) != 0 || detach_trees(s->readable, &readable) != 0 ||
        host_folders_detach(s, &given) != 0 || ignore_setuid(&writable) != 0 ||
        hide_neighbours(s) != 0)
        return -1;
    if (s->own_sysfs) /* best effort: most programs ask netlink */
        (void)mount("sysfs", "/sys", "sysfs", INERT, NULL);
    if (s->private_tmp && mount_tmp(s->tmp_bytes) != 0)
        return -1;
    if (s->private_tmp) {
        add_line("/etc/passwd", s->passwd_line);
        add_line("/etc/group", s->group_line);
    }
    if (has_link && link_build(s->overlay.build, overlay, &readable) != 0)
        return -1;
    make_mount_points(&writable, s->private_tmp);
    make_mount_points(&readable, false);
    if (attach_trees(&readable) != 0 || host_folders_open_ways(&given) != 0)
        return -1;
    if (s->read_only && lock_root(s->private_tmp) != 0)
        return -1;
    if (has_overlay && !has_link && set_read_only(s->overlay.build, false, 0) != 0)
        return -1;
    if (attach_trees(&writable) != 0 || host_folders_attach(&given) != 0)
        return -1;
    return s->locked != NULL ? lock_folder(s->locked) : 0;
}

/* The link's path is short enough for sockets, and has no hidden name, which servers refuse. */
bool sandbox_link_tmp(const struct shim_sandbox *s)
{
    const struct overlay_spec *overlay = &s->overlay;
    char top[PATH_MAX], folder[PATH_MAX];

    if (!s->private_tmp || !find_overlay(overlay, top) || overlay->caches == NULL ||
        !overlay_matches(overlay->caches, OVERLAY_TMP) ||
        os_path_format(folder, NULL, "%s/" OVERLAY_TMP, top) != ERR_NONE)
        return false;
    if (mkdir(folder, 0700) != 0 && errno != EEXIST)
        return false;
    return access(folder, W_OK) == 0 && symlink(folder, SANDBOX_TMP_LINK) == 0;
}

/* ---- capabilities ---- */

static bool kept(const struct shim_sandbox *s, unsigned capability)
{
    return (s->capability >> capability & 1) != 0;
}

int sandbox_bound(const struct shim_sandbox *s)
{
    if (!s->bound)
        return 0;
    for (unsigned i = 0; i < CAPABILITIES; i++) {
        if (!kept(s, i) && prctl(PR_CAPBSET_DROP, i, 0, 0, 0) != 0 && errno != EINVAL)
            return -1;
    }
    return s->capability != 0 ? prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0) : 0;
}

int sandbox_keep(const struct shim_sandbox *s)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct data[2];

    if (!s->bound)
        return 0;
    for (int i = 0; i < 2; i++) {
        uint32_t bits = (uint32_t)(s->capability >> (32 * i));
        data[i] = (struct __user_cap_data_struct){bits, bits, bits};
    }
    if (syscall(SYS_capset, &header, data) != 0)
        return -1;
    for (unsigned i = 0; i < CAPABILITIES; i++) {
        if (kept(s, i) && prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, i, 0, 0) != 0)
            return -1;
    }
    return 0;
}

/* ---- system calls ---- */

int sandbox_read_filter(const struct shim_sandbox *s, struct sandbox_filter *filter)
{
    ssize_t n;
    int fd;

    filter->size = 0;
    if (s->seccomp == NULL)
        return 0;
    fd = open(s->seccomp, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    n = read(fd, filter->text, sizeof filter->text);
    close(fd);
    if (n <= 0 || n % (ssize_t)sizeof(struct sock_filter) != 0) {
        errno = n < 0 ? errno : ENOEXEC;
        return -1;
    }
    filter->size = (size_t)n;
    return 0;
}

int sandbox_filter(struct sandbox_filter *filter)
{
    struct sock_fprog program = {
        .len = (unsigned short)(filter->size / sizeof(struct sock_filter)),
        .filter = (struct sock_filter *)(void *)filter->text,
    };

    return filter->size == 0 ? 0 : prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program, 0, 0);
}
