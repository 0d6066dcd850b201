/* Keeps the app of a restore stopped on all nodes. */
#include <string.h>

#include "tools/agentctl/lib/wait/wait.h"
#include "tools/agentctl/points/job.h"

#define STOP_MS 900000 /* a release step that has begun is not interrupted */

/* A present node that has an instance of @app in @state (NULL: any) and is not among @states. */
static const char *find_unheld(const json_t *status, const char *app, const char *state,
                               const json_t *states)
{
    const json_t *workload, *instance;
    size_t i, k;

    json_array_foreach(json_object_get(status, "apps"), i, workload)
    {
        json_array_foreach(json_object_get(workload, "instances"), k, instance)
        {
            const char *node = member_string(instance, "node");
            bool has_state = state == NULL || member_is(instance, "state", state);

            if (has_state && member_is(workload, "app", app) &&
                member_true(instance, "nodeAlive") && json_object_get(states, node) == NULL)
                return node;
        }
    }
    return NULL;
}

static int check_nodes(const struct job *job, const json_t *states, struct err *err)
{
    json_t *status = client_get(job->context, "/v1/status", err);
    const char *node = find_unheld(status, job->app, NULL, states);
    int rc = status != NULL ? ERR_NONE : err->code;

    if (node != NULL)
        rc = err_set(err, ERR_CONFLICT,
                     "%s runs on %s, which cannot stop it for a restore: it has Covey 0.5, or does "
                     "not answer. See: agentctl members",
                     job->app, node);
    json_decref(status);
    return rc;
}

static int ask_to_hold(const struct job *job, const char *node, json_t **states, struct err *err)
{
    return points_ask(
        job->context, "hold", job->app,
        json_pack("{s:s, s:s, s:s*}", "id", job->id, "owner", job->node_id, "node", node), states,
        err);
}

struct stop {
    const struct job *job;
    const char *node;
};

static enum wait_state check_stop(struct wait *wait, struct err *err)
{
    const struct stop *stop = wait->subject;
    json_t *states;
    int rc = ask_to_hold(stop->job, stop->node, &states, err);
    bool has_stopped = member_true(json_object_get(states, stop->node), "stopped");

    json_decref(states);
    if (rc != ERR_NONE)
        return WAIT_FAILED;
    return has_stopped ? WAIT_DONE
                       : wait_pending(err, "%s does not stop on %s. See: agentctl status",
                                      stop->job->app, stop->node);
}

static int await_stop(const struct job *job, const char *node, struct err *err)
{
    struct stop stop = {job, node};
    struct wait wait = {job->context, &stop, wait_deadline(STOP_MS), .interval_ms = POINTS_POLL_MS};

    return wait_until(&wait, check_stop, err);
}

int hold_begin(const struct job *job, json_t **states, struct err *err)
{
    const char *node, *first = job->node;
    json_t *state;
    int rc = points_ask(job->context, "state", job->app, json_object(), states, err);

    if (rc == ERR_NONE)
        rc = check_nodes(job, *states, err);
    json_object_foreach(*states, node, state)
    {
        first = strcmp(node, first) < 0 ? node : first;
    }
    if (rc == ERR_NONE) /* of two restores at once, that node lets one go on */
        rc = ask_to_hold(job, first, NULL, err);
    if (rc == ERR_NONE)
        rc = ask_to_hold(job, NULL, NULL, err);
    json_object_foreach(*states, node, state)
    {
        rc = rc == ERR_NONE ? await_stop(job, node, err) : rc;
    }
    return rc;
}

int hold_confirm(const struct job *job, json_t *before, bool *is_cancelled, struct err *err)
{
    json_t *states, *state;
    const char *node;
    int rc = points_ask(job->context, "state", job->app, json_object(), &states, err);

    *is_cancelled = false;
    json_object_foreach(before, node, state)
    {
        const json_t *now = json_object_get(states, node);

        if (now == NULL && rc == ERR_NONE && member_true(job->order, "wasAway"))
            rc = err_set(err, ERR_UNREACHABLE,
                         "it waits for %s, which knows whether the restore was cancelled", node);
        *is_cancelled = *is_cancelled || (now != NULL && !member_is(now, "hold", job->id));
    }
    json_decref(states);
    if (rc == ERR_NONE && !*is_cancelled) { /* on a node that was away at the beginning */
        json_t *status = client_get(job->context, "/v1/status", err);

        rc = status != NULL ? ERR_NONE : err->code;
        *is_cancelled = find_unheld(status, job->app, "ready", before) != NULL;
        json_decref(status);
    }
    return rc;
}

void hold_end(const struct job *job)
{
    struct err ignored; /* this node's agent resumes the job, and the others ask it */

    (void)points_ask(job->context, "release", job->app, json_pack("{s:s}", "id", job->id), NULL,
                     &ignored);
}
