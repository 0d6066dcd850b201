#include "agent/desired/yaml/tree.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <yaml.h>

#include "proto/base/id.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define PASTED_LINE_MAX 128 /* bytes of a line in which a fault of pasting is looked for */

/* An open list or map. */
struct frame {
    struct tree_node *node;
    const struct tree_node **tail; /* where the next child is linked */
    const char *key;               /* map: the key whose value comes next; NULL: a key comes */
    int key_line;
};

struct builder {
    struct arena *arena;
    const char *file;
    const char *data;
    size_t size;
    yaml_parser_t parser;
    struct frame stack[TREE_DEPTH_MAX];
    size_t depth;
    size_t nodes;
    const char *anchor, *tag;       /* of the next node */
    struct tree_document *document; /* being read */
    struct err *err;
};

static int no_memory(struct builder *b)
{
    return err_set(b->err, ERR_NOMEM, "%s: out of memory", b->file);
}

static int mark_line(yaml_mark_t mark)
{
    return (int)mark.line + 1;
}

/* Keeps the first problem of the document. */
static int note_problem(struct builder *b, int line, const char *text)
{
    if (b->document->problem[0] != '\0')
        return 0;
    b->document->problem = arena_text(b->arena, text, strlen(text));
    b->document->problem_line = line;
    if (b->document->problem == NULL) {
        b->document->problem = "";
        return no_memory(b);
    }
    return 0;
}

static int line_of_offset(const struct builder *b, size_t offset)
{
    int line = 1;

    for (size_t i = 0; i < offset && i < b->size; i++)
        line += b->data[i] == '\n';
    return line;
}

/* What pasting has done to a line, which libyaml reports as a character out of place; or NULL. */
static const char *find_paste_fault(const struct builder *b, int wanted)
{
    char line_end = newline_is_cr(b->data, b->size) ? '\r' : '\n';
    char text[PASTED_LINE_MAX];
    size_t i = 0, len = 0;

    for (int line = 1; i < b->size && line < wanted; i++)
        line += b->data[i] == line_end;
    while (i < b->size && b->data[i] == ' ')
        i++;
    while (i < b->size && b->data[i] != line_end && len + 1 < sizeof text)
        text[len++] = b->data[i++];
    text[len] = '\0';
    if (text[0] == '\t')
        return "indented with a tab; use spaces";
    if (text_starts_with(text, "```"))
        return "``` is Markdown; remove that line";
    if (text_starts_with(text, NO_BREAK_SPACE) || strstr(text, ":" NO_BREAK_SPACE) != NULL)
        return "a no-break space, as web pages have them; type a space in its place";
    return NULL;
}

static int syntax_error(struct builder *b)
{
    const yaml_parser_t *p = &b->parser;
    const char *problem = p->problem != NULL ? p->problem : "unknown problem";
    int line = mark_line(p->problem_mark);

    if (p->error == YAML_MEMORY_ERROR)
        return no_memory(b);
    if (p->error == YAML_READER_ERROR)
        return err_set(b->err, ERR_INVALID, "%s:%d: invalid UTF-8: %s (byte %zu)", b->file,
                       line_of_offset(b, p->problem_offset), problem, p->problem_offset);
    /* A key that lacks its space is noticed only on the next line. */
    for (int at = line; at >= 1 && at >= line - 1; at--) {
        const char *fault = find_paste_fault(b, at);

        if (fault != NULL)
            return err_set(b->err, ERR_INVALID, "%s:%d: invalid YAML: %s", b->file, at, fault);
    }
    if (p->context != NULL && p->context_mark.line != p->problem_mark.line)
        return err_set(b->err, ERR_INVALID, "%s:%d: invalid YAML: %s, %s that begins on line %d",
                       b->file, line, problem, p->context, mark_line(p->context_mark));
    return err_set(b->err, ERR_INVALID, "%s:%d: invalid YAML: %s", b->file, line, problem);
}

static int by_key(const void *left, const void *right)
{
    const struct tree_node *a = *(const struct tree_node *const *)left;
    const struct tree_node *b = *(const struct tree_node *const *)right;
    int order = strcmp(a->key, b->key);

    return order != 0 ? order : (a->key_line > b->key_line) - (a->key_line < b->key_line);
}

/* Sorted, because a hostile map may have a hundred thousand keys. */
static int find_duplicate(struct builder *b, const struct tree_node *map)
{
    const struct tree_node *again = NULL, *before = NULL;
    const struct tree_node **sorted;
    size_t count = 0;
    char text[160];

    if (map->kind != TREE_MAP || map->count < 2)
        return 0;
    sorted = malloc(map->count * sizeof *sorted);
    if (sorted == NULL)
        return no_memory(b);
    for (const struct tree_node *child = map->first; child != NULL; child = child->next)
        sorted[count++] = child;
    qsort(sorted, count, sizeof *sorted, by_key);
    for (size_t i = 1; i < count; i++) {
        if (strcmp(sorted[i - 1]->key, sorted[i]->key) == 0 &&
            (again == NULL || sorted[i]->key_line < again->key_line)) {
            again = sorted[i];
            before = sorted[i - 1];
        }
    }
    free(sorted);
    if (again == NULL)
        return 0;
    snprintf(text, sizeof text,
             "the key \"%.60s\" appears twice, first on line %d: remove one of them", again->key,
             before->key_line);
    return note_problem(b, again->key_line, text);
}

