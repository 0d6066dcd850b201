#include "tools/agentctl/points/timeline.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/lib/stored_points.h"

bool part_is_empty(const struct part *part)
{
    const struct listing_item *item = &part->item;

    return part_is_folder(part) &&
           (item->state == LISTING_IN_USE ? item->empty : !item->claim.exists);
}

/* ---- the list ---- */

const struct point *timeline_find(const struct timeline *timeline, const char *id)
{
    for (size_t i = 0; i < timeline->count; i++)
        if (strcmp(timeline->points[i].id, id) == 0)
            return &timeline->points[i];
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
    if (copy->damaged || member_is(copy->json, "label", POINT_OFFSITE))
        return false;
    return part_is_folder(part) || copy->time_us / RFC3339_SECOND >= timeline->began;
}

static void add_copies(struct timeline *timeline, const struct part *part)
{
    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next) {
        bool is_of_point = timeline_find(timeline, member_string(copy->json, "label")) != NULL;

        if (!is_of_point && shows_its_time(timeline, part, copy))
            add_point(timeline, (struct point){.id = copy->id,
                                               .reason = part_is_folder(part) ? "copy" : "dump",
                                               .time = copy->time_us / RFC3339_SECOND,
                                               .copy = copy});
    }
}

static void add_snapshot(struct timeline *timeline, const json_t *snapshot)
{
    const struct point point = {.id = member_string(snapshot, "id"),
                                .reason = POINT_OFFSITE,
                                .time = member_time(snapshot, "time") / RFC3339_SECOND,
                                .snapshot = snapshot};

    for (size_t i = 0; i < timeline->part_count; i++)
        if (timeline_choose(timeline, &point, &timeline->parts[i]).kind == SOURCE_OFFSITE)
            add_point(timeline, point);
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
    for (size_t i = 0; i < timeline->part_count; i++)
        add_copies(timeline, &timeline->parts[i]);
    for (size_t i = 0; i < json_array_size(timeline->snapshots); i++)
        add_snapshot(timeline, json_array_get(timeline->snapshots, i));
    return true;
}

void timeline_free(struct timeline *timeline)
{
    for (size_t i = 0; i < timeline->count; i++)
        json_decref(timeline->points[i].label);
    free(timeline->points);
    timeline->points = NULL;
    timeline->count = timeline->part_count = 0;
}

/* ---- the source of a part ---- */

static bool is_archived(const struct part *part, int64_t time)
{
    for (size_t i = 0; i < part->span_count; i++)
        if (part->spans[i].from <= time && time <= part->spans[i].to)
            return true;
    return false;
}

static struct source choose_stored_files(const struct point *point, const struct part *part)
{
    const json_t *files = json_object_get(json_object_get(point->label, "files"), part->name);
    struct source source = {.kind = SOURCE_MISSING, .time = member_integer(files, "time")};
    const struct listing_entry *entry = NULL;

    if (files == NULL)
        return (struct source){.kind = SOURCE_LEFT_OUT};
    if (json_object_get(point->label, "file") != NULL)
        return (struct source){SOURCE_POINT, source.time, .entry = point->copy};
    if (member_is(files, "id", ""))
        return (struct source){SOURCE_EMPTY, .time = source.time};
    while ((entry = listing_next(&part->item, entry)) != NULL)
        if (member_is(files, "id", entry->id) && !entry->damaged &&
            (entry->kind != LISTING_ASIDE || member_is(files, "node", entry->node)))
            return (struct source){SOURCE_FILES, source.time, .entry = entry};
    return source;
}

/* The app went on writing between the dump and the release step. The archive has that too. */
static struct source choose_stored(const struct point *point, const struct part *part)
{
    int64_t dumped = member_integer(json_object_get(point->label, "dumps"), part->name);
    int64_t step_ms = member_integer(json_object_get(point->label, "steps"), part->name);

    if (part_is_folder(part))
        return choose_stored_files(point, part);
    if (dumped == 0)
        return (struct source){.kind = SOURCE_LEFT_OUT};
    return (struct source){SOURCE_POINT, dumped, point->copy,
                           is_archived(part, step_ms / 1000) ? step_ms : 0};
}

static struct source choose_newest(const struct timeline *timeline, const struct part *part,
                                   int64_t time)
{
    struct source best = {.kind = SOURCE_MISSING};

    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next) {
        int64_t made = copy->time_us / RFC3339_SECOND;

        if (made <= time && made > best.time && shows_its_time(timeline, part, copy))
            best = (struct source){part_is_folder(part) ? SOURCE_FILES : SOURCE_SERVER_DUMP, made,
                                   .entry = copy};
    }
    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++) {
        struct source source = choose_stored(p, part);
        bool was_replaced = strcmp(p->reason, "restore") == 0; /* right after its time */

        if (source.kind >= SOURCE_EMPTY && !was_replaced && source.time <= time &&
            source.time > best.time)
            best = (struct source){source.kind, source.time, .entry = source.entry};
    }
    return best;
}

/* After a fire, a snapshot that has the app may be older than all its releases. */
static struct source choose_offsite(const struct point *point, const struct part *part)
{
    int64_t time =
        member_time(json_object_get(point->snapshot, "data"), part->item.name) / RFC3339_SECOND;

    return (struct source){time != 0 ? SOURCE_OFFSITE : SOURCE_LEFT_OUT, .time = time};
}

struct source timeline_choose(const struct timeline *timeline, const struct point *point,
                              const struct part *part)
{
    struct source source;

    if (point->snapshot != NULL)
        return choose_offsite(point, part);
    if (point->label != NULL)
        return choose_stored(point, part);
    source = choose_newest(timeline, part, point->time);
    if (is_archived(part, point->time) && (point->copy == NULL || source.entry != point->copy))
        return (struct source){.archive_ms = point->time * 1000};
    if (source.kind == SOURCE_MISSING && part_is_empty(part) && !part->item.claim.exists)
        return (struct source){SOURCE_EMPTY, .time = point->time};
    return source;
}

/* ---- the code ---- */

const json_t *timeline_flagged_release(const struct timeline *timeline, const char *flag)
{
    for (size_t i = 0; i < json_array_size(timeline->releases); i++)
        if (member_true(json_array_get(timeline->releases, i), flag))
            return json_array_get(timeline->releases, i);
    return NULL;
}

/* A commit is older than its build and than the copies before it. With a release step, those are
 * made before it is applied, and otherwise before it is ready. */
static int64_t find_start(const struct timeline *timeline, const json_t *release)
{
    const json_t *deployment =
        member_find(timeline->deployments, "commit", member_string(release, "commit"));

    if (deployment == NULL)
        return member_time(release, "time") / RFC3339_SECOND;
    return member_time(deployment, "time") / RFC3339_SECOND +
           (timeline->has_step ? 0 : member_integer(deployment, "seconds"));
}

const json_t *timeline_release(const struct timeline *timeline, const struct point *point)
{
    if (json_object_get(point->label, "release") != NULL)
        return member_find(timeline->releases, "commit", member_string(point->label, "release"));
    for (size_t i = 0; i < json_array_size(timeline->releases); i++) {
        const json_t *release = json_array_get(timeline->releases, i);
        bool has_run = member_is(release, "result", "ready") ||
                       member_is(release, "result", "replaced") || member_true(release, "running");

        if (find_start(timeline, release) >= point->time)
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
