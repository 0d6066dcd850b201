#include "tools/agentctl/generate/settings_file.h"

#include <string.h>

#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/generate/recipes/recipe.h"
#include "tools/agentctl/generate/yaml_text.h"

static const char *const env_keys[] = {"spec", "env", NULL};

static void put_examples(struct text *file, const char *app, const char *section)
{
    if (strcmp(section, "workloads") == 0)
        text_put(file, "      # resources: {limits: {memory: 256Mi}}\n");
    else
        text_put(file, "      # hosts: [my-%s.local, %s.local]\n      # auth: {secret: %s-users}\n",
                 app, app, app);
}

static void put_section(struct text *file, const char *app, const char *section,
                        const struct tree_document *generated, const struct tree_node *entries)
{
    text_put(file, "  %s:\n", section);
    for (const struct tree_node *entry = patch_first(entries); entry != NULL; entry = entry->next)
        yaml_put_entry(file, 4, entry->key, entry);
    for (; generated != NULL; generated = generated->next) {
        const char *name = settings_name_of(generated->root);

        if (strcmp(settings_section(generated->root), section) != 0 ||
            tree_get(entries, name) != NULL)
            continue;
        text_put(file, "    %s:\n", name);
        if (strcmp(name, app) == 0)
            put_examples(file, app, section);
    }
}

void settings_file_write(struct text *file, const char *app, const char *generated,
                         const struct tree_node *spec)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};

    if (tree_parse(&arena, app, generated, strlen(generated), &documents, NULL) != ERR_NONE)
        documents = NULL; /* the check of the commit reports it */
    text_put(
        file,
        "%s# Your settings of %s. They are merged into %s.yaml, and no push changes them.\n"
        "# Below a name, write any fields of that object's spec: see docs/reference/settings.md.\n"
        "apiVersion: covey.dev/v1\nkind: " SETTINGS_KIND "\nspec:\n",
        file->size > 0 ? "\n---\n" : "", app, app);
    if (tree_get(spec, "env") != NULL)
        yaml_put_entry(file, 2, "env", tree_get(spec, "env"));
    put_section(file, app, "workloads", documents, tree_get(spec, "workloads"));
    put_section(file, app, "routes", documents, tree_get(spec, "routes"));
    arena_free(&arena);
}

/* Returns @old, which may be NULL, with @value at @keys. */
/* NOLINTNEXTLINE(misc-no-recursion): the number of keys bounds it */
static const struct tree_node *put_value(struct patcher *patcher, const struct tree_node *old,
                                         const char *const *keys, const struct tree_node *value)
{
    bool is_last = keys[0] == NULL;
    struct patch_parent made = {.node.kind = is_last ? TREE_LIST : TREE_MAP};

    if (old != NULL && old->kind != made.node.kind)
        old = NULL;
    if (is_last && (old == NULL || patch_list_key(old) == NULL || value->kind != TREE_LIST))
        return value;
    for (const struct tree_node *child = patch_first(old); child != NULL; child = child->next) {
        bool is_replaced = is_last ? patch_find_entry(value, patch_list_key(old), child) != NULL
                                   : strcmp(child->key, keys[0]) == 0;

        if (!is_replaced)
            patch_append(patcher, &made, child->key, child);
    }
    if (is_last)
        for (const struct tree_node *entry = value->first; entry != NULL; entry = entry->next)
            patch_append(patcher, &made, NULL, entry);
    else
        patch_append(patcher, &made, keys[0],
                     put_value(patcher, tree_get(old, keys[0]), keys + 1, value));
    return patch_copy(patcher, &made.node);
}

/* Writes the innermost entry along @keys anew that has lines of its own. False: no memory. */
static bool rewrite_entry(struct patcher *patcher, struct text *file, const struct tree_node *map,
                          const char *const *keys, const struct tree_node *value)
{
    struct text lines = {0};
    const struct tree_node *old;
    const char *from;
    bool done;

    while (keys[1] != NULL && yaml_is_block_map(file->data, tree_get(map, keys[0])))
        map = tree_get(map, *keys++);
    old = tree_get(map, keys[0]);
    value = put_value(patcher, old, keys + 1, value);
    if (patcher->failed)
        return false;
    from = yaml_find_line(file->data, (old != NULL ? old : map->first)->key_line);
    yaml_put_entry(&lines, yaml_indent_of(from), keys[0], value);
    done = yaml_replace_lines(file, from, old != NULL ? yaml_find_end(from) : from, &lines);
    text_free(&lines);
    return done;
}

