#include "agent/sys/os_data_root.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_folder.h"

#define INSTANCES "/instances"

/* A link that cannot be read may exist, so the card's own folder must not stand in for it. */
static bool find_link(const char *state_dir, const char *name, char link[PATH_MAX])
{
    char workload[NAME_MAX];
    struct stat info;

    if (text_starts_with(name, DATA_NEXT_PREFIX))
        return os_path_format(link, NULL, "%s/" DATA_NEXT_LINK, state_dir) == ERR_NONE;
    return data_find_workload(name, workload, sizeof workload) &&
           os_path_format(link, NULL, "%s/" DATA_ROOT_LINKS "/%s", state_dir, workload) ==
               ERR_NONE &&
           (os_lstat(link, &info) == 0 || errno == EIO);
}

bool os_data_is_on_disk(const char *state_dir, const char *name)
{
    char link[PATH_MAX];

    return find_link(state_dir, name, link);
}

int os_data_root(char root[PATH_MAX], struct err *err, const char *state_dir, const char *name)
{
    return find_link(state_dir, name, root) ? ERR_NONE : os_path_format(root, err, "%s", state_dir);
}

static const char *find_name(const char *relative)
{
    const char *area = text_starts_with(relative, "data/") ? relative + strlen("data/") : relative;
    const char *slash = strchr(area, '/');

    return slash != NULL ? slash + 1 : "";
}

int os_data_path(char path[PATH_MAX], struct err *err, const char *state_dir, const char *format,
                 ...)
{
    char relative[PATH_MAX], root[PATH_MAX];
    va_list arguments;
    int rc;

    va_start(arguments, format);
    vsnprintf(relative, sizeof relative, format,
              arguments); /* if it is cut, the path is too long */
    va_end(arguments);
    rc = os_data_root(root, err, state_dir, find_name(relative));
    return rc == ERR_NONE ? os_path_format(path, err, "%s/%s", root, relative) : rc;
}

int os_data_check(const char *state_dir, const char *name, struct err *err)
{
    char link[PATH_MAX];

    if (find_link(state_dir, name, link) && access(link, F_OK) != 0)
        return err_set(err, ERR_IO, "the disk for %.100s does not work: see agentctl disk", name);
    return ERR_NONE;
}

int os_data_glob(const char *state_dir, const char *pattern, int flags, glob_t *found,
                 struct err *err)
{
    char both[PATH_MAX];
    size_t kept = 0;
    int rc = os_path_format(both, err, "{," DATA_ROOT_LINKS "/*/}%s", pattern);

    *found = (glob_t){0};
    if (rc == ERR_NONE)
        rc = os_folder_glob(state_dir, both, flags | GLOB_BRACE, found, err);
    for (size_t i = 0; i < found->gl_pathc; i++) {
        char *path = found->gl_pathv[i];
        const char *relative = os_data_relative(state_dir, path);
        bool is_on_card = relative == path + strlen(state_dir) + 1;

        /* For a workload on a disk, the card has only a mount point, or the start of a way back. */
        if (is_on_card && os_data_is_on_disk(state_dir, find_name(relative)))
            free(path);
        else
            found->gl_pathv[kept++] = path;
    }
    found->gl_pathc = kept;
    return rc;
}

/* Sets @root to what stands before "/instances/NAME" in @path, and returns NAME; or NULL. */
static const char *split_folder(const char *path, char root[PATH_MAX])
{
    const char *slash = strrchr(path, '/');

    snprintf(root, PATH_MAX, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
    if (!text_ends_with(root, INSTANCES))
        return NULL;
    root[strlen(root) - strlen(INSTANCES)] = '\0';
    return slash + 1;
}

int os_data_find_folder(const char *home, char folder[PATH_MAX], struct err *err)
{
    char state_dir[PATH_MAX];
    const char *name = split_folder(home, state_dir);

    return name != NULL ? os_data_path(folder, err, state_dir, "instances/%s", name)
                        : os_path_format(folder, err, "%s", home);
}

int os_data_find_home(const char *folder, char home[PATH_MAX], struct err *err)
{
    char root[PATH_MAX], workload[NAME_MAX], link[sizeof "/" DATA_ROOT_LINKS "/" + NAME_MAX];
    const char *name = split_folder(folder, root);

    if (name == NULL || !data_find_workload(name, workload, sizeof workload))
        return os_path_format(home, err, "%s", folder);
    snprintf(link, sizeof link, "/" DATA_ROOT_LINKS "/%s", workload);
    if (text_ends_with(root, link))
        root[strlen(root) - strlen(link)] = '\0';
    return os_path_format(home, err, "%s" INSTANCES "/%s", root, name);
}

const char *os_data_relative(const char *state_dir, const char *path)
{
    const char *rest = path + strlen(state_dir) + 1;

    return text_starts_with(rest, DATA_ROOT_LINKS "/")
               ? strchr(rest + strlen(DATA_ROOT_LINKS "/"), '/') + 1
               : rest;
}
