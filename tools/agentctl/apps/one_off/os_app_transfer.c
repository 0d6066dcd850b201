#include "tools/agentctl/apps/one_off/os_app_transfer.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/apps/one_off/os_database.h"

#define STAGE_PREFIX ".covey-files-"
#define TAR "/bin/tar" /* the app's PATH may lead to another */
#define TAR_CHANGED 1  /* its exit status if a file has changed while it was read */
#define UNPACK_TIMEOUT_MS 86400000
#define CHUNK 65536

struct job {
    const struct app_transfer *transfer;
    char stage[PATH_MAX];    /* a scratch folder; "": there is none yet */
    char tree[PATH_MAX];     /* in it, the counterpart of the transfer's path */
    char kept[PATH_MAX];     /* the folder for what this transfer replaces; "": there is none yet */
    int lock;                /* of .stage */
    FILE *plain, *snapshots; /* the lists of names for tar */
    bool is_checked;         /* all files of the archive may be written */
};

/* ---- scratch files ---- */

static void remove_abandoned_stages(const char *home)
{
    glob_t found;

    if (os_folder_glob(home, STAGE_PREFIX "*", 0, &found, NULL) == ERR_NONE)
        for (size_t i = 0; i < found.gl_pathc; i++) {
            int lock;

            if (os_folder_lock(found.gl_pathv[i], &lock, NULL) != ERR_NONE)
                continue;
            (void)os_folder_remove(found.gl_pathv[i], NULL);
            close(lock);
        }
    globfree(&found);
}

static int open_stage(struct job *job, struct err *err)
{
    char stage[PATH_MAX];
    int rc = os_path_format(stage, err, "%s/" STAGE_PREFIX "XXXXXX", job->transfer->home);

    remove_abandoned_stages(job->transfer->home);
    if (rc != ERR_NONE)
        return rc;
    if (mkdtemp(stage) == NULL)
        return err_errno(err, ERR_IO, errno, "make a folder in %s", job->transfer->home);
    memcpy(job->stage, stage, sizeof stage);
    rc = os_folder_lock(stage, &job->lock, err);
    return rc == ERR_NONE ? os_path_format(job->tree, err, "%s/tree", stage) : rc;
}

static void close_stage(struct job *job)
{
    if (job->stage[0] != '\0')
        (void)os_folder_remove(job->stage, NULL);
    if (job->lock >= 0)
        close(job->lock);
    job->stage[0] = '\0';
    job->lock = -1;
}

static int copy_stream(int from, int to, const char *name, struct err *err)
{
    char bytes[CHUNK];
    ssize_t size;

    while ((size = os_read_all(from, bytes, sizeof bytes)) > 0)
        if (!os_write_all(to, bytes, (size_t)size))
            break;
    return size == 0 ? ERR_NONE : err_errno(err, ERR_IO, errno, "copy %s", name);
}

/* ---- get ---- */

static int get_file(struct job *job, struct err *err)
{
    const char *path = job->transfer->path;
    bool is_database = database_has_header(path);
    int fd, rc = is_database ? open_stage(job, err) : ERR_NONE;

    if (rc == ERR_NONE && is_database)
        rc = database_snapshot(path, job->tree, err);
    if (rc != ERR_NONE)
        return rc;
    fd = open(is_database ? job->tree : path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "open %s", path);
    close_stage(job); /* so an interrupted transfer leaves nothing */
    rc = copy_stream(fd, job->transfer->stream, path, err);
    close(fd);
    return rc;
}

/* The two places of @entry: in the app's folder, and in the stage. */
static int locate_entry(const struct job *job, const struct tree_entry *entry, char *own,
                        char *staged, struct err *err)
{
    const char *folder = job->transfer->path, *slash = text_ends_with(folder, "/") ? "" : "/";
    int rc = os_path_format(own, err, "%s%s%s", folder, slash, entry->path);

    return rc == ERR_NONE ? os_path_format(staged, err, "%s/%s", job->tree, entry->path) : rc;
}

