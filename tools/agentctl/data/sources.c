#include "tools/agentctl/data/sources.h"

#include <string.h>

#include "agent/k3s/k3s.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/wire/points.h"
#include "tools/agentctl/data/answers.h"

/* ---- what the Pis have ---- */

/* Otherwise a restore that is typed again would bring back what it is meant to replace. */
bool sources_shows_its_time(const struct listing_entry *copy, int64_t began)
{
    return !text_equals(copy->label, POINTS_REPLACED) && !text_equals(copy->label, POINT_FETCHED) &&
           copy->time_us / RFC3339_SECOND >= began;
}

struct restore_source sources_describe_entry(const struct listing_entry *entry)
{
    struct restore_source source = {.kind = RESTORE_FROM_BACKUP,
                                    .id = entry->id,
                                    .place = entry->node,
                                    .folder = entry->folder,
                                    .time = entry->time_us / RFC3339_SECOND,
                                    .is_damaged = entry->damaged,
                                    .has_failed =
                                        entry->problem != NULL && entry->problem[0] != '\0',
                                    .is_emptied = entry->emptied,
                                    .origin = entry};

    if (entry->kind == LISTING_FOLDER)
        source.kind = RESTORE_FROM_FOLDER;
    else if (entry->kind == LISTING_ASIDE)
        source.kind = RESTORE_FROM_ASIDE;
    source.needs_name = source.kind != RESTORE_FROM_BACKUP || !sources_shows_its_time(entry, 0);
    return source;
}

/* Only the agent knows until when the copy was equal to its folder. If it says that no backup has
 * newer data, the copy is as recent as any of them. */
static struct restore_source describe_current(const struct listing_item *item)
{
    bool is_lost = item->current.is_newest_data || item->state == LISTING_WAITING;
    struct restore_source current = {.kind = RESTORE_FROM_CURRENT,
                                     .id = LISTING_CURRENT,
                                     .place = item->current.node,
                                     .time = item->current.time,
                                     .needs_name = !is_lost};
    int64_t backed_up = item->copies != NULL ? item->copies->time_us / RFC3339_SECOND : 0;

    if (item->current.is_newest_data && backed_up > current.time)
        current.time = backed_up;
    return current;
}

/* A restore and a move keep the identity, so a card that has returned, or the target of an
 * interrupted move, has an outdated folder with the same one. */
bool sources_is_outdated(const struct listing_item *item, const struct listing_entry *entry)
{
    return item->claim.exists &&
           (strcmp(entry->node, item->node) != 0 ||
            (strcmp(entry->folder, item->folder) != 0 && entry->folder[0] != '\0'));
}

static bool is_offered(const struct listing_item *item, const struct listing_entry *folder,
                       struct sources_scope scope)
{
    /* It was in use until its disk was unplugged, so no copy has more. */
    bool has_come_with_disk = text_equals(folder->node, item->found_on) &&
                              strcmp(folder->folder, item->folder) == 0 && !folder->emptied;

    return has_come_with_disk || (scope.offers_folder && !sources_is_outdated(item, folder));
}

/* ---- what an app's points have ---- */

const char *point_find_file(const struct point *point)
{
    bool has_file = point != NULL && point->label != NULL && point->label->file[0] != '\0';

    return has_file ? point->label->file : NULL;
}

struct restore_source sources_describe_snapshot(const json_t *snapshot)
{
    const struct answer_snapshot read = answer_read_snapshot(snapshot);

    return (struct restore_source){
        .kind = RESTORE_FROM_SNAPSHOT, .id = read.id, .time = read.time, .origin = snapshot};
}

static struct restore_source describe_stored_files(const struct point *point,
                                                   const struct listing_item *item)
{
    const struct label_files *files = &label_find_part(point->label, item->name)->files;
    const struct listing_entry *entry = label_find_files(point->label, item);
    struct restore_source source = {RESTORE_FROM_BACKUP, .id = files->id, .time = files->time,
                                    .origin = entry};

    if (!files->exists)
        return (struct restore_source){0};
    if (point_find_file(point) != NULL)
        return (struct restore_source){RESTORE_FROM_POINT, .time = files->time,
                                       .origin = point->copy};
    if (files->id[0] == '\0')
        source.kind = RESTORE_FROM_EMPTY;
    else if (entry == NULL)
        source.is_damaged = source.needs_name = true;
    else
        source.has_failed = sources_describe_entry(entry).has_failed;
    if (entry != NULL && files->is_left)
        source.time = rfc3339_read(listing_data_time(entry)) / RFC3339_SECOND;
    return source;
}

/* What a stored point or a snapshot has of @item, or of the @database in it. */
static struct restore_source describe_member(const struct point *point,
                                             const struct listing_item *item, const char *database)
{
    struct restore_source source = {.kind = RESTORE_FROM_POINT, .origin = point->copy};

    if (point->snapshot != NULL) {
        source = sources_describe_snapshot(point->snapshot);
        source.time = answer_find_saved_time(point->snapshot, item->name);
        source.needs_name = true; /* it has to be fetched first */
    } else if (point->label != NULL && database == NULL) {
        return describe_stored_files(point, item);
    } else if (point->label != NULL) {
        source.time = label_find_part(point->label, database)->dumped;
        source.step_ms = label_find_part(point->label, database)->step_ms;
    }
    return source.time != 0 ? source : (struct restore_source){0};
}

/* ---- the list ---- */

static void add_source(struct restore_sources *sources, size_t part, struct restore_source source)
{
    source.part = part;
    if (source.kind != RESTORE_FROM_NOTHING)
        restore_sources_add(sources, source);
}

struct restore_part sources_add_item(struct restore_sources *sources,
                                     const struct listing_item *item, struct sources_scope scope)
{
    /* The data of k3s has no claim, so its present folder is that of its newest copy. */
    bool follows_copy = k3s_is_data_name(item->name) && item->copies != NULL;

    /* It comes first, so that it counts as newer than a backup of its time. */
    if (scope.has_current && item->current.node != NULL)
        add_source(sources, scope.part, describe_current(item));
    /* A copy that belongs to a point is listed as that first, so the planner sees what goes with
     * it. */
    for (size_t i = 0; i < scope.point_count; i++) {
        struct restore_source source = describe_member(&scope.points[i], item, scope.database);

        source.point = scope.points[i].id;
        source.is_at_rest = scope.points[i].reason == POINT_RESTORE;
        source.needs_name |= source.is_at_rest; /* it was replaced right after its time */
        add_source(sources, scope.part, source);
    }
    for (const struct listing_entry *entry = NULL; (entry = listing_next(item, entry)) != NULL;) {
        struct restore_source source = sources_describe_entry(entry);

        if (source.kind == RESTORE_FROM_FOLDER)
            source.needs_name = !is_offered(item, entry, scope);
        else if (!sources_shows_its_time(entry, scope.began))
            source.needs_name = true;
        add_source(sources, scope.part, source);
    }
    for (size_t i = 0; i < scope.span_count; i++)
        add_source(sources, scope.part,
                   (struct restore_source){RESTORE_FROM_ARCHIVE, .time = scope.spans[i].to,
                                           .since = scope.spans[i].from});
    if (item->standby != NULL && item->standby_size.known)
        add_source(sources, scope.part,
                   (struct restore_source){RESTORE_FROM_STANDBY, .place = item->standby});
    return (struct restore_part){.folder = follows_copy ? item->copies->folder : item->folder,
                                 .is_lost = item->state == LISTING_WAITING};
}
