/* Time series of the last 24 hours as this node saw them, for the sparklines on the status page.
 * Pure; agent/daemon/history.h samples and stores them. */
#ifndef COVEY_CORE_HISTORY_H
#define COVEY_CORE_HISTORY_H

#include "agent/core/status.h"
#include "proto/base/err.h"

#define HISTORY_SLOT_S 600 /* a slot keeps its highest sample */
#define HISTORY_SLOTS 144
#define HISTORY_RECENT 40       /* single samples that are kept, for graphs of the first minutes */
#define HISTORY_SERIES_MAX 8192 /* further series are not recorded */
#define HISTORY_NONE UINT16_MAX

enum history_metric {
    HISTORY_CPU,          /* per cent; the subject is a node, down to HISTORY_LOSS */
    HISTORY_MEMORY,       /* per cent */
    HISTORY_DISK,         /* per cent */
    HISTORY_TEMPERATURE,  /* degrees Celsius */
    HISTORY_RTT,          /* milliseconds from this node */
    HISTORY_LOSS,         /* per cent of the packets that the node sends to this one */
    HISTORY_RESTARTS,     /* of a workload's instances, in the slot */
    HISTORY_MOVES,        /* of a virtual address to another holder, in the slot */
    HISTORY_AVAILABILITY, /* of an app: see history_availability */
    HISTORY_METRICS,
};

struct history_series {
    uint8_t metric;
    char subject[INSTANCE_MAX];
    uint64_t previous; /* the last restart count or address holder; 0: unknown */
    uint16_t values[HISTORY_SLOTS];
    uint16_t recent[HISTORY_RECENT]; /* oldest first; only of maxima, and not saved */
    uint8_t recent_count;
    bool was_down;     /* history_watch has seen that since the last sample; not saved */
    bool was_starting; /* at the last sample, and it has not been seen up since; not saved */
};

struct history {                   /* starts as {0} */
    int64_t slot;                  /* the newest slot, counted from 1970 */
    struct history_series *series; /* sorted; malloc */
    size_t count;
    size_t capacity;
};

/* Records a sample of @status. Call it at least once per slot. If memory runs out, the history gets
 * a gap. */
void history_record(struct history *history, const struct status *status);

/* Call it between two samples. An app that is down now counts as down in the next sample, so that
 * a short outage is not missed. An app that is being deployed does not: its clients wait. */
void history_watch(struct history *history, const struct status *status);

/* The value @age slots ago; 0 is the current slot. HISTORY_NONE: unknown, or @series is NULL. */
uint16_t history_value(const struct history *history, const struct history_series *series,
                       size_t age);
const struct history_series *history_find(const struct history *history, enum history_metric metric,
                                          const char *subject); /* NULL: there is none */

struct availability { /* numbers of samples */
    unsigned samples;
    unsigned down;     /* no request reached a workload of the app */
    unsigned degraded; /* else: one lacked a replica, its database or room for its data */
};

/* Unpacks a value of HISTORY_AVAILABILITY. */
struct availability history_availability(uint16_t value);

/* Takes each slot of availability in which @seen, the history of a peer, has more samples. */
void history_fill_availability(struct history *history, const struct history *seen);

/* Returns the history as text for a file. The caller frees it. NULL: out of memory. */
char *history_encode(const struct history *history);
char *history_encode_availability(const struct history *history); /* only those series */
/* Parses the text of history_encode. Errors: ERR_CORRUPT, which leaves @history empty. */
int history_decode(struct history *history, const char *text);
void history_free(struct history *history);

#endif