static int list_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct job *job = context;
    char own[PATH_MAX], staged[PATH_MAX];
    bool is_database;
    int rc = locate_entry(job, entry, own, staged, err);

    if (rc != ERR_NONE || database_is_log(own))
        return rc;
    if (S_ISDIR(entry->stat.st_mode) && text_starts_with(entry->name, STAGE_PREFIX))
        return WALK_SKIP;
    is_database = S_ISREG(entry->stat.st_mode) && database_has_header(own);
    if (is_database)
        rc = os_folder_make_parents(staged, 0700, false, err);
    if (is_database && rc == ERR_NONE)
        rc = database_snapshot(own, staged, err);
    fprintf(is_database ? job->snapshots : job->plain, "%s%c", entry->path, '\0');
    return rc;
}

/* It closes the lists. */
static int write_lists(struct job *job, const char *folder, const char *plain,
                       const char *snapshots, struct err *err)
{
    int rc = ERR_NONE;

    job->plain = fopen(plain, "we");
    job->snapshots = fopen(snapshots, "we");
    if (job->plain == NULL || job->snapshots == NULL)
        rc = err_errno(err, ERR_IO, errno, "write to %s", job->stage);
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(folder, 0, list_entry, job, err);
    for (int i = 0; i < 2; i++) {
        FILE *list = i == 0 ? job->plain : job->snapshots;
        bool has_failed = list != NULL && ferror(list) != 0;

        if (list != NULL && (fclose(list) != 0 || has_failed) && rc == ERR_NONE)
            rc = err_errno(err, ERR_IO, errno, "write to %s", job->stage);
    }
    return rc;
}

/* The archive is streamed, which the helpers of os_child.h cannot do. */
static int run_tar(const char *const *argv, int output, struct err *err)
{
    char *const environment[] = {NULL};
    posix_spawn_file_actions_t actions;
    int status = 0, error = posix_spawn_file_actions_init(&actions);
    pid_t pid = -1;

    if (error != 0)
        return err_errno(err, ERR_IO, error, "run tar");
    error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (error == 0)
        error = posix_spawn(&pid, argv[0], &actions, NULL, (char *const *)argv, environment);
    posix_spawn_file_actions_destroy(&actions);
    if (error != 0 || waitpid(pid, &status, 0) < 0)
        return err_errno(err, ERR_IO, error != 0 ? error : errno, "run tar");
    if (WIFEXITED(status) && WEXITSTATUS(status) <= TAR_CHANGED) /* tar has named those files */
        return ERR_NONE;
    return err_set(err, ERR_IO, "the archive is incomplete. Try again, or stop the app first");
}

static int get_folder(struct job *job, struct err *err)
{
    char folder[PATH_MAX], plain[PATH_MAX], snapshots[PATH_MAX];
    const char *const argv[] = {TAR,  "-cf", "-",  "--no-recursion", "--null", "-C",      folder,
                                "-T", plain, "-C", job->tree,        "-T",     snapshots, NULL};
    int rc = open_stage(job, err);

    if (rc == ERR_NONE && realpath(job->transfer->path, folder) == NULL)
        rc = err_errno(err, ERR_IO, errno, "open %s", job->transfer->path);
    if (rc == ERR_NONE)
        rc = os_path_format(plain, err, "%s/plain", job->stage);
    if (rc == ERR_NONE)
        rc = os_path_format(snapshots, err, "%s/snapshots", job->stage);
    if (rc == ERR_NONE)
        rc = os_folder_make(job->tree, 0700, 0700, err);
    if (rc == ERR_NONE)
        rc = write_lists(job, folder, plain, snapshots, err);
    return rc == ERR_NONE ? run_tar(argv, job->transfer->stream, err) : rc;
}

int app_transfer_get(const struct app_transfer *transfer, struct err *err)
{
    struct job job = {.transfer = transfer, .lock = -1};
    struct stat info;
    int rc;

    if (os_stat(transfer->path, &info) != 0)
        return errno == ENOENT
                   ? err_set(err, ERR_NOTFOUND, "the app has no file %.200s", transfer->path)
                   : err_errno(err, ERR_IO, errno, "open %s", transfer->path);
    if (!S_ISDIR(info.st_mode) && !S_ISREG(info.st_mode))
        return err_set(err, ERR_IO, "%.200s is neither a file nor a folder", transfer->path);
    rc = S_ISDIR(info.st_mode) ? get_folder(&job, err) : get_file(&job, err);
    close_stage(&job);
    return rc;
}

