#include "agent/deploy/builds/helper/os_unused_layers.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/builds/helper/os_results.h"
#include "agent/supervisor/image/interface.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define AMPLE_PART 4 /* a card with this part of it free has room for unused layers */

struct sweep {
    const char *state_dir;
    char folder[PATH_MAX];
    struct text used; /* each name between two line ends */
    bool keeps_recent;
};

/* A result without a record counts too, because a program may still run from it. */
static int list_used(void *context, const struct tree_entry *result, struct err *err)
{
    struct sweep *sweep = context;
    struct text names = {0};
    char path[PATH_MAX];
    int rc = results_folder(sweep->state_dir, result->name, path)
                 ? os_stack_read_names(path, &names, err)
                 : err_set(err, ERR_LIMIT, "state_dir is too long");

    if (names.size > 0)
        text_put(&sweep->used, "\n%s", names.data);
    text_free(&names);
    if (sweep->used.failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

static bool is_kept(const struct sweep *sweep, const struct tree_entry *layer)
{
    char line[NAME_MAX + sizeof "\n\n"];

    snprintf(line, sizeof line, "\n%s\n", layer->name);
    if (sweep->used.size > 0 && strstr(sweep->used.data, line) != NULL)
        return true;
    return sweep->keeps_recent &&
           os_clock_wall_ms() / 1000 - layer->stat.st_mtime < UNUSED_LAYERS_KEPT_S;
}

/* Pruning can be cancelled at any moment, so a layer loses its name before its files. */
static int visit_layer(void *context, const struct tree_entry *layer, struct err *err)
{
    const struct sweep *sweep = context;
    bool is_whole = layer->name[0] != '.';
    char path[PATH_MAX];
    int rc;

    if (is_whole && is_kept(sweep, layer))
        return WALK_SKIP;
    rc = os_path_format(path, err, "%s/%s%s", sweep->folder, is_whole ? ".unused-" : "",
                        layer->name);
    if (rc == ERR_NONE)
        rc = os_folder_remove(path, err);
    if (rc == ERR_NONE && is_whole)
        rc = renameat(layer->dir, layer->name, AT_FDCWD, path) == 0
                 ? os_folder_remove(path, err)
                 : err_errno(err, ERR_IO, errno, "remove the layer %.12s", layer->name);
    return rc == ERR_NONE ? WALK_SKIP : rc;
}

int unused_layers_remove(const char *state_dir, struct err *err)
{
    struct sweep sweep = {.state_dir = state_dir};
    char results[PATH_MAX];
    uint64_t size, usable;
    int rc = os_folder_space(state_dir, &size, &usable, err);

    if (rc != ERR_NONE)
        return rc;
    if (!results_path(state_dir, RESULTS_SHARED, NULL, sweep.folder) ||
        !results_folder(state_dir, NULL, results))
        return err_set(err, ERR_LIMIT, "state_dir is too long");
    if (access(sweep.folder, F_OK) != 0) /* this Pi has never had an image */
        return ERR_NONE;
    sweep.keeps_recent = usable >= size / AMPLE_PART || usable >= IMAGE_BYTES_MAX;
    rc = os_folder_walk_path(results, 0, list_used, &sweep, err);
    if (rc == ERR_NONE)
        rc = os_folder_walk_path(sweep.folder, 0, visit_layer, &sweep, err);
    text_free(&sweep.used);
    return rc;
}
