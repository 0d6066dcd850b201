/* The point that undoes a restore: it has what the restore replaces. Besides what timeline.h
 * describes, the label of a command that replaces a database by itself (undo.h) has:
 *
 *   part          the name of that database
 *   hasReplaced   true once the command is known to have taken effect
 *
 * Covey 0.7 has stored such labels for a folder too, with folder: {name, node, after}. No folder
 * was set aside after that time.
 *
 * A folder that was set aside is only on one Pi, so its entry in files also names a copy. */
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
    if (!member_true(job->order, "force"))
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
static int label_copy(const struct job *job, const json_t *label, const char *name, struct err *err)
{
    const json_t *files = json_object_get(json_object_get(label, "files"), name);
    const struct part *part = timeline_find_part(&job->survey.timeline, name);

    for (const struct listing_entry *copy = part != NULL ? part->item.copies : NULL; copy != NULL;
         copy = copy->next)
        if (member_is(files, "id", copy->id))
            return make_label_copy(job, copy, POINTS_REPLACED, err);
    return ERR_NONE;
}

/* Copies the folder of @part to another Pi, and reads the survey's data again. Files that cannot be
 * read are a reason for a restore, so only a lack of room prevents it. */
static int copy_folder(struct job *job, const struct part *part, json_t *label, struct err *err)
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
        make_note_files(label, part, member_string(json_object_get(operation, "copy"), "id"),
                        member_integer(label, "time"));
        rc = survey_read_data(job->context, &job->survey, err);
        rc = rc == ERR_NONE ? label_copy(job, label, name, err) : rc;
    } else if (member_integer(operation, "code") == ERR_NOSPACE) {
        err_wrap(err, "no other Pi can store the present files");
        rc = refuse_unless_forced(job, err);
    } else {
        job_say("The present files of %s are kept only on %s: %s", name, node, err->text);
        rc = ERR_NONE;
    }
    json_decref(operation);
    return rc;
}

static int note_folder(struct job *job, json_t *folder, json_t *label, struct err *err)
{
    const struct part *part = restore_find_part(job, member_string(folder, "name"), err);
    json_t *others;

    if (part == NULL)
        return ERR_CONFLICT;
    others = json_array();
    for (const struct listing_entry *other = part->item.others; other != NULL; other = other->next)
        json_array_append_new(others, json_string(other->id));
    json_object_set_new(folder, "others", others);
    json_object_set_new(folder, "epoch", json_integer(part->item.claim.epoch));
    /* An app that waits for the folder of its former name has none of its own. */
    if (!part_is_empty(part) && !part->item.claim.renamed)
        return copy_folder(job, part, label, err);
    make_note_files(label, part, "", member_integer(label, "time"));
    return ERR_NONE;
}

static int keep_file(const struct job *job, const json_t *file, json_t *label, struct err *err)
{
    const struct part *part = restore_find_part(job, member_string(file, "name"), err);

    if (part == NULL)
        return ERR_CONFLICT;
    make_note_files(label, part, "", member_integer(label, "time"));
    json_object_set(label, "file", json_object_get(file, "path"));
    return file_keep(job, file, err);
}

int keep_present(struct job *job, json_t *journal, struct err *err)
{
    const json_t *folders = json_object_get(journal, "folders");
    size_t count = json_array_size(json_object_get(journal, "databases"));
    json_t *label = make_label(job, "restore");
    int rc = job_refresh(job, err);

    json_object_set_new(journal, "label", label);
    if (job->restore.by != NULL)
        json_object_set_new(label, "by", json_string(job->restore.by));
    if (job->restore.former != NULL)
        json_object_set_new(label, "former", json_string(job->restore.former));
    job_say("Keeping the present data as the point %s", member_string(label, "id"));
    for (size_t i = 0; i < json_array_size(folders) && rc == ERR_NONE; i++)
        rc = note_folder(job, json_array_get(folders, i), label, err);
    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        const struct part *part = restore_find_database(job, journal, i, err);

        rc = part != NULL ? make_dump(job, part, label, err) : ERR_CONFLICT;
    }
    if (rc == ERR_NONE && json_object_get(journal, "file") != NULL)
        rc = keep_file(job, json_object_get(journal, "file"), label, err);
    if (rc == ERR_NONE)
        rc = make_store(job, label, err);
    return rc == ERR_NONE ? os_folder_sync(".", err) : rc;
}

