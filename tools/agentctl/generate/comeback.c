#include "tools/agentctl/generate/comeback.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/generate/settings_file.h"
#include "tools/agentctl/generate/yaml_text.h"

#define KEY_SIZE 128 /* of a setting, as the owner types it */

enum when { IF_SET, IF_NULL, IF_EITHER, IF_CLUSTER };

/* Without the rows that have no name, a password could not cover the app, or Covey would refuse it.
 */
static const struct protection {
    const char *section, *field, *inner;
    enum when when;
    const char *name;
} protections[] = {
    {"routes", "auth", NULL, IF_SET, "password"},
    {"routes", "allow", NULL, IF_SET, "allowed networks"},
    {"routes", "accessFrom", NULL, IF_EITHER, NULL},
    {"routes", "exemptPorts", NULL, IF_SET, NULL},
    {"workloads", "networkPolicy", "ingress", IF_SET, "network policy"},
    {"workloads", "networkPolicy", "egress", IF_SET, "network policy"},
    {"workloads", "publishedPorts", NULL, IF_NULL, NULL},
    {"workloads", "listen", NULL, IF_CLUSTER, NULL},
};
#define PROTECTION_COUNT (sizeof protections / sizeof protections[0])

/* ---- the settings that come back ---- */

struct setting_found {
    const struct protection *row;
    const char *object;
    const char *const *keys; /* as settings_file_set takes them */
    const struct tree_node *value;
};

struct walk {
    const struct comeback *comeback;
    int (*visit)(const struct walk *walk, const struct setting_found *found);
    struct text *file;
    char path[DESIRED_PATH_MAX];
    struct arena arena;
    const struct tree_node *since;
    struct err *err;
    struct report_parts *report; /* only for comeback_finish */
};

static const struct tree_document *parse(struct walk *walk, const char *text)
{
    const struct tree_document *documents = NULL;

    return tree_parse(&walk->arena, "", text, strlen(text), &documents, NULL) == ERR_NONE
               ? documents
               : NULL;
}

static bool is_set_since(const struct walk *walk, const char *const *keys)
{
    const struct tree_node *node = walk->since;

    while (*keys != NULL && !patch_is_removal(node))
        node = tree_get(node, *keys++);
    return !patch_is_empty(node);
}

static bool protects(enum when when, const struct tree_node *value)
{
    if (patch_is_empty(value))
        return false;
    if (when == IF_CLUSTER)
        return text_equals(value->text, "cluster");
    return when == IF_EITHER || patch_is_removal(value) == (when == IF_NULL);
}

/* @fields are those of the workload or the Route @object. */
static int walk_object(const struct walk *walk, const char *section, const char *object,
                       const struct tree_node *fields)
{
    int rc = ERR_NONE;

    for (const struct protection *row = protections;
         row < protections + PROTECTION_COUNT && rc == ERR_NONE; row++) {
        const char *const keys[] = {"spec", section, object, row->field, row->inner, NULL};
        const struct tree_node *field = tree_get(fields, row->field);
        const struct tree_node *value = row->inner != NULL ? tree_get(field, row->inner) : field;

        if (strcmp(row->section, section) == 0 && protects(row->when, value) &&
            !is_set_since(walk, keys))
            rc = walk->visit(walk, &(struct setting_found){row, object, keys, value});
    }
    return rc;
}

static int walk_section(const struct walk *walk, const struct tree_node *section)
{
    int rc = ERR_NONE;

    for (const struct tree_node *entry = patch_first(section); entry != NULL && rc == ERR_NONE;
         entry = entry->next)
        rc = walk_object(walk, section->key, entry->key, entry);
    return rc;
}

/* The owner has written them into the settings, or into a manifest of their own. */
static int walk_file(struct walk *walk, const char *text)
{
    const struct tree_document *document = parse(walk, text);
    const struct tree_node *settings = tree_get(settings_find(document), "spec");
    int rc = walk_section(walk, tree_get(settings, "routes"));

    if (rc == ERR_NONE)
        rc = walk_section(walk, tree_get(settings, "workloads"));
    for (; document != NULL && rc == ERR_NONE; document = document->next)
        rc = walk_object(walk, settings_section(document->root), settings_name_of(document->root),
                         tree_get(document->root, "spec"));
    return rc;
}

static bool is_written_by_owner(const char *app, const char *path, const json_t *text)
{
    bool is_yaml = text_ends_with(path, ".yaml") || text_ends_with(path, ".yml");
    char folder[DESIRED_PATH_MAX];
    int length = snprintf(folder, sizeof folder, "apps/%s/", app);

    return is_yaml && text_starts_with(path, folder) && strchr(path + length, '/') == NULL &&
           !generated_has_checksum(json_string_value(text), json_string_length(text));
}

static int walk_earlier(struct walk *walk)
{
    const struct comeback *comeback = walk->comeback;
    const char *path;
    json_t *text;
    int rc = ERR_NONE;

    settings_path(comeback->app, walk->path);
    walk->since = settings_find(parse(walk, comeback->since));
    json_object_foreach(comeback->earlier, path, text)
    {
        if (rc == ERR_NONE && is_written_by_owner(comeback->app, path, text))
            rc = walk_file(walk, json_string_value(text));
    }
    return rc;
}

