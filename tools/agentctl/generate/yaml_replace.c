#include "tools/agentctl/generate/yaml_replace.h"

#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/generate/yaml_text.h"

struct tally {
    const struct yaml_replacement *replacement;
    size_t from, to; /* how often each stands in such a place */
};

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
static void count_below(const struct tree_node *node, const char *parent, const char *key,
                        struct tally *tally)
{
    const struct yaml_replacement *wanted = tally->replacement;
    bool has_parent = wanted->parent == NULL || text_equals(parent, wanted->parent);

    if (node->kind == TREE_SCALAR && has_parent && text_equals(key, wanted->key)) {
        tally->from += text_equals(node->text, wanted->from);
        tally->to += text_equals(node->text, wanted->to);
    }
    for (const struct tree_node *child = node->first; child != NULL; child = child->next) {
        if (child->key != NULL)
            count_below(child, key, child->key, tally);
        else
            count_below(child, parent, key, tally);
    }
}

/* A file that is no YAML has no values. */
static struct tally count_values(const struct text *file, const struct yaml_replacement *wanted)
{
    const struct tree_document *document = NULL;
    struct tally tally = {.replacement = wanted};
    struct arena arena = {0};

    if (!file->failed && tree_parse(&arena, "", file->data, file->size, &document, NULL) == 0)
        for (; document != NULL; document = document->next)
            if (document->root != NULL)
                count_below(document->root, NULL, NULL, &tally);
    arena_free(&arena);
    return tally;
}

/* Keeps the replacement at the offset @at if it changes one of the wanted values. */
static bool try_replacement(struct text *file, size_t at, const char *quote, struct tally *tally)
{
    const struct yaml_replacement *wanted = tally->replacement;
    struct text edited = {0};
    struct tally after;

    text_append(&edited, file->data, at);
    text_put(&edited, "%s%s%s%s", quote, wanted->to, quote, file->data + at + strlen(wanted->from));
    after = count_values(&edited, wanted);
    if (after.from + 1 != tally->from || after.to != tally->to + 1) {
        text_free(&edited);
        return false;
    }
    text_free(file);
    *file = edited;
    *tally = after;
    return true;
}

/* A node does not know its column, so each occurrence of the text is tried. */
bool yaml_replace_values(struct text *file, const struct yaml_replacement *replacement)
{
    struct tally tally;

    if (file->size == 0 || text_equals(replacement->from, replacement->to))
        return !file->failed;
    tally = count_values(file, replacement);
    for (size_t at = 0; tally.from > 0 && at < file->size; at++)
        if (text_starts_with(file->data + at, replacement->from) &&
            !try_replacement(file, at, "", &tally))
            (void)try_replacement(file, at, "'", &tally);
    return tally.from == 0 && !file->failed;
}

/* Returns the first line of the document, or 0. */
static int find_document(const struct text *file, const char *kind, const char *name)
{
    const struct tree_document *document = NULL;
    struct arena arena = {0};
    int line = 0;

    if (file->size > 0 && tree_parse(&arena, "", file->data, file->size, &document, NULL) == 0)
        for (; document != NULL; document = document->next)
            if (text_equals(tree_text(document->root, "kind"), kind) &&
                text_equals(settings_name_of(document->root), name))
                line = document->root->line;
    arena_free(&arena);
    return line;
}

bool yaml_replace_document(struct text *file, const char *kind, const char *name,
                           const char *document)
{
    int line = find_document(file, kind, name);
    struct text lines = {0};
    const char *from, *to;
    bool is_replaced;

    if (line == 0)
        return false;
    from = yaml_find_line(file->data, line);
    to = yaml_next_line(from);
    while (*to != '\0' && !text_starts_with(to, "---"))
        to = yaml_next_line(to);
    while (document[0] == '#') /* the comments above the old document stay */
        document = yaml_next_line(document);
    text_put(&lines, "%s%s", text_starts_with(from, "---") ? "---\n" : "", document);
    is_replaced = yaml_replace_lines(file, from, to, &lines);
    text_free(&lines);
    return is_replaced;
}
