/* The point that undoes a restore: it has what the restore replaces. */
#include <string.h>

#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/points/job.h"

#define REPEAT_S 3600 /* for so long, the restore before this one is named too */

const struct listing_entry *keep_find_aside(const struct listing_item *item, const json_t *folder)
{
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (other->kind == LISTING_ASIDE &&
            strcmp(other->node, member_string(folder, "node")) == 0 &&
            !listing_has_name(json_object_get(folder, "others"), other->id))
            found = other;
    return found;
}

static int note_folder(const struct job *job, json_t *folder, json_t *label, struct err *err)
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
    if (part_is_empty(part))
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
    int rc = make_store_elsewhere(job, label);

    if (rc != ERR_NONE && rc != ERR_UNREACHABLE)
        return err_set(err, rc, "no other Pi can store the present data, which an undo needs");
    return ERR_NONE;
}

int keep_complete(struct job *job, const json_t *journal, struct err *err)
{
    json_t *label = json_object_get(journal, "label"), *folder;
    const json_t *files = json_object_get(label, "files");
    size_t i;

    if (job_refresh(job, err) != ERR_NONE)
        return err->code;
    json_array_foreach(json_object_get(journal, "folders"), i, folder)
    {
        const struct part *part = restore_find_part(job, member_string(folder, "name"), NULL);
        const struct listing_entry *aside =
            part != NULL ? keep_find_aside(&part->item, folder) : NULL;

        if (aside == NULL || json_object_get(files, part->name) != NULL)
            continue;
        make_note_files(label, part, aside->id, member_integer(label, "time"));
        json_object_set_new(json_object_get(files, part->name), "node", json_string(aside->node));
    }
    json_object_set(label, "of", json_object_get(journal, "of"));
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
                                     "covey@%s.local points restore %s %s",
                                     job->app, member_string(label, "of"), job->node, job->app,
                                     id));
    job_say("%s", member_string(job->result, "message"));
    if (strcmp(first, id) != 0)
        job_say("It was taken back to that time before. What that replaced is the point %s.",
                first);
}
