/* The memory and the faults of a plan. */
#include <string.h>

#include "agent/supervisor/image/dockerfile/inside.h"
#include "agent/supervisor/image/dockerfile/patterns.h"
#include "proto/base/unicode.h"

#define FAULTS_MAX 20
#define MEMORY_MAX ((size_t)64 << 20) /* bytes of the texts of a plan */

void *reading_allocate(struct reading *r, size_t size)
{
    void *memory = arena_alloc(&r->plan->arena, size);

    r->lacks_memory |= memory == NULL;
    return memory;
}

const char *reading_take(struct reading *r, struct text *text)
{
    struct arena *arena = &r->plan->arena;
    const char *kept = "";

    if (text->size > 0)
        kept = arena->total < MEMORY_MAX ? arena_text(arena, text->data, text->size) : NULL;
    r->lacks_memory |= kept == NULL || text->failed;
    text_free(text);
    return kept != NULL ? kept : "";
}

const char *reading_format(struct reading *r, const char *format, ...)
{
    struct text text = {0};
    va_list args;

    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    return reading_take(r, &text);
}

json_t *reading_keep(struct reading *r, json_t *value)
{
    if (json_array_append_new(r->plan->kept, value) == 0)
        return value;
    r->lacks_memory = true;
    return NULL;
}

void reading_append(struct reading *r, json_t *list, const char *text)
{
    r->lacks_memory |= json_array_append_new(list, json_string_nocheck(text)) != 0;
}

void reading_set(struct reading *r, json_t *object, const char *key, json_t *new_value)
{
    r->lacks_memory |= json_object_set_new_nocheck(object, key, new_value) != 0;
}

struct dockerfile_fault *reading_refuse(struct reading *r, const char *format, ...)
{
    struct dockerfile_fault **end = &r->plan->faults;
    struct text text = {0};
    size_t count = 0;
    va_list args;

    for (; *end != NULL; end = &(*end)->next)
        count += !(*end)->is_open_network;
    if (r->at.is_guess || count >= FAULTS_MAX || (*end = reading_allocate(r, sizeof **end)) == NULL)
        return NULL;
    va_start(args, format);
    text_vput(&text, format, args);
    va_end(args);
    if (text.size > 0)
        (void)utf8_repair(text.data);
    (*end)->line = r->at.instruction != NULL ? r->at.instruction->line : 0;
    (*end)->text = reading_take(r, &text);
    return *end;
}

const char *reading_item(const json_t *list, size_t index)
{
    const char *item = json_string_value(json_array_get(list, index));

    return item != NULL ? item : "";
}

const char *reading_member(const json_t *object, const char *key)
{
    const json_t *member = json_object_get(object, key);

    return json_is_string(member) ? json_string_value(member) : "";
}

const char *reading_resolve(struct reading *r, const char *folder, const char *path)
{
    struct text clean = {0};

    patterns_clean_path(reading_format(r, "%s/%s", path[0] == '/' ? "" : folder, path), &clean);
    return reading_format(r, "/%s", reading_take(r, &clean));
}