/* ---- put ---- */

static int check_target(const struct job *job, const char *path, struct err *err)
{
    struct stat info;

    if (database_is_log(path))
        return err_set(err, ERR_INVALID, "%.200s is a part of a database: put the database itself",
                       path);
    if (os_lstat(path, &info) != 0)
        return errno == ENOENT ? ERR_NONE : err_errno(err, ERR_IO, errno, "open %s", path);
    if (S_ISDIR(info.st_mode))
        return err_set(err, ERR_EXISTS,
                       "%.200s is a folder. Name a file in it, or for a tar archive, end the path "
                       "with a slash",
                       path);
    if (!job->transfer->may_replace)
        return err_set(err, ERR_EXISTS,
                       "the app has %.200s already, so nothing was changed. To replace it, add "
                       "--force",
                       path);
    return ERR_NONE;
}

static int check_content(const char *path, const char *staged, struct err *err)
{
    if (database_has_header(staged))
        return database_check(staged, path, err);
    if (database_has_header(path))
        return err_set(err, ERR_INVALID,
                       "%.200s is a SQLite database and the new file is none, so nothing was "
                       "changed. In PowerShell, write: cmd /c \"ssh ... < FILE\"",
                       path);
    return ERR_NONE;
}

static int copy_durably(const char *from, const char *to, mode_t mode, struct err *err)
{
    struct os_replacement file;
    int rc, fd = open(from, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "open %s", from);
    rc = os_file_begin(&file, AT_FDCWD, to, mode & 0777, err);
    if (rc == ERR_NONE && (rc = copy_stream(fd, file.fd, to, err)) != ERR_NONE)
        os_file_abort(&file);
    close(fd);
    return rc == ERR_NONE ? os_file_commit(&file, OS_DURABLE, err) : rc;
}

/* Shortens @path to its folder, and returns the new length. */
static size_t cut_last_name(char *path)
{
    char *slash = strrchr(path, '/');

    *(slash != NULL ? slash : path) = '\0';
    return strlen(path);
}

/* The length of the longest beginning of @path that exists. */
static size_t find_existing(const char *path, struct stat *info)
{
    char part[PATH_MAX];

    snprintf(part, sizeof part, "%s", path);
    while (os_stat(part[0] != '\0' ? part : ".", info) != 0 && part[0] != '\0')
        (void)cut_last_name(part);
    return strlen(part);
}

/* An image has several users, and this is its root. So the file, and the folders after the first
 * @existed bytes of its @path, go to the owner of what was there. */
static int give_to_owner(const char *path, size_t existed, const struct stat *owner,
                         struct err *err)
{
    char part[PATH_MAX];

    snprintf(part, sizeof part, "%s", path);
    do {
        if (lchown(part, owner->st_uid, owner->st_gid) != 0)
            return err_errno(err, ERR_IO, errno, "change the owner of %s", part);
    } while (cut_last_name(part) > existed);
    return ERR_NONE;
}

/* A replaced file keeps its permissions, and a new one gets @mode. */
static int write_file(const char *path, const char *staged, mode_t mode, struct err *err)
{
    struct stat old = {0};
    size_t existed = find_existing(path, &old);
    bool exists = existed == strlen(path);
    /* A program may have opened an empty file as its database. */
    bool suits_sqlite = !exists || old.st_size == 0 || database_has_header(path);
    int rc = os_folder_make_parents(path, 0755, true, err);

    if (rc != ERR_NONE)
        return rc;
    if (suits_sqlite && database_has_header(staged))
        rc = database_replace(path, staged, err);
    else
        rc = copy_durably(staged, path, exists ? old.st_mode : mode, err);
    return rc == ERR_NONE && geteuid() == 0 ? give_to_owner(path, existed, &old, err) : rc;
}

static int open_kept_folder(struct job *job, struct err *err)
{
    int rc = os_path_format(job->kept, err, "%s/" FILES_REPLACED "/XXXXXX", job->transfer->home);

    if (rc == ERR_NONE)
        rc = os_folder_make_parents(job->kept, 0700, true, err);
    if (rc == ERR_NONE && mkdtemp(job->kept) == NULL)
        rc = err_errno(err, ERR_IO, errno, "make %s", job->kept);
    if (rc == ERR_NONE)
        fprintf(stderr, "What this replaces is kept in ~%s/ until \"files remove\" deletes it.\n",
                job->kept + strlen(job->transfer->home));
    return rc;
}

