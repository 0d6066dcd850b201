#include "tools/agentctl/data/points/timeline.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

/* A deployment's start and length are rounded down, and the second copy in a second gets the next.
 */
#define ROUNDING_S 3

bool part_is_empty(const struct part *part)
{
    const struct listing_item *item = &part->item;

    return part_is_folder(part) &&
           (item->state == LISTING_IN_USE ? item->empty : !item->claim.exists);
}

/* ---- the list ---- */

const struct point *timeline_find(const struct timeline *timeline, const char *id)
{
    for (size_t i = 0; id != NULL && i < timeline->count; i++)
        if (strcmp(timeline->points[i].id, id) == 0)
            return &timeline->points[i];
    return NULL;
}

const struct part *timeline_find_part(const struct timeline *timeline, const char *name)
{
    for (size_t i = 0; name != NULL && i < timeline->part_count; i++)
        if (strcmp(timeline->parts[i].name, name) == 0)
            return &timeline->parts[i];
    return NULL;
}

/* Takes the label of @point over. */
static void add_point(struct timeline *timeline, struct point point)
{
    size_t at = timeline->count;

    if (point.id[0] == '\0' || timeline_find(timeline, point.id) != NULL) {
        free(point.label);
        return;
    }
    for (timeline->count++; at > 0 && timeline->points[at - 1].time < point.time; at--)
        timeline->points[at] = timeline->points[at - 1];
    timeline->points[at] = point;
}

static bool add_stored(struct timeline *timeline, const struct listing_entry *copy)
{
    struct point_label *label = malloc(sizeof *label);

    if (label == NULL)
        return false;
    (void)label_read(copy, label); /* else it has no id */
    add_point(timeline, (struct point){label->id, label->reason, label->time, label, .copy = copy});
    return true;
}

static void add_copies(struct timeline *timeline, const struct part *part)
{
    int64_t began = part_is_folder(part) ? 0 : timeline->began;

    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next) {
        bool is_of_point = timeline_find(timeline, copy->label) != NULL;

        if (!is_of_point && !copy->damaged && sources_shows_its_time(copy, began))
            add_point(timeline,
                      (struct point){.id = copy->id,
                                     .reason = part_is_folder(part) ? POINT_COPY : POINT_DUMP,
                                     .time = copy->time_us / RFC3339_SECOND,
                                     .copy = copy});
    }
}

/* After a fire, a snapshot that has the app may be older than all its releases. */
static void add_snapshot(struct timeline *timeline, struct answer_snapshot snapshot)
{
    const struct point point = {snapshot.id, POINT_OFFSITE, snapshot.time,
                                .snapshot = snapshot.json};

    for (size_t i = 0; i < timeline->part_count; i++)
        if (answer_find_saved_time(snapshot.json, timeline->parts[i].item.name) != 0)
            add_point(timeline, point);
}

/* The server's dumps and its log archive have the app's data only from then on. */
static void note_rename(struct timeline *timeline)
{
    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++) {
        if (p->label->former[0] == '\0' || !label_is_settled(p->label))
            continue;
        timeline->former = p->label->former;
        timeline->renamed = p->time;
        timeline->began = p->time > timeline->began ? p->time : timeline->began;
        return;
    }
}

/* A restore of the point that another restore has stored leads to the data from before that one. */
bool timeline_has_former_data(const struct timeline *timeline)
{
    const char *before = NULL;

    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++) {
        const struct point *undone;

        if (p->reason != POINT_RESTORE || !label_is_settled(p->label) ||
            (before != NULL && strcmp(p->id, before) >= 0))
            continue;
        if (text_equals(p->label->former, timeline->former))
            return true;
        undone = timeline_find(timeline, p->label->restored);
        if (undone != NULL && undone->reason == POINT_RESTORE)
            before = undone->id;
    }
    return false;
}

bool timeline_list_points(struct timeline *timeline)
{
    size_t room = timeline->stored.copy_count + json_array_size(timeline->snapshots) + 1;

    for (size_t i = 0; i < timeline->part_count; i++)
        room += timeline->parts[i].item.copy_count;
    timeline->count = 0;
    timeline->points = calloc(room, sizeof *timeline->points);
    if (timeline->points == NULL)
        return false;
    for (const struct listing_entry *copy = timeline->stored.copies; copy; copy = copy->next)
        if (!copy->damaged && !add_stored(timeline, copy))
            return false;
    note_rename(timeline); /* while all points are stored ones */
    for (size_t i = 0; i < timeline->part_count; i++)
        add_copies(timeline, &timeline->parts[i]);
    for (size_t i = 0; i < json_array_size(timeline->snapshots); i++)
        add_snapshot(timeline, answer_read_snapshot(json_array_get(timeline->snapshots, i)));
    return true;
}

