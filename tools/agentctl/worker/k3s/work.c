/* The jobs of agentd for k3s' data. agent/k3s/storage/uv_k3s_jobs.h describes the order and the
 * result.
 */
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/data/source.h"
#include "tools/agentctl/lib/jobs/work.h"
#include "tools/agentctl/worker/k3s/job.h"

static bool has_other_holder(const struct job *job)
{
    for (struct answer_member node = {0}; answer_next_member(job->status, &node);)
        if (job_can_hold(job, &node))
            return true;
    return false;
}

static bool has_volumes(const struct job *job)
{
    for (size_t i = 0; i < job->list.count; i++) {
        const struct listing_item *item = &job->list.items[i];

        if (item->kind == LISTING_VOLUME && strcmp(item->node, job->node) == 0)
            return true;
    }
    return false;
}

/* A single Pi has nowhere to copy to. That is no failure; doctor says what has no copy. */
static int copy_what_is_due(struct job *job, struct err *err)
{
    char id[K3S_ID_TEXT];
    int rc = pods_unblock(job, err);

    if (!has_other_holder(job))
        return rc;
    os_storage_datastore_id(id);
    if (os_storage_has_datastore() && job_is_due(job, K3S_DATASTORE_NAME, id) &&
        datastore_backup(job, err) != ERR_NONE)
        rc = err_wrap(err, "k3s' datastore was not copied");
    if (has_volumes(job) && volumes_backup(job, NULL, err) != ERR_NONE)
        rc = err->code;
    return rc;
}

static int run_nightly(struct job *job, struct err *err)
{
    int64_t began = os_clock_wall_ms() / 1000;
    int rc = copy_what_is_due(job, err);

    return rc == ERR_NONE
               ? os_storage_set_backup_time(job->state_dir, job->needs_copies ? began : 0, err)
               : rc;
}

static int run_new(struct job *job, struct err *err)
{
    if (access(K3S_TOKEN, F_OK) == 0 || access(K3S_RESTORE_DIR, F_OK) == 0)
        return err_set(
            err, ERR_EXISTS,
            "k3s has a datastore on %s. This is only for a server that waits without one",
            job->node);
    text_put(&job->done,
             "k3s starts on %s with an empty datastore. The copies of the old one are kept",
             job->node);
    return ERR_NONE;
}

static int run_remove(struct job *job, const struct listing_entry *entry, struct err *err)
{
    const char *path = entry->path;

    if (strcmp(entry->node, job->node) != 0 || strncmp(path, K3S_DIR "/", sizeof K3S_DIR) != 0 ||
        strstr(path, K3S_ASIDE) == NULL)
        return err_set(err, ERR_INVALID, "%s was not set aside on %s", path, job->node);
    text_put(&job->done, "%s was deleted", path);
    return os_folder_remove(path, err);
}

static int run_job(struct job *job, struct k3s_order order, struct err *err)
{
    const char *name = order.name, *copy = order.copy;
    bool datastore = strcmp(name, K3S_DATASTORE_NAME) == 0;
    bool removes = order.verb == K3S_VERB_REMOVE;
    const struct listing_entry *entry;
    struct listing_item item;

    job->failures = order.failures;
    if (order.verb == K3S_VERB_NIGHTLY)
        return run_nightly(job, err);
    if (order.verb == K3S_VERB_CHECK)
        return datastore_check_fresh(job, err);
    if (order.verb == K3S_VERB_NEW && datastore)
        return run_new(job, err);
    if (order.verb == K3S_VERB_BACKUP)
        return datastore ? datastore_backup(job, err) : volumes_backup(job, name, err);
    if (order.verb == K3S_VERB_DELETE_NODE)
        return node_delete(job, name, err);
    if (copy[0] == '\0' || !(removes || order.verb == K3S_VERB_RESTORE))
        return err_set(err, ERR_USAGE, "there is no such job");
    item = listing_find(&job->list, name);
    entry = source_find_entry(&item, copy, err);
    if (entry == NULL)
        return err->code;
    if (removes)
        return run_remove(job, entry, err);
    if (entry->kind == LISTING_ASIDE && strcmp(entry->node, job->node) != 0)
        return err_set(err, ERR_INVALID, "%s can only be restored on %s", copy, entry->node);
    return datastore ? datastore_restore(job, entry, err) : volumes_restore(job, entry, err);
}

int k3s_work(const struct context *context, const char *id, json_t *order)
{
    struct job job;
    struct err err;
    int rc;

    (void)id;
    signal(SIGPIPE, SIG_IGN); /* if agentd is gone, the job still cleans up */
    rc = job_open(&job, context, &err);
    if (rc == ERR_NONE)
        rc = run_job(&job, k3s_decode_order(order), &err);
    if (rc == ERR_NONE && job.done.data != NULL)
        job_report_text("message", job.done.data);
    job_close(&job);
    return job_report_end(rc, &err);
}
