#include "tools/agentctl/apps/catalog/addition.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/versions.h"
#include "tools/agentctl/apps/change/apps.h"

const char *addition_read(const struct addition *a, const char *path)
{
    const json_t *text = json_object_get(a->files, path);

    if (text == NULL)
        text = json_object_get(json_object_get(a->before, "files"), path);
    return json_string_value(text);
}

int addition_write(struct addition *a, const char *path, const char *text, struct err *err)
{
    const char *old = addition_read(a, path);

    if (old != NULL && catalog_is_same_text(old, text))
        return ERR_NONE;
    if (json_object_set_new(a->files, path, json_string(text)) != 0)
        return err_set(err, ERR_NOMEM, "write %s: %s", path, err_text(ERR_NOMEM));
    return ERR_NONE;
}

static bool is_named(const struct addition *a, const char *name)
{
    return json_object_get(a->named, name) != NULL;
}

const char *addition_option(const struct addition *a, const struct tree_node *entry,
                            const char *option)
{
    return is_named(a, entry->key) ? option_value(a->context, option) : NULL;
}

/* The manifest that an earlier add has written for the entry @name, or NULL. */
static const char *find_added(const struct addition *a, const char *name)
{
    char path[DESIRED_PATH_MAX];
    const char *manifest;

    generated_path(name, path);
    manifest = member_string(json_object_get(a->before, "files"), path);
    return catalog_has_written(manifest, name) ? manifest : NULL;
}

static bool has_folder(const struct addition *a, const char *name)
{
    char app[NODE_NAME_MAX + 1];
    const char *path;
    json_t *text;

    json_object_foreach(json_object_get(a->before, "files"), path, text)
    {
        if (desired_app_of_path(path, app) && strcmp(app, name) == 0)
            return true;
    }
    return false;
}

/* A repository from Flux often has such a folder, and the entry's files can lie beside its own. */
static bool is_only_for_k3s(const struct addition *a, const char *name)
{
    char app[NODE_NAME_MAX + 1];

    if (apps_has_workloads(a->desired, name))
        return false;
    for (size_t i = 0; i < a->desired->foreign_count; i++)
        if (desired_app_of_path(a->desired->foreign[i].file, app) && strcmp(app, name) == 0)
            return true;
    return false;
}

static bool is_chosen(const struct addition *a, const struct tree_node *entry, const char *when)
{
    const char *added = find_added(a, entry->key);

    if (text_starts_with(when, CATALOG_WITH)) {
        const char *other = when + strlen(CATALOG_WITH);

        return is_named(a, other) || find_added(a, other) != NULL;
    }
    if (text_starts_with(when, CATALOG_RELEASE)) {
        unsigned schema = versions_schema(when + strlen(CATALOG_RELEASE));
        bool is_known = !a->has_older_pi || cluster_knows(a->context, schema);

        return is_known || (added != NULL && catalog_has_variant(added, when));
    }
    assert(strcmp(when, CATALOG_SEVERAL_PIS) == 0);
    if (is_named(a, entry->key) && option_given(a->context, "--pair"))
        return true;
    /* An update must not change by itself how many Pis have the data. */
    if (added != NULL)
        return catalog_has_variant(added, when);
    return json_object_size(a->pis) > 1 && addition_option(a, entry, "--node") == NULL;
}

static struct catalog_parts choose_parts(const struct addition *a, const struct tree_node *entry)
{
    struct catalog_parts parts = {.list = {entry}, .count = 1};
    const struct tree_node *variant = patch_first(tree_get(entry, "variants"));

    for (; variant != NULL; variant = variant->next) {
        assert(parts.count < CATALOG_PARTS_MAX);
        if (is_chosen(a, entry, tree_text(variant, "when")))
            parts.list[parts.count++] = variant;
    }
    return parts;
}

static void add_notes(struct addition *a, const struct tree_node *entry)
{
    const struct tree_node *variant = patch_first(tree_get(entry, "variants"));

    text_put(&a->notes, "%s", tree_text(entry, "notes"));
    for (; variant != NULL; variant = variant->next) {
        bool applies = is_chosen(a, entry, tree_text(variant, "when"));

        text_put(&a->notes, "%s", tree_text(variant, applies ? "notes" : "notesOtherwise"));
    }
}

static bool is_written_as(struct addition *a, const struct catalog_parts *parts, const char *added)
{
    struct text manifest = {0};
    bool is_same = catalog_write_manifest(&a->catalog, parts, &manifest, NULL) == ERR_NONE &&
                   catalog_is_same_text(added, manifest.data);

    text_free(&manifest);
    return is_same;
}

enum addition_state addition_state_of(struct addition *a, const struct tree_node *entry)
{
    struct catalog_parts parts = choose_parts(a, entry);
    const char *added = find_added(a, entry->key);

    if (added == NULL) {
        bool is_taken = desired_workload(a->desired, entry->key) != NULL ||
                        (has_folder(a, entry->key) && !is_only_for_k3s(a, entry->key));

        return is_taken ? ADDITION_OWN : ADDITION_ABSENT;
    }
    if (is_written_as(a, &parts, added))
        return ADDITION_CURRENT;
    /* An update restarts the server, which other words in its scripts are not worth. */
    parts.has_former_wording = true;
    return is_written_as(a, &parts, added) ? ADDITION_CURRENT : ADDITION_OUTDATED;
}

