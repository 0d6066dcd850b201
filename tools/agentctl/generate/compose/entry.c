/* The state of one conversion: its entries, its messages and its settings. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "agent/desired/reference.h"
#include "tools/agentctl/generate/compose/inside.h"

#define VARIABLE_NAME_MAX 129

void compose_begin(struct compose *c, const struct compose_input *input,
                   struct compose_output *output)
{
    *output = (struct compose_output){
        .clear = json_object(), .private = json_object(), .in_manifest = json_object()};
    *c = (struct compose){input,
                          output,
                          .file = "",
                          .folder = "",
                          .scopes = json_array(),
                          .used = json_object(),
                          .unset = json_object(),
                          .needed_in_clear = json_object(),
                          .passed_over = json_object(),
                          .lacking_devices = json_object(),
                          .lacking_folders = json_object(),
                          .lacking_grants = json_object(),
                          .to_leave_out = json_object(),
                          .asked = json_object(),
                          .places = json_object(),
                          .left_places = json_object()};
}

void compose_end(struct compose *c)
{
    for (size_t i = 0; i < c->service_count; i++) {
        json_decref(c->services[i].spec);
        json_decref(c->services[i].config);
        json_decref(c->services[i].bases);
    }
    json_decref(c->pushed);
    json_decref(c->built_in);
    json_decref(c->scopes);
    json_decref(c->used);
    json_decref(c->unset);
    json_decref(c->needed_in_clear);
    json_decref(c->passed_over);
    json_decref(c->lacking_devices);
    json_decref(c->lacking_folders);
    json_decref(c->lacking_grants);
    json_decref(c->to_leave_out);
    json_decref(c->asked);
    json_decref(c->places);
    json_decref(c->left_places);
    text_free(&c->allowance);
    text_free(&c->faults);
    text_free(&c->routes);
    text_free(&c->to_skip);
    arena_free(&c->arena);
}

void compose_output_free(struct compose_output *output)
{
    text_free(&output->manifest);
    text_free(&output->notes);
    text_free(&output->warnings);
    text_free(&output->openings);
    text_free(&output->password_reason);
    text_free(&output->unused);
    text_free(&output->env_file_notes);
    json_decref(output->clear);
    json_decref(output->private);
    json_decref(output->in_manifest);
    *output = (struct compose_output){0};
}

const char *compose_format(struct compose *c, const char *format, ...)
{
    struct text text = {0};
    const char *kept;
    va_list args;

    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    kept = text.failed ? NULL : arena_text(&c->arena, text.size > 0 ? text.data : "", text.size);
    text_free(&text);
    c->lacks_memory |= kept == NULL;
    return kept != NULL ? kept : "";
}

/* ---- entries ---- */

struct entry *entry_new(struct compose *c, const struct entry *origin, enum tree_kind kind,
                        const char *key, const char *text)
{
    struct entry *entry = arena_alloc(&c->arena, sizeof *entry), made = *origin;

    if (++c->values == COMPOSE_VALUES_MAX)
        compose_refuse(c, origin, "with its aliases written out, it has more than %d values",
                       COMPOSE_VALUES_MAX);
    c->lacks_memory |= entry == NULL;
    if (entry == NULL)
        entry = &c->spare;
    made.kind = kind;
    made.key = key;
    made.text = text;
    made.first = made.next = NULL;
    *entry = made;
    return entry;
}

/* NOLINTNEXTLINE(misc-no-recursion): TREE_DEPTH_MAX bounds it */
struct entry *entry_copy(struct compose *c, const struct entry *entry)
{
    struct entry *copy = entry_new(c, entry, entry->kind, entry->key, entry->text);
    struct entry **tail = &copy->first;

    for (const struct entry *child = entry->first;
         child != NULL && c->values < COMPOSE_VALUES_MAX && !c->lacks_memory; child = child->next) {
        *tail = entry_copy(c, child);
        tail = &(*tail)->next;
    }
    return copy;
}

void entry_append(struct entry *parent, struct entry *child)
{
    struct entry **tail = &parent->first;

    while (*tail != NULL && *tail != child)
        tail = &(*tail)->next;
    if (child != parent) /* both are the spare one */
        *tail = child;
}

struct entry *entry_get(const struct entry *map, const char *key)
{
    struct entry *child = map != NULL && map->kind == TREE_MAP ? map->first : NULL;

    while (child != NULL && !text_equals(child->key, key))
        child = child->next;
    return child != NULL && (child->kind != TREE_SCALAR || child->text != NULL) ? child : NULL;
}

struct entry *entry_first(const struct entry *parent)
{
    return parent != NULL ? parent->first : NULL;
}

bool entry_is_true(const struct entry *entry)
{
    static const char *const words[] = {"true", "yes", "on", "y"};

    for (size_t i = 0; entry != NULL && entry->text != NULL && i < sizeof words / sizeof *words;
         i++)
        if (strcasecmp(entry->text, words[i]) == 0)
            return true;
    return false;
}

/* Copies the name after the space at *@rest, and moves on. */
static bool next_name(const char **rest, char name[VARIABLE_NAME_MAX])
{
    size_t length;

    if (*rest == NULL || **rest == '\0')
        return false;
    length = strcspn(++*rest, " ");
    snprintf(name, VARIABLE_NAME_MAX, "%.*s", (int)length, *rest);
    *rest += length;
    return true;
}