static int refuse_braces(const char *path, struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "%.200s is written in braces, which Covey does not edit. Change it in a clone "
                   "of the cluster's repository",
                   path);
}

typedef const struct tree_node *document_finder(const struct tree_document *documents);

static int set_field(struct text *file, const char *path, document_finder *find,
                     const char *const *keys, const char *value, struct err *err)
{
    const struct tree_document *documents = NULL, *parsed = NULL;
    struct patcher patcher = {0};
    int rc = tree_parse(&patcher.arena, path, file->data, file->size, &documents, err);

    if (rc == ERR_NONE)
        rc = tree_parse(&patcher.arena, "the value", value, strlen(value), &parsed, err);
    if (rc == ERR_NONE && !yaml_is_block_map(file->data, find(documents)))
        rc = refuse_braces(path, err);
    else if (rc == ERR_NONE && !rewrite_entry(&patcher, file, find(documents), keys, parsed->root))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    arena_free(&patcher.arena);
    return rc;
}

int settings_file_set(struct text *file, const char *path, const char *const *keys,
                      const char *value, struct err *err)
{
    return set_field(file, path, settings_find, keys, value, err);
}

/* Returns the map @old without the field at @keys; NULL if nothing is left of it. */
/* NOLINTNEXTLINE(misc-no-recursion): the number of keys bounds it */
static const struct tree_node *drop_value(struct patcher *patcher, const struct tree_node *old,
                                          const char *const *keys)
{
    struct patch_parent made = {.node.kind = TREE_MAP};

    if (keys[0] == NULL)
        return NULL;
    for (const struct tree_node *child = old->first; child != NULL; child = child->next)
        patch_append(patcher, &made, child->key,
                     strcmp(child->key, keys[0]) == 0 ? drop_value(patcher, child, keys + 1)
                                                      : child);
    return made.node.count > 0 ? patch_copy(patcher, &made.node) : NULL;
}

/* As rewrite_entry, for a field that exists. False: no memory. */
static bool remove_entry(struct patcher *patcher, struct text *file, const struct tree_node *map,
                         const char *const *keys)
{
    const struct tree_node *old = tree_get(map, keys[0]);
    const struct tree_node *rest = drop_value(patcher, old, keys + 1);
    struct text lines = {0};
    const char *from;
    bool done;

    while (rest != NULL && yaml_is_block_map(file->data, old)) {
        old = tree_get(old, *++keys);
        rest = drop_value(patcher, old, keys + 1);
    }
    if (patcher->failed)
        return false;
    from = yaml_find_line(file->data, old->key_line);
    if (rest != NULL)
        yaml_put_entry(&lines, yaml_indent_of(from), keys[0], rest);
    done = yaml_replace_lines(file, from, yaml_find_end(from), &lines);
    text_free(&lines);
    return done;
}

static int unset_field(struct text *file, const char *path, document_finder *find,
                       const char *const *keys, struct err *err)
{
    const struct tree_document *documents = NULL;
    struct patcher patcher = {0};
    int rc = tree_parse(&patcher.arena, path, file->data, file->size, &documents, err);
    const struct tree_node *root = rc == ERR_NONE ? find(documents) : NULL, *field = root;

    for (const char *const *key = keys; *key != NULL; key++)
        field = tree_get(field, *key);
    if (rc == ERR_NONE && patch_is_empty(field))
        rc = ERR_NOTFOUND;
    else if (rc == ERR_NONE && !yaml_is_block_map(file->data, root))
        rc = refuse_braces(path, err);
    else if (rc == ERR_NONE && !remove_entry(&patcher, file, root, keys))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    arena_free(&patcher.arena);
    return rc;
}

