/* A change after which a service sees other data at a path than before passes every health check.
 * So it is refused, until the owner takes the data along by source.data, or lists it in
 * source.leaveData. */
#include <string.h>

#include "agent/desired/settings/patch.h"
#include "tools/agentctl/generate/compose/inside.h"

#define PLAIN_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:=,-"

struct questions {
    struct compose *c;
    json_t *along;  /* the entries of source.data that would keep the data */
    json_t *fresh;  /* those that would give a renamed volume a new folder */
    json_t *left;   /* the set of places for source.leaveData */
    bool lacks_way; /* some data cannot be taken along */
};

static bool sees(const struct view *view, const char *place)
{
    for (const struct data_mount *mount = view->mounts; mount != NULL; mount = mount->next)
        if (places_contains(mount->place, place))
            return true;
    return false;
}

/* ---- the deployed service ---- */

static void add_deployed(struct compose *c, struct view *view, struct data_mount mount)
{
    struct data_mount *stored = arena_array(&c->arena, 1, sizeof *stored);

    c->lacks_memory |= stored == NULL;
    if (stored == NULL)
        return;
    *stored = mount;
    stored->next = view->mounts;
    view->mounts = stored;
}

/* A pushed file or a read-only pushed folder has nothing that Git lacks. */
static struct view read_deployed(struct compose *c, const struct tree_node *spec)
{
    const struct tree_node *container = tree_get(spec, "container");
    struct view view = {.service = tree_text(container, "name")};

    for (const struct tree_node *item = patch_first(tree_get(spec, "volumes")); item != NULL;
         item = item->next)
        if (item->text != NULL && item->text[0] == '/')
            add_deployed(c, &view,
                         (struct data_mount){item->text,
                                             places_of_layer(c, view.service, item->text),
                                             .has_data = true});
    for (const struct tree_node *item = patch_first(tree_get(container, "mounts")); item != NULL;
         item = item->next) {
        struct data_mount mount = {tree_text(item, "path"), .place = places_of_deployed(c, item)};
        bool is_only_pushed =
            tree_get(item, "revision") != NULL &&
            (tree_get(item, "readOnly") != NULL || mounts_looks_like_file(mount.path));

        if (strcmp(tree_text(item, "type"), container_mount_types[CONTAINER_MOUNT_IMAGE]) == 0)
            mount.place = places_of_layer(c, view.service, mount.path);
        mount.has_data = mount.place != NULL && !is_only_pushed;
        if (mount.place == NULL)
            mount.place = "";
        add_deployed(c, &view, mount);
    }
    return view;
}

/* The length of an image's name without its tag and its digest. */
static size_t measure_repository(const char *image)
{
    const char *last = strrchr(image, '/') != NULL ? strrchr(image, '/') : image;

    return (size_t)(last - image) + strcspn(last, ":@");
}

static bool has_same_program(const struct service *s, const struct tree_node *spec)
{
    const char *image = json_string_value(json_object_get(s->spec, "image"));
    const char *old = tree_text(spec, "image");
    const json_t *build = json_object_get(s->spec, "build");

    if (image == NULL)
        return text_equals(json_string_value(json_object_get(build, "source")),
                           tree_text(tree_get(spec, "build"), "source"));
    return measure_repository(image) == measure_repository(old) &&
           strncmp(image, old, measure_repository(old)) == 0;
}

static bool has_same_data_path(const struct service *s, const struct view *old)
{
    for (const struct data_mount *before = old->mounts; before != NULL; before = before->next)
        for (const struct data_mount *now = s->mounts; now != NULL; now = now->next)
            if (before->has_data && strcmp(before->path, now->path) == 0)
                return true;
    return false;
}

/* The service of that name, or else the new one that is most like it. NULL: it has been removed. */
static struct service *find_successor(struct compose *c, const struct tree_node *spec,
                                      const struct view *old)
{
    struct service *best = compose_find_service(c, old->service);
    int best_likeness = 0;

    if (best != NULL)
        return best;
    for (struct service *s = c->services; s < c->services + c->service_count; s++) {
        int likeness = 2 * has_same_program(s, spec) + has_same_data_path(s, old);

        if (compare_find_deployed(c, s) == NULL && likeness > best_likeness) {
            best = s;
            best_likeness = likeness;
        }
    }
    return best;
}

/* ---- the questions ---- */

static void add_answer(struct compose *c, json_t *answers, const char *name, const char *place)
{
    c->lacks_memory |= json_object_set_new_nocheck(answers, name, json_string_nocheck(place)) != 0;
}