int keep_share(const struct job *job, const json_t *label, struct err *err)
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

/* Makes @label name what was set aside of @folder, which has the last writes. False: nothing was.
 */
static bool note_aside(const struct job *job, json_t *label, const json_t *folder)
{
    const char *name = member_string(folder, "name");
    const struct part *part = timeline_find_part(&job->survey.timeline, name);
    const struct listing_entry *aside =
        part != NULL ? label_find_aside_after(folder, &part->item) : NULL;
    json_t *all = json_object_get(label, "files"), *files = json_object_get(all, name);
    bool is_final =
        json_object_get(files, "node") != NULL || (files != NULL && member_is(files, "id", ""));

    if (aside != NULL && files != NULL && member_is(files, "id", ""))
        json_object_set_new(files, "emptyAside", json_string(aside->id));
    if (aside != NULL && !is_final)
        json_object_set_new(all, name,
                            json_pack("{s:s, s:O, s:s, s:O*}", "id", aside->id, "time",
                                      json_object_get(label, "time"), "node", aside->node, "copy",
                                      json_object_get(files, "id")));
    return aside != NULL;
}

/* Whatever moves or replaces a folder later raises its claim's epoch, so an undo can tell. */
static void note_epochs(const struct job *job, json_t *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    json_t *epochs = json_object();

    for (const struct part *p = timeline->parts; p < timeline->parts + timeline->part_count; p++)
        if (part_is_folder(p) && p->item.claim.exists)
            json_object_set_new(epochs, p->name, json_integer(p->item.claim.epoch));
    json_object_set_new(label, "epochs", epochs);
}

int keep_complete(struct job *job, const json_t *journal, struct err *err)
{
    const json_t *folders = json_object_get(journal, "folders");
    json_t *label = json_object_get(journal, "label");

    if (job_refresh(job, err) != ERR_NONE)
        return err->code;
    for (size_t i = 0; i < json_array_size(folders); i++)
        (void)note_aside(job, label, json_array_get(folders, i));
    json_object_set(label, "of", json_object_get(journal, "of"));
    note_epochs(job, label);
    return make_relabel(job, label, err);
}

static bool has_same_keys(json_t *a, const json_t *b)
{
    const char *key;
    json_t *value;

    json_object_foreach(a, key, value)
    {
        if (json_object_get(b, key) == NULL)
            return false;
    }
    return json_object_size(a) == json_object_size(b);
}

/* Whether two restores have taken the same parts back to the same time. */
static bool is_same_restore(const json_t *label, const json_t *other)
{
    return member_is(other, "of", member_string(label, "of")) &&
           member_is(other, "file", member_string(label, "file")) &&
           has_same_keys(json_object_get(label, "files"), json_object_get(other, "files")) &&
           has_same_keys(json_object_get(label, "dumps"), json_object_get(other, "dumps"));
}

/* A user who has not seen the first result types the command again. */
void keep_say_how_to_undo(const struct job *job, const json_t *label)
{
    const struct timeline *timeline = &job->survey.timeline;
    const char *id = member_string(label, "id"), *first = id;

    for (const struct point *p = timeline->points; p < timeline->points + timeline->count; p++)
        if (is_same_restore(label, p->label) && member_integer(label, "time") - p->time < REPEAT_S)
            first = p->id;
    json_object_set_new(job->result, "undo", json_string(id));
    json_object_set_new(job->result, "message",
                        json_sprintf("The restore of %s to %s is done. To undo it: ssh "
                                     "covey@%s.local restore %s %s",
                                     job->app, member_string(label, "of"), job->node, job->app,
                                     id));
    job_say("%s", member_string(job->result, "message"));
    if (strcmp(first, id) != 0)
        job_say("It was taken back to that time before. What that replaced is the point %s.",
                first);
}

/* ---- the job for a command that replaces a database by itself ---- */

