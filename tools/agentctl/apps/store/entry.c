#include "tools/agentctl/apps/store/entry.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/settings/patch.h"
#include "proto/base/unicode.h"
#include "tools/agentctl/generate/recipes/manifest.h"
#include "tools/agentctl/lib/agentctl.h"

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define INTEGER_DIGITS_MAX 15
#define ANCHORS_MAX 256

/* ---- from YAML to JSON ---- */

struct reader {
    const struct tree_node *anchors[ANCHORS_MAX];
    size_t anchor_count, value_count;
    bool is_broken; /* an alias has no anchor, or a limit is exceeded */
};

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void collect_anchors(struct reader *reader, const struct tree_node *node)
{
    if (node->anchor != NULL && node->kind != TREE_ALIAS && reader->anchor_count < ANCHORS_MAX)
        reader->anchors[reader->anchor_count++] = node;
    for (const struct tree_node *child = node->first; child != NULL; child = child->next)
        collect_anchors(reader, child);
}

/* The last anchor of that name before @alias, or NULL. */
static const struct tree_node *follow(const struct reader *reader, const struct tree_node *alias)
{
    for (size_t i = reader->anchor_count; i-- > 0;)
        if (strcmp(reader->anchors[i]->anchor, alias->text) == 0 &&
            reader->anchors[i]->line <= alias->line)
            return reader->anchors[i];
    return NULL;
}

/* Only a value that is written back as it was becomes a number or a truth value. */
static json_t *convert_scalar(const struct tree_node *node)
{
    const char *text = node->text;
    size_t length = strlen(text);
    bool is_integer = length > 0 && length <= INTEGER_DIGITS_MAX &&
                      strspn(text, DIGITS) == length && (text[0] != '0' || length == 1);

    if (tree_is_null(node))
        return json_null();
    if (node->plain && is_integer)
        return json_integer(strtoll(text, NULL, 10));
    if (node->plain && (strcasecmp(text, "true") == 0 || strcasecmp(text, "false") == 0))
        return json_boolean(length == strlen("true"));
    return json_string(text);
}

/* Takes over @merged, the value of the key "<<": a map, or a list of them. */
static void merge_into(json_t *map, json_t *merged)
{
    (void)json_object_update_missing(map, merged);
    for (size_t i = 0; i < json_array_size(merged); i++)
        (void)json_object_update_missing(map, json_array_get(merged, i));
    json_decref(merged);
}

/* The top has the depth 0, and a service 2. Further down, a key such as x-foo may be a label. */
static bool is_extension(const char *key, size_t depth)
{
    return text_starts_with(key, "x-") && (depth == 0 || depth == 2);
}

/* NOLINTNEXTLINE(misc-no-recursion): @depth bounds it, also for an alias within its anchor */
static json_t *convert(struct reader *reader, const struct tree_node *node, size_t depth)
{
    json_t *value;

    if (node->kind == TREE_ALIAS)
        node = follow(reader, node);
    if (node == NULL || depth > TREE_DEPTH_MAX || ++reader->value_count > ENTRY_VALUES_MAX) {
        reader->is_broken = true;
        return NULL;
    }
    if (node->kind == TREE_SCALAR)
        return convert_scalar(node);
    value = node->kind == TREE_MAP ? json_object() : json_array();
    for (const struct tree_node *child = node->first; child != NULL && !reader->is_broken;
         child = child->next) {
        int failed = 0;

        if (node->kind == TREE_LIST)
            failed = json_array_append_new(value, convert(reader, child, depth + 1));
        else if (strcmp(child->key, "<<") == 0)
            merge_into(value, convert(reader, child, depth + 1));
        else if (!is_extension(child->key, depth))
            failed = json_object_set_new(value, child->key, convert(reader, child, depth + 1));
        reader->is_broken |= failed != 0;
    }
    return value;
}

/* ---- what it says of itself ---- */

