/* The point that undoes a restore: it has what the restore replaces. */
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_folder.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/worker/points/job.h"

#define REPEAT_S 3600 /* for so long, the restore before this one is named too */

/* ---- the present data ---- */

/* Whether a Pi that answers, other than @node, has a card that can be expected to store. */
static bool has_sound_peer(const struct job *job, const char *node)
{
    const json_t *nodes = job->survey.list.nodes;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const char *name = json_string_value(json_array_get(nodes, i));

        if (!text_equals(name, node) && !data_has_disk_failure(job->context, name))
            return true;
    }
    return false;
}

static int refuse_unless_forced(const struct job *job, struct err *err)
{
    if (!job->task.is_forced)
        return err_wrap(err, "an undo needs the present data on two Pis. To go on without that, "
                             "add --force. The cause");
    job_say("Going on because of --force, although %s.", err->text);
    return ERR_NONE;
}

static bool can_copy(const struct listing_item *item)
{
    bool has_backup = item->backup == LISTING_BACKUP_FILES || item->backup == LISTING_BACKUP_STOP;

    return has_backup && !item->backup_suspended && item->state == LISTING_IN_USE;
}

/* Marks the copy that the point @label has of the folder @name, so that only its id takes it. */
static int label_copy(const struct job *job, const struct point_label *label, const char *name,
                      struct err *err)
{
    const char *id = label_find_part(label, name)->files.id;
    const struct part *part = timeline_find_part(&job->survey.timeline, name);

    for (const struct listing_entry *copy = part != NULL ? part->item.copies : NULL; copy != NULL;
         copy = copy->next)
        if (strcmp(id, copy->id) == 0)
            return make_label_copy(job, copy, POINTS_REPLACED, err);
    return ERR_NONE;
}

/* Copies the folder of @part to another Pi, and reads the survey's data again. Files that cannot be
 * read are a reason for a restore, so only a lack of room prevents it. */
static int copy_folder(struct job *job, const struct part *part, struct point_label *label,
                       struct err *err)
{
    const char *node = part->item.node;
    char name[INSTANCE_MAX];
    json_t *operation;
    int rc;

    if (!has_sound_peer(job, node))
        return ERR_NONE;
    if (!can_copy(&part->item)) {
        job_say("The present files of %s are kept only on %s.", part->name, node);
        return ERR_NONE;
    }
    snprintf(name, sizeof name, "%s", part->name);
    rc = data_perform(job->context,
                      json_pack("{s:s, s:b, s:s, s:s}", "type", "backup", "forUndo", true, "name",
                                name, "node", node),
                      &operation, err);
    if (rc == ERR_NONE) {
        make_note_files(label, part, answer_read_operation(operation).copy_id, label->time);
        rc = survey_read_data(job->context, &job->survey, err);
        rc = rc == ERR_NONE ? label_copy(job, label, name, err) : rc;
    } else if (answer_read_operation(operation).code == ERR_NOSPACE) {
        err_wrap(err, "no other Pi can store the present files");
        rc = refuse_unless_forced(job, err);
    } else {
        job_say("The present files of %s are kept only on %s: %s", name, node, err->text);
        rc = ERR_NONE;
    }
    json_decref(operation);
    return rc;
}

static int note_folder(struct job *job, struct journal_folder *folder, struct point_label *label,
                       struct err *err)
{
    const struct part *part = restore_find_part(job, folder->name, err);

    if (part == NULL)
        return ERR_CONFLICT;
    folder->others = json_array();
    for (const struct listing_entry *other = part->item.others; other != NULL; other = other->next)
        json_array_append_new(folder->others, json_string(other->id));
    folder->epoch = part->item.claim.epoch;
    /* An app that waits for the folder of its former name has none of its own. */
    if (!part_is_empty(part) && !part->item.claim.renamed)
        return copy_folder(job, part, label, err);
    make_note_files(label, part, "", label->time);
    return ERR_NONE;
}

static int keep_file(const struct job *job, struct job_journal *journal, struct err *err)
{
    const struct part *part = restore_find_part(job, journal->file_instance, err);

    if (part == NULL)
        return ERR_CONFLICT;
    make_note_files(&journal->label, part, "", journal->label.time);
    (void)LABEL_COPY(journal->label.file, journal->file);
    return file_keep(job, journal, err);
}

