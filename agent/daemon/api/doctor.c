/* The trials of agentctl doctor that need root. Each is a job, on whichever node is asked. */
#include "agent/daemon/api/inside.h"
#include "agent/runtime/jobs/uv_job_table.h"
#include "proto/wire/jobs.h"

/* agentctl asks for the result. */
static void keep_result(void *context, struct agent_job *job)
{
    (void)context;
    (void)job;
}

static json_t *start_trial(struct job_table *jobs, const json_t *order, struct err *err)
{
    const struct agent_job_spec spec = {.kind = AGENT_JOB_DOCTOR,
                                        .subject = JOBS_DOCTOR,
                                        .order = json_deep_copy(order),
                                        .ended = keep_result,
                                        .timeout_ms = JOBS_DOCTOR_MS};
    const struct agent_job *job = job_table_start(jobs, &spec, err);

    if (job != NULL)
        return json_pack("{s:s}", "id", job->id);
    return err->code == ERR_BUSY ? json_pack("{s:b}", "busy", true) : NULL;
}

json_t *api_answer_doctor(struct api *api, const json_t *arguments, struct err *err)
{
    const char *id = json_string_value(json_object_get(arguments, "id"));
    const struct agent_job *job;

    err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (id == NULL)
        return start_trial(api->site.jobs, arguments, err);
    job = job_table_find(api->site.jobs, AGENT_JOB_DOCTOR, id);
    if (job == NULL) {
        err_set(err, ERR_NOTFOUND, "its agent has restarted during the trial");
        return NULL;
    }
    if (agent_job_is_running(job))
        return json_pack("{s:b}", "running", true);
    if (job->err.code == ERR_NONE)
        return json_pack("{s:O*}", "result", job->result);
    *err = job->err;
    return NULL;
}

void api_post_doctor(struct api *api, struct http_request *request)
{
    const char *node = api_body_string(api, request, "node", "pi1");

    if (node != NULL)
        api_relay_query(api, request, "doctor", json_incref(api->body), node);
}
