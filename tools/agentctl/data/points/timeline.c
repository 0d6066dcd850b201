#include "tools/agentctl/data/points/timeline.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/source.h"
#include "tools/agentctl/lib/stored_points.h"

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
        json_decref(point.label);
        return;
    }
    for (timeline->count++; at > 0 && timeline->points[at - 1].time < point.time; at--)
        timeline->points[at] = timeline->points[at - 1];
    timeline->points[at] = point;
}

static void add_stored(struct timeline *timeline, const struct listing_entry *copy)
{
    json_t *label = stored_point_label(copy);

    add_point(timeline, (struct point){.id = member_string(label, "id"),
                                       .reason = member_string(label, "reason"),
                                       .time = member_integer(label, "time"),
                                       .label = label,
                                       .copy = copy});
}

/* Whether @copy has @part as it was at the copy's own time. */
static bool shows_its_time(const struct timeline *timeline, const struct part *part,
                           const struct listing_entry *copy)
{
    if (member_is(copy->json, "label", POINT_OFFSITE) ||
        member_is(copy->json, "label", POINTS_REPLACED))
        return false;
    return part_is_folder(part) || copy->time_us / RFC3339_SECOND >= timeline->began;
}

static void add_copies(struct timeline *timeline, const struct part *part)
{
    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next) {
        bool is_of_point = timeline_find(timeline, member_string(copy->json, "label")) != NULL;

        if (!is_of_point && !copy->damaged && shows_its_time(timeline, part, copy))
            add_point(timeline, (struct point){.id = copy->id,
                                               .reason = part_is_folder(part) ? "copy" : "dump",
                                               .time = copy->time_us / RFC3339_SECOND,
                                               .copy = copy});
    }
}

/* When the data of @part in @snapshot was saved; 0: it has none. After a fire, a snapshot that has
 * the app may be older than all its releases. */
static int64_t find_snapshot_time(const json_t *snapshot, const struct part *part)
{
    return member_time(json_object_get(snapshot, "data"), part->item.name) / RFC3339_SECOND;
}

static void add_snapshot(struct timeline *timeline, const json_t *snapshot)
{
    const struct point point = {.id = member_string(snapshot, "id"),
                                .reason = POINT_OFFSITE,
                                .time = member_time(snapshot, "time") / RFC3339_SECOND,
                                .snapshot = snapshot};

    for (size_t i = 0; i < timeline->part_count; i++)
        if (find_snapshot_time(snapshot, &timeline->parts[i]) != 0)
            add_point(timeline, point);
}

/* The server's dumps and its log archive have the app's data only from then on. */
static void note_rename(struct timeline *timeline)
{
    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++) {
        if (member_is(p->label, "former", "") || member_is(p->label, "of", ""))
            continue;
        timeline->former = member_string(p->label, "former");
        timeline->renamed = p->time;
        timeline->began = p->time > timeline->began ? p->time : timeline->began;
        return;
    }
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
        if (!copy->damaged)
            add_stored(timeline, copy);
    note_rename(timeline);
    for (size_t i = 0; i < timeline->part_count; i++)
        add_copies(timeline, &timeline->parts[i]);
    for (size_t i = 0; i < json_array_size(timeline->snapshots); i++)
        add_snapshot(timeline, json_array_get(timeline->snapshots, i));
    return true;
}

void timeline_end_at(struct timeline *timeline, int64_t time)
{
    size_t later = 0;

    while (later < timeline->count && timeline->points[later].time > time)
        json_decref(timeline->points[later++].label);
    timeline->count -= later;
    memmove(timeline->points, timeline->points + later, timeline->count * sizeof *timeline->points);
}

void timeline_free(struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->count; i++)
        json_decref(timeline->points[i].label);
    free(timeline->points);
    timeline->points = NULL;
    timeline->former = NULL;
    timeline->count = timeline->part_count = 0;
}

/* ---- the sources of the parts ---- */

/* A Pi that returns may set that folder aside. A folder that it has later is another one. */
static const struct listing_entry *find_left_folder(const json_t *files, const struct part *part)
{
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *other = part->item.others; other != NULL;
         other = other->next) {
        bool was_set_aside = other->kind == LISTING_ASIDE &&
                             other->time_us / RFC3339_SECOND >= member_integer(files, "time");

        if (member_is(files, "node", other->node) &&
            (was_set_aside || (other->kind == LISTING_FOLDER && found == NULL)))
            found = other;
    }
    return found;
}

const struct listing_entry *timeline_find_files(const json_t *label, const struct part *part)
{
    const json_t *files = json_object_get(json_object_get(label, "files"), part->name);
    const struct listing_entry *entry = NULL, *copy = NULL;

    if (member_true(files, "isLeft"))
        return find_left_folder(files, part);
    while ((entry = listing_next(&part->item, entry)) != NULL) {
        if (member_is(files, "id", entry->id) && !entry->damaged &&
            (entry->kind != LISTING_ASIDE || member_is(files, "node", entry->node)))
            return entry;
        if (member_is(files, "copy", entry->id) && !entry->damaged && entry->kind == LISTING_FILES)
            copy = entry;
    }
    return copy; /* of the folder that was set aside, whose Pi is off */
}

