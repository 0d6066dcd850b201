/* Turns the edits of a manifest into settings: the reverse of settings_apply. */
#include <string.h>

#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_text.h"

struct extraction {
    struct patcher patcher;
    const struct tree_document *edited, *original, *advised, *generated;
};

/* One value in the versions of struct settings_versions. Each may be NULL. */
struct values {
    const struct tree_node *edited, *original, *advised;
};

static const struct tree_node null_node = {.kind = TREE_SCALAR, .plain = true, .text = "null"};
static const struct tree_node true_node = {.kind = TREE_SCALAR, .plain = true, .text = "true"};

static bool is_same(const struct tree_node *a, const struct tree_node *b)
{
    return tree_hash(a) == tree_hash(b);
}

static bool is_edited(struct values values)
{
    return !is_same(values.edited, values.original) && !is_same(values.edited, values.advised);
}

static struct values get_field(struct values map, const char *key)
{
    const struct tree_node *edited = tree_get(map.edited, key);

    return (struct values){patch_is_empty(edited) ? NULL : edited, tree_get(map.original, key),
                           tree_get(map.advised, key)};
}

static struct values get_entry(struct values list, const char *key, const struct tree_node *entry)
{
    return (struct values){patch_find_entry(list.edited, key, entry),
                           patch_find_entry(list.original, key, entry),
                           patch_find_entry(list.advised, key, entry)};
}

static const struct tree_node *unless_empty(struct patcher *patcher,
                                            const struct patch_parent *parent)
{
    return parent->node.count > 0 ? patch_copy(patcher, &parent->node) : NULL;
}

static const struct tree_node *extract_list(struct patcher *patcher, struct values list,
                                            const char *key)
{
    struct patch_parent patch = {.node.kind = TREE_LIST};
    const struct tree_node *entry;

    for (entry = patch_first(list.edited); entry != NULL; entry = entry->next)
        if (is_edited(get_entry(list, key, entry)))
            patch_append(patcher, &patch, NULL, entry);
    for (entry = patch_first(list.original); entry != NULL && key[0] != '\0'; entry = entry->next) {
        struct values values = get_entry(list, key, entry);
        struct patch_parent removal = {.node.kind = TREE_MAP};

        if (values.edited != NULL || !is_edited(values))
            continue;
        patch_append(patcher, &removal, key, tree_get(entry, key));
        patch_append(patcher, &removal, PATCH_REMOVE, &true_node);
        patch_append(patcher, &patch, NULL, &removal.node);
    }
    return unless_empty(patcher, &patch);
}

/* The patch that makes the edit; NULL: there is none. */
/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static const struct tree_node *extract(struct patcher *patcher, struct values values)
{
    const struct tree_node *any = values.edited != NULL ? values.edited : values.original, *field;
    struct patch_parent patch = {.node.kind = TREE_MAP};

    if (any == NULL || !is_edited(values))
        return NULL;
    if (patch_list_key(any) != NULL)
        return extract_list(patcher, values, patch_list_key(any));
    if (values.edited == NULL)
        return &null_node;
    if (values.edited->kind != TREE_MAP || (values.original == NULL && values.advised == NULL))
        return values.edited;
    for (field = values.edited->first; field != NULL; field = field->next)
        patch_append(patcher, &patch, field->key, extract(patcher, get_field(values, field->key)));
    for (field = patch_first(values.original); field && field->key; field = field->next) {
        /* The Procfile decides whether there is a release step. */
        bool is_step = strcmp(field->key, "lifecycle") == 0 || strcmp(field->key, "preUpdate") == 0;

        if (!is_step && tree_get(values.edited, field->key) == NULL)
            patch_append(patcher, &patch, field->key,
                         extract(patcher, get_field(values, field->key)));
    }
    return unless_empty(patcher, &patch);
}

/* Unlike patch_merge, this keeps the removals of @patch. */
static const struct tree_node *add_defaults(struct patcher *patcher, const struct tree_node *patch,
                                            const struct tree_node *defaults)
{
    struct patch_parent both = {.node.kind = TREE_MAP};
    const struct tree_node *field;

    for (field = patch_first(patch); field != NULL; field = field->next)
        if (tree_get(defaults, field->key) == NULL)
            patch_append(patcher, &both, field->key, field);
    for (field = defaults->first; field != NULL; field = field->next)
        patch_append(patcher, &both, field->key,
                     patch_merge(patcher, field, tree_get(patch, field->key)));
    return patch_copy(patcher, &both.node);
}

