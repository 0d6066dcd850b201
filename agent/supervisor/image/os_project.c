#include "agent/supervisor/image/os_project.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "agent/supervisor/image/distribution.h"
#include "agent/supervisor/image/project.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/id.h"

#define BLOCK_BYTES 65536
#define SQLITE_HEADER "SQLite format 3"
#define UNREADABLE 1 /* in place of a hash: a folder, a socket, or a file that cannot be read */

struct update {
    const struct project *project;
    const char *source;
    const char *origin; /* what the pushed files call the source */
    int pushed;         /* that folder */
    json_t *list;       /* PROJECT_LIST */
    json_t *seen;       /* the paths of the push */
    int64_t began_s;
    bool has_changed;
};

/* ---- one file ---- */

/* Sets @pushed to what the pushed files call the project's @path. */
static int translate_path(const struct update *u, const char *path, char pushed[PATH_MAX],
                          struct err *err)
{
    bool is_top = strcmp(u->source, ".") == 0;

    return os_path_format(pushed, err, "%s%s%s", u->origin, is_top ? "/" : "",
                          is_top ? path : path + strlen(u->source));
}

/* Opens the directory that holds @path below @top, and sets *@name to the rest. */
static int open_parent(int top, const char *path, const char **name)
{
    const char *slash = strrchr(path, '/');
    char parent[PATH_MAX];

    *name = slash != NULL ? slash + 1 : path;
    snprintf(parent, sizeof parent, "/%.*s", (int)(*name - path), path);
    return os_root_open(top, parent, O_RDONLY | O_DIRECTORY);
}

