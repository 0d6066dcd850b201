/* A *place* is a path in the app's data folder, such as volumes/db. A volume or a folder of the
 * Compose file has its usual one, unless the setting source.data names another: NAME=PLACE,... So
 * data is taken along without being moved, and each release and each restore point still fits. */
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "agent/supervisor/overlay/spec.h"
#include "tools/agentctl/generate/compose/inside.h"

static const enum container_mount_type types[] = {CONTAINER_MOUNT_VOLUME, CONTAINER_MOUNT_PROJECT,
                                                  CONTAINER_MOUNT_LAYER};

bool places_split(struct compose *c, const char *place, struct kind_mount *mount)
{
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        const char *folder = container_mount_folder(types[i]), *source = path_below(place, folder);
        const char *slash = source != NULL ? strchr(source, '/') : NULL;

        if (types[i] == CONTAINER_MOUNT_PROJECT && strcmp(place, folder) == 0)
            source = ".";
        if (source == NULL)
            continue;
        mount->type = types[i];
        mount->source = source;
        if (types[i] == CONTAINER_MOUNT_VOLUME && slash != NULL) {
            mount->source = compose_format(c, "%.*s", (int)(slash - source), source);
            mount->subpath = slash + 1;
        }
        return format_mount_source.check(source);
    }
    return false;
}

const char *places_join(struct compose *c, const char *place, const char *below)
{
    bool is_same = below == NULL || below[0] == '\0' || strcmp(below, ".") == 0;

    return is_same ? place : compose_format(c, "%s/%s", place, below);
}

const char *places_of_layer(struct compose *c, const char *service, const char *path)
{
    return places_join(c, compose_format(c, CONTAINER_LAYERS "/%s/" OVERLAY_MAIN, service),
                       path + 1);
}

const char *places_of_deployed(struct compose *c, const struct tree_node *mount)
{
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (strcmp(tree_text(mount, "type"), container_mount_types[types[i]]) == 0)
            return places_join(
                c, places_join(c, container_mount_folder(types[i]), tree_text(mount, "source")),
                tree_text(mount, "subpath"));
    return NULL;
}

bool places_contains(const char *outer, const char *place)
{
    return strcmp(outer, place) == 0 || path_below(place, outer) != NULL;
}

struct location places_locate(struct compose *c, const struct view *view, const char *path)
{
    const struct data_mount *inner = NULL;

    for (const struct data_mount *mount = view->mounts; mount != NULL; mount = mount->next)
        if (places_contains(mount->path, path) &&
            (inner == NULL || strlen(mount->path) > strlen(inner->path)))
            inner = mount;
    if (inner == NULL)
        return (struct location){.place = places_of_layer(c, view->service, path)};
    return (struct location){places_join(c, inner->place, path_below(path, inner->path)), inner,
                             strcmp(path, inner->path) == 0};
}

bool places_is_deployed(struct compose *c, const char *place)
{
    for (const struct tree_document *d = compare_read_previous(c); d != NULL; d = d->next) {
        const struct tree_node *container = tree_get(tree_get(d->root, "spec"), "container");

        for (const struct tree_node *mount = patch_first(tree_get(container, "mounts"));
             mount != NULL; mount = mount->next) {
            const char *own = places_of_deployed(c, mount);

            if (own != NULL && (places_contains(own, place) || places_contains(place, own)))
                return true;
        }
    }
    return false;
}

/* The next entry of a list with commas, or NULL. A path may have spaces. */
static const char *take_entry(struct compose *c, const char **rest)
{
    const char *entry = *rest;
    size_t length = entry != NULL ? strcspn(entry, ",") : 0;

    if (entry == NULL || entry[0] == '\0')
        return NULL;
    *rest += length + (entry[length] == ',');
    return compose_format(c, "%.*s", (int)length, entry);
}

static void put_entry(struct compose *c, json_t *entries, const char *name, const char *place)
{
    c->lacks_memory |= json_object_set_new_nocheck(entries, name, json_string_nocheck(place)) != 0;
}

void places_read_settings(struct compose *c)
{
    const char *rest = compose_read_setting(c->input, "leaveData"), *entry;

    while ((entry = take_entry(c, &rest)) != NULL)
        put_entry(c, c->left_places, entry, "");
    rest = compose_read_setting(c->input, "data");
    while ((entry = take_entry(c, &rest)) != NULL) {
        const char *equals = strchr(entry, '=');

        if (equals != NULL && entry[0] != '/' &&
            places_split(c, equals + 1, &(struct kind_mount){0}))
            put_entry(c, c->places, compose_format(c, "%.*s", (int)(equals - entry), entry),
                      equals + 1);
        else
            compose_refuse(c, NULL,
                           "the setting source.data has \"%.100s\". Expected NAME=PLACE, with a "
                           "place below volumes/, project/ or containers/, such as new=volumes/old",
                           entry);
    }
}

bool places_is_left(const struct compose *c, const char *place)
{
    return json_object_get(c->left_places, place) != NULL;
}

const char *places_find(const struct compose *c, const char *name)
{
    return json_string_value(json_object_get(c->places, name));
}
