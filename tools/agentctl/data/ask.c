/* Requests to the agents about restore points and their jobs (proto/wire/points.h). */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/call.h"

#define BUSY_MS 30000    /* the wait for another job, such as the point of a push */
#define SILENCE_MS 30000 /* after which the job's node counts as lost */

struct follower { /* the state of its call has the job, by its node */
    const char *app, *node;
    FILE *output;
    struct progress progress;
};

static int take_reply(const struct answer_reply *reply, bool is_needed, json_t *answers,
                      struct err *err)
{
    if (reply->answer == NULL && is_needed)
        return err_set(err, ERR_UNREACHABLE, "%s: %s", reply->node, reply->problem);
    if (reply->refusal != ERR_NONE)
        return err_set(err, reply->refusal, "%s", reply->error);
    json_object_set(answers, reply->node, reply->answer);
    return ERR_NONE;
}

int points_ask(const struct context *context, const char *verb, const char *app, const char *node,
               json_t *request, json_t **answers, struct err *err)
{
    json_t *document = NULL, *by_node = json_object();
    int rc;

    json_object_update_new(request,
                           json_pack("{s:s, s:s, s:s*}", "verb", verb, "app", app, "node", node));
    rc = client_post(context, "/v1/points", request, &document, err);
    for (struct answer_reply reply = {0}; rc == ERR_NONE && answer_next_reply(document, &reply);)
        rc = take_reply(&reply, node != NULL, by_node, err);
    json_decref(document);
    if (answers != NULL)
        *answers = by_node;
    else
        json_decref(by_node);
    return rc;
}

json_t *points_ask_states(const struct context *context, const char *app, struct err *err)
{
    struct err own = {0};
    json_t *states;

    own.code = points_ask(context, "state", app, NULL, json_object(), &states, &own);
    if (err != NULL)
        *err = own;
    return states;
}

static bool has_job_elsewhere(const struct context *context, const struct follower *follower)
{
    json_t *states = points_ask_states(context, follower->app, NULL); /* the start fails likewise */
    bool found = false;

    for (struct answer_state state = {0}; answer_next_state(states, &state);)
        found = found || (strcmp(state.node, follower->node) != 0 && state.job[0] != '\0');
    json_decref(states);
    return found;
}

/* A job names the operation that it waits for in its result. */
static void show_operation(const struct context *context, const json_t *result,
                           struct follower *follower)
{
    json_t *operation = json_incref(answer_read_result(result).operation);

    if (operation != NULL && data_refresh(context, &operation, NULL) == ERR_NONE)
        data_print_progress(&follower->progress, operation);
    json_decref(operation);
}

/* Releases @request, and prints what the job has said since the last answer. */
static int ask_about_job(struct job_call *call, const char *verb, json_t *request, struct err *err)
{
    struct follower *follower = call->own;
    size_t printed = strlen(answer_read_job(call->state, follower->node).output);
    struct answer_job job;
    json_t *answers;
    int rc = points_ask(call->context, verb, follower->app, follower->node, request, &answers, err);

    if (rc != ERR_NONE) {
        json_decref(answers);
        return rc;
    }
    json_decref(call->state);
    call->state = answers;
    job = answer_read_job(answers, follower->node);
    call->is_done = job.is_done;
    if (strlen(job.output) > printed && !call->context->quiet) {
        data_end_progress(&follower->progress);
        fputs(job.output + printed, follower->output);
    }
    fflush(stdout);
    if (!job.is_done && !call->context->quiet)
        show_operation(call->context, job.result, follower);
    return ERR_NONE;
}

static int submit_job(struct job_call *call, struct err *err)
{
    const struct follower *follower = call->own;
    struct job_task task;
    bool is_alone = job_task_decode(call->order, &task, NULL) == ERR_NONE && task.restore.is_alone;

    if (!call->is_late && !is_alone && has_job_elsewhere(call->context, follower))
        return err_set(err, ERR_BUSY, "another command works on the restore points of %s",
                       follower->app);
    return ask_about_job(call, "start", json_incref(call->order), err);
}

static int read_job(struct job_call *call, struct err *err)
{
    const struct follower *follower = call->own;

    return ask_about_job(call, "progress",
                         json_pack("{s:s}", "id", answer_read_job(call->state, follower->node).id),
                         err);
}

int points_run_job(const struct context *context, const char *app, const char *node, json_t *order,
                   json_t **result, struct err *err)
{
    static const struct job_route route = {submit_job, read_job, NULL,      POINTS_POLL_MS,
                                           ERR_BUSY,   BUSY_MS,  SILENCE_MS};
    struct follower follower = {app, node, .output = context->json ? stderr : stdout};
    struct job_call call = {context, &route, order, .own = &follower};
    int rc = order != NULL ? job_call_run(&call, err)
                           : err_set(err, ERR_USAGE, "the arguments must be UTF-8");
    const struct answer_job job = answer_read_job(call.state, node);

    data_end_progress(&follower.progress);
    if (rc != ERR_NONE && call.is_accepted)
        err_wrap(err,
                 "the result is unknown. %s finishes or undoes the work by itself, and it is safe "
                 "to run this again. The cause",
                 node);
    else if (rc == ERR_NONE && job.code != ERR_NONE)
        rc = err_set(err, job.code, "%s", job.error);
    if (result != NULL)
        *result = rc == ERR_NONE ? json_incref(job.result) : NULL;
    json_decref(call.state);
    json_decref(order);
    return rc;
}