/* Copies the file @path, if it exists, to @name in the folder of replaced files. */
static int keep_replaced(struct job *job, const char *path, const char *name, struct err *err)
{
    char copy[PATH_MAX], snapshot[PATH_MAX];
    struct stat info;
    int rc;

    if (os_stat(path, &info) != 0 || !S_ISREG(info.st_mode))
        return ERR_NONE;
    rc = job->kept[0] == '\0' ? open_kept_folder(job, err) : ERR_NONE;
    if (rc == ERR_NONE)
        rc = os_path_format(copy, err, "%s/%s", job->kept, name);
    if (rc == ERR_NONE)
        rc = os_path_format(snapshot, err, "%s/snapshot", job->stage);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(copy, 0700, true, err);
    if (rc == ERR_NONE && database_has_header(path)) {
        (void)unlink(snapshot);
        rc = database_snapshot(path, snapshot, err);
        if (rc == ERR_NONE)
            path = snapshot;
        else if (rc == ERR_CORRUPT) /* that may be why it is replaced, so its bytes are kept */
            rc = ERR_NONE;
    }
    if (rc == ERR_NONE)
        rc = copy_durably(path, copy, info.st_mode, err);
    return rc == ERR_NONE ? rc : err_wrap(err, "cannot keep a copy, so nothing was changed");
}

static int put_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct job *job = context;
    char own[PATH_MAX], staged[PATH_MAX];
    int rc = locate_entry(job, entry, own, staged, err);

    if (rc != ERR_NONE || database_is_log(staged)) /* SQLite reads that with its database */
        return rc;
    if (S_ISDIR(entry->stat.st_mode))
        return job->is_checked ? os_folder_make(own, 0755, 0755, err) : ERR_NONE;
    if (!S_ISREG(entry->stat.st_mode))
        return err_set(err, ERR_INVALID,
                       "%.200s in the archive is a link or a device, so nothing was changed",
                       entry->path);
    if (job->is_checked)
        return write_file(own, staged, entry->stat.st_mode | 0600, err);
    rc = check_target(job, own, err);
    return rc == ERR_NONE ? check_content(own, staged, err) : rc;
}

static int keep_entry(void *context, const struct tree_entry *entry, struct err *err)
{
    char own[PATH_MAX], staged[PATH_MAX];
    int rc = locate_entry(context, entry, own, staged, err);

    if (rc != ERR_NONE || database_is_log(staged))
        return rc;
    return keep_replaced(context, own, entry->path, err);
}

static int put_folder(struct job *job, const char *archive, struct err *err)
{
    const char *const argv[] = {TAR, "-xf", archive, "--no-same-owner", "-C", job->tree, NULL};
    int rc = os_folder_make(job->tree, 0700, 0700, err);

    if (rc == ERR_NONE && child_call(argv, "", UNPACK_TIMEOUT_MS, err) != ERR_NONE)
        return err_wrap(err, "a path that ends with a slash needs a whole tar archive");
    (void)unlink(archive); /* its room may be needed */
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(job->tree, 0, put_entry, job, err);
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(job->tree, 0, keep_entry, job, err);
    if (rc != ERR_NONE)
        return rc;
    job->is_checked = true;
    if (os_folder_walk_path(job->tree, 0, put_entry, job, err) != ERR_NONE)
        return err_wrap(err, "only a part of the files was written");
    return ERR_NONE;
}

/* The file gets its name, @upload, only when it is complete. */
static int receive(struct job *job, char *upload, struct err *err)
{
    const struct app_transfer *transfer = job->transfer;
    int rc, fd = open(transfer->home, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    char link[sizeof "/proc/self/fd/2147483647"];

    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "make a file in %s", transfer->home);
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    rc = copy_stream(transfer->stream, fd, "the input", err);
    if (rc == ERR_NONE && lseek(fd, 0, SEEK_CUR) == 0) /* as when the command before a pipe fails */
        rc = err_set(
            err, ERR_INVALID,
            "the input is empty, so nothing was changed. Add < FILE, in PowerShell inside cmd /c");
    if (rc == ERR_NONE)
        rc = open_stage(job, err);
    if (rc == ERR_NONE)
        rc = os_path_format(upload, err, "%s/upload", job->stage);
    if (rc == ERR_NONE && linkat(AT_FDCWD, link, AT_FDCWD, upload, AT_SYMLINK_FOLLOW) != 0)
        rc = err_errno(err, ERR_IO, errno, "make %s", upload);
    close(fd);
    return rc;
}