static int link_node(struct builder *b, struct tree_node *node)
{
    struct frame *top;

    if (++b->nodes > TREE_NODES_MAX)
        return err_set(b->err, ERR_LIMIT, "%s:%d: more than %d values in one file: split it",
                       b->file, node->line, TREE_NODES_MAX);
    b->document->value_count++;
    node->anchor = b->anchor;
    node->tag = b->tag;
    b->anchor = b->tag = NULL;
    if (b->depth == 0) {
        b->document->root = node;
        return 0;
    }
    top = &b->stack[b->depth - 1];
    if (top->node->kind == TREE_MAP) {
        node->key = top->key;
        node->key_line = top->key_line;
        top->key = NULL;
    }
    *top->tail = node;
    top->tail = &node->next;
    top->node->count++;
    return 0;
}

/* The next node is the key of a map. */
static bool wants_key(const struct builder *b)
{
    const struct frame *top;

    if (b->depth == 0)
        return false;
    top = &b->stack[b->depth - 1];
    return top->node->kind == TREE_MAP && top->key == NULL;
}

static const char *keep_name(struct builder *b, const yaml_char_t *name)
{
    return name != NULL ? arena_text(b->arena, (const char *)name, strlen((const char *)name))
                        : NULL;
}

static int note_decoration(struct builder *b, int line, const yaml_char_t *anchor,
                           const yaml_char_t *tag)
{
    b->anchor = keep_name(b, anchor);
    b->tag = keep_name(b, tag);
    if (anchor != NULL)
        return note_problem(b, line,
                            "anchors (&name) are not supported: write the value out "
                            "wherever it is needed");
    if (tag != NULL)
        return note_problem(b, line,
                            "tags (!name) are not supported: the type of each field is "
                            "known");
    return 0;
}

/* Adds @text as the pending key, or else as a value. */
static int add_leaf(struct builder *b, enum tree_kind kind, const char *text, int line, bool plain)
{
    struct tree_node *node;

    if (wants_key(b)) {
        b->stack[b->depth - 1].key = text;
        b->stack[b->depth - 1].key_line = line;
        return 0;
    }
    node = arena_alloc(b->arena, sizeof *node);
    if (node == NULL)
        return no_memory(b);
    *node = (struct tree_node){.kind = kind, .line = line, .plain = plain, .text = text};
    return link_node(b, node);
}

static int add_scalar(struct builder *b, const yaml_event_t *event)
{
    const char *value = (const char *)event->data.scalar.value;
    size_t len = event->data.scalar.length;
    int line = mark_line(event->start_mark);
    const char *text = arena_text(b->arena, value, len);
    int rc;

    if (text == NULL)
        return no_memory(b);
    rc = note_decoration(b, line, event->data.scalar.anchor, event->data.scalar.tag);
    if (rc == 0 && memchr(value, '\0', len) != NULL)
        rc = note_problem(b, line, "a zero byte (\\0) cannot be part of a value");
    if (rc != 0)
        return rc;
    return add_leaf(b, TREE_SCALAR, text, line,
                    event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE);
}

static int add_alias(struct builder *b, const yaml_event_t *event)
{
    const char *name = (const char *)event->data.alias.anchor;
    const char *text = arena_text(b->arena, name, strlen(name));
    int line = mark_line(event->start_mark);
    int rc;

    if (text == NULL)
        return no_memory(b);
    rc = note_problem(b, line,
                      "aliases (*name) are not supported: write the value out wherever "
                      "it is needed");
    return rc != 0 ? rc : add_leaf(b, TREE_ALIAS, text, line, false);
}

static int open_node(struct builder *b, const yaml_event_t *event)
{
    bool map = event->type == YAML_MAPPING_START_EVENT;
    int line = mark_line(event->start_mark);
    struct tree_node *node;
    int rc;

    if (wants_key(b))
        return err_set(b->err, ERR_INVALID, "%s:%d: a key must be text, not a %s", b->file, line,
                       map ? "map" : "list");
    if (b->depth == TREE_DEPTH_MAX)
        return err_set(b->err, ERR_LIMIT, "%s:%d: nested deeper than %d levels", b->file, line,
                       TREE_DEPTH_MAX);
    rc = map ? note_decoration(b, line, event->data.mapping_start.anchor,
                               event->data.mapping_start.tag)
             : note_decoration(b, line, event->data.sequence_start.anchor,
                               event->data.sequence_start.tag);
    if (rc != 0)
        return rc;
    node = arena_alloc(b->arena, sizeof *node);
    if (node == NULL)
        return no_memory(b);
    node->kind = map ? TREE_MAP : TREE_LIST;
    node->line = line;
    rc = link_node(b, node);
    if (rc != 0)
        return rc;
    b->stack[b->depth] = (struct frame){.node = node, .tail = &node->first};
    b->depth++;
    return 0;
}

