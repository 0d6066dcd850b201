/* Performs the steps of a restore. agent/data/restore/machine.h decides their order. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/restore/machine.h"
#include "agent/sys/os_file.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/worker/points/job.h"

struct run {
    struct job *job;
    struct job_journal journal;
    struct restore machine;
    struct err err;   /* of the last step that has failed */
    struct err cause; /* of the first one; or ERR_NONE */
};

const struct part *restore_find_part(const struct job *job, const char *name, struct err *err)
{
    const struct part *part = timeline_find_part(&job->survey.timeline, name);

    if (part == NULL)
        err_set(err, ERR_CONFLICT, "%s has lost a folder or a link during the restore", job->app);
    return part;
}

static int store_journal(struct run *run)
{
    run->journal.progress = run->machine.journal;
    return job_write_json(JOB_JOURNAL, journal_encode(&run->journal), &run->err);
}

/* ---- the steps ---- */

static enum restore_outcome outcome_of(int rc)
{
    return rc == ERR_NONE ? RESTORE_SUCCEEDED : RESTORE_FAILED;
}

/* That release would start on the restored data, or be dropped by the rollback. But a push may wait
 * for the very folder that a command has chosen, and the code stays then. */
static int check_no_push(const struct job *job, struct err *err)
{
    if (job->task.restore.from != NULL && answer_has_open_push(&job->survey.timeline.releases))
        return err_set(err, ERR_CONFLICT,
                       "a push of %s is under way. Wait for it, or take it back: agentctl rollback "
                       "%s",
                       job->app, job->app);
    return ERR_NONE;
}

static int fetch(struct run *run, struct err *err)
{
    const struct job_order *order = &run->job->task.restore;

    if (check_no_push(run->job, err) != ERR_NONE ||
        (order->from != NULL ? plan_restore : plan_folder)(run->job, &run->journal, err) !=
            ERR_NONE)
        return err->code;
    if (order->is_dry) {
        job_say(DATA_DRY_RUN);
        return ERR_NONE;
    }
    run->machine.parts = journal_count_parts(&run->journal);
    run->machine.parts.is_alone = order->is_alone;
    return ERR_NONE;
}

static int share(const struct run *run, struct err *err)
{
    if (check_no_push(run->job, err) != ERR_NONE)
        return err->code;
    return keep_share(run->job, &run->journal.label, err);
}

static enum restore_outcome load(const struct run *run, struct err *err)
{
    const struct part *part =
        restore_find_part(run->job, run->journal.databases[run->machine.part], err);
    bool puts_back = run->machine.step == RESTORE_PUT_BACK, is_unchanged;

    if (part == NULL)
        return RESTORE_REFUSED;
    if (puts_back)
        job_say("Putting %s back as it was", part->name);
    else
        job_say("Loading %s", part->name);
    if (job_load(run->job, part, puts_back ? POINTS_NEW : JOB_LOAD, &is_unchanged, err) == ERR_NONE)
        return RESTORE_SUCCEEDED;
    return is_unchanged ? RESTORE_REFUSED : RESTORE_FAILED;
}

/* The command shows the operation's progress. */
static void report_operation(const json_t *operation)
{
    job_report_result(json_pack("{s:O}", "operation", operation));
}

static int replace_folder(const struct job *job, const struct folder_order *order, struct err *err)
{
    json_t *operation;
    int rc = data_perform_observed(job->context, folder_order_encode(order), report_operation,
                                   &operation, err);

    if (operation != NULL)
        json_object_set_new(job->result, "operation", operation);
    return rc;
}

/* The folder of a point keeps its identity, so that its copies stay one series. */
static int install(const struct run *run, struct err *err)
{
    const struct journal_folder *folder = &run->journal.folders[run->machine.part];
    struct listing_entry source = listing_read_entry(folder->source);
    struct folder_order order;
    const struct part *part;

    if (folder->order != NULL)
        return folder_order_decode(folder->order, &order, err) == ERR_NONE
                   ? replace_folder(run->job, &order, err)
                   : ERR_INVALID;
    part = restore_find_part(run->job, folder->name, err);
    if (part == NULL)
        return ERR_CONFLICT;
    job_say("Replacing the files of %s", part->name);
    if (part->item.claim.exists) {
        source.name = part->name;
        source.folder = part->item.folder;
    }
    order = folder_order_make(&part->item, source.json != NULL ? &source : NULL, folder->node);
    return replace_folder(run->job, &order, err);
}