int keep_present(struct job *job, struct job_journal *journal, struct err *err)
{
    struct point_label *label = &journal->label;
    int rc;

    make_label(job, POINT_RESTORE, label);
    (void)LABEL_COPY(label->by, job->task.restore.by);
    (void)LABEL_COPY(label->former, job->task.restore.former);
    if (job->task.restore.only == NULL && job->task.restore.file == NULL)
        (void)LABEL_COPY(label->restored, job->task.restore.point);
    rc = job_refresh(job, err);
    job_say("Keeping the present data as the point %s", label->id);
    for (size_t i = 0; i < journal->folder_count && rc == ERR_NONE; i++)
        rc = note_folder(job, &journal->folders[i], label, err);
    for (size_t i = 0; i < journal->database_count && rc == ERR_NONE; i++) {
        const struct part *part = restore_find_part(job, journal->databases[i], err);

        rc = part != NULL ? make_dump(job, part, label, err) : ERR_CONFLICT;
    }
    if (rc == ERR_NONE && journal->file[0] != '\0')
        rc = keep_file(job, journal, err);
    if (rc == ERR_NONE)
        rc = make_store(job, label, err);
    return rc == ERR_NONE ? os_folder_sync(".", err) : rc;
}

int keep_share(const struct job *job, const struct point_label *label, struct err *err)
{
    bool has_others =
        job->survey.list.problems != NULL || json_array_size(job->survey.list.nodes) > 1;
    int rc = make_store_elsewhere(job, label);

    if (rc == ERR_NONE)
        return ERR_NONE;
    if (rc != ERR_UNREACHABLE && has_sound_peer(job, job->node)) {
        err_set(err, rc, "no other Pi can store the present data");
        return refuse_unless_forced(job, err);
    }
    if (has_others)
        job_say("No other Pi can store it now, so what this replaces is kept only on %s.",
                job->node);
    return ERR_NONE;
}

/* ---- after the replacement ---- */

/* Makes @label name the folder @aside, which has the last writes. It may be NULL. */
static void note_aside(struct point_label *label, const struct listing_entry *aside)
{
    struct label_files *files = aside != NULL ? &label_add_part(label, aside->name)->files : NULL;

    if (files == NULL || files->node[0] != '\0')
        return;
    if (files->exists && files->id[0] == '\0') {
        (void)LABEL_COPY(files->empty_aside, aside->id);
        return;
    }
    files->exists = true;
    files->time = label->time;
    (void)LABEL_COPY(files->copy, files->id);
    (void)LABEL_COPY(files->id, aside->id);
    (void)LABEL_COPY(files->node, aside->node);
}

/* Whatever moves or replaces a folder later raises its claim's epoch, so an undo can tell. */
static void note_epochs(const struct job *job, struct point_label *label)
{
    const struct timeline *timeline = &job->survey.timeline;

    label->has_epochs = true;
    for (const struct part *p = timeline->parts; p < timeline->parts + timeline->part_count; p++) {
        if (part_is_folder(p) && p->item.claim.exists) {
            struct label_part *part = label_add_part(label, p->name);

            part->has_epoch = true;
            part->epoch = p->item.claim.epoch;
        }
    }
}

int keep_complete(struct job *job, struct job_journal *journal, struct err *err)
{
    if (job_refresh(job, err) != ERR_NONE)
        return err->code;
    for (size_t i = 0; i < journal->folder_count; i++) {
        const struct journal_folder *folder = &journal->folders[i];
        const struct part *part = timeline_find_part(&job->survey.timeline, folder->name);

        if (part != NULL)
            note_aside(&journal->label, journal_find_aside(folder, &part->item));
    }
    (void)LABEL_COPY(journal->label.of, journal->of);
    note_epochs(job, &journal->label);
    return make_relabel(job, &journal->label, err);
}

static bool has_parts_of(const struct point_label *label, const struct point_label *other)
{
    for (const struct label_part *p = other->parts; p < other->parts + other->part_count; p++) {
        const struct label_part *own = label_find_part(label, p->name);

        if ((p->files.exists && !own->files.exists) || (p->dumped != 0 && own->dumped == 0))
            return false;
    }
    return true;
}

/* Whether two restores have taken the same parts back to the same time. */
static bool is_same_restore(const struct point_label *label, const struct point_label *other)
{
    return strcmp(other->of, label->of) == 0 && strcmp(other->file, label->file) == 0 &&
           has_parts_of(label, other) && has_parts_of(other, label);
}

/* A user who has not seen the first result types the command again. */
void keep_say_how_to_undo(const struct job *job, const struct point_label *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    const char *first = label->id;

    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++)
        if (p->label != NULL && is_same_restore(label, p->label) &&
            label->time - p->time < REPEAT_S)
            first = p->id;
    json_object_set_new(job->result, "undo", json_string(label->id));
    job_announce(job,
                 "The restore of %s to %s is done. To undo it: ssh covey@%s.local restore %s %s",
                 job->app, label->of, job->node, job->app, label->id);
    if (strcmp(first, label->id) != 0)
        job_say("It %s before. What that replaced is the point %s.",
                label->former[0] != '\0' ? "has got that data" : "was taken back to that time",
                first);
}