static int open_document(struct builder *b, const struct tree_document ***tail,
                         const yaml_event_t *event)
{
    struct tree_document *document = arena_alloc(b->arena, sizeof *document);

    if (document == NULL)
        return no_memory(b);
    document->problem = "";
    b->document = document;
    b->depth = 0;
    **tail = document;
    *tail = &document->next;
    if (event->data.document_start.tag_directives.start !=
        event->data.document_start.tag_directives.end)
        return note_problem(b, mark_line(event->start_mark), "tags (%TAG) are not supported");
    return 0;
}

static int handle(struct builder *b, const struct tree_document ***tail, const yaml_event_t *event)
{
    switch (event->type) {
    case YAML_DOCUMENT_START_EVENT:
        return open_document(b, tail, event);
    case YAML_SCALAR_EVENT:
        return add_scalar(b, event);
    case YAML_ALIAS_EVENT:
        return add_alias(b, event);
    case YAML_SEQUENCE_START_EVENT:
    case YAML_MAPPING_START_EVENT:
        return open_node(b, event);
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        return find_duplicate(b, b->stack[--b->depth].node);
    default:
        return 0;
    }
}

static int read_events(struct builder *b, const struct tree_document **first)
{
    const struct tree_document **tail = first;
    bool done = false;

    while (!done) {
        yaml_event_t event;
        int rc;

        if (!yaml_parser_parse(&b->parser, &event))
            return syntax_error(b);
        done = event.type == YAML_STREAM_END_EVENT;
        rc = handle(b, &tail, &event);
        yaml_event_delete(&event);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static int parse_text(struct builder *b, const struct tree_document **documents)
{
    int rc;

    if (!yaml_parser_initialize(&b->parser))
        return no_memory(b);
    yaml_parser_set_encoding(&b->parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&b->parser, (const unsigned char *)b->data, b->size);
    rc = read_events(b, documents);
    yaml_parser_delete(&b->parser);
    return rc;
}

int tree_parse(struct arena *arena, const char *file, const char *data, size_t size,
               const struct tree_document **documents, struct err *err)
{
    struct unicode_text text;
    int rc = unicode_decode(data, size, &text);
    struct builder b = {
        .arena = arena, .file = file, .data = text.data, .size = text.size, .err = err};

    *documents = NULL;
    if (rc == ERR_NONE)
        rc = parse_text(&b, documents);
    else if (rc == ERR_NOMEM)
        rc = no_memory(&b);
    else
        err_set(err, rc, "%s:%d: invalid %s: save the file as UTF-8", file,
                line_of_offset(&b, b.size), text.encoding);
    unicode_text_free(&text);
    return rc;
}

const struct tree_node *tree_get(const struct tree_node *map, const char *key)
{
    if (map == NULL || map->kind != TREE_MAP)
        return NULL;
    for (const struct tree_node *child = map->first; child != NULL; child = child->next)
        if (strcmp(child->key, key) == 0)
            return child;
    return NULL;
}

const char *tree_text(const struct tree_node *map, const char *key)
{
    const struct tree_node *node = tree_get(map, key);

    return node != NULL && node->kind == TREE_SCALAR ? node->text : "";
}

bool tree_is_null(const struct tree_node *node)
{
    if (node->kind != TREE_SCALAR || !node->plain)
        return false;
    return node->text[0] == '\0' || strcmp(node->text, "~") == 0 || strcmp(node->text, "null") == 0;
}

/* The child that the part of a path from @path to @end names. */
static const struct tree_node *find_part(const struct tree_node *node, const char *path, size_t len)
{
    const struct tree_node *child = node->first;

    if (node->kind == TREE_LIST) {
        unsigned long index = strtoul(path, NULL, 10);
        while (child != NULL && index-- > 0)
            child = child->next;
        return child;
    }
    while (child != NULL && (strncmp(child->key, path, len) != 0 || child->key[len] != '\0'))
        child = child->next;
    return child;
}

int tree_line(const struct tree_node *root, const char *path)
{
    int line = 1;

    for (const struct tree_node *node = root; node != NULL;) {
        size_t len;

        line = node->key != NULL ? node->key_line : node->line;
        path += strspn(path, ".[]");
        len = strcspn(path, ".[]");
        if (len == 0 || (node->kind != TREE_MAP && node->kind != TREE_LIST))
            break;
        node = find_part(node, path, len);
        path += len;
    }
    return line;
}

uint64_t tree_hash(const struct tree_node *node)
{
    uint64_t hash;

    if (node == NULL)
        return 0;
    hash = hash64_mix((uint64_t)node->kind + 1, node->text != NULL ? hash64_string(node->text) : 0);
    for (const struct tree_node *child = node->first; child != NULL; child = child->next) {
        hash = hash64_mix(hash, child->key != NULL ? hash64_string(child->key) : 0);
        hash = hash64_mix(hash, tree_hash(child));
    }
    return hash;
}
