/* Keeps the fingerprint of a data folder, and knows which of its paths have changed. After one scan
 * it reads the status only of what the kernel names, and of the files that are open for writing,
 * because a write through a mapping is not reported. Between calls it has nothing open on the
 * folder's disk. These functions block. */
#ifndef COVEY_DATA_COPY_WATCH_OS_TRACKER_H
#define COVEY_DATA_COPY_WATCH_OS_TRACKER_H

#include "agent/data/copy/instant/os_scope.h"
#include "agent/data/copy/watch/table.h"
#include "agent/supervisor/overlay/os_layer.h"

struct tracker { /* starts as {.events = -1} */
    int events;  /* see os_events.h; -1: it is stopped */
    struct table table;
    struct layer_caches caches;
    dev_t device;
    uint64_t fingerprint;
    uint64_t changed_at; /* what a change gets that is found now; it only rises */
    uint64_t namings;    /* see struct scope */
    uint32_t present;    /* rows that exist */
    bool has_news;       /* a change was reported since the caller has cleared this */
    bool is_lost;        /* reports are missing */
};

/* Scans the folder @path. Errors: ERR_IO, ERR_LIMIT; the tracker is then stopped. */
int os_tracker_start(struct tracker *tracker, const char *path, struct err *err);
void os_tracker_stop(struct tracker *tracker);

void os_tracker_read(struct tracker *tracker); /* call it when .events is readable */

/* Takes in all that has happened until now. What has changed since the last call gets a stamp of at
 * least @stamp. Errors: ERR_CONFLICT (reports were lost, or @path is another folder), ERR_IO,
 * ERR_LIMIT. After each, the tracker must start anew. */
int os_tracker_refresh(struct tracker *tracker, const char *path, uint64_t stamp, struct err *err);

/* Whether most rows are of names that have gone, so that a new start would save memory. */
bool tracker_is_wasteful(const struct tracker *tracker);

/* Sets all of @scope but its stamp, for the changes since the stamp @known. The caller frees it,
 * after a failure too. False: it has more than @paths_max paths, or there is no memory. */
bool tracker_list(struct tracker *tracker, uint64_t known, size_t paths_max, struct scope *scope);

#endif
