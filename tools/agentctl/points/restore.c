/* Replaces the parts of a stopped app, all or none. The databases come first, because their dumps
 * can undo that. From the first change of the files on, the restore is finished instead.
 *
 * The journal has the plan (job.h), and: id; nodes, their states when the app was stopped; label,
 * of the point with what is replaced; begun, how many databases may have changed; installs,
 * once the files may have; and forward, once they have. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/points/job.h"

#define REPEAT_S 3600 /* for so long, the restore before this one is named too */

static int note(json_t *journal, const char *name, json_t *value, struct err *err)
{
    json_object_set_new(journal, name, value);
    return job_write_json(JOB_JOURNAL, journal, err);
}

static const struct part *find_part(const struct job *job, const char *name, struct err *err)
{
    const struct part *part = name != NULL ? survey_find_part(&job->survey, name) : NULL;

    if (part == NULL)
        err_set(err, ERR_CONFLICT, "%s has lost a folder or a link during the restore", job->app);
    return part;
}

static const struct part *find_database(const struct job *job, const json_t *journal, size_t index,
                                        struct err *err)
{
    const json_t *name = json_array_get(json_object_get(journal, "databases"), index);

    return find_part(job, json_string_value(name), err);
}

/* ---- folders ---- */

/* The first folder of @item that was set aside after the restore had noted @folder; or NULL. */
static const struct listing_entry *find_aside(const struct listing_item *item, const json_t *folder)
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
    const struct part *part = find_part(job, member_string(folder, "name"), err);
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

/* The folder keeps its identity, so that its copies stay one series. */
static int install_folder(const struct job *job, json_t *journal, json_t *folder, struct err *err)
{
    const struct part *part = find_part(job, member_string(folder, "name"), err);
    struct listing_entry source = listing_read_entry(json_object_get(folder, "source"));
    int rc;

    if (part == NULL)
        return ERR_CONFLICT;
    if (member_true(folder, "isDone"))
        return ERR_NONE;
    job_say("Replacing the files of %s", part->name);
    if (part->item.claim.exists) {
        source.name = part->name;
        source.folder = part->item.folder;
    }
    rc = note(journal, "installs", json_true(), err);
    if (rc == ERR_NONE)
        rc = data_install(job->context, &part->item, source.json != NULL ? &source : NULL,
                          member_string(folder, "node"), err);
    if (rc != ERR_NONE)
        return rc;
    json_object_set_new(folder, "isDone", json_true());
    return note(journal, "forward", json_true(), err);
}

/* An operation that was interrupted may have replaced the folder, which only its node can tell. */
static int check_first_folder(const struct job *job, json_t *journal, struct err *err)
{
    const json_t *folder = json_array_get(json_object_get(journal, "folders"), 0);
    const char *node = member_string(folder, "node");
    const struct part *part = find_part(job, member_string(folder, "name"), err);

    if (part == NULL)
        return ERR_CONFLICT;
    if (!listing_has_name(job->survey.list.nodes, node) || part->item.operation != NULL)
        return err_set(err, ERR_BUSY, "it waits for %s, which was replacing the files", node);
    if (part->item.claim.epoch != member_integer(folder, "epoch") ||
        find_aside(&part->item, folder) != NULL)
        return note(journal, "forward", json_true(), err);
    return note(journal, "installs", json_false(), err);
}

/* ---- the point that undoes the restore ---- */

static int keep_file(const struct job *job, const json_t *file, json_t *label, struct err *err)
{
    const struct part *part = find_part(job, member_string(file, "name"), err);

    if (part == NULL)
        return ERR_CONFLICT;
    make_note_files(label, part, "", member_integer(label, "time"));
    json_object_set(label, "file", json_object_get(file, "path"));
    return file_keep(job, file, err);
}

static int keep_present(struct job *job, json_t *journal, struct err *err)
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
        const struct part *part = find_database(job, journal, i, err);

        rc = part != NULL ? make_dump(job, part, label, err) : ERR_CONFLICT;
    }
    if (rc == ERR_NONE && json_object_get(journal, "file") != NULL)
        rc = keep_file(job, json_object_get(journal, "file"), label, err);
    if (rc == ERR_NONE)
        rc = make_store(job, label, err);
    return rc == ERR_NONE ? os_folder_sync(".", err) : rc;
}