/* Whoever has that volume or folder already must keep what it sees there. */
static const char *choose_name(struct compose *c, const struct location *now, const char *path)
{
    const struct data_mount *mount = now->is_top ? now->mount : NULL;
    bool has_name = mount != NULL && mount->name != NULL && !mount->is_part;

    if (has_name && places_find(c, mount->name) == NULL && !places_is_deployed(c, mount->place))
        return mount->name;
    return compose_format(c, "%s:%s", c->current->name, path);
}

/* Pushed files go only to the project, and a folder of the Pi is what it is. */
static bool can_take_along(const struct location *now, const char *name, const char *path,
                           const char *place)
{
    if (!now->is_top)
        return strcmp(path, "/") != 0;
    if (now->mount->has_pushed_files)
        return text_equals(now->mount->name, name) && places_contains(CONTAINER_PROJECT, place);
    return now->mount->has_data && now->mount->place[0] != '/';
}

static bool is_answered(struct compose *c, const char *before, const struct location *now)
{
    bool has_new_folder = now->mount != NULL && now->mount->volume.former_name != NULL &&
                          places_find(c, now->mount->name) != NULL;

    return c->input->occasion == COMPOSE_ROLLBACK || has_new_folder || places_is_left(c, before);
}

static void ask(struct questions *q, const char *path, const char *before,
                const struct location *now)
{
    struct compose *c = q->c;
    const char *name = choose_name(c, now, path);
    const char *taken = json_string_value(json_object_get(q->along, name));

    if (is_answered(c, before, now)) {
        compose_warn(c, "%s no longer sees its earlier data at %s. That stays as ~/%s",
                     c->current->name, path, before);
        return;
    }
    compose_refuse(c, now->mount != NULL ? now->mount->entry : c->current->entry,
                   "it would no longer see its data at %s, which is in ~/%s", path, before);
    add_answer(c, q->left, before, "");
    if (taken != NULL && strcmp(taken, before) != 0) /* one volume replaces two */
        name = compose_format(c, "%s:%s", c->current->name, path);
    if (can_take_along(now, name, path, before))
        add_answer(c, q->along, name, before);
    else
        q->lacks_way = true;
}

/* The start fills an empty volume with all that the service has at that path. */
static bool is_filled_from_layer(struct compose *c, const struct location *now)
{
    bool is_volume = now->is_top && now->mount->is_filled;

    for (const struct service *s = c->services; is_volume && s < c->services + c->service_count;
         s++)
        if (s != c->current && sees(&(struct view){s->name, s->mounts}, now->place))
            return false;
    return is_volume && !places_is_deployed(c, now->place);
}

/* @is_volume: the image keeps data at @path, or may do so. */
static void compare_path(struct questions *q, const struct view *old, const char *path,
                         bool is_volume)
{
    struct compose *c = q->c;
    const struct view next = {c->current->name, c->current->mounts};
    struct location before = places_locate(c, old, path), now = places_locate(c, &next, path);
    bool had_data = before.mount != NULL ? before.mount->has_data : is_volume;
    bool was_in_layer = strcmp(before.place, places_of_layer(c, next.service, path)) == 0;
    bool is_elsewhere_now = before.is_top && sees(&next, before.place);

    if (!had_data || strcmp(before.place, now.place) == 0 || is_elsewhere_now)
        return;
    if (!was_in_layer || !is_filled_from_layer(c, &now))
        ask(q, path, before.place, &now);
}

/* The pins of Covey 0.7 do not list an image's volumes. A database has one. */
static void compare_service(struct questions *q, const struct view *old)
{
    const struct service *s = q->c->current;
    json_t *volumes = json_object_get(s->config, "Volumes");
    bool may_have_volumes = volumes == NULL && process_find_database_port(s) != 0;
    bool had_data = false;
    const json_t *unused;
    const char *path;

    for (const struct data_mount *mount = old->mounts; mount != NULL; mount = mount->next) {
        compare_path(q, old, mount->path, false);
        had_data |= mount->has_data;
    }
    for (const struct data_mount *mount = s->mounts; mount != NULL; mount = mount->next)
        if (mount->has_data)
            compare_path(q, old, mount->path, may_have_volumes && !had_data);
    json_object_foreach(volumes, path, unused)
    {
        const char *inside = path_resolve(q->c, "", path + strspn(path, "/"));
        const char *plain = compose_format(q->c, "/%s", inside != NULL ? inside : "");

        if (format_volume.check(plain))
            compare_path(q, old, plain, true);
    }
    if (may_have_volumes && !had_data)
        compare_path(q, old, "/", true);
}

/* Under Docker, a new name is a new volume. */
static void ask_about_new_name(struct questions *q, const struct data_mount *mount)
{
    struct compose *c = q->c;
    const char *fresh = places_join(c, CONTAINER_VOLUMES, mount->name);

    compose_refuse(c, mount->entry,
                   "its volume %s is now called %s, so Docker would start it empty. Its data is in "
                   "~/%s",
                   mount->volume.former_name, mount->name, mount->volume.place);
    add_answer(c, q->along, mount->name, mount->volume.place);
    add_answer(c, q->fresh, mount->name,
               places_is_deployed(c, fresh) ? compose_format(c, "%s-new", fresh) : fresh);
}

