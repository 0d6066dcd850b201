#include "agent/k3s/storage/uv_k3s_jobs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/data/listing.h"
#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"

#define FAILURES_QUIET 2 /* the status reports more failures in a row */

/* An attempt may stop pods. */
static struct backup_plan make_plan(const struct k3s_jobs *jobs)
{
    struct backup_plan plan = node_backup_plan(jobs->self->node, K3S_SCHEDULE, NULL, 0);

    plan.stops = true;
    return plan;
}

const char *k3s_jobs_describe(const struct agent_job *job)
{
    if (agent_job_is_running(job))
        return listing_text(job->result, "progress");
    return job->err.code != ERR_NONE ? job->err.text : listing_text(job->result, "message");
}

static void read_folders(struct k3s_jobs *jobs, const json_t *ids)
{
    jobs->folder_count = 0;
    for (size_t i = 0; i < json_array_size(ids) && jobs->folder_count < VALUE_COPIES_MAX; i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        node_id folder; /* a folder id is written as a node id is */

        if (id != NULL && node_id_parse(id, &folder) == ERR_NONE)
            jobs->folders[jobs->folder_count++] = folder.v;
    }
}

static void on_nightly_ended(void *context, struct agent_job *job)
{
    struct k3s_jobs *jobs = context;
    const struct backup_plan plan = make_plan(jobs);
    const char *message = k3s_jobs_describe(job);
    bool failed = job->err.code != ERR_NONE;

    job_queue_end(&jobs->background->queue, &jobs->job);
    read_folders(jobs, json_object_get(job->result, "folders"));
    backup_end(&jobs->nightly, &plan, !failed, os_clock_now());
    jobs->last_night = jobs->nightly.copied;
    if (message[0] != '\0' && jobs->nightly.failures <= 1)
        journal_report(jobs->journal, failed ? EFFECT_WARNING : EFFECT_INFO, "k3s", "%s", message);
    queue_trouble(jobs->queue, "backup/k3s",
                  jobs->nightly.failures > FAILURES_QUIET ? message : NULL);
}

static void on_check_ended(void *context, struct agent_job *job)
{
    struct k3s_jobs *jobs = context;

    job_queue_end(&jobs->background->queue, &jobs->job);
    jobs->fresh_start = job->err.code == ERR_NONE;
    snprintf(jobs->hold_reason, sizeof jobs->hold_reason, "%s", job->err.text);
    if (jobs->fresh_start)
        jobs->may_start(jobs->context);
}

static void on_request_ended(void *context, struct agent_job *job)
{
    struct k3s_jobs *jobs = context;
    bool failed = job->err.code != ERR_NONE;

    job_queue_end(&jobs->background->queue, &jobs->job);
    journal_report(jobs->journal, failed ? EFFECT_WARNING : EFFECT_INFO, "k3s", "%s",
                   k3s_jobs_describe(job));
    if (failed) { /* the nightly job removes a taint that this one may have left */
        jobs->last_night = jobs->nightly.copied = 0;
        return;
    }
    if (strcmp(listing_text(job->spec.order, "verb"), "new") == 0)
        jobs->fresh_start = true;
    jobs->nightly.retry_at = MONO_ZERO; /* the user may have fixed what made the nightly job fail */
    jobs->may_start(jobs->context);
}

/* Takes @order over. Errors: ERR_BUSY, ERR_NOMEM. */
static int start_job(struct k3s_jobs *jobs, const char *subject, json_t *order,
                     void (*ended)(void *context, struct agent_job *job), struct err *err)
{
    const struct agent_job_spec spec = {AGENT_JOB_K3S, subject, order, ended, .context = jobs};
    const struct agent_job *job = job_table_start(jobs->table, &spec, err);

    if (agent_job_is_running(job))
        job_queue_begin(&jobs->background->queue, &jobs->job,
                        ended == on_nightly_ended ? JOB_K3S_COPY : JOB_K3S_NOW, os_clock_now());
    return job != NULL ? ERR_NONE : err->code;
}

