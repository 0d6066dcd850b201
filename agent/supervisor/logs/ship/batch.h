/* Builds the JSON body of a request to Loki's push API from log lines. Pure. */
#ifndef COVEY_LOGS_SHIP_BATCH_H
#define COVEY_LOGS_SHIP_BATCH_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/supervisor/logs/line.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

#define BATCH_BYTES (512 * 1024) /* a batch is sent at this size; Loki accepts 4 MB */

#define POD_MAX 256 /* bytes of a pod's name, terminating zero included */

struct batch_source { /* the labels; few, because each combination is a separate stream */
    char app[INSTANCE_MAX];
    char workload[INSTANCE_MAX];
    char instance[POD_MAX];
    const char *node;
};

struct batch {
    struct text body; /* the caller frees it, and checks body.failed */
    size_t lines;
    const struct batch_source *source; /* of the last line */
    enum log_level level;              /* of the last line */
};

/* Adds a line of @source at @time_ns. Each byte of invalid UTF-8 becomes U+FFFD. */
void batch_add(struct batch *batch, const struct batch_source *source, enum log_level level,
               int64_t time_ns, const char *line, size_t len);
void batch_end(struct batch *batch);
void batch_clear(struct batch *batch); /* keeps the memory for the next */

/* Returns the timestamp to send for a line, and updates *@last, that of the source's previous line.
 * Timestamps increase strictly, so lines of the same instant keep their order, and a line that is
 * resent after a crash gets the same timestamp. */
int64_t batch_time(int64_t time_ns, int64_t *last);

#endif
