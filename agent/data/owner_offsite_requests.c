#include "agent/data/owner_offsite_requests.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/data/os_offsite.h"
#include "agent/data/owner_offsite.h"
#include "agent/sys/os_clock.h"
#include "proto/base/backoff.h"
#include "proto/base/encoding.h"

#define PART_BYTES 3072 /* of each stream in one answer */

static void close_run(const struct offsite_run *run)
{
    if (run->output >= 0)
        close(run->output);
    if (run->messages >= 0)
        close(run->messages);
}

static void on_done(void *context, const struct uv_job_result *result)
{
    struct offsite_runner *runner = context;
    struct offsite_requests *requests = &runner->requests;
    struct offsite_run *run = &requests->runs[0];
    bool has_exited = result->signal == 0 && result->status >= 0;

    job_queue_end(&runner->jobs->queue, &requests->job);
    run->is_running = false;
    run->status = has_exited ? result->status : err_exit_status(ERR_IO);
    if (!has_exited)
        dprintf(run->messages, "agentctl %s. Run this again\n", result->why);
    requests->resume_at = mono_add(os_clock_now(), JOB_RETRY_MS + requests->retry_ms);
    offsite_runner_check(runner); /* the client may ask for the status next */
}

static void spawn_newest(struct offsite_runner *runner, int request)
{
    const struct offsite_run *run = &runner->requests.runs[0];
    char socket[PATH_MAX];
    const char *const args[] = {runner->agentctl, "--socket", socket, "offsite-work", NULL};
    const int files[] = {request, run->output}; /* OFFSITE_REQUEST_FD, OFFSITE_OUTPUT_FD */
    const struct uv_job_spec spec = {.args = args,
                                     .files = files,
                                     .file_count = sizeof files / sizeof files[0],
                                     .output = &run->messages,
                                     .done = on_done,
                                     .context = runner};

    snprintf(socket, sizeof socket, "%.4000s/agent.sock", runner->self->config->run_dir);
    job_queue_set_due(&runner->jobs->queue, &runner->requests.job, JOB_OFFSITE_NOW, true,
                      os_clock_now());
    (void)uv_jobs_run(runner->jobs, &runner->requests.job, &spec);
}

static int begin_run(struct offsite_runner *runner, const char *request, size_t size,
                     struct err *err)
{
    struct offsite_run *runs = runner->requests.runs;
    struct offsite_run run = {.output = memfd_create("output", MFD_CLOEXEC),
                              .messages = memfd_create("messages", MFD_CLOEXEC),
                              .is_running = true};
    int rc = ERR_NONE, input = memfd_create("request", MFD_CLOEXEC);
    bool has_files = run.output >= 0 && run.messages >= 0 && input >= 0;
    node_id id;

    if (has_files && pwrite(input, request, size, 0) == (ssize_t)size) {
        keys_random(&id, sizeof id);
        node_id_format(id, run.id);
        if (runs[OFFSITE_RUNS_MAX - 1].id[0] != '\0')
            close_run(&runs[OFFSITE_RUNS_MAX - 1]);
        memmove(runs + 1, runs, (OFFSITE_RUNS_MAX - 1) * sizeof *runs);
        runs[0] = run;
        spawn_newest(runner, input);
    } else {
        rc = err_errno(err, ERR_IO, errno, "take the request");
        close_run(&run);
    }
    if (input >= 0)
        close(input);
    return rc;
}

json_t *offsite_requests_submit(struct offsite_runner *runner, const char *request, size_t size,
                                struct err *err)
{
    const struct offsite_run *newest = &runner->requests.runs[0];
    bool is_accepted = !newest->is_running;

    if (is_accepted && begin_run(runner, request, size, err) != ERR_NONE)
        return NULL;
    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return json_pack("{s:s, s:b}", "id", newest->id, "accepted", is_accepted);
}

static json_t *read_part(int file, long at)
{
    char bytes[PART_BYTES], text[BASE64_TEXT(PART_BYTES)];
    ssize_t size = pread(file, bytes, sizeof bytes, at);

    if (size < 0)
        return NULL;
    base64_encode(BASE64_STANDARD, bytes, (size_t)size, text);
    return json_string(text);
}

json_t *offsite_requests_read(const struct offsite_requests *requests, const char *id,
                              long output_at, long messages_at, struct err *err)
{
    for (size_t i = 0; i < OFFSITE_RUNS_MAX; i++) {
        const struct offsite_run *run = &requests->runs[i];

        if (run->id[0] == '\0' || !text_equals(run->id, id))
            continue;
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return json_pack("{s:b, s:i, s:o, s:o}", "running", run->is_running, "status", run->status,
                         "output", read_part(run->output, output_at), "messages",
                         read_part(run->messages, messages_at));
    }
    err_set(err, ERR_NOTFOUND, "the agent does not know that request, and may have been restarted");
    return NULL;
}

bool offsite_requests_resume(struct offsite_runner *runner)
{
    static const char request[] = "{\"verb\": \"resume\"}";
    struct offsite_requests *requests = &runner->requests;

    if (!os_offsite_has_request(runner->self->config->state_dir)) {
        requests->retry_ms = 0;
        requests->resume_at = MONO_ZERO;
        return false;
    }
    if (requests->runs[0].is_running || !mono_reached(os_clock_now(), requests->resume_at))
        return true;
    requests->retry_ms = backoff_next(requests->retry_ms, JOB_RETRY_MS, JOB_FAILED_MAX_MS);
    (void)begin_run(runner, request, strlen(request), NULL); /* else the next check does */
    return true;
}
