#include "agent/core/revision/changes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"

bool app_names_contain(const struct app_names *set, const char *name)
{
    for (size_t i = 0; i < set->count; i++)
        if (strcmp(set->names[i], name) == 0)
            return true;
    return false;
}

void app_names_add(struct app_names *set, const char *name)
{
    void *grown;

    if (app_names_contain(set, name))
        return;
    grown = realloc(set->names, (set->count + 1) * sizeof *set->names);
    if (grown == NULL) {
        set->no_memory = true;
        return;
    }
    set->names = grown;
    snprintf(set->names[set->count++], sizeof *set->names, "%s", name);
}

void app_names_free(struct app_names *set)
{
    free(set->names);
    *set = (struct app_names){0};
}

static bool is_in_folder(const char *path, const char *folder)
{
    return text_starts_with(path, folder) && path[strlen(folder)] == '/';
}

/* Whether @app has objects of Covey, and none for k3s. */
static bool is_native(const struct desired *head, const char *app)
{
    char owner[NODE_NAME_MAX + 1];
    bool found = false;

    for (size_t i = 0; i < head->foreign_count; i++)
        if (desired_app_of_path(head->foreign[i].file, owner) && strcmp(owner, app) == 0)
            return false;
    for (size_t i = 0; i < head->workload_count; i++)
        found = found || strcmp(head->workloads[i].app, app) == 0;
    for (size_t i = 0; i < head->route_count; i++)
        found = found || strcmp(head->routes[i].app, app) == 0;
    return found;
}

/* Adds the apps that build a folder with the file @path. False: none does. */
static bool add_builders(struct app_names *set, const struct desired *head, const char *path)
{
    bool found = false;

    for (size_t i = 0; i < head->folder_count; i++) {
        const struct desired_folder *folder = &head->folders[i];

        if (folder->source != NULL && is_in_folder(path, folder->source)) {
            app_names_add(set, folder->app);
            found = true;
        }
    }
    return found;
}

void changes_add_path(struct app_names *set, const struct desired *head, const char *path)
{
    char app[NODE_NAME_MAX + 1];
    bool is_source = add_builders(set, head, path);
    bool has_k3s = head->foreign_count > 0 || head->for_flux;
    /* A kustomization can read any file of the repository. */
    bool k3s_may_read = has_k3s && !is_source && !text_ends_with(path, ".md");

    if (strcmp(path, PART_CLUSTER) == 0) {
        app_names_add(set, PART_CLUSTER);
    } else if (desired_app_of_path(path, app)) {
        app_names_add(set, app);
        if (k3s_may_read && !is_native(head, app))
            app_names_add(set, PART_K3S);
    } else if (k3s_may_read || (!is_source && desired_wants(path))) {
        app_names_add(set, PART_K3S);
    }
}

void changes_add_all(struct app_names *set, const struct desired *head)
{
    app_names_add(set, PART_CLUSTER);
    app_names_add(set, PART_K3S);
    for (size_t i = 0; i < head->folder_count; i++)
        app_names_add(set, head->folders[i].app);
}

void changes_add_merge(struct app_names *set, const struct merge_side sides[2])
{
    for (size_t i = 0; i < 2; i++)
        for (size_t k = 0; k < sides[i].different.count; k++) {
            const char *app = sides[i].different.names[k];
            bool overrides_side = app_names_contain(&sides[i].changed, app);
            bool differs_from_both = app_names_contain(&sides[1 - i].different, app);

            if (overrides_side || differs_from_both)
                app_names_add(set, app);
        }
}

struct changes *changes_create(size_t room)
{
    return calloc(1, sizeof(struct changes) + room * sizeof(struct change));
}

void changes_free(struct changes *changes)
{
    for (size_t i = 0; changes != NULL && i < changes->count; i++) {
        app_names_free(&changes->items[i].apps);
        app_names_free(&changes->items[i].failed);
        app_names_free(&changes->items[i].later);
    }
    free(changes);
}

size_t recipe_size(size_t count)
{
    return sizeof(struct recipe) + count * sizeof(struct app_source);
}

const char *recipe_find_source(const struct recipe *recipe, const char *path)
{
    char app[NODE_NAME_MAX + 1];
    const char *owner = app;

    if (!desired_app_of_path(path, app))
        owner = strcmp(path, PART_CLUSTER) == 0 ? PART_CLUSTER : PART_K3S;
    for (size_t i = 0; i < recipe->count; i++)
        if (strcmp(recipe->sources[i].app, owner) == 0)
            return recipe->sources[i].commit;
    return recipe->head;
}