/* ---- the job for a command that replaces a database by itself ---- */

/* A database that cannot be dumped is a reason for a restore. Its server keeps it all the same. */
static int add_database(const struct job *job, const struct part *part, struct point_label *label,
                        struct err *err)
{
    if (make_dump(job, part, label, err) == ERR_NONE)
        return ERR_NONE;
    job_say("The present database is kept only in %s, because it cannot be dumped: %s",
            part->link.server, err->text);
    label_add_part(label, part->name)->dumped = 0;
    return job_clear(err);
}

static int discard_point(const struct job *job, const char *id, struct err *err)
{
    size_t count;

    return data_remove_points(job->context, job->app, id, &count, err);
}

static int keep_part(struct job *job, struct err *err)
{
    const struct part *part = restore_find_part(job, job->task.part, err);
    struct point_label label;
    struct err ignored; /* the dump is right although nothing is replaced */
    int rc;

    if (part == NULL)
        return ERR_CONFLICT;
    if (part_is_folder(part)) { /* which a Pi with Covey 0.7 asks for */
        job_say("The present files of %s are kept only on %s.", part->name, job->node);
        return ERR_NONE;
    }
    make_label(job, POINT_RESTORE, &label);
    (void)LABEL_COPY(label.part, part->name);
    (void)LABEL_COPY(label.by, job->task.by);
    rc = add_database(job, part, &label, err);
    if (rc == ERR_NONE && make_store(job, &label, err) != ERR_NONE)
        rc = err_wrap(err,
                      "%s cannot store the present data for an undo. To go on without that, add "
                      "--force. The cause",
                      job->node);
    if (rc == ERR_NONE)
        rc = keep_share(job, &label, err);
    if (rc == ERR_NONE)
        json_object_set_new(job->result, "id", json_string(label.id));
    else
        (void)discard_point(job, label.id, &ignored);
    return rc;
}

static int settle_point(const struct job *job, struct err *err)
{
    const struct timeline *timeline = &job->survey.timeline;
    const struct point *point = timeline_find(timeline, job->task.point);
    const struct listing_entry *aside;
    const struct part *part = NULL;
    struct point_label label;

    if (point != NULL && point->label != NULL)
        part = timeline_find_part(timeline, point->label->part);
    if (part == NULL)
        return err_set(err, ERR_NOTFOUND, "%s has no such point", job->app);
    label = *point->label;
    aside = label_find_aside(&label, &part->item);
    if (aside == NULL && !job->task.has_succeeded)
        return discard_point(job, label.id, err);
    note_aside(&label, aside);
    label.has_replaced = true;
    note_epochs(job, &label);
    return make_relabel(job, &label, err);
}

/* ---- the job for a folder that has gone out of use without a point ---- */

static int note_left_folder(const struct job *job, struct err *err)
{
    const struct listing_item item = listing_find(&job->survey.list, job->task.left);
    const struct listing_entry *silent = job->survey.list.problems;
    const char *node = job->task.left_on;
    struct label_files *files;
    struct label_part *part;
    struct point_label label;

    if (item.standby == NULL && restore_find_part(job, job->task.left, err) == NULL)
        return ERR_CONFLICT;
    if (node == NULL && silent == NULL)
        return ERR_NONE;
    make_label(job, POINT_RESTORE, &label);
    note_epochs(job, &label);
    node = node != NULL ? node : silent->node;
    part = label_add_part(&label, item.name);
    part->has_epoch = true; /* a pair is no part of the app's points, so note_epochs lacks it */
    part->epoch = item.claim.epoch;
    files = &part->files;
    *files = (struct label_files){.exists = true, .time = label.time, .is_left = true};
    (void)LABEL_COPY(files->node, node);
    snprintf(files->id, sizeof files->id, LISTING_FOLDER_ON "%s", node);
    (void)LABEL_COPY(label.by, job->task.by);
    (void)LABEL_COPY(label.of, job->task.of);
    if (item.standby != NULL || job->task.left_after_us >= 0)
        (void)LABEL_COPY(label.part, item.name);
    if (job->task.left_after_us >= 0) {
        (void)LABEL_COPY(label.part_node, node);
        label.part_after_us = job->task.left_after_us;
    }
    if (make_store(job, &label, err) != ERR_NONE)
        return err->code;
    /* A pair goes on without this Pi, and an undo must not then take an earlier point for the last.
     */
    if (item.standby != NULL)
        (void)make_store_elsewhere(job, &label);
    return ERR_NONE;
}

int keep_job_run(struct job *job, struct err *err)
{
    if (job->task.point != NULL)
        return settle_point(job, err);
    return job->task.left != NULL ? note_left_folder(job, err) : keep_part(job, err);
}
