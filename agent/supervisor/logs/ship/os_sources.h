/* Tracks the logs of this node's instances and how much of each has been sent. */
#ifndef COVEY_LOGS_SHIP_OS_SOURCES_H
#define COVEY_LOGS_SHIP_OS_SOURCES_H

#include "agent/supervisor/logs/os_reader.h"
#include "agent/supervisor/logs/ship/batch.h"

#define SOURCE_MAX 448 /* bytes of a folder's name, terminating zero included */

struct source {
    /* An instance's name, with '_' appended for its second process, or a folder from pods_each. */
    char folder[SOURCE_MAX];
    struct batch_source labels;
    struct log_position at;   /* everything before it was sent or permanently rejected */
    struct log_position next; /* end of the lines in the current batch */
    int64_t last_ns, next_ns; /* timestamps of the lines before at and next */
    bool present;             /* its folder exists */
};

typedef void sources_lost(const char *instance); /* lines were removed before they were sent */

struct sources {
    const char *logs; /* the folder of all logs */
    const char *pods; /* the folder of k3s pod logs; may be missing */
    const char *file; /* the positions file, on tmpfs */
    const char *copy; /* its copy on disk, which survives a power cut */
    const char *node;
    struct source *list; /* only sources_scan reallocates it */
    size_t count;
    size_t next_source; /* round robin: the source that the next batch starts with */
    sources_lost *lost;
};

/* Loads the positions that an earlier run saved. Damaged content is ignored. */
void sources_open(struct sources *sources);
void sources_close(struct sources *sources);

/* Updates the list of instances that have logs. Errors: ERR_IO, ERR_NOMEM. */
int sources_scan(struct sources *sources, struct err *err);

/* Fills @batch with lines that were not sent yet, in the order of each log, up to BATCH_BYTES.
 * Errors: ERR_NOMEM. */
int sources_read(struct sources *sources, struct batch *batch, struct err *err);

/* Returns whether the batch has lines dated in the future, written while the clock was wrong. */
bool sources_have_future_lines(const struct sources *sources);

void sources_mark_sent(
    struct sources *sources); /* advances past the lines of the last sources_read */

/* Saves the positions, and with @copied also the copy on disk. Errors: ERR_IO, ERR_NOSPACE. */
int sources_save(const struct sources *sources, bool copied, struct err *err);

#endif