static int roll_back(const struct run *run, struct err *err)
{
    if (run->journal.release[0] != '\0' && code_roll_back(run->job, &run->journal, err) != ERR_NONE)
        return err->code;
    return code_forget_steps(run->job, run->journal.ran, err);
}

static enum restore_outcome confirm_hold(const struct run *run, struct err *err)
{
    bool is_overruled;
    int rc = hold_confirm(run->job, run->journal.nodes, &is_overruled, err);

    return is_overruled ? RESTORE_OVERRULED : outcome_of(rc);
}

/* An operation that was interrupted may have replaced the folder, which only its node can tell. */
static enum restore_outcome inspect(const struct run *run, struct err *err)
{
    const struct journal_folder *folder = &run->journal.folders[0];
    const char *node = folder->node;
    const struct part *part;

    if (job_refresh(run->job, err) != ERR_NONE)
        return RESTORE_FAILED;
    if (!restore_is_in_doubt(&run->machine))
        return RESTORE_SUCCEEDED;
    part = restore_find_part(run->job, folder->name, err);
    if (part == NULL)
        return RESTORE_FAILED;
    if (!listing_has_name(run->job->survey.list.nodes, node) || part->item.operation != NULL)
        return outcome_of(
            err_set(err, ERR_BUSY, "it waits for %s, which was replacing the files", node));
    if (part->item.claim.epoch != folder->epoch || journal_find_aside(folder, &part->item) != NULL)
        return RESTORE_REPLACED;
    return RESTORE_SUCCEEDED;
}

/* The journal goes first: once the app has run, nothing of it may be repeated. */
static int release(const struct run *run, struct err *err)
{
    if (unlink(JOB_JOURNAL) != 0 && errno != ENOENT)
        return err_errno(err, ERR_IO, errno, "remove the restore's journal");
    if (os_file_sync_parent(AT_FDCWD, JOB_JOURNAL, err) != ERR_NONE)
        return ERR_IO;
    hold_end(run->job, &run->journal);
    return ERR_NONE;
}

static enum restore_outcome perform(struct run *run)
{
    struct err *err = &run->err;

    if (restore_needs_journal(&run->machine) && store_journal(run) != ERR_NONE)
        return RESTORE_REFUSED;
    switch (run->machine.step) {
    case RESTORE_FETCH:
        return outcome_of(fetch(run, err));
    case RESTORE_HOLD:
        return outcome_of(hold_begin(run->job, &run->journal, err));
    case RESTORE_KEEP:
        return outcome_of(keep_present(run->job, &run->journal, err));
    case RESTORE_SHARE:
        return outcome_of(share(run, err));
    case RESTORE_LOAD:
    case RESTORE_PUT_BACK:
        return load(run, err);
    case RESTORE_INSTALL:
        return outcome_of(install(run, err));
    case RESTORE_PATCH:
        return outcome_of(file_replace(run->job, &run->journal, err));
    case RESTORE_RECORD:
        return outcome_of(keep_complete(run->job, &run->journal, err));
    case RESTORE_ROLL_BACK:
        return outcome_of(roll_back(run, err));
    case RESTORE_CONFIRM:
        return confirm_hold(run, err);
    case RESTORE_INSPECT:
        return inspect(run, err);
    case RESTORE_RELEASE:
        return outcome_of(release(run, err));
    case RESTORE_DONE:
    case RESTORE_WAIT:
        break;
    }
    return RESTORE_REFUSED;
}

/* ---- the jobs ---- */

/* Otherwise the newest copy would be of the files that were replaced. */
static void copy_restored_folders(const struct job *job, const struct job_journal *journal)
{
    struct err ignored; /* the status reports a backup that fails */

    for (size_t i = 0; i < journal->folder_count; i++) {
        const char *name = journal->folders[i].name;
        const struct part *part = timeline_find_part(&job->survey.timeline, name);

        /* The owner may go on to another copy, which a new one could displace. */
        if (journal->folders[i].order != NULL)
            continue;
        if (part == NULL || part->item.backup != LISTING_BACKUP_FILES || part_is_empty(part))
            continue;
        job_say("Backing up the restored files of %s, while the app starts", name);
        (void)make_copy(job, part, &ignored);
    }
}