static int write_setting(const struct walk *walk, const struct setting_found *found)
{
    const struct tree_document *documents = NULL;
    struct text yaml = {0}, *file = walk->file;
    struct arena arena = {0};
    int rc = tree_parse(&arena, walk->path, file->size > 0 ? file->data : "", file->size,
                        &documents, walk->err);

    if (rc == ERR_NONE && settings_find(documents) == NULL)
        settings_file_write(file, walk->comeback->app, "", NULL);
    arena_free(&arena);
    yaml_put_flow(&yaml, found->value);
    if (rc == ERR_NONE && (yaml.failed || file->failed))
        rc = err_set(walk->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        rc = settings_file_set(file, walk->path, found->keys, yaml.data, walk->err);
    text_free(&yaml);
    return rc;
}

int comeback_restore(const struct comeback *comeback, struct text *file, struct err *err)
{
    struct walk walk = {comeback, write_setting, file, .err = err};
    int rc = walk_earlier(&walk);

    arena_free(&walk.arena);
    return rc;
}

/* ---- with the new manifest ---- */

struct report_parts {
    const struct tree_document *manifest;
    json_t *secrets;
    struct text names, keys, dropped;
    bool has_generated_password;
};

static bool has_item(const struct text *list, const char *item)
{
    for (const char *at = list->data; at != NULL && (at = strstr(at, item)) != NULL; at++)
        if (at == list->data || at[-1] == ' ')
            return true;
    return false;
}

static void add_once(struct text *list, const char *separator, const char *item)
{
    if (!has_item(list, item))
        text_put(list, "%s%s", list->size > 0 ? separator : "", item);
}

static int add_secret(const struct walk *walk, const struct tree_node *auth)
{
    const char *name = tree_text(auth, "secret");

    if (name[0] != '\0' && json_object_set_new(walk->report->secrets, name, json_true()) != 0)
        return err_set(walk->err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

/* An image chooses its address itself. */
static bool can_take(const struct tree_node *object, const struct protection *row)
{
    const struct tree_node *spec = tree_get(object, "spec");
    bool has_image = tree_get(spec, "image") != NULL || tree_get(spec, "imageFrom") != NULL ||
                     tree_get(tree_get(spec, "build"), "dockerfile") != NULL;

    return object != NULL && !(has_image && row->when == IF_CLUSTER);
}

static int check_setting(const struct walk *walk, const struct setting_found *found)
{
    const struct protection *row = found->row;
    struct report_parts *report = walk->report;
    const struct tree_node *object =
        settings_find_target(report->manifest, row->section, found->object);
    bool is_first = strcmp(found->object, walk->comeback->app) == 0;
    char key[KEY_SIZE];
    int rc;

    snprintf(key, sizeof key, "%s.%.63s.%s", row->section, found->object, row->field);
    if (!can_take(object, row)) {
        add_once(&report->dropped, ", ", key);
        rc = settings_file_unset(walk->file, walk->path, found->keys, walk->err);
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    }
    if (row->name == NULL)
        return ERR_NONE;
    add_once(&report->names, ", ", row->name);
    add_once(&report->keys, " ", is_first ? row->field : key);
    return add_secret(walk, found->value);
}

/* An entry of the catalogue has its password in the manifest. */
static int add_generated_passwords(struct walk *walk)
{
    const struct comeback *comeback = walk->comeback;
    char path[DESIRED_PATH_MAX];
    int rc = ERR_NONE;

    for (const struct tree_document *document = walk->report->manifest;
         document != NULL && rc == ERR_NONE; document = document->next) {
        const struct tree_node *auth = tree_get(tree_get(document->root, "spec"), "auth");

        snprintf(path, sizeof path, "apps/%s/secret-%.63s.yaml", comeback->app,
                 tree_text(auth, "secret"));
        if (json_object_get(comeback->earlier, path) == NULL)
            continue;
        add_once(&walk->report->names, ", ", "password");
        walk->report->has_generated_password = true;
        rc = add_secret(walk, auth);
    }
    return rc;
}

static void write_lines(const char *app, const struct report_parts *report, struct text *lines)
{
    if (report->names.size > 0)
        text_put(lines, "%s gets back what protected it before its removal: its %s", app,
                 report->names.data);
    if (report->has_generated_password)
        text_put(lines, ". For a new password, run: add %s --new-password", app);
    if (report->keys.size > 0)
        text_put(lines, ". To do without that, run: settings %s unset %s", app, report->keys.data);
    if (report->names.size > 0)
        text_put(lines, "\n");
    if (report->dropped.size > 0)
        text_put(lines,
                 "warning: %s does not get these earlier settings back, because it has no such "
                 "workload or Route now: %s\n",
                 app, report->dropped.data);
    lines->failed |= report->names.failed || report->keys.failed || report->dropped.failed;
}

int comeback_finish(const struct comeback *comeback, const char *manifest, struct text *file,
                    json_t *secrets, struct text *lines, struct err *err)
{
    struct report_parts report = {.secrets = secrets};
    struct walk walk = {comeback, check_setting, file, .err = err, .report = &report};
    int rc =
        tree_parse(&walk.arena, "the manifest", manifest, strlen(manifest), &report.manifest, err);

    if (rc == ERR_NONE)
        rc = add_generated_passwords(&walk);
    if (rc == ERR_NONE)
        rc = walk_earlier(&walk);
    write_lines(comeback->app, &report, lines);
    if (rc == ERR_NONE && lines->failed)
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    text_free(&report.names);
    text_free(&report.keys);
    text_free(&report.dropped);
    arena_free(&walk.arena);
    return rc;
}
