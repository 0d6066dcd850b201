/* An app's restore points, and what the planner needs to know of them. Pure. Times are Unix
 * seconds.
 *
 * A stored point is a copy with the dumps ENTRY.dump, and a label in JSON:
 *
 *   id, time, reason   the reason is first, create, push, restore or offsite
 *   release            the commit that ran
 *   files              {INSTANCE: {id, time}}: a copy, or with node a folder aside; id "": empty
 *   dumps              {ENTRY: time}
 *   before, steps      of a push: its commit, and {ENTRY: when its step began, in milliseconds}
 *   by, former         of a restore that is not of a point: its kind; the app whose data it took
 *   of, file           of a restore: what it has restored; its one path, which is in POINT_FILES
 *
 * Every other copy of the files, dump of a server and off-site snapshot is a point too. */
#ifndef COVEY_AGENTCTL_POINTS_TIMELINE_H
#define COVEY_AGENTCTL_POINTS_TIMELINE_H

#include "agent/data/listing.h"
#include "agent/data/restore/plan.h"
#include "tools/agentctl/apps/catalog/link.h"

#define PARTS_MAX RESTORE_PARTS_MAX
#define SPANS_MAX 32
#define POINT_FILES "folder"
#define POINT_OFFSITE "offsite" /* a reason, and the label of files that were fetched for it */

struct part {                 /* a data folder of the app, or a linked database */
    const char *name;         /* the instance, or the entry of the catalogue */
    struct listing_item item; /* of that folder, or of the server */
    struct app_link link;     /* all zero for a folder */
    struct {
        int64_t from, to;
    } spans[SPANS_MAX]; /* what the server's log archive has */
    size_t span_count;
    int64_t imported; /* when an import has replaced the database, if nothing has since; or 0 */
};

struct point {
    const char *id; /* NULL: it is only a time */
    const char *reason;
    int64_t time;
    json_t *label;                    /* of a stored point */
    const struct listing_entry *copy; /* that has this label, or that the point is named after */
    const json_t *snapshot;           /* if it is only off-site */
};

struct timeline {
    struct part parts[PARTS_MAX]; /* the folders first */
    size_t part_count;
    struct listing_item stored;
    const json_t *snapshots, *releases, *deployments; /* arrays, newest first; or NULL */
    bool has_step;                                    /* the app has a release step */
    int64_t began;      /* no dump of a server before this has the app */
    const char *former; /* the app whose data it has taken over at .renamed; or NULL */
    int64_t renamed;

    struct point *points; /* newest first */
    size_t count;
};

bool timeline_list_points(struct timeline *timeline);          /* false: no memory */
void timeline_end_at(struct timeline *timeline, int64_t time); /* drops the later points */
void timeline_free(struct timeline *timeline); /* leaves it without parts and points */
const struct point *timeline_find(const struct timeline *timeline, const char *id); /* or NULL */
const struct part *timeline_find_part(const struct timeline *timeline, const char *name);

/* Fills @sources, which the caller frees, and returns the request for all parts of @point. The
 * .origin of a source is the listing's entry, or a snapshot. */
struct restore_request timeline_request(const struct timeline *timeline, const struct point *point,
                                        struct restore_sources *sources);
/* What @point has of each part. A part has it if its choice has no refusal and a source. */
void timeline_describe(const struct timeline *timeline, const struct point *point,
                       struct restore_plan *plan);
/* The undamaged copy or folder of @part that the @label of a stored point names, or NULL. */
const struct listing_entry *timeline_find_files(const json_t *label, const struct part *part);

/* The release that ran at @point, or NULL. Stored points and copies of files have it on record. */
const json_t *timeline_release(const struct timeline *timeline, const struct point *point);
/* The first release whose member @flag is true, or NULL. */
const json_t *timeline_flagged_release(const struct timeline *timeline, const char *flag);
bool timeline_has_open_push(const json_t *releases); /* the newest has no result yet */

static inline bool part_is_folder(const struct part *part)
{
    return part->link.spec == NULL;
}

bool part_is_empty(const struct part *part); /* a folder that has no files now */

#endif