/* Adds to @patch what it needs because the generated manifest has backups and 0.4's had none. */
static const struct tree_node *fit_backup(struct patcher *patcher, const struct tree_node *patch)
{
    const struct tree_node *backup = tree_get(patch, "backup");
    const struct tree_document *parsed = NULL;
    const char *needed;

    if (strcmp(tree_text(patch, "data"), "scratch") == 0 && backup == NULL)
        needed = "{backup: null, updateStrategy: {order: StartFirst}}";
    else if (tree_get(backup, "exec") != NULL && tree_get(backup, "restore") == NULL)
        needed = "{backup: {beforeUpdate: false}}";
    else
        return patch;
    if (tree_parse(&patcher->arena, "", needed, strlen(needed), &parsed, NULL) != ERR_NONE) {
        patcher->failed = true;
        return patch;
    }
    return add_defaults(patcher, patch, parsed->root);
}

/* The one of @documents that is the same object as @root, if settings can change it; or NULL. */
static const struct tree_node *find_same(const struct tree_document *documents,
                                         const struct tree_node *root)
{
    const char *section = settings_section(root);

    return section[0] != '\0' ? settings_find_target(documents, section, settings_name_of(root))
                              : NULL;
}

static struct values get_document(const struct extraction *x, const struct tree_node *root)
{
    return (struct values){find_same(x->edited, root), find_same(x->original, root),
                           find_same(x->advised, root)};
}

static const struct tree_node *extract_env(struct extraction *x, const struct tree_node *root)
{
    return extract(&x->patcher, get_field(get_field(get_document(x, root), "spec"), "env"));
}

/* The changes of env that all workloads have in common. */
static const struct tree_node *extract_common_env(struct extraction *x)
{
    const struct tree_node *common = extract_env(x, x->generated->root);

    for (const struct tree_document *other = x->generated->next; other; other = other->next) {
        struct patch_parent both = {.node.kind = TREE_LIST};
        const struct tree_node *own;

        if (strcmp(settings_section(other->root), "workloads") != 0 ||
            find_same(x->edited, other->root) == NULL)
            continue;
        own = extract_env(x, other->root);
        for (const struct tree_node *entry = patch_first(common); entry; entry = entry->next)
            if (is_same(entry, patch_find_entry(own, "name", entry)))
                patch_append(&x->patcher, &both, NULL, entry);
        common = unless_empty(&x->patcher, &both);
    }
    return common;
}

/* Release 0.4 advised StopFirst for an app whose versions cannot overlap. The order of the document
 * @generated does that too, and only with it may the app write beside its code. */
static bool has_needless_order(const struct tree_node *patch, const struct tree_node *generated)
{
    const struct tree_node *own = tree_get(patch, "updateStrategy");
    const struct tree_node *given = tree_get(tree_get(generated, "spec"), "updateStrategy");

    return strcmp(tree_text(own, "order"), "StopFirst") == 0 && own->count == 1 &&
           strcmp(tree_text(given, "order"), "Recreate") == 0 &&
           strcmp(tree_text(patch, "data"), "scratch") != 0 && tree_get(patch, "replicas") == NULL;
}

static const struct tree_node *extract_entry(struct patcher *patcher, struct values document,
                                             const struct tree_node *generated,
                                             const struct tree_node *common_env)
{
    struct patch_parent entry = {.node.kind = TREE_MAP};
    const struct tree_node *spec;

    if (document.edited == NULL)
        return is_edited(document) ? &null_node : NULL;
    spec = fit_backup(patcher, extract(patcher, get_field(document, "spec")));
    patch_append(patcher, &entry, "metadata", extract(patcher, get_field(document, "metadata")));
    for (const struct tree_node *field = patch_first(spec); field && field->key;
         field = field->next) {
        const struct values env = {.edited = field, .advised = common_env};

        if (strcmp(field->key, "updateStrategy") == 0 && has_needless_order(spec, generated))
            continue;
        patch_append(patcher, &entry, field->key,
                     strcmp(field->key, "env") == 0 ? extract_list(patcher, env, "name") : field);
    }
    return unless_empty(patcher, &entry);
}

static const struct tree_node *extract_spec(struct extraction *x)
{
    struct patch_parent spec = {.node.kind = TREE_MAP}, workloads = spec, routes = spec;
    const struct tree_node *env = extract_common_env(x);

    for (const struct tree_document *document = x->generated; document; document = document->next) {
        bool is_route = strcmp(settings_section(document->root), "routes") == 0;

        patch_append(
            &x->patcher, is_route ? &routes : &workloads, settings_name_of(document->root),
            extract_entry(&x->patcher, get_document(x, document->root), document->root, env));
    }
    patch_append(&x->patcher, &spec, "env", env);
    patch_append(&x->patcher, &spec, "workloads", &workloads.node);
    patch_append(&x->patcher, &spec, "routes", &routes.node);
    return patch_copy(&x->patcher, &spec.node);
}

/* Whether the owner has added the document @root, so that it stays as it is. */
static bool is_added(const struct extraction *x, const struct tree_node *root)
{
    return patch_first(root) != NULL && find_same(x->generated, root) == NULL &&
           find_same(x->original, root) == NULL;
}

