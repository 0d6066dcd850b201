#include "agent/core/outbox.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/array.h"
#include "proto/base/shorten.h"

void outbox_reset(struct outbox *outbox)
{
    for (size_t i = 0; i < outbox->payload_count; i++)
        free(outbox->payloads[i]);
    outbox->payload_count = 0;
    outbox->count = 0;
}

struct effect *outbox_add(struct outbox *outbox, enum effect_type type)
{
    struct effect *effect;
    void *items = array_grow(outbox->effects, outbox->count, &outbox->capacity, sizeof *effect);

    if (items == NULL) {
        outbox->no_memory = true;
        return &outbox->discarded;
    }
    outbox->effects = items;
    effect = &outbox->effects[outbox->count++];
    memset(effect, 0, sizeof *effect);
    effect->type = type;
    return effect;
}

void outbox_defer_free(struct outbox *outbox, void *memory)
{
    void *items;

    if (memory == NULL)
        return;
    items = array_grow(outbox->payloads, outbox->payload_count, &outbox->payload_capacity,
                       sizeof *outbox->payloads);
    if (items == NULL) {
        free(memory);
        outbox->no_memory = true;
        return;
    }
    outbox->payloads = items;
    outbox->payloads[outbox->payload_count++] = memory;
}

void *outbox_alloc(struct outbox *outbox, size_t size)
{
    void *memory = calloc(1, size);

    if (memory == NULL)
        outbox->no_memory = true;
    outbox_defer_free(outbox, memory);
    return outbox->no_memory ? NULL : memory;
}

/* Copies the records of a delta. They point into the record table, which may be reallocated later
 * in the same step. */
static int copy_delta(struct outbox *outbox, struct msg_delta *delta)
{
    size_t size = 1;
    uint8_t *copy;

    for (uint8_t i = 0; i < delta->count; i++)
        size += (size_t)delta->records[i].key_len + delta->records[i].value_len;
    copy = outbox_alloc(outbox, size);
    if (copy == NULL)
        return ERR_NOMEM;
    for (uint8_t i = 0; i < delta->count; i++) {
        struct msg_record *record = &delta->records[i];
        if (record->key_len > 0)
            memcpy(copy, record->key, record->key_len);
        record->key = (const char *)copy;
        copy += record->key_len;
        if (record->value_len > 0)
            memcpy(copy, record->value, record->value_len);
        record->value = copy;
        copy += record->value_len;
    }
    return ERR_NONE;
}

void outbox_send(struct outbox *outbox, const struct effect_send *send)
{
    struct effect_send *copy = outbox_alloc(outbox, sizeof *copy);

    if (copy == NULL)
        return;
    *copy = *send;
    if (copy->msg.type != MSG_DELTA || copy_delta(outbox, &copy->msg.delta) == ERR_NONE)
        outbox_add(outbox, EFFECT_SEND)->send = copy;
}

__attribute__((format(printf, 5, 0))) static void add_event(struct outbox *outbox,
                                                            enum effect_severity severity,
                                                            const char *prefix, const char *name,
                                                            const char *format, va_list args)
{
    size_t subject_size = strlen(prefix) + strlen(name) + 1;
    struct effect_event *event = outbox_alloc(outbox, sizeof *event + subject_size);

    if (event == NULL)
        return;
    snprintf((char *)(event + 1), subject_size, "%s%s", prefix, name);
    event->subject = (char *)(event + 1);
    event->severity = severity;
    shorten_vformat(event->text, sizeof event->text, format, args);
    outbox_add(outbox, EFFECT_EVENT)->event = event;
}

void outbox_event(struct outbox *outbox, enum effect_severity severity, const char *subject,
                  const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_event(outbox, severity, "", subject, format, args);
    va_end(args);
}

void outbox_app_event(struct outbox *outbox, enum effect_severity severity, const char *name,
                      const char *format, ...)
{
    va_list args;

    va_start(args, format);
    add_event(outbox, severity, "app/", name, format, args);
    va_end(args);
}

void outbox_free(struct outbox *outbox)
{
    outbox_reset(outbox);
    free(outbox->effects);
    free(outbox->payloads);
}
