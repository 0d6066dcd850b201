/* Runs a device's command as a job, and shows how it goes. The job is the ssh login, which checks
 * the device's rights: nothing here allows a command. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/status_disk.h"
#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/wire/jobs.h"

#define TASKS_PER_DEVICE 3 /* at a time */
#define TIMEOUT_MS (INT64_C(12) * 3600 * 1000)
#define PATIENCE_MS 100 /* for which the first view of a task waits for its end */
#define RETRY_MS 20
#define KEPT_INPUT_MAX ((size_t)2 * PAGE_EDIT_KIB * 1024) /* bytes */
#define DOWNLOAD_NAME_MAX 100
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._- "

/* What is shown of a task is kept with the result of its job. */
static const char *get_text(const struct agent_job *job, const char *name)
{
    return form_get(job->result, name);
}

static bool is_of(const struct agent_job *job, const struct page_reader *reader)
{
    return job != NULL && strcmp(get_text(job, "device"), reader->id) == 0;
}

static size_t measure_output(const struct agent_job *job)
{
    struct stat info;

    return os_fstat(job->files[AGENT_JOB_OUTPUT], &info) == 0 ? (size_t)info.st_size : 0;
}

/* The job itself gives up on a file that is larger still. */
static bool is_too_large_to_edit(const struct agent_job *job)
{
    if (job->err.code == ERR_NONE)
        return measure_output(job) > (size_t)PAGE_EDIT_KIB * 1024;
    return job->has_reported_error && job->err.code == ERR_LIMIT;
}

static struct page_task describe_task(const struct agent_job *job)
{
    struct page_task task = {.id = job->id,
                             .action = action_find(get_text(job, "action")),
                             .form = json_object_get(job->result, "form"),
                             .line = get_text(job, "line"),
                             .is_preview = json_is_true(json_object_get(job->result, "isPreview")),
                             .began = json_integer_value(json_object_get(job->result, "began")),
                             .state = PAGE_TASK_RUNS};

    if (agent_job_is_running(job))
        return task;
    task.is_too_large = task.action->result == ACTION_FILE && is_too_large_to_edit(job);
    task.state = PAGE_TASK_SUCCEEDED;
    if (job->err.code == ERR_NONE || task.is_too_large)
        return task;
    task.state = PAGE_TASK_FAILED;
    task.input = json_string_value(json_object_get(job->result, "input"));
    task.is_partial = job->exit.status == err_exit_status(ERR_DEGRADED);
    if (job->exit.signal != 0 || job->exit.status < 0 || job->has_reported_error)
        task.problem = job->err.text;
    return task;
}

size_t site_list_tasks(const struct api *api, const struct page_reader *reader,
                       struct page_task tasks[PAGE_TASKS_MAX])
{
    const struct agent_job *job = NULL;
    size_t count = 0;

    while (count < PAGE_TASKS_MAX &&
           (job = job_table_next(api->site.jobs, job, AGENT_JOB_COMMAND, NULL)) != NULL)
        if (is_of(job, reader))
            tasks[count++] = describe_task(job);
    return count;
}

static void reply_task(struct api *api, struct http_request *request, const struct agent_job *job)
{
    struct page_task task = describe_task(job);
    bool prints_data = task.action->result != ACTION_MESSAGES;
    bool is_refusal = task.action->result == ACTION_DEPLOYMENT && task.state == PAGE_TASK_FAILED;
    bool has_kept_data =
        prints_data && task.action->result != ACTION_DOWNLOAD && !task.is_too_large;
    bool has_data = (has_kept_data && task.state == PAGE_TASK_SUCCEEDED) || is_refusal;
    char *data =
        has_data ? agent_job_read(job, AGENT_JOB_OUTPUT, 0, measure_output(job), &task.data_size)
                 : NULL;
    char *output = agent_job_read(job, prints_data ? AGENT_JOB_MESSAGES : AGENT_JOB_OUTPUT, 0,
                                  JOBS_COMMAND_OUTPUT_MAX, NULL);

    task.output = output;
    task.data = data;
    if (output == NULL || (has_data && data == NULL))
        api_reply_nomem(request);
    else
        site_reply(api, request, 200, &(struct page_dialog){PAGE_TASK, .task = &task});
    free(data);
    free(output);
}