/* Cuts @text off, and leaves no control character in it but, with @has_lines, the line ends. */
static void set_text(json_t *entry, const char *key, const char *text, bool has_lines)
{
    char kept[ENTRY_TIPS_MAX + 1];
    size_t length = utf8_prefix(text, strlen(text), has_lines ? ENTRY_TIPS_MAX : ENTRY_TEXT_MAX);

    for (size_t i = 0; i < length; i++) {
        kept[i] = text[i];
        if (iscntrl((unsigned char)text[i]) && !(has_lines && text[i] == '\n'))
            kept[i] = ' ';
    }
    while (length > 0 && isspace((unsigned char)kept[length - 1]))
        length--;
    if (length > 0)
        (void)json_object_set_new(entry, key, json_stringn(kept, length));
}

/* Stores write en_US, en_us or en_GB. */
static const char *find_english(const struct tree_node *texts)
{
    const char *found = "";

    for (const struct tree_node *text = patch_first(texts); text != NULL; text = text->next) {
        if (text->key == NULL || text->kind != TREE_SCALAR || strncasecmp(text->key, "en", 2) != 0)
            continue;
        if (found[0] == '\0' || strcasecmp(text->key, "en_US") == 0)
            found = text->text;
    }
    return found;
}

static void describe(json_t *entry, const struct tree_node *about)
{
    json_t *architectures = json_array();

    set_text(entry, "title", find_english(tree_get(about, "title")), false);
    set_text(entry, "summary", find_english(tree_get(about, "tagline")), false);
    set_text(entry, "category", tree_text(about, "category"), false);
    set_text(entry, "version", tree_text(about, "version"), false);
    set_text(entry, "tips", find_english(tree_get(tree_get(about, "tips"), "before_install")),
             true);
    set_text(entry, "main", tree_text(about, "main"), false);
    set_text(entry, "port", tree_text(about, "port_map"), false);
    set_text(entry, "scheme", tree_text(about, "scheme"), false);
    set_text(entry, "path", tree_text(about, "index"), false);
    for (const struct tree_node *item = patch_first(tree_get(about, "architectures")); item != NULL;
         item = item->next)
        if (item->kind == TREE_SCALAR && name_valid(item->text))
            (void)json_array_append_new(architectures, json_string(item->text));
    (void)json_object_set_new(entry, "architectures", architectures);
}

/* The name of the project, or else of its folder, in the letters that an app's name may have. */
static int choose_name(const char *path, const struct tree_node *top, char name[APP_NAME_MAX + 1],
                       struct err *err)
{
    const char *folder = path + strcspn(path, "/"), *written = tree_text(top, "name");
    size_t length = strlen(written);

    if (length == 0) {
        written = folder + (*folder == '/');
        length = strcspn(written, "/");
    }
    length = length < APP_NAME_MAX ? length : APP_NAME_MAX;
    for (size_t i = 0; i < length; i++)
        name[i] =
            isalnum((unsigned char)written[i]) ? (char)tolower((unsigned char)written[i]) : '-';
    name[length] = '\0';
    return name_valid(name) ? ERR_NONE
                            : err_set(err, ERR_INVALID, "%.200s: its name fits no app", path);
}

static int read_document(const char *path, const struct tree_node *top, json_t **entry,
                         struct err *err)
{
    struct reader reader = {0};
    char name[APP_NAME_MAX + 1];
    json_t *compose;

