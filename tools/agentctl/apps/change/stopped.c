#include "tools/agentctl/apps/change/stopped.h"

#include <stdio.h>

#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define WAIT_S                                                                                     \
    10800 /* the longest grace period, after twice that for the services that need it              \
           */
#define INTERVAL_MS 200
#define SILENCE_MS 30000
#define CHECKS_BEFORE_NOTE 10

/* An instance of @app that still has a process on a Pi that answers; NULL: none has. */
static const json_t *find_running(const json_t *status, const char *app)
{
    static const char *const alive[] = {"starting", "running", "ready", "stopping", NULL};
    const json_t *workload, *instance;
    size_t i, k;

    json_array_foreach(json_object_get(status, "apps"), i, workload)
    {
        /* A workload that the owner has written by hand keeps its replicas. */
        bool is_stopped = member_is(workload, "app", app) &&
                          json_integer_value(json_object_get(workload, "desired")) == 0;

        json_array_foreach(json_object_get(workload, "instances"), k, instance)
        {
            bool has_process = member_true(instance, "nodeAlive") &&
                               text_list_has(alive, member_string(instance, "state"));

            if (has_process && is_stopped)
                return instance;
        }
    }
    return NULL;
}

static enum wait_state check_processes(struct wait *wait, struct err *err)
{
    json_t *status = client_get(wait->context, "/v1/status", err);
    const json_t *instance = find_running(status, wait->subject);
    enum wait_state state = status != NULL ? WAIT_DONE : WAIT_SILENT;

    if (instance != NULL && wait->checks == CHECKS_BEFORE_NOTE)
        fprintf(stderr, VERDICT_PREFIX "waiting for %s to end\n", member_string(instance, "name"));
    if (instance != NULL)
        state = wait_pending(err, "%s is still stopping. See: agentctl apps",
                             member_string(instance, "name"));
    json_decref(status);
    return state;
}

int stopped_wait(const struct context *context, const char *app, struct err *err)
{
    char name[NODE_NAME_MAX + 1];
    struct wait wait = {.context = context,
                        .subject = name,
                        .end = wait_deadline(wait_timeout_s(context, WAIT_S) * 1000LL),
                        .interval_ms = INTERVAL_MS,
                        .silence_ms = SILENCE_MS};

    snprintf(name, sizeof name, "%s", app);
    return wait_until(&wait, check_processes, err);
}
