#include "tools/agentctl/generate/compose/mount_list.h"

#include <inttypes.h>
#include <string.h>

#include "agent/desired/settings/patch.h"

/* Whether the mount is to have its @field, which @name describes. */
static bool takes_restriction(struct compose *c, const struct wish *wish, const char *field,
                              const char *name)
{
    const struct tree_node *container = tree_get(compare_find_deployed(c, c->current), "container");
    const struct tree_node *deployed = patch_first(tree_get(container, "mounts"));

    while (deployed != NULL && strcmp(tree_text(deployed, "path"), wish->path) != 0)
        deployed = deployed->next;
    return protections_take(c, wish->entry, compose_format(c, "%s at %s", name, wish->path),
                            tree_get(deployed, field) != NULL);
}

bool mount_list_takes_read_only(struct compose *c, const struct wish *wish)
{
    return takes_restriction(c, wish, "readOnly", "a read-only mount");
}

static void record_data(struct compose *c, const struct wish *wish)
{
    struct data_mount *data = arena_array(&c->arena, 1, sizeof *data), **link = &c->current->mounts;

    c->lacks_memory |= data == NULL;
    if (data == NULL)
        return;
    *data = wish->data;
    data->path = wish->path;
    data->entry = wish->entry;
    data->is_read_only = wish->is_read_only;
    if (data->place == NULL)
        data->place = "";
    while (*link != NULL && strcmp((*link)->path, data->path) != 0)
        link = &(*link)->next;
    data->next = *link != NULL ? (*link)->next : NULL;
    *link = data;
}

json_t *mount_list_add(struct compose *c, const struct wish *wish, enum container_mount_type type,
                       const char *source, uint64_t revision)
{
    json_t *mounts = compose_array(compose_object(c->current->spec, "container"), "mounts");
    json_t *mount = json_pack("{s:s, s:s*, s:s}", "type", container_mount_types[type], "source",
                              source, "path", wish->path);
    size_t at = 0;

    if (source != NULL && !format_mount_source.check(source))
        compose_refuse(c, wish->entry, "expected %s", format_mount_source.expected);
    if (revision != 0)
        (void)json_object_set_new(mount, "revision", json_sprintf("%016" PRIx64, revision));
    if (wish->is_read_only)
        (void)json_object_set_new(mount, "readOnly", json_true());
    if (wish->options != NULL && takes_restriction(c, wish, "options", "the options of its tmpfs"))
        (void)json_object_set_new(mount, "options", json_string(wish->options));
    for (; at < json_array_size(mounts); at++) {
        int order = strcmp(json_string_value(json_object_get(json_array_get(mounts, at), "path")),
                           wish->path);

        if (order == 0)
            (void)json_array_remove(mounts, at);
        if (order >= 0)
            break;
    }
    (void)json_array_insert_new(mounts, at, mount);
    if (json_array_size(mounts) == CONTAINER_MOUNTS_MAX + 1)
        compose_refuse(c, wish->entry, "a service has at most %d mounts", CONTAINER_MOUNTS_MAX);
    record_data(c, wish);
    return json_array_get(mounts, at);
}

void mount_list_add_unnamed(struct compose *c, struct wish *wish)
{
    if (wish->has_no_copy)
        (void)without_ask(c, wish->entry, "nocopy",
                          "nocopy needs a volume with a name: give it one",
                          "a volume without a name begins with the image's files");
    wish->data = (struct data_mount){.place = places_of_layer(c, c->current->name, wish->path),
                                     .has_data = true};
    mount_list_add(c, wish, CONTAINER_MOUNT_IMAGE, NULL, 0);
}

void mount_list_add_place(struct compose *c, struct wish *wish, const char *usual,
                          const char *pushed)
{
    const char *name = wish->data.name, *chosen = places_find(c, name);
    struct kind_mount parts = {0};
    bool takes_pushed;
    json_t *mount;

    wish->data.place = places_join(c, chosen != NULL ? chosen : usual, wish->subpath);
    wish->data.is_part = wish->subpath != NULL;
    if (!places_split(c, wish->data.place, &parts)) {
        compose_refuse(c, wish->entry, "expected %s", format_mount_source.expected);
        return;
    }
    if (chosen != NULL && strcmp(chosen, usual) != 0)
        compose_note(c, wish->entry, "%s is ~/%s, by the setting source.data", name, chosen);
    takes_pushed = pushed != NULL && parts.type == CONTAINER_MOUNT_PROJECT;
    if (wish->data.has_pushed_files && !takes_pushed)
        compose_refuse(
            c, wish->entry,
            "the pushed files of %s cannot go to ~/%s. Give it a place below project/ in "
            "the setting source.data",
            name, chosen);
    wish->data.is_filled = parts.type == CONTAINER_MOUNT_VOLUME && !wish->has_no_copy;
    mount =
        mount_list_add(c, wish, parts.type, parts.source, takes_pushed ? path_hash(c, pushed) : 0);
    if (parts.subpath != NULL)
        (void)json_object_set_new(mount, "subpath", json_string(parts.subpath));
    if (parts.type == CONTAINER_MOUNT_VOLUME && wish->has_no_copy && !c->input->has_0_7)
        (void)json_object_set_new(mount, "noCopy", json_true());
    if (takes_pushed && strcmp(wish->data.place, usual) != 0)
        (void)json_object_set_new(mount, "origin", json_string(pushed[0] != '\0' ? pushed : "."));
}

bool mount_list_read_target(struct compose *c, struct wish *wish, const char *target)
{
    const char *inside =
        target[0] == '/' ? path_resolve(c, "", target + strspn(target, "/")) : NULL;

    wish->path = compose_format(c, "/%s", inside != NULL ? inside : "");
    if (format_mount_path.check(wish->path))
        return true;
    compose_refuse(c, wish->entry, "\"%.80s\" is not %s", target, format_mount_path.expected);
    return false;
}

void mount_list_add_chosen(struct compose *c)
{
    const char *prefix = compose_format(c, "%s:/", c->current->name), *name;
    const json_t *place;

    json_object_foreach(c->places, name, place)
    {
        struct wish wish = {c->current->entry, .data = {.name = name, .has_data = true}};
        const char *path = name + strlen(c->current->name) + 1;
        struct location now;

        if (!text_starts_with(name, prefix))
            continue;
        now = places_locate(c, &(struct view){c->current->name, c->current->mounts}, path);
        if (now.place[0] == '\0' || text_equals(json_string_value(place), now.place))
            continue;
        wish.is_read_only = now.mount != NULL && now.mount->is_read_only;
        if (mount_list_read_target(c, &wish, path))
            mount_list_add_place(c, &wish, now.place, NULL);
    }
}
