#include "tools/agentctl/generate/yaml_text.h"

#include <string.h>

#include "tools/agentctl/generate/recipes/manifest.h"

#define PLAIN_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./~-"

/* Quotes change the meaning only of numbers, booleans and null, which consist of PLAIN_BYTES. */
static void put_scalar(struct text *out, const char *text, bool was_plain)
{
    if (was_plain && text[strspn(text, PLAIN_BYTES)] == '\0' && strcmp(text, "-") != 0)
        text_put(out, "%s", text);
    else
        manifest_put_string(out, text);
}

static void put_key(struct text *out, const char *key)
{
    put_scalar(out, key, key[0] != '\0');
    text_put(out, ":");
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
void yaml_put_flow(struct text *out, const struct tree_node *node)
{
    bool is_map = node->kind == TREE_MAP;

    if (!is_map && node->kind != TREE_LIST) {
        bool is_empty_item = node->key == NULL && node->text[0] == '\0';

        put_scalar(out, node->text, node->plain && !is_empty_item);
        return;
    }
    text_put(out, is_map ? "{" : "[");
    for (const struct tree_node *child = node->first; child != NULL; child = child->next) {
        if (is_map) {
            put_key(out, child->key);
            text_put(out, " ");
        }
        yaml_put_flow(out, child);
        text_put(out, "%s", child->next != NULL ? ", " : "");
    }
    text_put(out, is_map ? "}" : "]");
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
void yaml_put_entry(struct text *out, size_t indent, const char *key, const struct tree_node *node)
{
    bool is_block =
        node->first != NULL && (node->kind == TREE_MAP || node->first->kind == TREE_MAP);

    text_put(out, "%*s", (int)indent, "");
    put_key(out, key);
    if (!is_block) {
        text_put(out, " ");
        yaml_put_flow(out, node);
    }
    text_put(out, "\n");
    for (const struct tree_node *child = node->first; is_block && child; child = child->next) {
        if (node->kind == TREE_MAP) {
            yaml_put_entry(out, indent + 2, child->key, child);
            continue;
        }
        text_put(out, "%*s  - ", (int)indent, "");
        yaml_put_flow(out, child);
        text_put(out, "\n");
    }
}

const char *yaml_next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

const char *yaml_find_line(const char *text, int number)
{
    while (--number > 0)
        text = yaml_next_line(text);
    return text;
}

size_t yaml_indent_of(const char *line)
{
    return strspn(line, " ");
}

bool yaml_is_item(const char *line)
{
    const char *dash = line + yaml_indent_of(line);

    return dash[0] == '-' && strchr(" \r\n", dash[1]) != NULL;
}

const char *yaml_find_end(const char *line)
{
    const char *end = yaml_next_line(line);

    for (const char *at = end; *at != '\0'; at = yaml_next_line(at)) {
        char first = at[yaml_indent_of(at)];
        bool continues = first == ']' || (yaml_is_item(at) && !yaml_is_item(line));

        if (strchr("#\r\n", first) != NULL)
            continue;
        if (yaml_indent_of(at) < yaml_indent_of(line) + (continues ? 0 : 1))
            break;
        end = yaml_next_line(at);
    }
    return end;
}

bool yaml_is_block_map(const char *text, const struct tree_node *node)
{
    const char *line;

    if (node == NULL || node->kind != TREE_MAP || node->first == NULL)
        return false;
    line = yaml_find_line(text, node->line);
    return (node->key == NULL || node->line != node->key_line) &&
           memchr(line, '{', strcspn(line, ":")) == NULL;
}

bool yaml_replace_lines(struct text *text, const char *from, const char *to,
                        const struct text *lines)
{
    bool lacks_line_end = from > text->data && from[-1] != '\n';
    struct text edited = {0};

    text_append(&edited, text->data, (size_t)(from - text->data));
    if (lines->size > 0)
        text_put(&edited, "%s%s", lacks_line_end ? "\n" : "", lines->data);
    text_put(&edited, "%s", to);
    if (edited.failed || lines->failed) {
        text_free(&edited);
        return false;
    }
    text_free(text);
    *text = edited;
    return true;
}

bool yaml_has_line(const char *text, const char *line)
{
    size_t length = strcspn(line, "\n");

    for (; *text != '\0'; text = yaml_next_line(text))
        if (strcspn(text, "\n") == length && memcmp(text, line, length) == 0)
            return true;
    return false;
}