int settings_file_unset(struct text *file, const char *path, const char *const *keys,
                        struct err *err)
{
    return unset_field(file, path, settings_find, keys, err);
}

static const struct tree_node *find_cluster(const struct tree_document *documents)
{
    while (documents != NULL && strcmp(tree_text(documents->root, "kind"), "Cluster") != 0)
        documents = documents->next;
    return documents != NULL ? documents->root : NULL;
}

int settings_file_set_cluster(struct text *file, const char *path, const char *const *keys,
                              const char *value, struct err *err)
{
    return set_field(file, path, find_cluster, keys, value, err);
}

int settings_file_unset_cluster(struct text *file, const char *path, const char *const *keys,
                                struct err *err)
{
    return unset_field(file, path, find_cluster, keys, err);
}

/* The entry of @spec whose braces keep manifest_set_variable from editing its env, or NULL. */
static const struct tree_node *find_braces(const char *text, const struct tree_node *spec)
{
    const struct tree_node *workloads = tree_get(spec, "workloads");

    for (const struct tree_node *entry = patch_first(workloads); entry; entry = entry->next)
        if (tree_get(entry, "env") != NULL && !yaml_is_block_map(text, entry))
            return entry;
    return NULL;
}

/* Gives lines of their own to the maps that have variables, by adding an empty list to each. */
static int remove_braces(struct text *file, const char *path, struct err *err)
{
    bool is_done = false;
    int rc = ERR_NONE;

    for (int i = 0; i <= RECIPE_PROCESSES_MAX && !is_done && rc == ERR_NONE; i++) {
        const struct tree_document *documents = NULL;
        const struct tree_node *spec, *entry;
        struct arena arena = {0};

        rc = tree_parse(&arena, path, file->data, file->size, &documents, err);
        spec = rc == ERR_NONE ? tree_get(settings_find(documents), "spec") : NULL;
        entry = find_braces(file->data, spec);
        if (entry != NULL && entry->key != NULL) {
            const char *const keys[] = {"spec", "workloads", entry->key, "env", NULL};

            rc = settings_file_set(file, path, keys, "[]", err);
        } else if (rc == ERR_NONE && !yaml_is_block_map(file->data, spec)) {
            rc = settings_file_set(file, path, env_keys, "[]", err);
        } else {
            is_done = true;
        }
        arena_free(&arena);
    }
    return rc;
}

int settings_file_set_variable(struct text *file, const char *path, const char *generated,
                               const char *name, const char *value, struct err *err)
{
    struct text removal = {0};
    int rc = remove_braces(file, path, err);

    if (rc == ERR_NONE)
        rc = manifest_set_variable(file, path, name, value, err);
    if (rc != ERR_NONE || value != NULL || !manifest_has_variable(generated, name))
        return rc;
    text_put(&removal, "[{name: %s, " PATCH_REMOVE ": true}]", name);
    rc = removal.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                        : settings_file_set(file, path, env_keys, removal.data, err);
    text_free(&removal);
    return rc;
}

/* Python's own tools are in such packages too. */
bool settings_file_names_python_modules(const struct tree_node *settings)
{
    static const char *const tools[] = {"dev", "venv", "pip", "setuptools", "wheel", NULL};
    const struct tree_node *own = patch_first(tree_get(tree_get(settings, "spec"), "workloads"));

    for (; own != NULL; own = own->next)
        for (const struct tree_node *item = patch_first(tree_get(own, "packages")); item != NULL;
             item = item->next)
            if (item->text != NULL && text_starts_with(item->text, RECIPE_PYTHON_PREFIX) &&
                !text_list_has(tools, item->text + strlen(RECIPE_PYTHON_PREFIX)))
                return true;
    return false;
}

const struct tree_node *settings_file_find_route(const struct tree_node *settings, const char *app)
{
    return tree_get(tree_get(tree_get(settings, "spec"), "routes"), app);
}

const struct tree_node *settings_file_find_field(const struct tree_node *settings, const char *app,
                                                 const char *field)
{
    const struct tree_node *workloads = tree_get(tree_get(settings, "spec"), "workloads");

    return tree_get(tree_get(workloads, app), field);
}