    if (top == NULL || tree_get(top, "services") == NULL)
        return err_set(err, ERR_INVALID, "%.200s: it has no services", path);
    if (choose_name(path, top, name, err) != ERR_NONE)
        return ERR_INVALID;
    collect_anchors(&reader, top);
    compose = convert(&reader, top, 0);
    if (reader.is_broken) {
        json_decref(compose);
        return err_set(err, ERR_LIMIT, "%.200s: it has an unknown alias, or more than %d values",
                       path, ENTRY_VALUES_MAX);
    }
    (void)json_object_del(compose, "name");
    (void)json_object_del(compose, "version");
    *entry = json_pack("{s:s}", "name", name);
    describe(*entry, tree_get(top, "x-casaos"));
    if (json_object_set_new(*entry, "compose", compose) == 0)
        return ERR_NONE;
    json_decref(*entry);
    *entry = NULL;
    return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

int entry_read(const char *path, const char *bytes, size_t size, json_t **entry, struct err *err)
{
    const struct tree_document *documents = NULL;
    struct arena arena = {0};
    int rc = size <= ENTRY_FILE_MAX ? tree_parse(&arena, path, bytes, size, &documents, err)
                                    : err_set(err, ERR_LIMIT, "%.200s: it is above 1 MiB", path);

    if (rc == ERR_NONE)
        rc = read_document(path, documents != NULL ? documents->root : NULL, entry, err);
    arena_free(&arena);
    return rc;
}

static bool has_word(const json_t *entry, const char *word)
{
    static const char *const keys[] = {"name", "title", "summary", "category", NULL};

    for (const char *const *key = keys; *key != NULL; key++)
        if (strcasestr(member_string(entry, *key), word) != NULL)
            return true;
    return false;
}

bool entry_matches(const json_t *entry, char *const *words)
{
    char word[ENTRY_TEXT_MAX + 1];

    /* A form sends all its words as one. */
    for (; *words != NULL; words++) {
        for (const char *at = *words; *(at += strspn(at, " ")) != '\0'; at += strcspn(at, " ")) {
            snprintf(word, sizeof word, "%.*s", (int)strcspn(at, " "), at);
            if (!has_word(entry, word))
                return false;
        }
    }
    return true;
}

/* ---- and back ---- */

static void put_string(struct text *out, const char *text)
{
    static const char *const reserved[] = {"true", "false", "null", "yes", "no",
                                           "on",   "off",   "y",    "n",   NULL};
    bool is_plain = (strspn(text, LETTERS "/") > 0 || text_starts_with(text, "./")) &&
                    text[strspn(text, LETTERS DIGITS "_./:@-")] == '\0' &&
                    !text_ends_with(text, ":");

    for (const char *const *word = reserved; *word != NULL; word++)
        is_plain = is_plain && strcasecmp(text, *word) != 0;
    if (is_plain)
        text_put(out, "%s", text);
    else
        manifest_put_string(out, text);
}

static void put_scalar(struct text *out, const json_t *value)
{
    if (json_is_string(value))
        put_string(out, json_string_value(value));
    else if (json_is_integer(value))
        text_put(out, "%lld", (long long)json_integer_value(value));
    else if (json_is_boolean(value))
        text_put(out, "%s", json_is_true(value) ? "true" : "false");
    else
        text_put(out, "%s", json_is_object(value) ? "{}" : json_is_array(value) ? "[]" : "null");
    text_put(out, "\n");
}

static bool has_children(const json_t *value)
{
    return json_object_size(value) + json_array_size(value) > 0;
}

/* With @follows_dash, the first line has been begun. */
/* NOLINTNEXTLINE(misc-no-recursion): JSON_PARSER_MAX_DEPTH bounds it */
static void put_children(struct text *out, const json_t *parent, int indent, bool follows_dash)
{
    const char *key;
    json_t *child;
    size_t i;

    json_array_foreach(parent, i, child)
    {
        text_put(out, "%*s- ", follows_dash && i == 0 ? 0 : indent, "");
        if (has_children(child))
            put_children(out, child, indent + 2, true);
        else
            put_scalar(out, child);
    }
    json_object_foreach((json_t *)parent, key, child)
    {
        text_put(out, "%*s", follows_dash ? 0 : indent, "");
        follows_dash = false;
        put_string(out, key);
        text_put(out, has_children(child) ? ":\n" : ": ");
        if (has_children(child))
            put_children(out, child, indent + 2, false);
        else
            put_scalar(out, child);
    }
}

void entry_put_yaml(struct text *out, const json_t *map)
{
    put_children(out, map, 0, false);
}
