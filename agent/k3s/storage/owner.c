#include "agent/k3s/storage/owner.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/k3s/storage/os_storage.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

#define FAILURES_QUIET 2 /* the status reports more failures in a row */

/* An attempt may stop pods. */
static struct backup_plan make_plan(const struct k3s_jobs *jobs)
{
    struct backup_plan plan = node_backup_plan(jobs->self->node, K3S_SCHEDULE, NULL, 0);

    plan.stops = true;
    return plan;
}

static void finish_nightly(struct k3s_jobs *jobs, bool failed, const char *message)
{
    const struct backup_plan plan = make_plan(jobs);

    backup_end(&jobs->nightly, &plan, !failed, os_clock_now());
    jobs->last_night = jobs->nightly.copied;
    if (message[0] != '\0' && jobs->nightly.failures <= 1)
        journal_report(jobs->journal, failed ? EFFECT_WARNING : EFFECT_INFO, "k3s", "%s", message);
    queue_trouble(jobs->queue, "backup/k3s",
                  jobs->nightly.failures > FAILURES_QUIET ? message : NULL);
}

static void finish_job(struct k3s_jobs *jobs, bool failed, const char *message)
{
    enum k3s_job job = jobs->running;

    jobs->running = K3S_JOB_NONE;
    job_queue_end(&jobs->background->queue, &jobs->job);
    if (job == K3S_JOB_NIGHTLY) {
        finish_nightly(jobs, failed, message);
    } else if (job == K3S_JOB_CHECK) {
        jobs->fresh_start = !failed;
        snprintf(jobs->hold_reason, sizeof jobs->hold_reason, "%s", failed ? message : "");
    } else if (job == K3S_JOB_REQUESTED) {
        jobs->fresh_start = jobs->fresh_start || (jobs->requested.is_new && !failed);
        jobs->requested.failed = failed;
        if (failed) /* the nightly job removes a taint that this one may have left */
            jobs->last_night = jobs->nightly.copied = 0;
        else /* the user may have fixed what made the nightly job fail */
            jobs->nightly.retry_at = MONO_ZERO;
        snprintf(jobs->requested.message, sizeof jobs->requested.message, "%s", message);
        journal_report(jobs->journal, failed ? EFFECT_WARNING : EFFECT_INFO, "k3s", "%s", message);
    }
    if (!failed && job != K3S_JOB_NIGHTLY)
        jobs->may_start(jobs->context);
}

static void on_output(void *context, const char *line)
{
    struct k3s_jobs *jobs = context;
    node_id folder; /* a folder id is written as a node id is */

    if (strncmp(line, "ok ", 3) == 0 || strncmp(line, "! ", 2) == 0)
        snprintf(jobs->result, sizeof jobs->result, "%s", line);
    else if (strncmp(line, "- ", 2) == 0 && jobs->running == K3S_JOB_REQUESTED)
        snprintf(jobs->requested.message, sizeof jobs->requested.message, "%s", line + 2);
    else if (strncmp(line, "folder ", 7) == 0 && jobs->folder_count < VALUE_COPIES_MAX &&
             node_id_parse(line + 7, &folder) == ERR_NONE)
        jobs->folders[jobs->folder_count++] = folder.v;
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct k3s_jobs *jobs = context;
    char message[K3S_JOB_TEXT];

    if (jobs->result[0] != '\0')
        shorten_format(message, sizeof message, "%s", strchr(jobs->result, ' ') + 1);
    else
        snprintf(message, sizeof message, "agentctl k3s-data has failed: it %s", result->why);
    finish_job(jobs, jobs->result[0] != 'o', message);
}

static bool is_free(const struct k3s_jobs *jobs)
{
    return !jobs->self->stopping &&
           job_queue_may_start(&jobs->background->queue, JOB_K3S_NOW, os_clock_now());
}

static void start_job(struct k3s_jobs *jobs, enum k3s_job job, const char *verb, const char *name,
                      const char *copy)
{
    char socket[PATH_MAX];
    const char *const args[] = {jobs->agentctl, "--socket", socket, "k3s-data",
                                verb,           name,       copy,   NULL};
    const struct uv_job_spec spec = {
        .args = args, .line = on_output, .done = on_done, .context = jobs};

    snprintf(socket, sizeof socket, "%.4000s/agent.sock", jobs->self->config->run_dir);
    jobs->running = job;
    jobs->result[0] = '\0';
    jobs->job.kind = job == K3S_JOB_NIGHTLY ? JOB_K3S_COPY : JOB_K3S_NOW;
    (void)uv_jobs_run(jobs->background, &jobs->job, &spec);
}

static void start_nightly(void *context, struct queued_job *job)
{
    struct k3s_jobs *jobs = context;
    char failures[16];

    (void)job;
    backup_begin(&jobs->nightly, jobs->self->identity.id, os_clock_wall_ms() / 1000);
    jobs->folder_count = 0;
    snprintf(failures, sizeof failures, "%u", jobs->nightly.failures);
    start_job(jobs, K3S_JOB_NIGHTLY, "nightly", failures, NULL);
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
    bool is_due = is_ready && jobs->running == K3S_JOB_NONE && has_data() && is_nightly_due(jobs);

    jobs->background->owners[JOB_K3S_COPY] = (struct job_owner){start_nightly, NULL, jobs};
    job_queue_set_due(&jobs->background->queue, &jobs->job, JOB_K3S_COPY, is_due, os_clock_now());
    report_overdue(jobs, is_wanted);
}

bool k3s_jobs_may_start(struct k3s_jobs *jobs)
{
    if (jobs->fresh_start || access(K3S_TOKEN, F_OK) == 0 || access(K3S_RESTORE_DIR, F_OK) == 0)
        return true;
    if (is_free(jobs)) /* or at the next call */
        start_job(jobs, K3S_JOB_CHECK, "check", NULL, NULL);
    return false;
}

int k3s_jobs_request(struct k3s_jobs *jobs, const char *verb, const char *name, const char *copy,
                     struct err *err)
{
    if (!is_free(jobs))
        return err_set(err, ERR_BUSY, "another job is running");
    /* A number that a restarted agent does not use again. */
    jobs->requested.number = (uint64_t)os_clock_now().ms + 1;
    jobs->requested.is_new = strcmp(verb, "new") == 0;
    jobs->requested.message[0] = '\0';
    start_job(jobs, K3S_JOB_REQUESTED, verb, name, copy);
    return ERR_NONE;
}