static struct restore_source describe_stored_files(const struct point *point,
                                                   const struct part *part)
{
    const json_t *files = json_object_get(json_object_get(point->label, "files"), part->name);
    const struct listing_entry *entry = timeline_find_files(point->label, part);
    struct restore_source source = {.kind = RESTORE_FROM_BACKUP, .id = member_string(files, "id")};

    if (files == NULL)
        return (struct restore_source){0};
    if (json_object_get(point->label, "file") != NULL)
        source = (struct restore_source){RESTORE_FROM_POINT, .origin = point->copy};
    else if (member_is(files, "id", ""))
        source.kind = RESTORE_FROM_EMPTY;
    else if (entry == NULL)
        source.is_damaged = source.needs_name = true;
    else
        source.has_failed = source_describe(entry).has_failed;
    source.origin = source.origin != NULL ? source.origin : entry;
    source.time = member_integer(files, "time");
    if (entry != NULL && member_true(files, "isLeft"))
        source.time = rfc3339_read(listing_data_time(entry)) / RFC3339_SECOND;
    return source;
}

/* What a stored point or a snapshot has of @part. */
static struct restore_source describe_member(const struct point *point, const struct part *part)
{
    struct restore_source source = {.kind = RESTORE_FROM_POINT, .origin = point->copy};

    if (point->snapshot != NULL) {
        source = source_describe_snapshot(point->snapshot);
        source.time = find_snapshot_time(point->snapshot, part);
        source.needs_name = true; /* it has to be fetched first */
    } else if (part_is_folder(part)) {
        return describe_stored_files(point, part);
    } else {
        source.time = member_integer(json_object_get(point->label, "dumps"), part->name);
        source.step_ms = member_integer(json_object_get(point->label, "steps"), part->name);
    }
    return source.time != 0 ? source : (struct restore_source){0};
}

/* A copy that belongs to a point is listed as that first, so the planner sees what goes with it. */
static void add_sources(const struct timeline *timeline, size_t index,
                        struct restore_sources *sources)
{
    const struct part *part = &timeline->parts[index];

    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++) {
        struct restore_source source = describe_member(p, part);

        source.part = index;
        source.point = p->id;
        source.is_at_rest = strcmp(p->reason, "restore") == 0;
        source.needs_name |= source.is_at_rest; /* it was replaced right after its time */
        if (source.kind != RESTORE_FROM_NOTHING)
            restore_sources_add(sources, source);
    }
    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next) {
        struct restore_source source = source_describe(copy);

        source.part = index;
        if (shows_its_time(timeline, part, copy))
            restore_sources_add(sources, source);
    }
    for (size_t i = 0; i < part->span_count; i++)
        restore_sources_add(sources, (struct restore_source){RESTORE_FROM_ARCHIVE, index,
                                                             .time = part->spans[i].to,
                                                             .since = part->spans[i].from});
}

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

        add_sources(timeline, i, sources);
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

const json_t *timeline_flagged_release(const struct timeline *timeline, const char *flag)
{
    for (size_t i = 0; i < json_array_size(timeline->releases); i++)
        if (member_true(json_array_get(timeline->releases, i), flag))
            return json_array_get(timeline->releases, i);
    return NULL;
}

/* The release that is stored with @point, or NULL. */
static const json_t *find_recorded(const struct timeline *timeline, const struct point *point)
{
    const json_t *record = point->label != NULL  ? point->label
                           : point->copy != NULL ? point->copy->json
                                                 : NULL;

    return member_find(timeline->releases, "commit", member_string(record, "release"));
}

/* A commit is older than its build and than the copies before it. With a release step, those are
 * made before it is applied, and otherwise before it is ready. */
static int64_t estimate_start(const struct timeline *timeline, const json_t *release)
{
    const json_t *deployment =
        member_find(timeline->deployments, "commit", member_string(release, "commit"));

    if (deployment == NULL)
        return member_time(release, "time") / RFC3339_SECOND;
    return member_time(deployment, "time") / RFC3339_SECOND +
           (timeline->has_step ? 0 : member_integer(deployment, "seconds"));
}

static size_t find_release_index(const struct timeline *timeline, const json_t *release)
{
    size_t index = 0;

    while (index < json_array_size(timeline->releases) &&
           json_array_get(timeline->releases, index) != release)
        index++;
    return index;
}

/* The history's times are those of whole commits, and may be early beside another app's push. But
 * the data is saved before each update, and no release is newer than the next one on record. */
static size_t find_newest_possible(const struct timeline *timeline, int64_t time)
{
    for (size_t i = timeline->count; i-- > 0;) {
        const struct point *later = &timeline->points[i];
        const json_t *release = later->time >= time ? find_recorded(timeline, later) : NULL;

        if (release != NULL)
            return find_release_index(timeline, release);
    }
    return 0;
}

const json_t *timeline_release(const struct timeline *timeline, const struct point *point)
{
    const json_t *recorded = find_recorded(timeline, point);
    /* A copy from just after a release's start would have that release on record. */
    int64_t margin = text_equals(point->reason, "copy") ? ROUNDING_S : 0;

    if (recorded != NULL || json_object_get(point->label, "release") != NULL)
        return recorded;
    for (size_t i = find_newest_possible(timeline, point->time);
         i < json_array_size(timeline->releases); i++) {
        const json_t *release = json_array_get(timeline->releases, i);
        bool has_run = member_is(release, "result", "ready") ||
                       member_is(release, "result", "replaced") || member_true(release, "running");

        if (estimate_start(timeline, release) + margin >= point->time)
            continue;
        if (has_run || member_is(release, "result", "unknown"))
            return has_run ? release : NULL;
    }
    return NULL;
}

bool timeline_has_open_push(const json_t *releases)
{
    const json_t *newest = json_array_get(releases, 0);

    return member_is(newest, "result", "building") || member_is(newest, "result", "waiting");
}
