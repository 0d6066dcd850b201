/* The one list of what a restore can take, as the planner (agent/data/restore/plan.h) needs it:
 * copies, dumps, current copies, folders, stored points, snapshots and the log archive. Pure.
 * The .origin of a source is the listing's entry or the snapshot; a current copy has none. */
#ifndef COVEY_AGENTCTL_DATA_SOURCES_H
#define COVEY_AGENTCTL_DATA_SOURCES_H

#include "tools/agentctl/data/label.h"

#define POINT_FETCHED "offsite" /* the label of files that were fetched from a snapshot */

struct point {
    const char *id; /* NULL: it is only a time */
    enum point_reason reason;
    int64_t time;
    struct point_label *label;        /* of a stored point */
    const struct listing_entry *copy; /* that has this label, or that the point is named after */
    const json_t *snapshot;           /* if it is only off-site */
};

struct sources_span { /* of a server's log archive */
    int64_t from, to;
};

struct sources_scope {
    size_t part;   /* the index that the sources get */
    int64_t began; /* an older copy is taken only by its name */
    bool has_current;
    bool offers_folder; /* the item's folder is taken as it is, because no workload writes to it */

    /* For a part of an app. */
    const struct point *points;
    size_t point_count;
    const char *database; /* the entry of the catalogue, if the item is that of its server */
    const struct sources_span *spans;
    size_t span_count;
};

/* Adds all sources of @item, and returns its part. */
struct restore_part sources_add_item(struct restore_sources *sources,
                                     const struct listing_item *item, struct sources_scope scope);

/* The one path that @point has, which undoes the restore of that; or NULL. @point may be NULL. */
const char *point_find_file(const struct point *point);

struct restore_source sources_describe_entry(const struct listing_entry *entry);
struct restore_source sources_describe_snapshot(const json_t *snapshot);

/* Whether @copy has the data as it was at the copy's own time, which is not before @began. */
bool sources_shows_its_time(const struct listing_entry *copy, int64_t began);

/* Whether the claim of @item names another folder than @entry. */
bool sources_is_outdated(const struct listing_item *item, const struct listing_entry *entry);

#endif