const char *entry_text(struct compose *c, const struct entry *entry)
{
    char name[VARIABLE_NAME_MAX];

    if (entry == NULL)
        return NULL;
    c->lacks_required |= entry->lacks_required;
    if (entry->kind != TREE_SCALAR || entry->fault != NULL) {
        compose_refuse(c, entry, "%s", entry->fault != NULL ? entry->fault : "expected a text");
        return NULL;
    }
    for (const char *rest = entry->variables; next_name(&rest, name);)
        (void)json_object_set_new(c->used, name, json_true());
    for (const char *rest = entry->unset; next_name(&rest, name);)
        (void)json_object_set_new(c->unset, name, json_true());
    return entry->text;
}

const char *entry_clear_text(struct compose *c, const struct entry *entry)
{
    const char *text = entry_text(c, entry);
    char name[VARIABLE_NAME_MAX];
    struct reference reference;
    bool is_known = true;

    if (text == NULL)
        return NULL;
    for (const char *rest = entry->variables; next_name(&rest, name);) {
        const char *own = json_string_value(json_object_get(c->input->variables, name));

        (void)json_object_set_new(c->output->in_manifest, name, json_true());
        if (own == NULL && json_object_get(c->pushed, name) != NULL)
            (void)json_object_set(c->output->clear, name, json_object_get(c->pushed, name));
        if (own != NULL && reference_next(own, 0, &reference, NULL) != 0) {
            (void)json_object_set_new(c->needed_in_clear, name, json_true());
            is_known = false;
        }
    }
    for (const char *rest = entry->unset; next_name(&rest, name); is_known = false)
        (void)json_object_set_new(c->needed_in_clear, name, json_true());
    return is_known ? text : NULL;
}

/* ---- messages ---- */

static void put_line(struct compose *c, const struct entry *entry, struct text *lines,
                     const char *format, va_list args) __attribute__((format(printf, 4, 0)));

/* A text of the file must not pass for a line of its own. */
static void put_line(struct compose *c, const struct entry *entry, struct text *lines,
                     const char *format, va_list args)
{
    size_t start = lines->size;

    if (entry != NULL)
        text_put(lines, "%s:%d: ", entry->file, entry->line);
    if (entry != NULL && c->current != NULL)
        text_put(lines, "%s: ", c->current->name);
    if (entry != NULL && entry->key != NULL && (c->current == NULL || entry != c->current->entry))
        text_put(lines, "%.60s: ", entry->key);
    text_vput(lines, format, args);
    for (size_t i = start; i < lines->size; i++)
        if ((unsigned char)lines->data[i] < ' ')
            lines->data[i] = ' ';
    text_put(lines, "\n");
}

void compose_refuse(struct compose *c, const struct entry *entry, const char *format, ...)
{
    struct text line = {0};
    va_list args;

    va_start(args, format);
    put_line(c, entry, &line, format, args);
    va_end(args);
    c->lacks_memory |= line.failed;
    /* Several steps may read one entry. */
    if (!line.failed && (c->faults.size == 0 || strstr(c->faults.data, line.data) == NULL) &&
        c->fault_count++ < COMPOSE_FAULTS_MAX)
        text_put(&c->faults, "%s", line.data);
    text_free(&line);
}

void compose_note(struct compose *c, const struct entry *entry, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    put_line(c, entry, &c->output->notes, format, args);
    va_end(args);
}

void compose_note_opening(struct compose *c, const struct entry *entry, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    put_line(c, entry, &c->output->openings, format, args);
    va_end(args);
}

void compose_tell(struct compose *c, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    put_line(c, NULL, &c->output->warnings, format, args);
    va_end(args);
}

void compose_warn(struct compose *c, const char *format, ...)
{
    struct text line = {0}, *all = &c->output->warnings;
    va_list args;

    text_put(&line, "warning: ");
    va_start(args, format);
    put_line(c, NULL, &line, format, args);
    va_end(args);
    c->lacks_memory |= line.failed;
    if (!line.failed && (all->size == 0 || strstr(all->data, line.data) == NULL))
        text_put(all, "%s", line.data);
    text_free(&line);
}

void compose_pass_over(struct compose *c, const char *key)
{
    (void)json_object_set_new(c->passed_over, key, json_true());
}

/* ---- settings and services ---- */

const char *compose_suggest(struct compose *c, const char *setting)
{
    return compose_format(c, "ssh covey@%s settings %s set %s", c->input->host, c->input->app,
                          setting);
}

const char *compose_read_setting(const struct compose_input *input, const char *name)
{
    const struct tree_node *value = tree_get(input->source, name);

    return value != NULL && !tree_is_null(value) ? value->text : NULL;
}

bool compose_list_has(const char *list, const char *name)
{
    for (size_t length; list != NULL && *list != '\0';
         list += length + strspn(list + length, ", ")) {
        length = strcspn(list, ", ");
        if (length == strlen(name) && strncmp(list, name, length) == 0)
            return true;
    }
    return false;
}

struct service *compose_find_service(struct compose *c, const char *name)
{
    for (size_t i = 0; i < c->service_count; i++)
        if (text_equals(c->services[i].name, name))
            return &c->services[i];
    return NULL;
}

json_t *compose_object(json_t *parent, const char *key)
{
    if (json_object_get(parent, key) == NULL)
        (void)json_object_set_new(parent, key, json_object());
    return json_object_get(parent, key);
}

json_t *compose_array(json_t *parent, const char *key)
{
    if (json_object_get(parent, key) == NULL)
        (void)json_object_set_new(parent, key, json_array());
    return json_object_get(parent, key);
}
