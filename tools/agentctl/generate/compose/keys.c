/* Enforces the verdicts of specification.c at every depth of a Compose file. */
#include <string.h>

#include "agent/desired/yaml/report.h"
#include "tools/agentctl/generate/compose/inside.h"
#include "tools/agentctl/generate/compose/specification.h"

#define SIBLINGS_MAX 127 /* more than any map of the specification has */

/* ---- the table ---- */

/* What follows @parent in the path of @row, or NULL. The top's path is "". */
static const char *find_rest(const struct specification_key *row, const char *parent)
{
    size_t length = strlen(parent);

    if (length == 0)
        return row->path;
    return strncmp(row->path, parent, length) == 0 && row->path[length] == '.'
               ? row->path + length + 1
               : NULL;
}

static const struct specification_key *find_row(const struct specification_key *table,
                                                const char *parent, const char *key)
{
    const struct specification_key *any = NULL;
    /* Only a driver's options have dots. Any other such key must not pass for a nested one. */
    bool may_match = strchr(key, '.') == NULL || text_ends_with(parent, "driver_opts");

    for (const struct specification_key *row = table; row->path != NULL; row++) {
        const char *rest = find_rest(row, parent);

        if (text_equals(rest, "*"))
            any = row;
        else if (may_match && text_equals(rest, key))
            return row;
    }
    return any;
}

/* The rows below a key follow its own. */
static bool has_rows_below(const struct specification_key *row)
{
    return row[1].path != NULL && find_rest(&row[1], row->path) != NULL;
}

/* Its name in messages and in source.without: the path without the names of the file. */
static const char *name_row(struct compose *c, const struct specification_key *row)
{
    const char *name = row->path, *star;

    while ((star = strstr(name, ".*")) != NULL)
        name = compose_format(c, "%.*s%s", (int)(star - name), name, star + strlen(".*"));
    return name;
}

/* ---- one key ---- */

static void refuse_unknown(struct compose *c, const struct specification_key *table,
                           const char *parent, const struct entry *entry)
{
    const char *siblings[SIBLINGS_MAX + 1] = {NULL}, *close;
    size_t count = 0;

    for (const struct specification_key *row = table; row->path != NULL; row++) {
        const char *rest = find_rest(row, parent);

        if (rest != NULL && strchr(rest, '.') == NULL && count < SIBLINGS_MAX)
            siblings[count++] = rest;
    }
    if (protections_were_asked(c, compose_format(c, "%s.%s", parent, entry->key))) {
        compose_warn(c, "%s:%d: Compose has no key %.60s here, so it has no effect", entry->file,
                     entry->line, entry->key);
        return;
    }
    close = report_suggest(entry->key, siblings);
    if (close != NULL)
        compose_refuse(c, entry, "there is no such key; did you mean %s?", close);
    else
        compose_refuse(c, entry,
                       "Compose has no such key here. Check the line's indentation, or remove it");
}

static bool is_empty(const struct entry *entry)
{
    if (entry->kind != TREE_SCALAR)
        return entry->first == NULL;
    return entry->fault == NULL && (entry->text == NULL || entry->text[0] == '\0');
}

static bool is_excepted(struct compose *c, const struct specification_key *row,
                        const struct entry *entry)
{
    const char *text;

    if (row->except == NULL || entry->kind != TREE_SCALAR)
        return false;
    if (strcmp(row->except, "false") == 0 || strcmp(row->except, "true") == 0)
        return protections_read_flag(c, entry) == (strcmp(row->except, "true") == 0);
    text = protections_read_text(c, entry);
    return text != NULL && compose_list_has(row->except, text);
}

/* Docker mounts a secret or a config that is a file as it is, whatever its owner is to be. */
static bool is_of_mounted_file(const struct compose *c, const struct specification_key *table,
                               const char *parent, const struct entry *map)
{
    const struct entry *source = entry_get(map, "source");

    if (table != specification_service || source == NULL || source->text == NULL)
        return false;
    return entry_get(entry_get(entry_get(c->top, parent), source->text), "file") != NULL;
}

static void refuse_key(struct compose *c, const struct specification_key *row,
                       const struct entry *entry)
{
    if (is_empty(entry) || is_excepted(c, row, entry))
        return;
    if (row->cost != NULL)
        (void)without_ask(c, entry, name_row(c, row), row->text, row->cost);
    else if (protections_were_asked(c, row->path))
        compose_warn(c, "%s:%d: %s has no effect: %s", entry->file, entry->line, entry->key,
                     row->text);
    else
        compose_refuse(c, entry, "%s", row->text);
}

/* A scalar in the place of a list or a map would have no entries, and so no effect. */
static bool check_shape(struct compose *c, const struct specification_key *row,
                        const struct entry *entry)
{
    bool is_wrong = (row->shape == SHAPE_LIST && entry->kind != TREE_LIST) ||
                    (row->shape == SHAPE_MAP && entry->kind != TREE_MAP);

    if (!is_wrong || is_empty(entry))
        return true;
    if (protections_were_asked(c, compose_format(c, "the shape of %s", row->path)))
        compose_warn(c, "%s:%d: %s has no effect in this form", entry->file, entry->line,
                     entry->key);
    else if (row->shape == SHAPE_LIST)
        compose_refuse(c, entry, "expected a list, with a dash before each entry");
    else
        compose_refuse(c, entry, "expected indented lines of the form \"name: value\"");
    return false;
}

/* ---- all keys ---- */

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void check_children(struct compose *c, const struct specification_key *table,
                           const char *path, const struct entry *parent)
{
    for (const struct entry *entry = entry_first(parent); entry != NULL; entry = entry->next) {
        const struct specification_key *row;

        if (entry->key == NULL) {
            check_children(c, table, path, entry);
            continue;
        }
        row = find_row(table, path, entry->key);
        if (row == NULL) {
            if (!text_starts_with(entry->key, "x-"))
                refuse_unknown(c, table, path, entry);
        } else if (row->verdict == KEY_REFUSED) {
            if (!is_of_mounted_file(c, table, path, parent))
                refuse_key(c, row, entry);
        } else if (row->verdict == KEY_PASSED_OVER) {
            if (strcmp(row->path, "version") != 0) /* nearly each older file has it */
                compose_pass_over(c, name_row(c, row));
        } else if (check_shape(c, row, entry) && has_rows_below(row)) {
            check_children(c, table, row->path, entry);
        }
    }
}

void keys_check_top(struct compose *c)
{
    check_children(c, specification_top, "", c->top);
}

void keys_check_service(struct compose *c)
{
    check_children(c, specification_service, "", c->current->entry);
}

void keys_check_extends(struct compose *c, const struct entry *extends)
{
    check_children(c, specification_service, "extends", extends);
}