static int complete_label(struct job *job, const json_t *journal, struct err *err)
{
    json_t *label = json_object_get(journal, "label"), *folder;
    const json_t *files = json_object_get(label, "files");
    size_t i;

    if (job_refresh(job, err) != ERR_NONE)
        return err->code;
    json_array_foreach(json_object_get(journal, "folders"), i, folder)
    {
        const struct part *part = find_part(job, member_string(folder, "name"), NULL);
        const struct listing_entry *aside = part != NULL ? find_aside(&part->item, folder) : NULL;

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
static void say_how_to_undo(const struct job *job, const json_t *label)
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

/* ---- forward and back ---- */

static int load_databases(const struct job *job, json_t *journal, struct err *err)
{
    for (size_t i = 0; i < json_array_size(json_object_get(journal, "databases")); i++) {
        const struct part *part = find_database(job, journal, i, err);
        bool is_unchanged;

        if (part == NULL ||
            note(journal, "begun", json_integer((json_int_t)i + 1), err) != ERR_NONE)
            return err->code;
        job_say("Loading %s", part->name);
        if (job_load(job, part, JOB_LOAD, &is_unchanged, err) == ERR_NONE)
            continue;
        if (is_unchanged)
            (void)note(journal, "begun", json_integer((json_int_t)i), NULL);
        return err->code;
    }
    return ERR_NONE;
}

/* The journal goes first: once the app has run, nothing of it may be repeated. */
static int let_app_run(const struct job *job, struct err *err)
{
    if (unlink(JOB_JOURNAL) != 0 && errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "remove the restore's journal");
    if (os_file_sync_parent(AT_FDCWD, JOB_JOURNAL, err) != ERR_NONE)
        return ERR_IO;
    hold_end(job);
    return ERR_NONE;
}

/* Otherwise the newest copy would be of the files that were replaced. */
static void copy_restored_folders(const struct job *job, const json_t *folders)
{
    struct err ignored; /* the status reports a backup that fails */

    for (size_t i = 0; i < json_array_size(folders); i++) {
        const char *name = member_string(json_array_get(folders, i), "name");
        const struct part *part = survey_find_part(&job->survey, name);

        if (part != NULL && part->item.backup == LISTING_BACKUP_FILES && !part_is_empty(part))
            (void)make_copy(job, part, &ignored);
    }
}

static int go_forward(struct job *job, json_t *journal, struct err *err)
{
    const json_t *folders = json_object_get(journal, "folders");
    int rc = ERR_NONE;

    for (size_t i = 0; i < json_array_size(folders) && rc == ERR_NONE; i++)
        rc = install_folder(job, journal, json_array_get(folders, i), err);
    if (rc == ERR_NONE)
        rc = note(journal, "forward", json_true(), err);
    if (rc == ERR_NONE && json_object_get(journal, "file") != NULL)
        rc = file_replace(job, json_object_get(journal, "file"), err);
    if (rc == ERR_NONE)
        rc = complete_label(job, journal, err);
    if (rc == ERR_NONE && json_object_get(journal, "release") != NULL)
        rc = code_roll_back(job, journal, err);
    if (rc == ERR_NONE)
        rc = code_forget_steps(job, member_string(journal, "ran"), err);
    if (rc == ERR_NONE)
        rc = let_app_run(job, err);
    if (rc != ERR_NONE)
        return rc;
    code_withdraw_failed(job, journal);
    say_how_to_undo(job, json_object_get(journal, "label"));
    make_store_elsewhere(job, json_object_get(journal, "label"));
    copy_restored_folders(job, folders);
    return ERR_NONE;
}

static int go_back(const struct job *job, json_t *journal, struct err *err)
{
    for (json_int_t i = member_integer(journal, "begun"); i-- > 0;) {
        const struct part *part = find_database(job, journal, (size_t)i, err);
        bool is_unchanged;

        if (part == NULL)
            return ERR_CONFLICT;
        job_say("Putting %s back as it was", part->name);
        if (job_load(job, part, POINTS_NEW, &is_unchanged, err) != ERR_NONE ||
            note(journal, "begun", json_integer(i), err) != ERR_NONE)
            return err->code;
    }
    json_object_set_new(job->result, "message",
                        json_sprintf("a restore of %s was interrupted, and is undone", job->app));
    return let_app_run(job, err);
}

static int settle(struct job *job, json_t *journal, struct err *err)
{
    int rc = job_refresh(job, err);

    if (rc == ERR_NONE && member_true(journal, "installs") && !member_true(journal, "forward"))
        rc = check_first_folder(job, journal, err);
    if (rc != ERR_NONE)
        return rc;
    return member_true(journal, "forward") ? go_forward(job, journal, err)
                                           : go_back(job, journal, err);
}

/* ---- the jobs ---- */

/* That release would start on the restored data, or be dropped by the rollback. */
static int check_no_push(const struct job *job, struct err *err)
{
    if (timeline_has_open_push(job->survey.timeline.releases))
        return err_set(err, ERR_CONFLICT,
                       "a push of %s is under way. Wait for it, or take it back: agentctl rollback "
                       "%s",
                       job->app, job->app);
    return ERR_NONE;
}

static int replace_parts(struct job *job, json_t *journal, struct err *err)
{
    json_t *states = NULL;
    int rc;

    job_say("Stopping %s", job->app);
    rc = hold_begin(job, &states, err);
    json_object_set_new(journal, "nodes", states);
    if (rc == ERR_NONE)
        rc = keep_present(job, journal, err);
    if (rc == ERR_NONE)
        rc = check_no_push(job, err);
    if (rc == ERR_NONE)
        rc = load_databases(job, journal, err);
    return rc == ERR_NONE ? go_forward(job, journal, err) : rc;
}

static int carry_out(struct job *job, json_t *journal, struct err *err)
{
    struct err second;

    if (check_no_push(job, err) != ERR_NONE || plan_restore(job, journal, err) != ERR_NONE)
        return err_wrap(err, "nothing was restored");
    if (member_true(job->order, "dryRun")) {
        job_say("This was a dry run, so nothing has changed.");
        return ERR_NONE;
    }
    if (replace_parts(job, journal, err) == ERR_NONE)
        return ERR_NONE;
    if (settle(job, journal, &second) != ERR_NONE)
        return err_wrap(err,
                        "%s stays stopped while %s tries to finish or undo the restore. See: "
                        "agentctl points list %s. The cause",
                        job->app, job->node, job->app);
    return member_true(journal, "forward") ? ERR_NONE : err_wrap(err, "nothing was restored");
}

int restore_begin(struct job *job, struct err *err)
{
    json_t *journal = json_pack("{s:s, s:[], s:[]}", "id", job->id, "databases", "folders");
    int rc = journal != NULL ? carry_out(job, journal, err)
                             : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    json_decref(journal);
    if (access(JOB_JOURNAL, F_OK) != 0 && errno == ENOENT)
        (void)job_clear(NULL); /* else the next job does */
    return rc;
}

int restore_resume(struct job *job, struct err *err)
{
    json_t *journal = json_load_file(JOB_JOURNAL, 0, NULL);
    bool is_over = true;
    int rc = ERR_NONE;

    job->id = member_string(job->order, "restore");
    if (journal == NULL && (access(JOB_JOURNAL, F_OK) == 0 || errno != ENOENT))
        return err_set(err, ERR_CORRUPT, "the restore's journal on %s cannot be read", job->node);
    if (member_is(journal, "id", job->id))
        rc = hold_confirm(job, json_object_get(journal, "nodes"), &is_over, err);
    if (is_over && member_is(journal, "id", job->id))
        json_object_set_new(job->result, "message",
                            json_sprintf("a restore of %s is left unfinished, because the app was "
                                         "started again. Its parts may be from different times",
                                         job->app));
    if (is_over)
        rc = let_app_run(job, err);
    else if (rc == ERR_NONE)
        rc = settle(job, journal, err);
    json_decref(journal);
    return rc == ERR_NONE ? job_clear(err) : rc;
}