/* The app may have made the file while its new content was on the way. */
static int put_file(struct job *job, const char *upload, struct err *err)
{
    const char *path = job->transfer->path, *slash = strrchr(path, '/');
    int rc = check_target(job, path, err);

    if (rc == ERR_NONE)
        rc = check_content(path, upload, err);
    if (rc == ERR_NONE)
        rc = keep_replaced(job, path, slash != NULL ? slash + 1 : path, err);
    return rc == ERR_NONE ? write_file(path, upload, 0644, err) : rc;
}

int app_transfer_put(const struct app_transfer *transfer, struct err *err)
{
    struct job job = {.transfer = transfer, .lock = -1};
    bool is_folder = text_ends_with(transfer->path, "/");
    char upload[PATH_MAX];
    int rc = is_folder ? ERR_NONE : check_target(&job, transfer->path, err);

    if (rc == ERR_NONE)
        rc = receive(&job, upload, err);
    if (rc == ERR_NONE)
        rc = is_folder ? put_folder(&job, upload, err) : put_file(&job, upload, err);
    close_stage(&job);
    return rc;
}

/* ---- remove ---- */

bool app_transfer_is_kept_folder(const char *path)
{
    static const char all[] = "~/" FILES_REPLACED;
    const char *rest;

    if (!text_starts_with(path, all))
        return false;
    rest = path + strlen(all);
    if (*rest == '/')
        rest += 1 + strcspn(rest + 1, "./"); /* a name of mkdtemp has no dot */
    return strcmp(rest, "") == 0 || strcmp(rest, "/") == 0;
}

int app_transfer_remove(const struct app_transfer *transfer, struct err *err)
{
    struct stat info;

    if (os_lstat(transfer->path, &info) != 0 && errno == ENOENT)
        return err_set(err, ERR_NOTFOUND, "the app has no folder ~%.200s",
                       transfer->path + strlen(transfer->home));
    return os_folder_remove(transfer->path, err);
}

/* ---- images ---- */

/* The path of the open @fd below the working directory @root. */
static bool name_below(int fd, const char *root, char path[PATH_MAX])
{
    char link[32], whole[PATH_MAX] = "";
    const char *rest = whole + strlen(root);

    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (readlink(link, whole, sizeof whole - 1) < 0 || !text_starts_with(whole, root))
        return false;
    snprintf(path, PATH_MAX, "%s", *rest == '/' ? rest + 1 : ".");
    return true;
}

int app_transfer_enter_image(const char *root, char path[PATH_MAX], struct err *err)
{
    char top[PATH_MAX], existing[PATH_MAX], resolved[PATH_MAX], rest[PATH_MAX];
    bool is_folder = text_ends_with(path, "/"), is_named;
    int fd, rc = os_path_format(existing, err, "/%s", path);

    if (rc != ERR_NONE)
        return rc;
    if (chdir(root) != 0 || getcwd(top, sizeof top) == NULL)
        return err_errno(err, ERR_IO, errno, "open the files of the image");
    memcpy(rest, existing, sizeof rest);
    while ((fd = os_root_open(AT_FDCWD, existing[0] != '\0' ? existing : "/", O_PATH)) < 0 &&
           errno == ENOENT && existing[0] != '\0')
        (void)cut_last_name(existing);
    is_named = fd >= 0 && name_below(fd, top, resolved);
    if (fd >= 0)
        close(fd);
    if (!is_named)
        return err_errno(err, ERR_IO, errno, "open %.200s", path);
    if (strlen(existing) == strlen(rest))
        return os_path_format(path, err, "%s%s", resolved, is_folder ? "/" : "");
    return os_path_format(path, err, "%s%s", resolved, rest + strlen(existing));
}
