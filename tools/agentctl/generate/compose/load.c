/* Reads the Compose files into one tree: aliases, variables, include, extends and overrides. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/repository/files/env_file.h"

#define MERGE_KEY "<<"
#define EXTENDS_MAX 16 /* services in a chain */

struct anchor {
    const char *name;
    const struct entry *entry;
    const struct anchor *next;
};

struct reader { /* of one file */
    struct compose *c;
    const char *file, *folder;
    const struct anchor *anchors; /* the newest first */
};

/* ---- one file ---- */

static bool may_go_on(const struct compose *c)
{
    return c->values < COMPOSE_VALUES_MAX && !c->lacks_memory;
}

static bool has_key(const struct entry *map, const char *key)
{
    for (const struct entry *child = map->first; child != NULL; child = child->next)
        if (text_equals(child->key, key))
            return true;
    return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static size_t measure_depth(const struct entry *entry)
{
    size_t deepest = 0;

    for (const struct entry *child = entry->first; child != NULL; child = child->next) {
        size_t depth = measure_depth(child);

        deepest = depth > deepest ? depth : deepest;
    }
    return deepest + 1;
}

static struct entry *follow_alias(struct reader *r, const struct tree_node *node,
                                  struct entry *place, size_t depth)
{
    const struct anchor *anchor = r->anchors;
    struct entry *copy;

    while (anchor != NULL && strcmp(anchor->name, node->text) != 0)
        anchor = anchor->next;
    if (anchor == NULL || depth + measure_depth(anchor->entry) > TREE_DEPTH_MAX) {
        compose_refuse(r->c, place, "*%.60s %s", node->text,
                       anchor == NULL ? "has no anchor above it" : "is nested too deeply");
        return place;
    }
    copy = entry_copy(r->c, anchor->entry);
    copy->key = node->key;
    return copy;
}

/* A key of the map itself wins, and then that of the first map in the list. */
static void take_merged(struct compose *c, struct entry *map, const struct entry *merged)
{
    const struct entry *source = merged->kind == TREE_LIST ? merged->first : merged;

    for (; source != NULL; source = merged->kind == TREE_LIST ? source->next : NULL) {
        if (source->kind != TREE_MAP)
            compose_refuse(c, merged, "expected a map, or a list of maps");
        for (const struct entry *child = source->kind == TREE_MAP ? source->first : NULL;
             child != NULL && may_go_on(c); child = child->next)
            if (!has_key(map, child->key))
                entry_append(map, entry_copy(c, child));
    }
}

static struct entry *convert(struct reader *r, const struct tree_node *node, size_t depth);

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void convert_children(struct reader *r, const struct tree_node *node, struct entry *entry,
                             size_t depth)
{
    const struct entry *merged = NULL;

    if (node->count > COMPOSE_KEYS_MAX) {
        compose_refuse(r->c, entry, "it has more than %d entries", COMPOSE_KEYS_MAX);
        return;
    }
    for (const struct tree_node *next = node->first; next != NULL && may_go_on(r->c);
         next = next->next) {
        struct entry *child = convert(r, next, depth + 1);
        bool is_merge = text_equals(next->key, MERGE_KEY);

        if (is_merge ? merged != NULL : next->key != NULL && has_key(entry, next->key))
            compose_refuse(r->c, child, "this key appears twice: remove one of them");
        else if (is_merge)
            merged = child;
        else
            entry_append(entry, child);
    }
    if (merged != NULL)
        take_merged(r->c, entry, merged);
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static struct entry *convert(struct reader *r, const struct tree_node *node, size_t depth)
{
    const struct entry origin = {.file = r->file,
                                 .line = node->key != NULL ? node->key_line : node->line,
                                 .folder = r->folder,
                                 .tag = node->tag};
    bool has_text = node->kind == TREE_SCALAR && !tree_is_null(node);
    struct entry *entry =
        entry_new(r->c, &origin, node->kind == TREE_ALIAS ? TREE_SCALAR : node->kind, node->key,
                  has_text ? node->text : NULL);
    struct anchor *anchor;

    if (node->kind == TREE_ALIAS)
        return follow_alias(r, node, entry, depth);
    if (node->kind == TREE_SCALAR)
        interpolate_entry(r->c, entry);
    else
        convert_children(r, node, entry, depth);
    anchor = node->anchor != NULL ? arena_alloc(&r->c->arena, sizeof *anchor) : NULL;
    if (anchor != NULL) {
        *anchor = (struct anchor){node->anchor, entry, r->anchors};
        r->anchors = anchor;
    }
    return entry;
}

/* @asker is the entry that names @path, or NULL. Returns NULL after a fault. */
static struct entry *read_file(struct compose *c, const struct entry *asker, const char *path,
                               const char *folder)
{
    const char *text = path != NULL ? c->input->read(c->input->context, path) : NULL;
    struct reader reader = {c, path, folder, .anchors = NULL};
    const struct tree_document *document = NULL;
    struct entry *top;
    struct err err;

    if (text == NULL) {
        compose_refuse(c, asker, "the push has no file %.200s of at most 1 MiB",
                       path != NULL ? path : "there");
        return NULL;
    }
    if (++c->files > COMPOSE_FILES_MAX) {
        compose_refuse(c, asker, "more than %d files are read. Do they include each other?",
                       COMPOSE_FILES_MAX);
        return NULL;
    }
    if (tree_parse(&c->arena, path, text, strlen(text), &document, &err) != ERR_NONE) {
        compose_refuse(c, NULL, "%s", err.text);
        return NULL;
    }
    if (document == NULL || document->root == NULL || document->root->kind != TREE_MAP ||
        (document->next != NULL && document->next->value_count > 1)) {
        compose_refuse(c, NULL, "%s: expected one YAML document with the key services", path);
        return NULL;
    }
    top = convert(&reader, document->root, 0);
    for (struct entry *service = entry_first(entry_get(top, "services")); service != NULL;
         service = service->next)
        merge_normalize(c, service);
    return top;
}

/* ---- several files ---- */

static struct entry *read_named(struct compose *c, const struct entry *name)
{
    const char *written = entry_clear_text(c, name);
    const char *path = written != NULL ? path_resolve(c, name->folder, written) : NULL;

    return written != NULL ? read_file(c, name, path, path != NULL ? path_folder(c, path) : "")
                           : NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): EXTENDS_MAX bounds it */
static void extend(struct compose *c, const struct entry *top, struct entry *service, int depth)
{
    struct entry *extends = entry_get(service, "extends"), *base;
    const struct entry *file = entry_get(extends, "file");
    const char *name = entry_clear_text(c, entry_get(extends, "service"));

    if (extends == NULL || (file != NULL && (top = read_named(c, file)) == NULL))
        return;
    keys_check_extends(c, extends);
    base = entry_get(entry_get(top, "services"), name != NULL ? name : "");
    *extends = (struct entry){TREE_SCALAR, extends->key, .file = extends->file,
                              .line = extends->line, .next = extends->next};
    if (base == NULL || base == service || base->kind != TREE_MAP || depth > EXTENDS_MAX) {
        compose_refuse(c, extends, "there is no other service %.60s", name != NULL ? name : "");
        return;
    }
    extend(c, top, base, depth + 1);
    base = entry_copy(c, base);
    merge_entries(c, base, service);
    service->first = base->first;
}

/* Returns what the files of one item of "include" say together, or NULL. */
static struct entry *read_included(struct compose *c, const struct entry *item);

/* NOLINTNEXTLINE(misc-no-recursion): COMPOSE_FILES_MAX bounds it */
static struct entry *complete_file(struct compose *c, struct entry *top)
{
    for (struct entry *service = entry_first(entry_get(top, "services")); service != NULL;
         service = service->next)
        extend(c, top, service, 0);
    for (const struct entry *item = entry_first(entry_get(top, "include"));
         item != NULL && c->files <= COMPOSE_FILES_MAX; item = item->next) {
        struct entry *included = read_included(c, item);

        if (included != NULL) {
            merge_entries(c, included, top);
            top->first = included->first;
        }
    }
    return top;
}

/* NOLINTNEXTLINE(misc-no-recursion): COMPOSE_FILES_MAX bounds it */
static struct entry *read_included(struct compose *c, const struct entry *item)
{
    const struct entry *paths = item->kind == TREE_MAP ? entry_get(item, "path") : item;
    bool is_list = paths != NULL && paths->kind == TREE_LIST;
    struct entry *all = NULL;

    for (const struct entry *path = is_list ? paths->first : paths; path != NULL;
         path = is_list ? path->next : NULL) {
        struct entry *next = complete_file(c, read_named(c, path));

        if (all != NULL && next != NULL)
            merge_entries(c, all, next);
        all = all != NULL ? all : next;
    }
    return all;
}

/* The paths of a later file begin where those of the first do. */
static void add_override(struct compose *c, const char *path)
{
    const struct entry *next = complete_file(c, read_file(c, NULL, path, c->folder));

    if (c->top != NULL && next != NULL)
        merge_entries(c, c->top, next);
}

static void add_usual_override(struct compose *c)
{
    static const char *const names[] = {"compose.override.yml", "compose.override.yaml",
                                        "docker-compose.override.yml",
                                        "docker-compose.override.yaml", NULL};

    for (const char *const *name = names; *name != NULL; name++) {
        const char *path = path_resolve(c, c->folder, *name);

        if (path == NULL || (path = path_find_file(c->input, path)) == NULL)
            continue;
        compose_note(c, NULL,
                     "%s counts too, as with Docker. If it is for development, this leaves it out, "
                     "with whatever it restricts: %s",
                     path, compose_suggest(c, compose_format(c, "source.composeFile=%s", c->file)));
        add_override(c, path);
        return;
    }
}

/* Docker reads such a file only if it is named, and so does Covey. */
static void mention_production_file(struct compose *c)
{
    static const char *const kinds[] = {"prod.yml", "prod.yaml", "production.yml",
                                        "production.yaml", NULL};
    int stem = (int)(strrchr(c->file, '.') - c->file);

    for (const char *const *kind = kinds; *kind != NULL; kind++) {
        const char *path = compose_format(c, "%.*s.%s", stem, c->file, *kind);

        if (path_is_file(c->input, path))
            compose_note(
                c, NULL,
                "%s is not used. To add it, run this; or name it alone, if it is "
                "complete: %s",
                path,
                compose_suggest(c, compose_format(c, "source.composeFile=%s,%s", c->file, path)));
    }
}

static void read_pushed_variables(struct compose *c)
{
    const char *path = path_resolve(c, c->folder, ".env");
    const char *text = path != NULL && path_is_file(c->input, path) && c->input->reads_env_file
                           ? c->input->read(c->input->context, path)
                           : NULL;
    struct text warnings = {0};
    struct err err;

    if (text == NULL)
        return;
    c->pushed = json_object();
    if (!env_file_is_empty(text) &&
        env_file_parse(path, text, c->pushed, &warnings, &err) != ERR_NONE)
        compose_refuse(c, NULL, "%s", err.text);
    text_put(&c->output->notes, "%s", warnings.size > 0 ? warnings.data : "");
    text_free(&warnings);
}

void load_project(struct compose *c)
{
    const char *chosen = compose_read_setting(c->input, "composeFile");
    char first[DESIRED_PATH_MAX];

    if (!compose_find_file(c->input, first)) {
        compose_refuse(c, NULL,
                       "the push has no compose.yaml or docker-compose.yml. To name "
                       "another file, run: %s",
                       compose_suggest(c, "source.composeFile=PATH"));
        return;
    }
    c->file = compose_format(c, "%s", first);
    c->folder = path_folder(c, c->file);
    read_pushed_variables(c);
    c->top = complete_file(c, read_file(c, NULL, c->file, c->folder));
    if (chosen == NULL) {
        add_usual_override(c);
        mention_production_file(c);
    }
    for (const char *comma = chosen != NULL ? strchr(chosen, ',') : NULL; comma != NULL;
         comma = strchr(comma + 1, ','))
        add_override(c, compose_format(c, "%.*s", (int)strcspn(comma + 1, ","), comma + 1));
    if (!may_go_on(c) && c->fault_count == 0)
        compose_refuse(c, NULL, "%s is too large with its variables filled in", c->file);
}
