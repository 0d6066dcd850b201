/* Has a node run a job for k3s' datastore or a volume, and shows its progress. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/jobs/call.h"

#define POLL_MS 250
#define QUIET_POLLS 8 /* before the user is told that another job is running */

static void show_progress(const struct context *context, const char *text, char shown[ERR_TEXT_MAX])
{
    if (context->quiet || text[0] == '\0' || strncmp(text, shown, ERR_TEXT_MAX - 1) == 0)
        return;
    snprintf(shown, ERR_TEXT_MAX, "%s", text);
    fprintf(stderr, "%s\n", harmless(shown));
}

static int submit_job(struct job_call *call, struct err *err)
{
    int rc = job_call_ask(call, "POST", "/v1/k3s/job", call->order, err);

    if (rc != ERR_NONE || !member_is(call->state, "state", "busy"))
        return rc;
    if (call->asked == QUIET_POLLS)
        show_progress(call->context, "Waiting for another copy or restore on that Pi", call->own);
    return err_set(err, ERR_BUSY, "another job is running");
}

/* Without a verb, the same request asks for the node's last job. */
static int read_job(struct job_call *call, struct err *err)
{
    long long number = member_integer(call->state, "number");

    json_object_del(call->order, "verb");
    if (call->asked > 0 && job_call_ask(call, "POST", "/v1/k3s/job", call->order, err) != ERR_NONE)
        return err->code;
    if (member_integer(call->state, "number") != number)
        return err_set(err, ERR_UNREACHABLE,
                       "%s no longer has the result of the job: see agentctl events",
                       member_string(call->order, "node"));
    call->is_done = !member_is(call->state, "state", "running");
    if (!call->is_done)
        show_progress(call->context, member_string(call->state, "message"), call->own);
    return ERR_NONE;
}

int data_await_k3s_job(const struct context *context, const char *node, const char *verb,
                       const char *name, const struct listing_entry *entry, char done[ERR_TEXT_MAX],
                       struct err *err)
{
    static const struct job_route route = {submit_job, read_job, NULL, POLL_MS,
                                           .busy_code = ERR_BUSY};
    char shown[ERR_TEXT_MAX] = "";
    json_t *order = json_pack("{s:s, s:s, s:s}", "node", node, "verb", verb, "name", name);
    struct job_call call = {context, &route, order, .own = shown};
    int rc;

    if (entry != NULL)
        json_object_set_new(order, "copy", json_sprintf("%s@%s", entry->id, entry->node));
    rc = job_call_run(&call, err);
    if (rc == ERR_NONE && !member_is(call.state, "state", "done"))
        rc = err_set(err, ERR_IO, "%s: %s", name, member_string(call.state, "message"));
    snprintf(done, ERR_TEXT_MAX, "%s", member_string(call.state, "message"));
    json_decref(call.state);
    json_decref(order);
    return rc;
}
