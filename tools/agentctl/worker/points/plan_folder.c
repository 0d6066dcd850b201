/* Plans a restore whose command has chosen the sources: one folder, and after a rename the
 * databases of the former name. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/worker/points/job.h"

#define ENTRIES_MAX 128

static int fetch_database(const struct job *job, const char *entry, json_t *journal,
                          struct err *err)
{
    const struct part *own = restore_find_part(job, entry, err);
    struct part former;

    if (own == NULL)
        return ERR_CONFLICT;
    former = *own;
    if (app_link_describe(catalog_find(&job->survey.catalog, entry), job->restore.former,
                          &former.link, err) != ERR_NONE)
        return err->code;
    job_say("Copying what %s has in %s. The original stays until you delete it.",
            job->restore.former, entry);
    json_array_append_new(json_object_get(journal, "databases"), json_string(entry));
    return job_dump(job, &former, 0, JOB_LOAD, err);
}

static int add_folder(const struct job *job, json_t *journal, struct err *err)
{
    const struct folder_order *folder = &job->restore.folder;
    const struct listing_item item = listing_find(&job->survey.list, folder->name);
    const struct listing_entry source = {
        .name = folder->name, .node = folder->source_node, .path = folder->source};
    json_t *entry;

    if (!job->restore.is_alone && item.claim.epoch != folder->epoch)
        return err_set(err, ERR_CONFLICT, "the folder of %s has just changed. Run this again",
                       folder->name);
    /* The operation would find damage too, but under a hold the app has stopped by then. */
    if (!job->restore.is_alone && source.path != NULL &&
        job_check_source(job, &source, err) != ERR_NONE)
        return err->code;
    entry = json_pack("{s:s, s:s, s:o}", "name", folder->name, "node", folder->node, "order",
                      folder_order_encode(folder));
    if (json_array_append_new(json_object_get(journal, "folders"), entry) != 0)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return ERR_NONE;
}

int plan_folder(struct job *job, json_t *journal, struct err *err)
{
    const struct job_order *order = &job->restore;
    char entries[ENTRIES_MAX] = "", *rest = NULL;
    int rc = order->folder.name != NULL ? add_folder(job, journal, err) : ERR_NONE;

    if (order->former != NULL && order->only != NULL) {
        snprintf(entries, sizeof entries, "%s", order->only);
        rest = entries;
    }
    for (const char *entry; rc == ERR_NONE && (entry = strsep(&rest, ",")) != NULL;)
        rc = fetch_database(job, entry, journal, err);
    json_object_set_new(journal, "of", json_string(order->of));
    return rc;
}
