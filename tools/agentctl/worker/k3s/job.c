#include "tools/agentctl/worker/k3s/job.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/desired/backup.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "proto/base/rfc3339.h"
#include "proto/wire/keys.h"
#include "tools/agentctl/lib/jobs/work.h"

#define HOLDERS_MAX (FLOCK_NODES_MAX + 1)
#define FOLDERS_REPORTED_MAX 64 /* more than the agent follows, and they fit in one report */

/* Waits for a job that an agent left behind when it was killed. */
static int lock_jobs(struct job *job, struct err *err)
{
    job->lock = open(job->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (job->lock < 0 || flock(job->lock, LOCK_EX) != 0)
        return err_errno(err, ERR_IO, errno, "lock %s", job->dir);
    return os_path_format(job->out, err, "%s/out", job->dir);
}

int job_open(struct job *job, const struct context *context, struct err *err)
{
    struct answer_self self;
    int rc;

    *job = (struct job){.context = *context, .lock = -1, .folders = json_array()};
    job->context.timeout_s = JOB_LONG_MS / 1000;
    rc = keys_start(err);
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/status", NULL, &job->status, NULL, err);
    if (rc != ERR_NONE)
        return rc;
    self = answer_read_self(job->status);
    job->node = self.name;
    job->state_dir = self.state_dir;
    job->run_dir = self.run_dir;
    rc = os_storage_data_dir(job->state_dir, job->dir, err);
    if (rc == ERR_NONE)
        rc = lock_jobs(job, err);
    return rc == ERR_NONE ? client_get_data(&job->context, "/v1/data", &job->list, err) : rc;
}

void job_close(struct job *job)
{
    if (job->kubeconfig[0] != '\0')
        (void)unlink(job->kubeconfig);
    if (job->out[0] != '\0')
        (void)os_folder_remove(job->out, NULL); /* or by the next job */
    if (job->lock >= 0)
        close(job->lock);
    json_decref(job->status);
    json_decref(job->folders);
    listing_free(&job->list);
    text_free(&job->done);
}

void job_progress(const char *format, ...)
{
    char text[JOBS_TEXT_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    job_report_text("progress", text);
}

int job_empty_dir(const char *path, mode_t mode, struct err *err)
{
    int rc = os_folder_remove(path, err);

    if (rc == ERR_NONE && (mkdir(path, mode) != 0 || chmod(path, mode) != 0))
        rc = err_errno(err, ERR_IO, errno, "create %s", path);
    return rc;
}

/* ---- the list ---- */

/* The time of the newest undamaged copy of a folder on @node, or 0. */
static int64_t find_newest(const struct job *job, const char *name, const char *folder,
                           const char *node)
{
    for (const struct listing_entry *copy = listing_find(&job->list, name).copies; copy != NULL;
         copy = copy->next)
        if (strcmp(copy->folder, folder) == 0 && strcmp(copy->node, node) == 0 && !copy->damaged &&
            copy->time_us != 0)
            return copy->time_us / RFC3339_SECOND;
    return 0;
}

bool job_can_hold(const struct job *job, const struct answer_member *node)
{
    return strcmp(node->name, job->node) != 0 && !node->is_witness;
}

/* Asks the scheduler for the node that gets a copy now; NULL: none does. */
static const char *choose_holder(const struct job *job, const char *name, const char *folder,
                                 bool if_due)
{
    struct backup_plan plan = {.folder = hash64_string(folder)};
    /* The job's failures may be another volume's, so they do not make this copy due. */
    struct backup backup = {.failures = if_due ? 0 : job->failures};
    struct backup_holder holders[HOLDERS_MAX] = {0};
    const char *names[HOLDERS_MAX];
    struct answer_member node = {0};
    size_t count = 0;
    int chosen;

    for (; count < HOLDERS_MAX && answer_next_member(job->status, &node); count++) {
        names[count] = node.name;
        holders[count].id.v = hash64_string(node.name);
        holders[count].present = job_can_hold(job, &node) && node.is_alive;
        if (holders[count].present)
            holders[count].newest = find_newest(job, name, folder, node.name);
    }
    (void)cron_parse(K3S_SCHEDULE, &plan.schedule, NULL);
    chosen = if_due ? backup_step(&backup, &plan, holders, count, os_clock_now(),
                                  os_clock_wall_ms() / 1000)
                    : backup_choose(&backup, &plan, holders, count);
    return chosen >= 0 ? names[chosen] : NULL;
}

/* Without a holder the copy counts as due, so that the job fails and is tried again. */
bool job_is_due(struct job *job, const char *name, const char *folder)
{
    if (json_array_size(job->folders) < FOLDERS_REPORTED_MAX) {
        json_array_append_new(job->folders, json_string(folder));
        job_report_result(json_pack("{s:O}", "folders", job->folders));
    }
    job->needs_copies = true;
    if (os_storage_backup_time(job->state_dir) == 0) /* so that a first copy can become overdue */
        (void)os_storage_set_backup_time(job->state_dir, os_clock_wall_ms() / 1000, NULL);
    return choose_holder(job, name, folder, true) != NULL ||
           choose_holder(job, name, folder, false) == NULL;
}

int job_require_holder(const struct job *job, const struct copy_request *request, struct err *err)
{
    if (choose_holder(job, request->name, request->folder, false) == NULL)
        return err_set(err, ERR_UNREACHABLE, "no other Pi is available to store the copy");
    return ERR_NONE;
}

/* ---- transfers ---- */

static int transfer(struct job *job, const char *from, const char *to,
                    const struct copy_request *request, struct err *err)
{
    json_t *body =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:b, s:i}", "from", from, "to", to, "source",
                  request->source, "name", request->name, "folder", request->folder, "kind",
                  (int)request->kind, "live", (int)request->live, "keep", (int)request->keep);
    int rc = client_request(&job->context, "POST", "/v1/k3s/copy", body, NULL, NULL, err);

    json_decref(body);
    return rc;
}

int job_send(struct job *job, const struct copy_request *request, struct err *err)
{
    const char *holder = choose_holder(job, request->name, request->folder, false);
    int rc;

    if (holder == NULL)
        return job_require_holder(job, request, err);
    job_progress("Copying %s to %s", request->name, holder);
    rc = transfer(job, job->node, holder, request, err);
    if (rc == ERR_NONE)
        text_put(&job->done, "%s%s has a new copy on %s", job->done.size > 0 ? "; " : "",
                 request->name, holder);
    return rc;
}

int job_stage(struct job *job, const char *from, const struct copy_request *request,
              char path[PATH_MAX], struct err *err)
{
    int rc = os_staged_path(job->state_dir, request->name, path, err);

    return rc == ERR_NONE ? transfer(job, from, job->node, request, err) : rc;
}

int job_fetch(struct job *job, const struct listing_entry *copy, char path[PATH_MAX],
              struct err *err)
{
    struct copy_request request = {.kind = COPY_STAGED_EXACT};

    snprintf(request.source, sizeof request.source, "%s", copy->path);
    snprintf(request.name, sizeof request.name, "%s", copy->name);
    job_progress("Fetching %s from %s", copy->id, copy->node);
    return job_stage(job, copy->node, &request, path, err);
}