static int make_parent(const struct project *project, int top, const char *path)
{
    const char *slash = strrchr(path, '/');
    char parent[PATH_MAX];

    snprintf(parent, sizeof parent, "/%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    return os_root_make_folder(top, parent, project->owner, project->group);
}

static uint64_t hash_content(int fd, bool *is_database)
{
    static char block[BLOCK_BYTES];
    uint64_t hash = 0;
    ssize_t size;

    while ((size = os_read_all(fd, block, sizeof block)) > 0) {
        *is_database |= hash == 0 && (size_t)size >= sizeof SQLITE_HEADER &&
                        memcmp(block, SQLITE_HEADER, sizeof SQLITE_HEADER) == 0;
        hash = hash64_mix(hash, hash64(block, (size_t)size));
    }
    return size == 0 ? hash : UNREADABLE;
}

static uint64_t hash_entry(int dir, const char *name, bool *is_database)
{
    char target[PATH_MAX];
    uint64_t hash = UNREADABLE;
    struct stat info;
    ssize_t length;
    int fd;

    if (dir < 0 || os_fstatat(dir, name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return PROJECT_ABSENT;
    length = readlinkat(dir, name, target, sizeof target);
    if (length > 0)
        return hash64_mix(hash64(target, (size_t)length), S_IFLNK);
    fd = S_ISREG(info.st_mode) ? openat(dir, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (fd >= 0) {
        hash = hash64_mix(hash_content(fd, is_database), S_IFREG | (info.st_mode & S_IXUSR));
        close(fd);
    }
    return hash;
}

static uint64_t hash_path(int top, const char *path, bool *is_database)
{
    const char *name;
    int dir = open_parent(top, path, &name);
    uint64_t hash = hash_entry(dir, name, is_database);

    if (dir >= 0)
        close(dir);
    return hash;
}

static bool copy_content(int from, int to)
{
    ssize_t size;

    while ((size = sendfile(to, from, NULL, INT32_MAX)) > 0)
        continue;
    return size == 0;
}

/* An entrypoint may have given the folder to its program's user, so a file gets the folder's owner.
 */
static int copy_entry(int from, int to, const char *name, struct err *err)
{
    char target[PATH_MAX] = "";
    struct os_replacement file;
    struct stat info, folder;
    int source, rc;

    if (os_fstat(to, &folder) != 0 || os_fstatat(from, name, &info, AT_SYMLINK_NOFOLLOW) != 0)
        return err_errno(err, ERR_IO, errno, "inspect it");
    if (readlinkat(from, name, target, sizeof target - 1) > 0) {
        (void)unlinkat(to, name, 0);
        return symlinkat(target, to, name) == 0 ? ERR_NONE
                                                : err_errno(err, ERR_IO, errno, "create it");
    }
    source = openat(from, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (source < 0)
        return err_errno(err, ERR_IO, errno, "open it");
    rc = os_file_begin(&file, to, name, (info.st_mode & S_IXUSR) != 0 ? 0755 : 0644, err);
    if (rc == ERR_NONE && copy_content(source, file.fd) &&
        fchown(file.fd, folder.st_uid, folder.st_gid) == 0) {
        rc = os_file_commit(&file, OS_VOLATILE, err);
    } else if (rc == ERR_NONE) {
        rc = err_errno(err, ERR_IO, errno, "write it");
        os_file_abort(&file);
    }
    close(source);
    return rc;
}

static int replace_file(const struct update *u, const char *path, const char *pushed,
                        bool is_pushed, struct err *err)
{
    const char *name;
    int from = open_parent(u->pushed, pushed, &name), rc = ERR_NONE;
    int to = is_pushed ? make_parent(u->project, u->project->folder, path)
                       : open_parent(u->project->folder, path, &name);

    if (is_pushed)
        rc = copy_entry(from, to, name, err);
    else if (unlinkat(to, name, 0) != 0)
        rc = err_errno(err, ERR_IO, errno, "remove it");
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return rc;
}

static int set_aside(const struct update *u, const char *path, struct err *err)
{
    char aside[PATH_MAX];
    const char *name;
    int from = open_parent(u->project->folder, path, &name), to = -1;
    int rc = os_path_format(aside, err, PROJECT_REPLACED "/%" PRId64 "/%s", u->began_s, path);

    /* The empty folder that a mount has made while no push had the file is not worth keeping. */
    if (rc == ERR_NONE && unlinkat(from, name, AT_REMOVEDIR) != 0) {
        to = make_parent(u->project, u->project->data, aside);
        if (renameat2(from, name, to, name, RENAME_NOREPLACE) == 0)
            printf("covey: the push has replaced %s, which the app had changed. The app's version "
                   "is in ~/%s\n",
                   path, aside);
        else
            rc = err_errno(err, ERR_IO, errno, "set it aside");
    }
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return rc;
}

static int update_file(struct update *u, const char *path, struct err *err)
{
    struct project_file file = {.before = strtoull(distribution_text(u->list, path), NULL, 16)};
    enum project_action action;
    char pushed[PATH_MAX];
    int rc = translate_path(u, path, pushed, err);

    if (rc != ERR_NONE)
        return rc;
    file.pushed = hash_path(u->pushed, pushed, &(bool){false});
    if (file.pushed == UNREADABLE) /* it has become a folder */
        file.pushed = PROJECT_ABSENT;
    if (file.pushed == file.before)
        return ERR_NONE;
    file.present = hash_path(u->project->folder, path, &file.is_database);
    action = project_choose_action(&file);
    if (action == PROJECT_SET_ASIDE)
        rc = set_aside(u, path, err);
    if (rc == ERR_NONE && action != PROJECT_KEEP)
        rc = replace_file(u, path, pushed, file.pushed != PROJECT_ABSENT, err);
    if (rc == ERR_NONE && file.is_database && file.pushed != PROJECT_ABSENT &&
        file.pushed != file.present)
        printf("covey: %s is a database of the app, and so the pushed one is not used\n", path);
    if (rc != ERR_NONE)
        return err_wrap(err, "bring the pushed file %.200s", path);
    u->has_changed = true;
    if (file.pushed == PROJECT_ABSENT)
        (void)json_object_del(u->list, path);
    else if (json_object_set_new(u->list, path, json_sprintf("%" PRIx64, file.pushed)) != 0)
        return err_set(err, ERR_INVALID, "the name of a pushed file is not UTF-8");
    return ERR_NONE;
}

/* ---- a source ---- */

static bool is_in_source(const struct update *u, const char *path)
{
    size_t length = strlen(u->source);

    return strcmp(u->source, ".") == 0 ||
           (strncmp(path, u->source, length) == 0 && strcspn(path + length, "/") == 0);
}

static int note_pushed(void *context, const struct tree_entry *entry, struct err *err)
{
    struct update *u = context;
    bool is_top = strcmp(u->source, ".") == 0;
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s%s%s", is_top ? "" : u->source, is_top ? "" : "/",
                            entry->path);

    if (rc == ERR_NONE && !S_ISDIR(entry->stat.st_mode) &&
        json_object_set_new_nocheck(u->seen, path, json_true()) != 0)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

static int list_pushed(struct update *u, struct err *err)
{
    int top = os_root_open(u->pushed, u->origin, O_RDONLY | O_DIRECTORY | O_NOFOLLOW), rc;

    if (top < 0 && errno == ENOENT)
        return err_set(err, ERR_NOTFOUND, "the pushed files lack %s", u->origin);
    if (top < 0)
        return json_object_set_new(u->seen, u->source, json_true()) == 0
                   ? ERR_NONE
                   : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = os_folder_walk(top, 0, note_pushed, u, err);
    close(top);
    return rc;
}

/* Removals come first, because a file may have become a folder. A file that a program has deleted
 * stays deleted, but the source itself must exist to be mounted. */
static int update_files(struct update *u, struct err *err)
{
    bool is_new = strcmp(u->source, ".") != 0 &&
                  hash_path(u->project->folder, u->source, &(bool){false}) == PROJECT_ABSENT;
    json_t *before = json_copy(u->list), *unused;
    const char *path;
    int rc = ERR_NONE;

    json_object_foreach(before, path, unused)
    {
        if (is_in_source(u, path) && is_new)
            (void)json_object_del(u->list, path);
        else if (rc == ERR_NONE && is_in_source(u, path) && json_object_get(u->seen, path) == NULL)
            rc = update_file(u, path, err);
    }
    json_object_foreach(u->seen, path, unused)
    {
        if (rc == ERR_NONE)
            rc = update_file(u, path, err);
    }
    json_decref(before);
    return rc;
}

/* Without the list, no file counts as pushed, and so none is lost. */
static json_t *read_list(int data)
{
    int fd = openat(data, PROJECT_LIST, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    FILE *file = fd >= 0 ? fdopen(fd, "r") : NULL;
    json_t *list = file != NULL ? json_loadf(file, 0, NULL) : NULL;

    if (file != NULL)
        fclose(file);
    if (json_is_object(list))
        return list;
    json_decref(list);
    return json_object();
}

/* The files are on the card before the list says so. */
static int write_list(const struct update *u, struct err *err)
{
    char *text = json_dumps(u->list, JSON_COMPACT | JSON_SORT_KEYS);
    int rc;

    if (text == NULL)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    else if (syncfs(u->project->folder) != 0)
        rc = err_errno(err, ERR_IO, errno, "store the pushed files");
    else
        rc = os_file_replace(u->project->data, PROJECT_LIST, text, strlen(text), 0644, OS_DURABLE,
                             err);
    free(text);
    return rc;
}

int project_update(const struct project *project, const char *source, const char *origin,
                   struct err *err)
{
    struct update u = {project, source, origin != NULL ? origin : source,
                       .pushed = open(project->pushed, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    int rc;

    if (u.pushed < 0)
        return err_errno(err, ERR_IO, errno, "open the pushed files");
    u.list = read_list(project->data);
    u.seen = json_object();
    u.began_s = os_clock_wall_ms() / 1000;
    rc = list_pushed(&u, err);
    if (rc == ERR_NONE)
        rc = update_files(&u, err);
    if (rc == ERR_NONE && u.has_changed)
        rc = write_list(&u, err);
    fflush(stdout);
    json_decref(u.list);
    json_decref(u.seen);
    close(u.pushed);
    return rc;
}
