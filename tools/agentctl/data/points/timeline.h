/* An app's restore points, and what the planner needs to know of them. Pure. Times are Unix
 * seconds. Besides the stored points (label.h), every copy of the files, dump of a server and
 * off-site snapshot is a point. */
#ifndef COVEY_AGENTCTL_POINTS_TIMELINE_H
#define COVEY_AGENTCTL_POINTS_TIMELINE_H

#include "agent/data/listing.h"
#include "agent/data/restore/plan.h"
#include "tools/agentctl/apps/catalog/link.h"
#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/data/points/releases.h"
#include "tools/agentctl/data/sources.h"

#define PARTS_MAX RESTORE_PARTS_MAX
#define SPANS_MAX 32
#define POINT_FILES "folder"

struct part {                             /* a data folder of the app, or a linked database */
    const char *name;                     /* the instance, or the entry of the catalogue */
    struct listing_item item;             /* of that folder, or of the server */
    struct app_link link;                 /* all zero for a folder */
    struct sources_span spans[SPANS_MAX]; /* what the server's log archive has */
    size_t span_count;
    int64_t imported; /* when an import has replaced the database, if nothing has since; or 0 */
};

struct timeline {
    struct part parts[PARTS_MAX]; /* the folders first */
    size_t part_count;
    struct listing_item stored;
    const json_t *snapshots; /* an array, newest first; or NULL */
    struct answer_releases releases;
    bool has_step;      /* the app has a release step */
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

/* Whether the app has the data of .former, or what has come of that. An undo gives it back. */
bool timeline_has_former_data(const struct timeline *timeline);

/* The release that ran at @point, or NULL. Stored points and copies of files have it on record. */
const struct answer_release *timeline_release(const struct timeline *timeline,
                                              const struct point *point);

static inline bool part_is_folder(const struct part *part)
{
    return part->link.spec == NULL;
}

bool part_is_empty(const struct part *part); /* a folder that has no files now */

#endif