static void start_nightly(void *context, struct queued_job *job)
{
    struct k3s_jobs *jobs = context;
    const struct backup_plan plan = make_plan(jobs);
    json_t *order =
        json_pack("{s:s, s:I}", "verb", "nightly", "failures", (json_int_t)jobs->nightly.failures);
    struct err err;

    backup_begin(&jobs->nightly, jobs->self->identity.id, os_clock_wall_ms() / 1000);
    if (start_job(jobs, "nightly", order, on_nightly_ended, &err) == ERR_NONE)
        return;
    job_queue_end(&jobs->background->queue, job);
    backup_end(&jobs->nightly, &plan, false, os_clock_now());
}

/* Whether another node is present, and whether one has a copy of @folder that is not lost. */
static void find_holders(const struct k3s_jobs *jobs, uint64_t folder, bool *is_present,
                         bool *has_copy)
{
    size_t count = 0;
    struct backup_holder *holders =
        node_backup_holders(jobs->self->node, folder, os_clock_now(), &count);

    *has_copy = backup_has_copy(holders, count);
    *is_present = false;
    for (size_t i = 0; i < count; i++)
        *is_present = *is_present || holders[i].present;
    free(holders);
}

static bool is_tainted(const struct k3s_jobs *jobs)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s/" K3S_DATA_DIR "/" K3S_TAINTED,
                          jobs->self->config->state_dir) == ERR_NONE &&
           access(path, F_OK) == 0;
}

static bool has_data(void)
{
    return os_storage_has_datastore() || access(K3S_VOLUMES_DIR, F_OK) == 0;
}

static void report_overdue(struct k3s_jobs *jobs, bool is_wanted)
{
    static const struct problem overdue = {.what = "the backup of k3s' data is overdue",
                                           .next = {": see {}", {"agentctl data"}}};
    int64_t last = is_wanted ? os_storage_backup_time(jobs->self->config->state_dir) : 0;
    bool is_overdue = false;

    if (last > 0) {
        const struct backup_plan plan = make_plan(jobs);

        is_overdue = backup_overdue_at(&plan, last) <= os_clock_wall_ms() / 1000 && has_data();
    }
    if (is_overdue == jobs->is_overdue)
        return;
    jobs->is_overdue = is_overdue;
    queue_problem(jobs->queue, "backup/k3s-overdue", is_overdue ? &overdue : &(struct problem){0});
}

/* To the scheduler, the other nodes are one holder, whose copy is the last successful job. That
 * copy is lost if one of its folders has none. The job skips what is not due, so it may run at any
 * time.
 */
static bool is_nightly_due(struct k3s_jobs *jobs)
{
    const struct backup_plan plan = make_plan(jobs);
    struct backup_holder others = {.id = jobs->self->identity.id, .newest = jobs->last_night};
    bool has_copy;

    find_holders(jobs, 0, &others.present, &has_copy);
    for (size_t i = 0; i < jobs->folder_count && others.newest != 0; i++) {
        find_holders(jobs, jobs->folders[i], &others.present, &has_copy);
        others.newest = has_copy ? others.newest : 0;
    }
    others.present = others.present || is_tainted(jobs);
    return backup_step(&jobs->nightly, &plan, &others, 1, os_clock_now(),
                       os_clock_wall_ms() / 1000) >= 0;
}

void k3s_jobs_check(struct k3s_jobs *jobs, bool is_wanted, bool is_ready)
{
    bool is_due = is_ready && !jobs->job.is_running && has_data() && is_nightly_due(jobs);

    jobs->background->owners[JOB_K3S_COPY] = (struct job_owner){start_nightly, NULL, jobs};
    job_queue_set_due(&jobs->background->queue, &jobs->job, JOB_K3S_COPY, is_due, os_clock_now());
    report_overdue(jobs, is_wanted);
}

bool k3s_jobs_may_start(struct k3s_jobs *jobs)
{
    struct err ignored; /* the next call tries again */

    if (jobs->fresh_start || access(K3S_TOKEN, F_OK) == 0 || access(K3S_RESTORE_DIR, F_OK) == 0)
        return true;
    (void)start_job(jobs, "check", json_pack("{s:s}", "verb", "check"), on_check_ended, &ignored);
    return false;
}

int k3s_jobs_request(struct k3s_jobs *jobs, const char *verb, const char *name, const char *copy,
                     struct err *err)
{
    return start_job(jobs, K3S_JOB_REQUESTED,
                     json_pack("{s:s, s:s, s:s*}", "verb", verb, "name", name, "copy", copy),
                     on_request_ended, err);
}