/* A database that cannot be dumped is a reason for a restore. Its server keeps it all the same. */
static int add_database(const struct job *job, const struct part *part, json_t *label,
                        struct err *err)
{
    if (make_dump(job, part, label, err) == ERR_NONE)
        return ERR_NONE;
    job_say("The present database is kept only in %s, because it cannot be dumped: %s",
            part->link.server, err->text);
    json_object_clear(json_object_get(label, "dumps"));
    return job_clear(err);
}

static int discard_point(const struct job *job, const json_t *label, struct err *err)
{
    size_t count;

    return data_remove_points(job->context, job->app, member_string(label, "id"), &count, err);
}

static int keep_part(struct job *job, json_t *label, struct err *err)
{
    const struct part *part = restore_find_part(job, member_string(job->order, "part"), err);
    struct err ignored; /* the dump is right although nothing is replaced */
    int rc;

    if (part == NULL)
        return ERR_CONFLICT;
    if (part_is_folder(part)) { /* which a Pi with Covey 0.7 asks for */
        job_say("The present files of %s are kept only on %s.", part->name, job->node);
        return ERR_NONE;
    }
    json_object_set(label, "part", json_object_get(job->order, "part"));
    json_object_set(label, "by", json_object_get(job->order, "by"));
    rc = add_database(job, part, label, err);
    if (rc == ERR_NONE && make_store(job, label, err) != ERR_NONE)
        rc = err_wrap(err,
                      "%s cannot store the present data for an undo. To go on without that, add "
                      "--force. The cause",
                      job->node);
    if (rc == ERR_NONE)
        rc = keep_share(job, label, err);
    if (rc == ERR_NONE)
        json_object_set(job->result, "id", json_object_get(label, "id"));
    else
        (void)discard_point(job, label, &ignored);
    return rc;
}

static int settle_point(const struct job *job, json_t *label, struct err *err)
{
    const struct part *part =
        timeline_find_part(&job->survey.timeline, member_string(label, "part"));
    bool has_aside = note_aside(job, label, json_object_get(label, "folder"));

    if (part == NULL)
        return err_set(err, ERR_NOTFOUND, "%s has no such point", job->app);
    if (has_aside || member_true(job->order, "succeeded")) {
        json_object_set_new(label, "hasReplaced", json_true());
        note_epochs(job, label);
        return make_relabel(job, label, err);
    }
    return discard_point(job, label, err);
}

/* ---- the job for a folder that is left on another Pi ---- */

/* If the owner has only confirmed this node's folder, its epoch is not final before the other Pi
 * has returned. */
static int note_left_folder(const struct job *job, json_t *label, struct err *err)
{
    const struct part *part = restore_find_part(job, member_string(job->order, "left"), err);
    const struct listing_entry *silent = job->survey.list.problems;
    const char *node = json_string_value(json_object_get(job->order, "leftOn"));

    if (part == NULL)
        return ERR_CONFLICT;
    if (node == NULL && silent == NULL)
        return ERR_NONE;
    if (node != NULL)
        note_epochs(job, label);
    else
        node = silent->node;
    json_object_set_new(json_object_get(label, "files"), part->name,
                        json_pack("{s:s+, s:O, s:s, s:b}", "id", LISTING_FOLDER_ON, node, "time",
                                  json_object_get(label, "time"), "node", node, "isLeft", true));
    json_object_set(label, "by", json_object_get(job->order, "by"));
    json_object_set(label, "of", json_object_get(job->order, "of"));
    return make_store(job, label, err);
}

int keep_job_run(struct job *job, struct err *err)
{
    const char *id = json_string_value(json_object_get(job->order, "point"));
    const struct point *point = id != NULL ? timeline_find(&job->survey.timeline, id) : NULL;
    json_t *label = id == NULL ? make_label(job, "restore")
                               : json_deep_copy(point != NULL ? point->label : NULL);
    int rc;

    if (json_object_get(job->order, "left") != NULL)
        rc = note_left_folder(job, label, err);
    else
        rc = id == NULL ? keep_part(job, label, err) : settle_point(job, label, err);
    json_decref(label);
    (void)job_clear(NULL); /* else the next job does */
    return rc;
}
