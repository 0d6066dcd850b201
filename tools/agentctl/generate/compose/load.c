/* Reads the Compose files into one tree: aliases, variables, include, extends and overrides. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/generate/compose/inside.h"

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
    const json_t *scope;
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
            compose_refuse(
                r->c, /* the line of an alias' value is that of its anchor */
                &(struct entry){.key = next->key, .file = r->file, .line = next->key_line},
                "this key appears twice: remove one of them");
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
                                 .scope = r->scope,
                                 .tag = node->tag,
                                 .is_plain = node->kind == TREE_SCALAR && node->plain &&
                                             node->tag == NULL && strchr(node->text, '$') == NULL};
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
                               const char *folder, const json_t *scope)
{
    const char *text = path != NULL ? c->input->read(c->input->context, path) : NULL;
    struct reader reader = {c, path, folder, scope, .anchors = NULL};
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

/* The folder of the file that the entry @name names; "" if it is outside the app. */
static const char *find_folder(struct compose *c, const struct entry *name)
{
    const char *written = entry_clear_text(c, name);
    const char *path =
        name != NULL && written != NULL ? path_resolve(c, name->folder, written) : NULL;

    return path != NULL ? path_folder(c, path) : "";
}

static struct entry *read_named(struct compose *c, const struct entry *name, const char *folder,
                                const json_t *scope)
{
    const char *written = entry_clear_text(c, name);

    return written != NULL
               ? read_file(c, name, path_resolve(c, name->folder, written), folder, scope)
               : NULL;
}

/* NOLINTNEXTLINE(misc-no-recursion): EXTENDS_MAX bounds it */
static void extend(struct compose *c, const struct entry *top, struct entry *service, int depth)
{
    struct entry *extends = entry_get(service, "extends"), *base;
    const struct entry *file = entry_get(extends, "file");
    const char *name = entry_clear_text(c, entry_get(extends, "service"));

    if (file != NULL)
        top = read_named(c, file, find_folder(c, file), file->scope);
    if (extends == NULL || top == NULL)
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
    const struct entry *first = is_list ? paths->first : paths;
    const char *chosen = entry_clear_text(c, entry_get(item, "project_directory"));
    const char *folder =
        chosen != NULL ? path_resolve(c, item->folder, chosen) : find_folder(c, first);
    struct entry *all = NULL;
    const json_t *scope;

    if (folder == NULL) {
        compose_refuse(c, item, "its project_directory is outside the app");
        return NULL;
    }
    scope = env_files_read_included(c, item, folder);
    for (const struct entry *path = first; path != NULL; path = is_list ? path->next : NULL) {
        const char *own = chosen == NULL ? find_folder(c, path) : folder;
        bool keeps_own = strcmp(own, folder) != 0 &&
                         earlier_keeps(c, path, "the paths in this file begin at its own folder",
                                       "Move it beside the first file of this entry");
        struct entry *next = complete_file(c, read_named(c, path, keeps_own ? own : folder, scope));

        if (all != NULL && next != NULL)
            merge_entries(c, all, next);
        all = all != NULL ? all : next;
    }
    return all;
}

/* ---- the files of the project ---- */

/* The paths in @list, between its @separators, as a list. Those in it begin at @folder. */
static struct entry *split_paths(struct compose *c, const char *list, const char *separators,
                                 const char *folder)
{
    const struct entry origin = {.file = c->file, .line = 1};
    struct entry *paths = entry_new(c, &origin, TREE_LIST, NULL, NULL);

    for (size_t length; *list != '\0' && may_go_on(c); list += length + (list[length] != '\0')) {
        const char *written =
            compose_format(c, "%.*s", (int)(length = strcspn(list, separators)), list);
        const char *path = path_resolve(c, folder, written);

        entry_append(paths,
                     entry_new(c, &origin, TREE_SCALAR, NULL, path != NULL ? path : written));
    }
    return paths;
}

static void add_usual_override(struct compose *c, struct entry *paths)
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
        entry_append(paths, entry_new(c, paths, TREE_SCALAR, NULL, path));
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

/* Windows has semicolons between the paths of COMPOSE_FILE. */
static const struct entry *list_files(struct compose *c)
{
    const char *chosen = compose_read_setting(c->input, "composeFile"), *listed = NULL, *separator;
    bool has_variable = interpolate_find(c, "COMPOSE_FILE") != NULL;
    struct entry *paths;

    if (chosen != NULL)
        return split_paths(c, chosen, ",", "");
    if (has_variable && !earlier_keeps(c, NULL, "COMPOSE_FILE has no effect",
                                       "To choose the files, set source.composeFile"))
        listed = interpolate_read_option(c, "COMPOSE_FILE");
    if (listed != NULL) {
        separator = interpolate_read_option(c, "COMPOSE_PATH_SEPARATOR");
        compose_note(c, NULL, "COMPOSE_FILE chooses the files %.200s", listed);
        return split_paths(c, listed, separator != NULL ? separator : ":;", c->folder);
    }
    paths = split_paths(c, c->file, "", "");
    add_usual_override(c, paths);
    mention_production_file(c);
    return paths;
}

/* Compose keeps only these bytes of a name, and no _ or - at its start. */
static const char *normalize_name(struct compose *c, const char *name)
{
    struct text kept = {0};
    const char *normal;

    for (; *name != '\0'; name++)
        if (isalnum((unsigned char)*name) || (kept.size > 0 && strchr("_-", *name) != NULL))
            text_put(&kept, "%c", tolower((unsigned char)*name));
    normal = compose_format(c, "%s", kept.size > 0 ? kept.data : c->input->app);
    text_free(&kept);
    return normal;
}

/* Every line can name the project, so the last "name" is found before any other line is read. */
static void name_project(struct compose *c, const struct entry *paths)
{
    struct entry name = {TREE_SCALAR, .text = ""};

    if (earlier_applies(c) || interpolate_find(c, COMPOSE_NAME_VARIABLE) != NULL)
        return;
    for (const struct entry *path = paths->first; path != NULL; path = path->next) {
        const char *text = c->input->read(c->input->context, path->text);
        const struct tree_document *document = NULL;

        if (text != NULL && strstr(text, "name") != NULL &&
            tree_parse(&c->arena, path->text, text, strlen(text), &document, NULL) == ERR_NONE &&
            document != NULL && tree_text(document->root, "name")[0] != '\0')
            name.text = tree_text(document->root, "name");
    }
    interpolate_entry(c, &name);
    c->name_variables = name.variables;
    if (strstr(name.text, "${") == NULL) /* else it is sealed */
        name.text = normalize_name(c, name.text);
    c->lacks_memory |= json_object_set_new(c->built_in, COMPOSE_NAME_VARIABLE,
                                           json_string_nocheck(name.text)) != 0;
}

void load_project(struct compose *c)
{
    char first[DESIRED_PATH_MAX];
    const struct entry *paths;
    const char *folder;

    if (!compose_find_file(c->input, first)) {
        compose_refuse(c, NULL,
                       "the push has no compose.yaml or docker-compose.yml. To name "
                       "another file, run: %s",
                       compose_suggest(c, "source.composeFile=PATH"));
        return;
    }
    c->file = compose_format(c, "%s", first);
    c->folder = path_folder(c, c->file);
    env_files_read_pushed(c);
    paths = list_files(c);
    if (paths->first == NULL)
        return;
    name_project(c, paths);
    /* The paths in a later file begin where those of the first do. */
    folder = path_folder(c, paths->first->text);
    for (const struct entry *path = paths->first; path != NULL; path = path->next) {
        struct entry *next = complete_file(c, read_file(c, NULL, path->text, folder, NULL));

        if (c->top != NULL && next != NULL)
            merge_entries(c, c->top, next);
        c->top = c->top != NULL ? c->top : next;
    }
    if (!may_go_on(c) && c->fault_count == 0)
        compose_refuse(c, NULL, "%s is too large with its variables filled in", c->file);
}