/* The output may have a password, so only the device that has started a task sees it. */
void site_get_task(struct api *api, struct http_request *request, const struct page_reader *reader)
{
    const struct agent_job *job =
        job_table_find(api->site.jobs, AGENT_JOB_COMMAND, request->path + strlen(PAGE_TASK_PATH));

    if (!is_of(job, reader)) {
        site_refuse(api, request, 404,
                    "This Pi does not know that action. It keeps one for an hour, and only until "
                    "its agent restarts. The events say what has happened.");
        return;
    }
    if (agent_job_is_running(job) && mono_diff(os_clock_now(), job->began) < PATIENCE_MS) {
        http_retry_in(request, RETRY_MS);
        return;
    }
    reply_task(api, request, job);
}

/* ---- uploads and downloads ---- */

static int take_socket(struct agent_job *job)
{
    int socket = job->socket;

    job->socket = -1;
    return socket;
}

/* The one that @request has started, or NULL. */
static struct agent_job *find_own_job(const struct api *api, struct http_request *request)
{
    return job_table_find(api->site.jobs, AGENT_JOB_COMMAND, uv_http_job_id(request));
}

static enum http_outcome judge_download(void *api, struct http_request *request)
{
    const struct agent_job *job = find_own_job(api, request);

    if (agent_job_is_running(job))
        return HTTP_PENDING;
    return job != NULL && job->err.code == ERR_NONE ? HTTP_WHOLE : HTTP_BROKEN;
}

/* An app's file must never run as a page of this site. */
static void reply_download(struct api *api, struct http_request *request, struct agent_job *job)
{
    const char *path = form_get(describe_task(job).form, "path");
    const char *slash = strrchr(path, '/');
    char name[DOWNLOAD_NAME_MAX], disposition[DOWNLOAD_NAME_MAX + 32];
    const char *const headers[] = {"Content-Disposition",
                                   disposition,
                                   "Content-Security-Policy",
                                   "sandbox allow-downloads; default-src 'none'",
                                   "Cross-Origin-Resource-Policy",
                                   "same-origin",
                                   NULL};

    snprintf(name, sizeof name, "%s", slash != NULL ? slash + 1 : path);
    for (char *c = name; *c != '\0'; c++)
        if (strchr(NAME_CHARACTERS, *c) == NULL)
            *c = '_';
    snprintf(disposition, sizeof disposition, "attachment; filename=\"%s\"", name);
    http_relay_reply(request, "application/octet-stream", headers,
                     &(struct http_source){take_socket(job), judge_download, api});
}

