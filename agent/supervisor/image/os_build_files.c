#include "agent/supervisor/image/os_build_files.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/supervisor/image/dockerfile/patterns.h"
#include "agent/sys/namespaces/os_root.h"
#include "agent/sys/os_child.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define TOOL_MS (600 * 1000)
#define CAPABILITIES "security.capability"
#define CAPABILITIES_MAX 64 /* bytes */

/* ---- finding ---- */

static int is_real_entry(const struct dirent *entry)
{
    return strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0;
}

/* Appends the entries of @folder that match @name, which has no slash. */
static int find_in_folder(int root, const char *folder, const char *name, json_t *paths,
                          struct err *err)
{
    int dir = os_root_open(root, folder, O_RDONLY | O_DIRECTORY), rc = ERR_NONE;
    struct dirent **entries = NULL;
    int count = dir >= 0 ? scandirat(dir, ".", &entries, is_real_entry, alphasort) : 0;

    if (count < 0)
        rc = err_errno(err, ERR_IO, errno, "list %.200s", folder);
    for (int i = 0; i < count; i++) {
        char path[PATH_MAX];

        if (rc == ERR_NONE && fnmatch(name, entries[i]->d_name, 0) == 0 &&
            (rc = os_path_format(path, err, "%s/%s", folder, entries[i]->d_name)) == ERR_NONE &&
            json_array_append_new(paths, json_string_nocheck(path)) != 0)
            rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        free(entries[i]);
    }
    free((void *)entries);
    if (dir >= 0)
        close(dir);
    return rc;
}

int build_files_find(int root, const char *pattern, json_t *paths, struct err *err)
{
    json_t *found = json_pack("[s]", ".");
    struct text clean = {0};
    char *rest = NULL;
    int rc = ERR_NONE;

    text_put(&clean, "/");
    patterns_clean_path(pattern, &clean);
    for (char *name = clean.failed ? NULL : strtok_r(clean.data, "/", &rest);
         name != NULL && rc == ERR_NONE; name = strtok_r(NULL, "/", &rest)) {
        json_t *folders = found;

        found = json_array();
        for (size_t i = 0; i < json_array_size(folders) && rc == ERR_NONE; i++)
            rc = find_in_folder(root, json_string_value(json_array_get(folders, i)), name, found,
                                err);
        json_decref(folders);
    }
    if (rc == ERR_NONE && (clean.failed || json_array_extend(paths, found) != 0))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    json_decref(found);
    text_free(&clean);
    return rc;
}

/* ---- copying ---- */

struct copying {
    const struct file_choice *choice;
    int from, to;
};

