/* The effects of one step, with the memory that they borrow. */
#ifndef COVEY_CORE_OUTBOX_H
#define COVEY_CORE_OUTBOX_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/core/effect.h"

struct outbox {
    struct effect *effects;
    size_t count, capacity;
    struct effect discarded; /* outbox_add returns this when memory runs out; never read */
    void **payloads;         /* freed at the next step */
    size_t payload_count, payload_capacity;
    bool no_memory; /* effects may be missing: the agent must exit, and a restart recovers */
};

void outbox_reset(struct outbox *outbox); /* frees the effects and payloads of the last step */
void outbox_free(struct outbox *outbox);

/* Appends a zeroed effect. Never returns NULL, even when memory runs out. */
struct effect *outbox_add(struct outbox *outbox, enum effect_type type);
/* Appends an EFFECT_SEND with a copy of @send, including the records of a delta. */
void outbox_send(struct outbox *outbox, const struct effect_send *send);
void outbox_event(struct outbox *outbox, enum effect_severity severity, const char *subject,
                  const char *format, ...) __attribute__((format(printf, 4, 5)));
/* The same with the subject "app/NAME", for a workload or an instance. */
void outbox_app_event(struct outbox *outbox, enum effect_severity severity, const char *name,
                      const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Zeroed memory that lasts until the next step. NULL: there is none, and .no_memory is set. */
void *outbox_alloc(struct outbox *outbox, size_t size);
/* Keeps @memory until the next step, then frees it. */
void outbox_defer_free(struct outbox *outbox, void *memory);

#endif
