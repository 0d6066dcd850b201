#include "tools/agentctl/data/points/decide_undo.h"

#include <assert.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"

#define CLOCK_SLACK_S 10 /* by which the clock of a server may lead that of a job */

/* The job of a restore always settles its point. Another command may have lost its connection
 * first, and then the folder tells. A database does not, but its dump is right in either case. */
static bool may_have_replaced(const struct timeline *timeline, const struct point_label *label)
{
    const struct part *part = timeline_find_part(timeline, label->part);

    if (label_is_settled(label) || part == NULL)
        return label_is_settled(label);
    return !part_is_folder(part) || label_find_aside(label, &part->item) != NULL;
}

/* Sets @last to the label of the newest replacement before the point @before, or with NULL of all.
 * With @database, only those of that part count. A Pi that was off may have a label that is not
 * settled, so this reads all copies. False: there is none. */
static bool find_last(const struct timeline *timeline, const char *database, const char *before,
                      struct point_label *last)
{
    struct point_label label;

    memset(last, 0, sizeof *last);
    for (const struct listing_entry *copy = timeline->stored.copies; copy; copy = copy->next) {
        bool is_of_restore = label_read(copy, &label) && label.reason == POINT_RESTORE;
        bool has_part = database == NULL || strcmp(label.part, database) == 0 ||
                        label_find_part(&label, database)->dumped != 0;
        bool is_wanted =
            is_of_restore && has_part && (before == NULL || strcmp(label.id, before) < 0);
        int order = strcmp(label.id, last->id); /* by time */
        bool is_better = order > 0 || (order == 0 && label_is_settled(&label));

        if (is_wanted && is_better && may_have_replaced(timeline, &label))
            *last = label;
    }
    return last->id[0] != '\0';
}

/* Whether the last replacement of @database before the point @before, which may be NULL, was
 * @by_job of a restore, or else by a command of its own. False: there was none. */
static bool was_last_replaced(const struct timeline *timeline, const char *database,
                              const char *before, bool by_job)
{
    struct point_label last;

    return find_last(timeline, database, before, &last) && (last.part[0] == '\0') == by_job;
}

/* The database with the last import that is later than the command of @label. Covey 0.6 stored no
 * point for an import, and one with --force may have none. */
static const struct part *find_later_import(const struct timeline *timeline,
                                            const struct point_label *label)
{
    const struct part *found = NULL;

    for (const struct part *p = timeline->parts; p < timeline->parts + timeline->part_count; p++) {
        bool may_be_known = was_last_replaced(timeline, p->name, NULL, false);

        if (p->imported > label->time + (may_be_known ? CLOCK_SLACK_S : 0) &&
            (found == NULL || p->imported > found->imported))
            found = p;
    }
    /* The server notes the end of an import, and its point has the beginning. */
    return found != NULL && text_equals(label->part, found->name) ? NULL : found;
}

/* Of the folders that were set aside after @time, and not by the command of @label, the one that
 * was changed last; or NULL. With @counts_left, those on a Pi that has returned count too. A move,
 * a takeover and Covey 0.6 store no point, and only the owner knows whether to take that back. */
static const struct listing_entry *find_later_folder(const struct timeline *timeline,
                                                     const struct point_label *label, int64_t time,
                                                     bool counts_left)
{
    const struct listing_entry *found = NULL;

    for (size_t i = 0; i < timeline->part_count && part_is_folder(&timeline->parts[i]); i++) {
        const struct part *part = &timeline->parts[i];
        const struct listing_entry *own = label_find_aside(label, &part->item);
        const struct label_files *files = &label_find_part(label, part->name)->files;

        for (const struct listing_entry *e = part->item.others; e != NULL; e = e->next) {
            bool is_own =
                e == own || strcmp(files->id, e->id) == 0 || strcmp(files->empty_aside, e->id) == 0;
            bool is_later = e->kind == LISTING_ASIDE ? e->time_us / RFC3339_SECOND > time && !is_own
                                                     : counts_left && !e->emptied;

            if (is_later &&
                (found == NULL || strcmp(listing_data_time(e), listing_data_time(found)) > 0))
                found = e;
        }
    }
    return found;
}

/* Without the epochs, which a label gets when it is settled, only a folder that was set aside shows
 * that the files were moved or replaced since. */
static bool is_superseded(const struct timeline *timeline, const struct undo_choice *choice)
{
    if (!choice->label.has_epochs)
        return find_later_folder(timeline, &choice->label, choice->time, false) != NULL;
    for (const struct part *p = timeline->parts; p < timeline->parts + timeline->part_count; p++) {
        const struct label_part *then = label_find_part(&choice->label, p->name);

        if (then->has_epoch && then->epoch != p->item.claim.epoch)
            return true;
    }
    return false;
}

/* Whether the server has what the command has replaced, with the writes after the dump. If that
 * command may not have taken effect, the server must not have an older import instead. */
static bool is_kept_by_server(const struct timeline *timeline, const struct undo_choice *choice)
{
    const struct point_label *label = &choice->label;

    return label->id[0] == '\0' || label_is_settled(label) ||
           !was_last_replaced(timeline, choice->database->name, label->id, true);
}

static void decide_for_pair(const struct listing_item *pair, struct undo_choice *choice)
{
    bool is_last = label_find_part(&choice->label, pair->name)->epoch == pair->claim.epoch;

    choice->is_of_pair = true;
    choice->folder = label_find_files(&choice->label, pair);
    choice->kind = is_last ? UNDO_PAIR : UNDO_SUPERSEDED;
}

struct undo_choice undo_decide(const struct timeline *timeline, const struct listing *list)
{
    struct undo_choice choice = {0};
    struct listing_item named;
    const struct part *part;

    (void)find_last(timeline, NULL, NULL, &choice.label);
    part = timeline_find_part(timeline, choice.label.part);
    choice.database = find_later_import(timeline, &choice.label);
    if (choice.database != NULL) {
        memset(&choice.label, 0, sizeof choice.label);
        (void)LABEL_COPY(choice.what, "db import");
        choice.time = choice.database->imported;
    } else {
        choice.database = part != NULL && !part_is_folder(part) ? part : NULL;
        (void)LABEL_COPY(choice.what, choice.label.by[0] != '\0' ? choice.label.by : "restore");
        choice.time = choice.label.time;
    }
    choice.later = find_later_folder(timeline, &choice.label, choice.time, true);
    named = listing_find(list, choice.label.part);
    if (choice.time == 0)
        choice.kind = UNDO_NOTHING;
    else if (named.standby != NULL)
        decide_for_pair(&named, &choice);
    else if (is_superseded(timeline, &choice))
        choice.kind = UNDO_SUPERSEDED;
    else if (choice.database != NULL && is_kept_by_server(timeline, &choice))
        choice.kind = UNDO_EXCHANGE;
    else
        choice.kind = UNDO_POINT;
    assert(choice.kind != UNDO_POINT || choice.label.id[0] != '\0');
    assert(choice.kind != UNDO_SUPERSEDED || choice.label.id[0] != '\0' || choice.later != NULL);
    return choice;
}

bool undo_passes_over(const struct undo_choice *choice, const struct part *part,
                      const struct undo_choice *of_server)
{
    bool has_database =
        choice->database == part || label_find_part(&choice->label, part->name)->dumped != 0;

    assert(!part_is_folder(part));
    return (has_database || choice->kind == UNDO_NOTHING) && of_server->time > choice->time;
}