static void run_steps(struct run *run)
{
    while (!restore_has_ended(&run->machine)) {
        enum restore_outcome outcome = perform(run);
        bool has_failed = outcome == RESTORE_FAILED || outcome == RESTORE_REFUSED;

        if (has_failed && run->cause.code == ERR_NONE)
            run->cause = run->err;
        restore_advance(&run->machine, outcome);
    }
    if (run->machine.step != RESTORE_DONE || run->machine.result != RESTORE_COMPLETE ||
        !run->machine.is_kept)
        return;
    code_withdraw_failed(run->job, &run->journal);
    keep_say_how_to_undo(run->job, &run->journal.label);
    copy_restored_folders(run->job, &run->journal);
}

int restore_job_begin(struct job *job, struct err *err)
{
    struct run run = {job, .machine = restore_begin()};

    (void)LABEL_COPY(run.journal.id, job->id);
    run_steps(&run);
    journal_free(&run.journal);
    *err = run.cause;
    if (job->task.restore.is_alone)
        return err->code;
    if (run.machine.step == RESTORE_WAIT)
        return err_wrap(err,
                        "%s stays stopped while %s tries to finish or undo the restore. See: "
                        "agentctl restore %s --list. The cause",
                        job->app, job->node, job->app);
    (void)job_clear(NULL); /* else the next job does */
    if (run.machine.result == RESTORE_COMPLETE || run.cause.code == ERR_NONE)
        return ERR_NONE;
    return err_wrap(err, "nothing was restored");
}

/* No other copy will do, because an earlier one lacks writes that the app has confirmed. */
static const struct listing_entry *find_copy_at(const struct part *part, int64_t time)
{
    for (const struct listing_entry *copy = part->item.copies; copy != NULL; copy = copy->next)
        if (text_equals(copy->folder, part->item.folder) && copy->time_us / RFC3339_SECOND == time)
            return copy;
    return NULL;
}

/* The failed commit stays in the branch, so the status goes on reporting it. */
int restore_job_roll_back(struct job *job, struct err *err)
{
    const struct answer_release *head = answer_find_head(&job->survey.timeline.releases);
    const struct part *part = restore_find_part(job, job->task.part, err);
    const struct listing_entry *copy =
        part != NULL ? find_copy_at(part, job->task.copy_time) : NULL;
    char id[INSTANCE_MAX];

    job_report_text("failed", head != NULL ? head->commit : "");
    if (copy == NULL)
        return err_set(err, ERR_NOTFOUND,
                       "the copy from before the failed update is on no Pi that answers");
    snprintf(id, sizeof id, "%s", copy->id); /* the job reads its survey again */
    job->task.restore = (struct job_order){
        .from = job->app, .point = id, .only = job->task.part, .keeps_code = true};
    if (restore_job_begin(job, err) == ERR_NONE)
        job_announce(job,
                     "the failed update of %s had served nobody, so its files are rolled back too. "
                     "What it wrote is set aside",
                     job->app);
    job->task.restore.point = NULL;
    return err->code;
}

/* A journal of another restore was left by one that the owner has cancelled with --force. */
static int load_journal(struct run *run, struct err *err)
{
    json_t *json = json_load_file(JOB_JOURNAL, 0, NULL);
    bool is_lost = json == NULL && (access(JOB_JOURNAL, F_OK) == 0 || errno != ENOENT);
    bool is_sound = journal_decode(json, &run->journal);
    bool is_own = strcmp(run->journal.id, run->job->id) == 0;

    json_decref(json);
    if (is_lost || (is_own && !is_sound))
        return err_set(err, ERR_CORRUPT, "the restore's journal on %s cannot be read",
                       run->job->node);
    run->machine =
        restore_resume(journal_count_parts(&run->journal), is_own ? &run->journal.progress : NULL);
    return ERR_NONE;
}

int restore_job_resume(struct job *job, struct err *err)
{
    struct run run = {.job = job};
    int rc;

    job->id = job->task.resumed;
    rc = load_journal(&run, err);
    if (rc == ERR_NONE)
        run_steps(&run);
    journal_free(&run.journal);
    if (rc != ERR_NONE)
        return rc;
    if (run.machine.step == RESTORE_WAIT) {
        *err = run.cause;
        return err->code;
    }
    if (run.machine.result == RESTORE_UNFINISHED)
        job_announce(job,
                     "a restore of %s is left unfinished, because the app was started again. "
                     "Its parts may be from different times",
                     job->app);
    else if (run.machine.result == RESTORE_UNCHANGED && run.machine.is_kept)
        job_announce(job, "a restore of %s was interrupted, and is undone", job->app);
    return job_clear(err);
}