static void put_added_documents(const struct extraction *x, const char *edited, struct text *file)
{
    for (const struct tree_document *document = x->edited; document; document = document->next) {
        const char *from, *to;

        if (!is_added(x, document->root))
            continue;
        from = yaml_find_line(edited, document->root->line);
        for (to = yaml_next_line(from); *to != '\0' && !text_starts_with(to, "---");)
            to = yaml_next_line(to);
        text_put(file, "---\n%.*s%s", (int)(to - from), from, to[-1] != '\n' ? "\n" : "");
    }
}

/* A tree has no comments, so the owner's lines that may have one are quoted at the end. */
static void put_comments(const struct settings_versions *versions, struct text *file)
{
    const char *heading = "# Your comments in the converted manifest:\n";

    for (const char *line = versions->edited; *line && !file->failed; line = yaml_next_line(line)) {
        size_t length = strcspn(line, "\n");
        const char *comment = line[0] == '#' ? line : memmem(line, length, " #", 2);
        size_t size = comment != NULL ? length - (size_t)(comment - line) : 0;

        if (comment == NULL || memmem(file->data, file->size, comment, size) != NULL ||
            memmem(versions->original, strlen(versions->original), comment, size) != NULL)
            continue;
        text_put(file, "%s#   %.*s\n", heading, (int)length, line);
        heading = "";
    }
}

/* Appends a line "@path.KEY: VALUE" for each field below @node. */
/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void put_fields(struct text *out, struct text *path, const struct tree_node *node)
{
    bool has_fields = node->kind == TREE_MAP && node->key != NULL && node->first != NULL;
    size_t length = path->size;

    if (!has_fields && patch_list_key(node) == NULL) {
        text_put(out, "%s: ", path->failed ? "" : path->data);
        yaml_put_flow(out, node);
        text_put(out, "\n");
        return;
    }
    for (const struct tree_node *child = node->first; child != NULL; child = child->next) {
        if (has_fields)
            text_put(path, ".%s", child->key);
        put_fields(out, path, child);
        text_truncate(path, length);
    }
}

static void put_object(struct text *out, const struct tree_node *root)
{
    struct text path = {0};

    if (tree_get(root, "spec") == NULL)
        return;
    text_put(&path, "%s %s: spec", tree_text(root, "kind"), settings_name_of(root));
    put_fields(out, &path, tree_get(root, "spec"));
    text_free(&path);
}

/* It reads the written @file, so that the difference is the one that the cluster will see. */
static int list_difference(struct extraction *x, const struct text *file, struct text *difference,
                           struct err *err)
{
    const struct tree_document *settings = NULL, *document;
    struct text before = {0}, after = {0};
    int rc = tree_parse(&x->patcher.arena, "the settings", file->data, file->size, &settings, err);

    if (rc != ERR_NONE)
        return rc;
    for (document = x->edited; document != NULL; document = document->next)
        if (!is_added(x, document->root))
            put_object(&before, document->root);
    for (document = x->generated; document != NULL; document = document->next)
        put_object(&after, settings_apply(&x->patcher, settings_find(settings), document->root));
    if (before.failed || after.failed) {
        difference->failed = true;
    } else if (before.size > 0 && after.size > 0) {
        yaml_list_missing(difference, "  - ", before.data, after.data);
        yaml_list_missing(difference, "  + ", after.data, before.data);
    }
    text_free(&before);
    text_free(&after);
    return ERR_NONE;
}

int settings_extract(const struct settings_versions *versions, struct text *file,
                     struct text *difference, struct err *err)
{
    struct extraction x = {0};
    const char *const texts[] = {versions->edited, versions->original, versions->advised,
                                 versions->generated};
    const struct tree_document **const trees[] = {&x.edited, &x.original, &x.advised, &x.generated};
    char path[DESIRED_PATH_MAX];
    int rc = ERR_NONE;

    generated_path(versions->app, path);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0] && rc == ERR_NONE; i++)
        rc = tree_parse(&x.patcher.arena, path, texts[i], strlen(texts[i]), trees[i], err);
    if (rc == ERR_NONE && settings_find_target(x.edited, "workloads", versions->app) == NULL)
        rc = err_set(err, ERR_INVALID,
                     "%.200s has no Workload %s, as a generated manifest would, so it cannot be "
                     "converted. It keeps working as it is",
                     path, versions->app);
    if (rc == ERR_NONE) {
        settings_file_write(file, versions->app, versions->generated, extract_spec(&x));
        put_added_documents(&x, versions->edited, file);
        put_comments(versions, file);
    }
    if (rc == ERR_NONE && !file->failed)
        rc = list_difference(&x, file, difference, err);
    if (x.patcher.failed || file->failed || difference->failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    arena_free(&x.patcher.arena);
    return rc;
}