/* The owner can bring the data to an app that is stopped. */
static void ask_about_missing(struct questions *q, const struct data_mount *mount)
{
    struct compose *c = q->c;

    compose_refuse(
        c, mount->entry,
        "it expects the data of %s, which this app does not have. To bring that in first, "
        "run: ssh covey@%s stop %s. Then push again, and follow "
        "docs/guides/move-from-docker.md",
        mount->name, c->input->host, c->input->app);
    add_answer(c, q->fresh, mount->name,
               mount->volume.place != NULL ? mount->volume.place : mount->place);
}

static void check_names(struct questions *q)
{
    struct compose *c = q->c;

    for (const struct data_mount *mount = c->current->mounts; mount != NULL; mount = mount->next) {
        if (mount->name == NULL || places_find(c, mount->name) != NULL ||
            json_object_get(q->along, mount->name) != NULL ||
            c->input->occasion == COMPOSE_ROLLBACK)
            continue;
        if (mount->volume.former_name != NULL && places_is_deployed(c, mount->volume.place))
            ask_about_new_name(q, mount);
        else if (mount->must_exist && !c->input->is_stopped && !places_is_deployed(c, mount->place))
            ask_about_missing(q, mount);
    }
}

/* A word for the command settings that adds @answers to @known, or "" if there is none. An answer
 * without a place is only its name. The outer quotes are for the PC's shell. */
static const char *format_setting(struct compose *c, const char *key, json_t *known,
                                  json_t *answers)
{
    json_t *all = json_copy(known), *place;
    const char *name, *word;
    struct text list = {0};

    c->lacks_memory |= json_object_update(all, answers) != 0;
    json_object_foreach(all, name, place)
        text_put(&list, "%s%s%s%s", list.size > 0 ? "," : "", name,
                 json_string_length(place) > 0 ? "=" : "", json_string_value(place));
    c->lacks_memory |= list.failed;
    word = compose_format(c, "source.%s=%s", key, list.size > 0 ? list.data : "");
    text_free(&list);
    json_decref(all);
    if (json_object_size(answers) == 0)
        return "";
    return word[strspn(word, PLAIN_BYTES)] == '\0' ? word : compose_format(c, "\"'%s'\"", word);
}

static void put_commands(struct questions *q)
{
    struct compose *c = q->c;
    const char *along = format_setting(c, "data", c->places, q->along);
    const char *fresh = format_setting(c, "data", c->places, q->fresh);
    const char *left = format_setting(c, "leaveData", c->left_places, q->left);
    const char *between = fresh[0] != '\0' && left[0] != '\0' ? " " : "";

    if (along[0] != '\0')
        compose_refuse(c, NULL, "to take the data along, run this, and try again: %s",
                       compose_suggest(c, along));
    if (fresh[0] != '\0' || left[0] != '\0')
        compose_refuse(c, NULL, "to start without it, run this, and try again: %s",
                       compose_suggest(c, compose_format(c, "%s%s%s", fresh, between, left)));
    if (q->lacks_way)
        compose_refuse(c, NULL,
                       "not all of that data can be taken along by a setting. Nothing is deleted, "
                       "so you can stop the app, push, and copy it with the command files");
}

static void warn_of_removed(struct compose *c, const struct view *old)
{
    for (const struct data_mount *mount = old->mounts; mount != NULL; mount = mount->next) {
        bool is_used = false;

        for (const struct service *s = c->services; s < c->services + c->service_count; s++)
            is_used |= sees(&(struct view){s->name, s->mounts}, mount->place);
        if (mount->has_data && !is_used)
            compose_warn(c, "no service uses ~/%s any more. It stays in the app's data folder",
                         mount->place);
    }
}

void cut_off_check(struct compose *c)
{
    struct questions q = {c, json_object(), json_object(), json_object(), false};

    for (const struct tree_document *d = compare_read_previous(c); d != NULL; d = d->next) {
        const struct tree_node *spec = tree_get(d->root, "spec");
        struct view old;

        if (tree_get(spec, "container") == NULL)
            continue;
        old = read_deployed(c, spec);
        c->current = find_successor(c, spec, &old);
        if (c->current != NULL)
            compare_service(&q, &old);
        else
            warn_of_removed(c, &old);
    }
    for (c->current = c->services; c->current < c->services + c->service_count; c->current++)
        check_names(&q);
    c->current = NULL;
    put_commands(&q);
    json_decref(q.along);
    json_decref(q.fresh);
    json_decref(q.left);
}
