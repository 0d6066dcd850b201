/* Plans a restore whose command has chosen the sources: one folder, and after a rename the
 * databases of the former name. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/worker/points/job.h"

#define ENTRIES_MAX 128

static int fetch_database(const struct job *job, const char *entry, struct job_journal *journal,
                          struct err *err)
{
    const struct part *own = restore_find_part(job, entry, err);
    struct part former;

    if (own == NULL)
        return ERR_CONFLICT;
    former = *own;
    if (app_link_describe(catalog_find(&job->survey.catalog, entry), job->task.restore.former,
                          &former.link, err) != ERR_NONE)
        return err->code;
    job_say("Copying what %s has in %s. The original stays until you delete it.",
            job->task.restore.former, entry);
    if (!journal_add_database(journal, entry))
        return err_set(err, ERR_LIMIT, JOURNAL_FULL);
    return job_dump(job, &former, 0, JOB_LOAD, err);
}

static int add_folder(const struct job *job, struct job_journal *journal, struct err *err)
{
    const struct folder_order *folder = &job->task.restore.folder;
    const struct listing_item item = listing_find(&job->survey.list, folder->name);
    const struct listing_entry source = {
        .name = folder->name, .node = folder->source_node, .path = folder->source};
    struct journal_folder *entry;

    if (!job->task.restore.is_alone && item.claim.epoch != folder->epoch)
        return err_set(err, ERR_CONFLICT, "the folder of %s has just changed. Run this again",
                       folder->name);
    /* The operation would find damage too, but under a hold the app has stopped by then. */
    if (!job->task.restore.is_alone && source.path != NULL &&
        job_check_source(job, &source, err) != ERR_NONE)
        return err->code;
    entry = journal_add_folder(journal, folder->name, folder->node);
    if (entry == NULL)
        return err_set(err, ERR_LIMIT, JOURNAL_FULL);
    entry->order = folder_order_encode(folder);
    return entry->order != NULL ? ERR_NONE : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

int plan_folder(struct job *job, struct job_journal *journal, struct err *err)
{
    const struct job_order *order = &job->task.restore;
    char entries[ENTRIES_MAX] = "", *rest = NULL;
    int rc = order->folder.name != NULL ? add_folder(job, journal, err) : ERR_NONE;

    if (order->former != NULL && order->only != NULL) {
        snprintf(entries, sizeof entries, "%s", order->only);
        rest = entries;
    }
    for (const char *entry; rc == ERR_NONE && (entry = strsep(&rest, ",")) != NULL;)
        rc = fetch_database(job, entry, journal, err);
    (void)LABEL_COPY(journal->of, order->of);
    return rc;
}
