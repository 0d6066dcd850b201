/* Requests to the agents about restore points and their jobs (proto/wire/points.h). */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/call.h"

#define BUSY_MS 30000    /* the wait for another job, such as the point of a push */
#define SILENCE_MS 30000 /* after which the job's node counts as lost */

struct follower {
    const char *app;
    FILE *output;
    struct progress progress;
};

static int take_answer(const json_t *item, bool is_needed, json_t *answers, struct err *err)
{
    json_t *answer = json_object_get(item, "answer");
    long long code = member_integer(answer, "code");

    if (answer == NULL && is_needed)
        return err_set(err, ERR_UNREACHABLE, "%s: %s", member_string(item, "node"),
                       member_string(item, "problem"));
    if (code > ERR_NONE && json_object_get(answer, "id") == NULL)
        return err_set(err, code < ERR_CODES ? (int)code : ERR_IO, "%s",
                       member_string(answer, "error"));
    json_object_set(answers, member_string(item, "node"), answer);
    return ERR_NONE;
}

int points_ask(const struct context *context, const char *verb, const char *app, json_t *request,
               json_t **answers, struct err *err)
{
    bool names_node = json_object_get(request, "node") != NULL;
    json_t *document = NULL, *by_node = json_object();
    const json_t *items;
    int rc;

    json_object_set_new(request, "verb", json_string(verb));
    json_object_set_new(request, "app", json_string(app));
    rc = client_post(context, "/v1/points", request, &document, err);
    items = json_object_get(document, "items");
    for (size_t i = 0; i < json_array_size(items) && rc == ERR_NONE; i++)
        rc = take_answer(json_array_get(items, i), names_node, by_node, err);
    json_decref(document);
    if (answers != NULL)
        *answers = by_node;
    else
        json_decref(by_node);
    return rc;
}

static bool has_job_elsewhere(const struct context *context, const char *app, const char *own)
{
    json_t *states, *state;
    bool found = false;
    const char *node;
    struct err ignored; /* the start fails likewise */

    (void)points_ask(context, "state", app, json_object(), &states, &ignored);
    json_object_foreach(states, node, state)
    {
        found = found || (strcmp(node, own) != 0 && !member_is(state, "job", ""));
    }
    json_decref(states);
    return found;
}

/* A job names the operation that it waits for in its result. */
static void show_operation(const struct job_call *call, struct follower *follower)
{
    json_t *operation =
        json_incref(json_object_get(json_object_get(call->state, "result"), "operation"));

    if (operation != NULL && data_refresh(call->context, &operation, NULL) == ERR_NONE)
        data_print_progress(&follower->progress, operation);
    json_decref(operation);
}

/* Releases @request, and prints what the job has said since the last answer. */
static int ask_about_job(struct job_call *call, const char *verb, json_t *request, struct err *err)
{
    size_t printed = strlen(member_string(call->state, "output"));
    struct follower *follower = call->own;
    json_t *answers;
    int rc = points_ask(call->context, verb, follower->app, request, &answers, err);

    if (rc == ERR_NONE) {
        const char *output;

        json_decref(call->state);
        call->state = json_incref(json_object_get(answers, member_string(call->order, "node")));
        call->is_done = member_true(call->state, "done");
        output = member_string(call->state, "output");
        if (strlen(output) > printed && !call->context->quiet) {
            data_end_progress(&follower->progress);
            fputs(output + printed, follower->output);
        }
        fflush(stdout);
        if (!call->is_done && !call->context->quiet)
            show_operation(call, follower);
    }
    json_decref(answers);
    return rc;
}

static int submit_job(struct job_call *call, struct err *err)
{
    const char *app = ((const struct follower *)call->own)->app;
    bool may_wait = !call->is_late && !member_true(call->order, "isAlone");

    if (may_wait && has_job_elsewhere(call->context, app, member_string(call->order, "node")))
        return err_set(err, ERR_BUSY, "another command works on the restore points of %s", app);
    return ask_about_job(call, "start", json_incref(call->order), err);
}

static int read_job(struct job_call *call, struct err *err)
{
    return ask_about_job(call, "progress",
                         json_pack("{s:s, s:s}", "node", member_string(call->order, "node"), "id",
                                   member_string(call->state, "id")),
                         err);
}

int points_run_job(const struct context *context, const char *app, json_t *order, json_t **result,
                   struct err *err)
{
    static const struct job_route route = {submit_job, read_job, NULL,      POINTS_POLL_MS,
                                           ERR_BUSY,   BUSY_MS,  SILENCE_MS};
    struct follower follower = {app, .output = context->json ? stderr : stdout};
    struct job_call call = {context, &route, order, .own = &follower};
    int rc = order != NULL ? job_call_run(&call, err)
                           : err_set(err, ERR_USAGE, "the arguments must be UTF-8");
    long long code = member_integer(call.state, "code");

    data_end_progress(&follower.progress);
    if (rc != ERR_NONE && call.is_accepted)
        err_wrap(err,
                 "the result is unknown. %s finishes or undoes the work by itself, and it is safe "
                 "to run this again. The cause",
                 member_string(order, "node"));
    else if (rc == ERR_NONE && code != ERR_NONE)
        rc = err_set(err, code > 0 && code < ERR_CODES ? (int)code : ERR_IO, "%s",
                     member_string(call.state, "error"));
    *result = rc == ERR_NONE ? json_incref(json_object_get(call.state, "result")) : NULL;
    json_decref(call.state);
    json_decref(order);
    return rc;
}
