#include "agent/supervisor/process/os_neighbours.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "agent/supervisor/process/os_users.h"
#include "agent/sys/os_file.h"
#include "proto/base/text.h"

static int append_path(struct os_neighbours *neighbours, const char **list, const char *path,
                       struct err *err)
{
    char *copy = strdup(path);

    assert(neighbours->count < SHIM_HIDDEN_MAX + SHIM_PATHS_MAX);
    if (copy == NULL)
        return err_set(err, ERR_NOMEM, "prepare the sandbox: %s", err_text(ERR_NOMEM));
    neighbours->paths[neighbours->count++] = copy;
    list[text_list_count(list)] = copy;
    return ERR_NONE;
}

/* The folder is made now, because one that appeared after the start would not be covered. */
static int hide_folder(struct os_neighbours *neighbours, const char *state_dir, const char *name,
                       mode_t mode, struct shim_spec *spec, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/%s", state_dir, name);

    if (rc != ERR_NONE)
        return rc;
    if (mkdir(path, mode) != 0 && errno != EEXIST)
        return err_errno(err, ERR_IO, errno, "create the folder %s", path);
    return append_path(neighbours, spec->sandbox.hidden, path, err);
}

int os_neighbours_hide(struct os_neighbours *neighbours, const char *state_dir, bool shares_data,
                       struct shim_spec *spec, struct err *err)
{
    int rc;

    if (!spec->switch_user || spec->uid == 0)
        return ERR_NONE;
    spec->sandbox.hide_processes = true;
    rc = hide_folder(neighbours, state_dir, "builds", 0755, spec, err);
    if (rc == ERR_NONE && !shares_data && spec->uid >= OS_USERS_FIRST)
        rc = hide_folder(neighbours, state_dir, "instances", 0711, spec, err);
    return rc;
}

int os_neighbours_show(struct os_neighbours *neighbours, const char *path, struct shim_spec *spec,
                       struct err *err)
{
    const char **readable = spec->sandbox.readable;

    if (text_list_has(readable, path))
        return ERR_NONE;
    if (text_list_count(readable) == SHIM_PATHS_MAX)
        return err_set(err, ERR_LIMIT, "it uses more than %d builds and downloads", SHIM_PATHS_MAX);
    return append_path(neighbours, readable, path, err);
}

int os_neighbours_show_result(struct os_neighbours *neighbours, const char *state_dir,
                              const char *id, struct shim_spec *spec, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s/builds/results/%s", state_dir, id);

    return rc == ERR_NONE ? os_neighbours_show(neighbours, path, spec, err) : rc;
}

int os_neighbours_show_program(struct os_neighbours *neighbours, const char *program,
                               struct shim_spec *spec, struct err *err)
{
    char folder[PATH_MAX];
    int rc;

    if (strstr(program, "/tmp/") == NULL)
        return ERR_NONE;
    rc = os_path_format(folder, err, "%.*s", (int)(strrchr(program, '/') - program), program);
    return rc == ERR_NONE ? os_neighbours_show(neighbours, folder, spec, err) : rc;
}

void os_neighbours_free(struct os_neighbours *neighbours)
{
    while (neighbours->count > 0)
        free(neighbours->paths[--neighbours->count]);
}