/* A download is answered with its first byte, so that an earlier failure gets its usual view. */
void site_continue_task(struct api *api, struct http_request *request)
{
    struct agent_job *job = find_own_job(api, request);
    bool is_download = job != NULL && describe_task(job).action->result == ACTION_DOWNLOAD;
    char path[sizeof PAGE_TASK_PATH + NODE_ID_TEXT], first;
    bool has_begun = is_download && recv(job->socket, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
    enum http_outcome outcome = judge_download(api, request);

    snprintf(path, sizeof path, PAGE_TASK_PATH "%s", uv_http_job_id(request));
    if (has_begun || (is_download && outcome == HTTP_WHOLE))
        reply_download(api, request, job);
    else if (is_download && outcome == HTTP_PENDING)
        http_retry_in(request, RETRY_MS);
    else
        site_redirect(request, path, NULL);
}

/* ---- starting ---- */

static void on_ended(void *context, struct agent_job *job)
{
    (void)context;
    if (job->err.code == ERR_NONE)
        (void)json_object_del(job->result, "input");
}

/* A subject runs one job at a time, and keeps its last few. */
static void choose_subject(const struct api *api, const struct page_reader *reader,
                           char subject[NODE_NAME_MAX + 1])
{
    for (int i = 0; i < TASKS_PER_DEVICE; i++) {
        snprintf(subject, NODE_NAME_MAX + 1, "%s.%d", reader->id, i);
        if (!agent_job_is_running(job_table_next(api->site.jobs, NULL, AGENT_JOB_COMMAND, subject)))
            return;
    }
}

/* Root may do more than the login covey, so the job runs as the repository's owner. */
static struct agent_job *start_job(struct api *api, const struct page_reader *reader,
                                   const struct action_call *call, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    bool is_download = call->action->result == ACTION_DOWNLOAD;
    char subject[NODE_NAME_MAX + 1];
    struct agent_job_spec spec = {.kind = AGENT_JOB_COMMAND,
                                  .subject = subject,
                                  .ended = on_ended,
                                  .timeout_ms = TIMEOUT_MS,
                                  .keeps_output = true,
                                  .is_secret = true,
                                  .has_socket = call->is_upload || is_download,
                                  .set_ids = repo->set_ids,
                                  .uid = repo->uid,
                                  .gid = repo->gid};

    choose_subject(api, reader, subject);
    spec.order = json_pack("{s:O, s:s, s:s, s:i, s:s, s:s, s:b, s:b, s:b}", "words", call->words,
                           "input", call->input, "onlyApp", reader->rights.app, "granted",
                           (int)reader->rights.granted, "device", reader->name, "id", reader->id,
                           "isUpload", call->is_upload, "isDownload", is_download, "printsData",
                           call->action->result != ACTION_MESSAGES);
    return job_table_start(api->site.jobs, &spec, err);
}

static void start_task(struct api *api, struct http_request *request,
                       const struct page_reader *reader, const struct action_call *call)
{
    struct err err;
    struct agent_job *job = start_job(api, reader, call, &err);

    if (job == NULL) {
        site_refuse(api, request, 503,
                    err.code == ERR_BUSY ? "Nothing was done, because too many actions are "
                                           "running. Try again when one has ended."
                                         : err.text);
        return;
    }
    job->result =
        json_pack("{s:s, s:s, s:O, s:s, s:b, s:I}", "device", reader->id, "action",
                  call->action->id, "form", call->form, "line", call->line, "isPreview",
                  call->step == ACTION_PREVIEW, "began", (json_int_t)(os_clock_wall_ms() / 1000));
    if (call->action->keeps_input && strlen(call->input) <= KEPT_INPUT_MAX)
        (void)json_object_set_new(job->result, "input", json_string(call->input));
    if (call->step == ACTION_RUN && !call->only_shows) {
        char text[EFFECT_TEXT_MAX];

        snprintf(text, sizeof text, "the device \"%s\" (%s) asks for: %s", reader->name, reader->id,
                 call->summary);
        journal_note(api->journal, EFFECT_INFO, "page", text);
    }
    memcpy(uv_http_job_id(request), job->id, sizeof job->id);
    if (call->is_upload && job->socket >= 0)
        http_relay_body(request, take_socket(job));
    else
        site_continue_task(api, request);
}

/* Starting a program from a card that hangs would stop the event loop. */
static bool has_hanging_card(const struct api *api)
{
    struct status *status = self_status(api->self);
    bool hangs = status != NULL && status_disk_problem(status, status->self) == PROBLEM_DISK_HANGS;

    status_free(status);
    return hangs;
}

void site_run(struct api *api, struct http_request *request, const struct page_reader *reader,
              json_t *form)
{
    struct action_call call;
    struct err err;
    int rc;

    /* Such a node runs no code on a peer's word, and any peer can add a device. */
    if (reader->needs_signatures) {
        site_refuse(api, request, 403, PAGE_NEEDS_SIGNATURES);
        return;
    }
    rc = action_prepare(form, &call, &err);
    if (call.is_upload != site_is_upload(request)) {
        site_refuse(api, request, 400, "Nothing was done, because an upload needs JavaScript.");
    } else if (rc != ERR_NONE) {
        site_refuse(api, request, 400, err.text);
    } else if (call.step == ACTION_ASK) {
        const struct page_task task = {
            .action = call.action, .form = call.form, .line = call.line, .state = PAGE_TASK_ASKS};

        site_reply(api, request, 200, &(struct page_dialog){PAGE_TASK, .task = &task});
    } else if (has_hanging_card(api)) {
        site_refuse(api, request, 503,
                    "Nothing was done, because the card of this Pi hangs. Try again when another "
                    "Pi has taken the page over.");
    } else {
        start_task(api, request, reader, &call);
    }
    action_call_free(&call);
}