/* A change of the owner drops the set-id bits, so it comes first. */
static bool copy_attributes(int to, const char *path, const struct stat *info)
{
    const struct timespec times[] = {info->st_mtim, info->st_mtim};

    return fchownat(to, path, info->st_uid, info->st_gid, AT_SYMLINK_NOFOLLOW) == 0 &&
           (S_ISLNK(info->st_mode) || fchmodat(to, path, info->st_mode & ALLPERMS, 0) == 0) &&
           utimensat(to, path, times, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool copy_file(int source, int to, const char *path, const struct stat *info)
{
    int target = openat(to, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    char capabilities[CAPABILITIES_MAX];
    ssize_t size = -1;
    bool is_copied;

    while (target >= 0 && (size = sendfile(target, source, NULL, INT32_MAX)) > 0)
        continue;
    is_copied = size == 0 && copy_attributes(to, path, info);
    size = is_copied ? fgetxattr(source, CAPABILITIES, capabilities, sizeof capabilities) : -1;
    if (size > 0)
        is_copied = fsetxattr(target, CAPABILITIES, capabilities, (size_t)size, 0) == 0;
    if (target >= 0)
        close(target);
    return is_copied;
}

static bool copy_entry(const struct tree_entry *entry, int to)
{
    char target[PATH_MAX] = "";
    bool is_copied;
    int source;

    if (S_ISDIR(entry->stat.st_mode))
        return mkdirat(to, entry->path, 0700) == 0 &&
               copy_attributes(to, entry->path, &entry->stat);
    if (S_ISLNK(entry->stat.st_mode))
        return readlinkat(entry->dir, entry->name, target, sizeof target - 1) > 0 &&
               symlinkat(target, to, entry->path) == 0 &&
               copy_attributes(to, entry->path, &entry->stat);
    if (!S_ISREG(entry->stat.st_mode)) /* a FIFO or a socket */
        return mknodat(to, entry->path, entry->stat.st_mode, 0) == 0;
    source = openat(entry->dir, entry->name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    is_copied = source >= 0 && copy_file(source, to, entry->path, &entry->stat);
    if (source >= 0)
        close(source);
    return is_copied;
}

/* A folder that is not chosen itself is made for the first chosen entry in it. */
static bool copy_parents(const struct copying *c, const char *path)
{
    for (const char *slash = path; (slash = strchr(slash + 1, '/')) != NULL;) {
        char parent[PATH_MAX];
        struct tree_entry entry = {.path = parent};

        snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
        if (faccessat(c->to, parent, F_OK, 0) != 0 &&
            (os_fstatat(c->from, parent, &entry.stat, AT_SYMLINK_NOFOLLOW) != 0 ||
             !copy_entry(&entry, c->to)))
            return false;
    }
    return true;
}

static int copy_if_chosen(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct copying *c = context;
    const struct text *included = c->choice->included;

    if (included != NULL && !patterns_match(included, entry->path))
        return patterns_may_match_inside(included, entry->path) ? ERR_NONE : WALK_SKIP;
    if (patterns_match(c->choice->excluded, entry->path))
        return ERR_NONE; /* an exception may follow */
    if (!copy_parents(c, entry->path) || !copy_entry(entry, c->to))
        return err_errno(err, ERR_IO, errno, "copy %.200s", entry->path);
    return ERR_NONE;
}

int build_files_copy(int root, const char *path, const struct file_choice *choice, const char *to,
                     struct err *err)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    struct copying c = {choice, .to = open(to, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    struct stat info;
    int rc = ERR_NONE;

    c.from = c.to >= 0 ? os_root_open(root, path, O_RDONLY | O_NONBLOCK) : -1;
    if (c.from < 0 || os_fstat(c.from, &info) != 0)
        rc = err_errno(err, ERR_IO, errno, "open %.200s", path);
    else if (S_ISDIR(info.st_mode))
        rc = os_folder_walk(c.from, 0, copy_if_chosen, &c, err);
    else if (!patterns_match(choice->excluded, name) && !copy_file(c.from, c.to, name, &info))
        rc = err_errno(err, ERR_IO, errno, "copy %.200s", path);
    if (c.from >= 0)
        close(c.from);
    if (c.to >= 0)
        close(c.to);
    return rc;
}

/* ---- removing ---- */

struct removal {
    const struct text *patterns;
    json_t *folders; /* that match, each before those inside it */
};

static int remove_if_matched(void *context, const struct tree_entry *entry, struct err *err)
{
    const struct removal *removal = context;

    if (!patterns_match(removal->patterns, entry->path))
        return ERR_NONE;
    if (!S_ISDIR(entry->stat.st_mode))
        return unlinkat(entry->dir, entry->name, 0) == 0
                   ? ERR_NONE
                   : err_errno(err, ERR_IO, errno, "remove %.200s", entry->path);
    if (json_array_append_new(removal->folders, json_string_nocheck(entry->path)) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int build_files_remove(int root, const struct text *patterns, struct err *err)
{
    struct removal removal = {patterns, json_array()};
    int rc = os_folder_walk(root, 0, remove_if_matched, &removal, err);

    for (size_t i = json_array_size(removal.folders); rc == ERR_NONE && i-- > 0;) {
        const char *path = json_string_value(json_array_get(removal.folders, i));

        if (unlinkat(root, path, AT_REMOVEDIR) != 0 && errno != ENOTEMPTY) /* by an exception */
            rc = err_errno(err, ERR_IO, errno, "remove %.200s", path);
    }
    json_decref(removal.folders);
    return rc;
}

/* ---- by other programs ---- */

int build_files_change_mode(const char *folder, const char *letters, struct err *err)
{
    const char *const argv[] = {"chmod", "--recursive", "--", letters, folder, NULL};
    mode_t mask = umask(0); /* for Docker, "+w" is "a+w" */
    int rc = child_call(argv, "", TOOL_MS, err);

    umask(mask);
    return rc;
}

int build_files_hash(const char *path, char digits[STORE_ID_TEXT], struct err *err)
{
    const char *const argv[] = {"sha256sum", "--zero", "--", path, NULL};
    const struct child_spec spec = {
        .argv = argv, .output_max = (size_t)2 * PATH_MAX, .timeout_ms = TOOL_MS};
    struct child_result result;
    int rc = child_run(&spec, &result, err);

    if (rc != ERR_NONE)
        return rc;
    if (result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "sha256sum");
    snprintf(digits, STORE_ID_TEXT, "%s", result.output);
    child_result_free(&result);
    return rc;
}