/* A file that the owner has edited stays. @added is the app's manifest so far, or NULL. */
static int copy_file(struct addition *a, const struct tree_node *entry, const char *added,
                     const struct embedded_file *file, struct err *err)
{
    const char *inner = catalog_path_of(entry, file), *current;
    char path[DESIRED_PATH_MAX];
    bool is_edited;

    if (inner == NULL || strchr(inner, '/') == NULL)
        return ERR_NONE;
    snprintf(path, sizeof path, "apps/%s/%s", entry->key, inner);
    if (added == NULL)
        return addition_write(a, path, file->text, err);
    /* Sources are a start for the owner's own code. */
    if (!text_starts_with(inner, "files/"))
        return ERR_NONE;
    current = addition_read(a, path);
    if (current != NULL)
        is_edited =
            !catalog_has_file(added, inner, current) && !catalog_is_same_text(current, file->text);
    else
        is_edited = json_object_get(json_object_get(a->before, "binaryFiles"), path) != NULL;
    if (!is_edited)
        return addition_write(a, path, file->text, err);
    if (!catalog_has_file(added, inner, file->text))
        text_put(&a->notes,
                 "warning: you have edited %s, so it stays. Covey's newer version is "
                 "/usr/share/covey/%s on each Pi\n",
                 path, file->name);
    return ERR_NONE;
}

static int write_app(struct addition *a, const struct catalog_parts *parts, struct err *err)
{
    const struct tree_node *entry = parts->list[0];
    const char *added = find_added(a, entry->key);
    char path[DESIRED_PATH_MAX];
    struct text manifest = {0};
    int rc = catalog_write_manifest(&a->catalog, parts, &manifest, err);

    generated_path(entry->key, path);
    if (rc == ERR_NONE)
        rc = addition_write(a, path, manifest.data, err);
    for (int i = 0; i < catalog_file_count && rc == ERR_NONE; i++)
        rc = copy_file(a, entry, added, &catalog_files[i], err);
    text_free(&manifest);
    return rc;
}

/* A server that the owner runs, as from the example, can serve the entries that need one. */
static int check_own(const struct addition *a, const char *name, struct err *err)
{
    const struct desired_workload *own = desired_workload(a->desired, name);

    if (own != NULL && own->replicas > 0 && !is_named(a, name))
        return ERR_NONE;
    return err_set(err, ERR_EXISTS,
                   "the name %s is taken by apps/%s, which does not come from add or whose "
                   "manifest you maintain. Keep it, or remove it first: destroy %s",
                   name, own != NULL ? own->app : name, own != NULL ? own->app : name);
}

/* Refuses a new app that would replace one of the Kubernetes files in its folder. */
static int check_shared_folder(struct addition *a, const char *name, struct err *err)
{
    const json_t *before = json_object_get(a->before, "files");
    char app[NODE_NAME_MAX + 1];
    const char *path;
    json_t *text;

    json_object_foreach(a->files, path, text)
    {
        if (json_object_get(before, path) != NULL && desired_app_of_path(path, app) &&
            strcmp(app, name) == 0)
            return err_set(err, ERR_EXISTS,
                           "%s needs the name of your file %.200s. Rename that file or its folder, "
                           "and push",
                           name, path);
    }
    text_put(&a->notes,
             "apps/%s keeps its Kubernetes manifests. They are a separate program, whose data %s "
             "does not get\n",
             name, name);
    return ERR_NONE;
}

/* NOLINTNEXTLINE(misc-no-recursion): as addition_add */
static int add_app(struct addition *a, const struct tree_node *entry, struct err *err)
{
    const struct catalog_parts parts = choose_parts(a, entry);
    enum addition_state state = addition_state_of(a, entry);
    const struct tree_node *server = patch_first(tree_get(entry, "links"));
    const char *name = entry->key;
    bool is_new = state == ADDITION_ABSENT;
    bool writes = is_new || (is_named(a, name) && option_given(a->context, "--update"));
    bool renews = is_named(a, name) && option_given(a->context, "--new-password");
    int rc = ERR_NONE;

    if (state == ADDITION_OWN)
        return check_own(a, name, err);
    if (json_object_set_new(a->apps, name, json_true()) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (writes)
        rc = write_app(a, &parts, err);
    else if (state == ADDITION_OUTDATED)
        text_put(&a->notes, "the catalogue has an update of %s: add %s --update --dry-run\n", name,
                 name);
    if (rc == ERR_NONE)
        rc = addition_configure(a, entry, is_new, err);
    for (; server != NULL && rc == ERR_NONE; server = server->next)
        rc = addition_link(a, name, is_new, server->text, err);
    if (rc == ERR_NONE && (writes || renews))
        rc = addition_generate_secrets(a, &parts, renews, err);
    if (rc == ERR_NONE && is_new && has_folder(a, name))
        rc = check_shared_folder(a, name, err);
    if (is_new || is_named(a, name))
        add_notes(a, entry);
    return rc;
}

/* NOLINTNEXTLINE(misc-no-recursion): the entries are compiled in, and a test adds each one */
int addition_add(struct addition *a, const char *name, struct err *err)
{
    const struct tree_node *entry = catalog_find(&a->catalog, name);
    const struct tree_node *needed = patch_first(tree_get(entry, "needs"));
    int rc = ERR_NONE;

    if (entry == NULL)
        return catalog_refuse_name(&a->catalog, name, err);
    if (json_object_get(a->apps, name) != NULL)
        return ERR_NONE;
    for (; needed != NULL && rc == ERR_NONE; needed = needed->next)
        rc = addition_add(a, needed->text, err);
    return rc == ERR_NONE && catalog_is_app(entry) ? add_app(a, entry, err) : rc;
}