void timeline_end_at(struct timeline *timeline, int64_t time)
{
    size_t later = 0;

    while (later < timeline->count && timeline->points[later].time > time)
        free(timeline->points[later++].label);
    timeline->count -= later;
    memmove(timeline->points, timeline->points + later, timeline->count * sizeof *timeline->points);
}

void timeline_free(struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->count; i++)
        free(timeline->points[i].label);
    free(timeline->points);
    timeline->points = NULL;
    timeline->former = NULL;
    timeline->count = timeline->part_count = 0;
}

/* ---- the sources of the parts ---- */

struct restore_request timeline_request(const struct timeline *timeline, const struct point *point,
                                        struct restore_sources *sources)
{
    bool has_own_parts = point->label != NULL || point->snapshot != NULL;
    struct restore_request request = {.sources = sources,
                                      .part_count = timeline->part_count,
                                      .point = has_own_parts ? point->id : NULL,
                                      .time = has_own_parts ? 0 : point->time};

    for (size_t i = 0; i < timeline->part_count; i++) {
        const struct part *part = &timeline->parts[i];
        bool is_left_by_removed_app = part->item.state == LISTING_ORPHANED;
        const struct sources_scope scope = {.part = i,
                                            .began = part_is_folder(part) ? 0 : timeline->began,
                                            .points = timeline->points,
                                            .point_count = timeline->count,
                                            .database = part_is_folder(part) ? NULL : part->name,
                                            .spans = part->spans,
                                            .span_count = part->span_count};

        (void)sources_add_item(sources, &part->item, scope);
        request.parts[i].folder = part->item.folder;
        request.parts[i].never_had_files =
            part_is_empty(part) && !part->item.claim.exists && !is_left_by_removed_app;
        if (!has_own_parts && point->copy != NULL &&
            text_equals(point->copy->name, part->item.name))
            request.parts[i].id = point->id;
    }
    return request;
}

void timeline_describe(const struct timeline *timeline, const struct point *point,
                       struct restore_plan *plan)
{
    struct restore_sources sources = {0};
    struct restore_request request = timeline_request(timeline, point, &sources);

    request.accepts_failed = true;
    restore_plan_make(&request, plan);
    restore_sources_free(&sources);
}

/* ---- the code ---- */

/* The release that is stored with @point, or NULL. */
static const struct answer_release *find_recorded(const struct timeline *timeline,
                                                  const struct point *point)
{
    if (point->label != NULL)
        return answer_find_release(&timeline->releases, point->label->release);
    return point->copy != NULL ? answer_find_release(&timeline->releases, point->copy->release)
                               : NULL;
}

/* The history's times are those of whole commits, and may be early beside another app's push. But
 * the data is saved before each update, and no release is newer than the next one on record. */
static size_t find_newest_possible(const struct timeline *timeline, int64_t time)
{
    for (size_t i = timeline->count; i-- > 0;) {
        const struct point *later = &timeline->points[i];
        const struct answer_release *release =
            later->time >= time ? find_recorded(timeline, later) : NULL;

        if (release != NULL)
            return (size_t)(release - timeline->releases.items);
    }
    return 0;
}

const struct answer_release *timeline_release(const struct timeline *timeline,
                                              const struct point *point)
{
    const struct answer_release *recorded = find_recorded(timeline, point);
    /* A copy from just after a release's start would have that release on record. */
    int64_t margin = point->reason == POINT_COPY ? ROUNDING_S : 0;

    if (recorded != NULL || (point->label != NULL && point->label->has_release))
        return recorded;
    for (size_t i = find_newest_possible(timeline, point->time); i < timeline->releases.count;
         i++) {
        const struct answer_release *release = &timeline->releases.items[i];
        bool has_run = release->outcome == ANSWER_RELEASE_READY ||
                       release->outcome == ANSWER_RELEASE_REPLACED || release->is_running;
        /* The copies before a release with a step are made before it is applied, and otherwise
         * before it is ready. */
        int64_t start = release->time + (timeline->has_step ? 0 : release->ready_s);

        if (start + margin >= point->time)
            continue;
        if (has_run || release->outcome == ANSWER_RELEASE_UNKNOWN)
            return has_run ? release : NULL;
    }
    return NULL;
}
