#include "agent/cluster/persist/os_next_keys.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

struct paths {
    char folder[PATH_MAX];
    char last[PATH_MAX]; /* the file whose presence says that the set is complete */
};

static int format_paths(const char *state_dir, struct paths *paths, struct err *err)
{
    int rc = os_path_format(paths->folder, err, "%s/next-keys", state_dir);

    return rc == ERR_NONE ? os_path_format(paths->last, err, "%s/cluster.pub", paths->folder) : rc;
}

int next_keys_open(const char *state_dir, struct next_keys *next, struct err *err)
{
    struct paths paths;
    int rc = format_paths(state_dir, &paths, err);

    *next = (struct next_keys){0};
    if (rc == ERR_NONE && unlink(paths.last) == 0)
        rc = os_file_sync_parent(AT_FDCWD, paths.last, err);
    if (rc == ERR_NONE)
        rc = os_folder_remove(paths.folder, err);
    if (rc == ERR_NONE)
        rc = os_folder_make_parents(paths.last, 0700, true, err);
    if (rc == ERR_NONE)
        rc = keystore_open(paths.folder, &next->keys, err);
    return rc == ERR_NONE ? kept_open(paths.folder, &next->kept, err) : rc;
}

void next_keys_close(struct next_keys *next)
{
    keystore_close(next->keys);
    kept_close(next->kept);
}

static int move_into(const char *state_dir, const char *from, struct err *err)
{
    char to[PATH_MAX];
    int rc = os_path_format(to, err, "%s%s", state_dir, strrchr(from, '/'));

    if (rc == ERR_NONE && rename(from, to) != 0)
        return err_errno(err, ERR_IO, errno, "install the new key file %.300s", from);
    return rc;
}

static int move_all(const char *state_dir, const struct paths *paths, struct err *err)
{
    glob_t found;
    int rc = os_folder_glob(paths->folder, "*", 0, &found, err);

    for (size_t i = 0; rc == ERR_NONE && i < found.gl_pathc; i++)
        if (!text_ends_with(found.gl_pathv[i], strrchr(paths->last, '/')))
            rc = move_into(state_dir, found.gl_pathv[i], err);
    globfree(&found);
    if (rc == ERR_NONE)
        rc = os_file_sync_parent(AT_FDCWD, paths->folder, err);
    if (rc == ERR_NONE)
        rc = move_into(state_dir, paths->last, err);
    return rc == ERR_NONE ? os_file_sync_parent(AT_FDCWD, paths->folder, err) : rc;
}

int next_keys_install(const char *state_dir, struct err *err)
{
    struct paths paths;
    int rc = format_paths(state_dir, &paths, err);

    if (rc != ERR_NONE || access(paths.folder, F_OK) != 0)
        return rc;
    if (access(paths.last, F_OK) == 0)
        rc = move_all(state_dir, &paths, err);
    else if (errno != ENOENT)
        rc = err_errno(err, ERR_IO, errno, "read %.300s", paths.last);
    if (rc == ERR_NONE)
        (void)os_folder_remove(paths.folder, NULL); /* the next start tries again */
    return rc;
}
