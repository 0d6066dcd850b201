/* agentctl restart: asks the agent to restart a workload, and reports each replica. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/filler.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/app_workloads.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"

#define WAIT_S 300 /* the default of --timeout for this command */
#define POLL_MS 300
#define QUICK_POLL_MS 40 /* at first, because many programs are ready within a moment */
#define QUICK_POLLS 6
#define IDLE_POLLS 30 /* after so many in which no restart is under way, a request was lost */

struct restart {
    const struct context *context;
    const char *name;    /* of a workload or an instance */
    json_t *instances;   /* those not yet restarted, as they were before the request */
    bool is_pair;        /* its two copies have the same name, and each stays on its node */
    const char *primary; /* the node that restarts after its standby; else "" */
};

/* A restart ends only one kind of wait. */
static bool can_restart(const json_t *instance)
{
    return !member_is(instance, "state", "waiting") || member_is(instance, "reason", FILLER_REASON);
}

static bool is_selected(const struct restart *r, const json_t *app, const json_t *instance)
{
    return (strcmp(member_string(app, "name"), r->name) == 0 ||
            strcmp(member_string(instance, "name"), r->name) == 0) &&
           member_true(instance, "nodeAlive") && can_restart(instance);
}

/* Fetches the current instances of @r->name; NULL: the request failed and @err is set. */
static json_t *fetch_instances(const struct restart *r, bool *scheduled, struct err *err)
{
    json_t *document = client_get(r->context, "/v1/apps", err);
    json_t *found = document != NULL ? json_array() : NULL;
    const json_t *app;
    json_t *instance;
    size_t i, k;

    json_array_foreach(json_object_get(document, "items"), i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            if (!is_selected(r, app, instance))
                continue;
            *scheduled = strcmp(member_string(app, "kind"), "CronWorkload") == 0;
            json_array_append(found, instance);
        }
    }
    json_decref(document);
    return found;
}

/* Asks for each instance whose turn it is. That is for an agent that was restarted meanwhile, and
 * has forgotten the request. */
static int request_each(const struct restart *r, struct err *err)
{
    size_t count = json_array_size(r->instances);
    int rc = ERR_NONE;

    for (size_t i = 0; i < count && rc == ERR_NONE; i++) {
        const json_t *instance = json_array_get(r->instances, i);
        const char *name = member_string(instance, "name"), *node = member_string(instance, "node");

        if (count == 1 || strcmp(node, r->primary) != 0)
            rc = client_post(r->context, "/v1/restart",
                             json_pack("{s:s, s:s}", "name", name, "node", node), NULL, err);
    }
    return rc;
}

static int request_restart(const struct restart *r, struct err *err)
{
    json_t *answer = NULL;
    int rc =
        client_post(r->context, "/v1/restart", json_pack("{s:s}", "name", r->name), &answer, err);
    const json_t *asked;
    size_t i;

    json_array_foreach(json_object_get(answer, "nodes"), i, asked)
    {
        const char *node = member_string(asked, "node"), *problem = member_string(asked, "problem");

        if (problem[0] != '\0' && member_find(r->instances, "node", node) != NULL)
            rc = err_set(err, ERR_UNREACHABLE, "%s: %s", node, problem);
    }
    json_decref(answer);
    return rc;
}

static bool is_same_instance(const struct restart *r, const json_t *before, const json_t *now)
{
    return member_is(now, "name", member_string(before, "name")) &&
           (!r->is_pair || member_is(now, "node", member_string(before, "node")));
}

/* Whether a new process has replaced the instance @before and is ready. */
static bool is_restarted(const struct restart *r, const json_t *before, const json_t *now)
{
    const char *state = member_string(now, "state");

    if (!is_same_instance(r, before, now))
        return false;
    if (strcmp(state, "completed") == 0) /* there is no pid to compare */
        return !json_equal(json_object_get(before, "restarts"), json_object_get(now, "restarts"));
    return strcmp(state, "ready") == 0 &&
           !json_equal(json_object_get(before, "pid"), json_object_get(now, "pid"));
}

/* Removes the restarted instances from @r->instances and prints them. */
static void remove_restarted(const struct restart *r, const json_t *now)
{
    const json_t *instance;
    size_t i;

    json_array_foreach(now, i, instance)
    {
        for (size_t k = json_array_size(r->instances); k-- > 0;) {
            if (!is_restarted(r, json_array_get(r->instances, k), instance))
                continue;
            json_array_remove(r->instances, k);
            if (!r->context->quiet && !r->context->json)
                printf("%s on %s has been restarted\n", member_string(instance, "name"),
                       member_string(instance, "node"));
            fflush(stdout);
        }
    }
}

static int report_timeout(const struct restart *r, const json_t *now)
{
    const char *pending = member_string(json_array_get(r->instances, 0), "name");
    const json_t *instance;
    struct err err;
    size_t i;

    err_set(&err, ERR_TIMEOUT, "%s is not ready after the restart: agentctl logs %s", pending,
            pending);
    json_array_foreach(now, i, instance)
    {
        const char *reason = member_string(instance, "reason");

        if (is_same_instance(r, json_array_get(r->instances, 0), instance))
            err_set(&err, ERR_TIMEOUT,
                    "%s on %s is not ready after the restart: it is %s%s%s. See agentctl logs %s",
                    pending, member_string(instance, "node"), member_string(instance, "state"),
                    reason[0] != '\0' ? ": " : "", reason, pending);
    }
    return fail(&err);
}

/* Whether the instance @now has been started since the request, and has failed. */
static bool has_crashed(const struct restart *r, const json_t *now)
{
    const json_t *before;
    size_t i;

    json_array_foreach(r->instances, i, before)
    {
        if (is_same_instance(r, before, now))
            return member_is(now, "state", "backoff") &&
                   member_integer(now, "restarts") != member_integer(before, "restarts");
    }
    return false;
}

/* Returns whether it has reported an instance that has failed since the request. */
static bool report_crash(const struct restart *r, const json_t *now, long wait_s)
{
    for (size_t i = 0; i < json_array_size(now); i++) {
        const json_t *instance = json_array_get(now, i);
        const char *name = member_string(instance, "name");

        if (!has_crashed(r, instance))
            continue;
        fprintf(stderr,
                "%s on %s has failed, and will be started again: %s. See agentctl logs -p %s\n"
                "Waiting up to %ld s for it to be ready%s.\n",
                name, member_string(instance, "node"), member_string(instance, "reason"), name,
                wait_s, suggest_unless_page("; Ctrl-C ends only the wait"));
        return true;
    }
    return false;
}

static bool is_idle(const json_t *instances)
{
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *instance = json_array_get(instances, i);

        if (!member_is(instance, "state", "ready") || member_true(instance, "outdated"))
            return false;
    }
    return json_array_size(instances) > 0;
}

struct restarts {
    const struct restart *request;
    long wait_s;
    bool may_report;
    int idle_polls;
    json_t *now; /* the instances at the last check */
};

static enum wait_state check_restarts(struct wait *wait, struct err *err)
{
    struct restarts *restarts = wait->subject;
    const struct restart *r = restarts->request;
    bool scheduled;

    wait->interval_ms = wait->checks < QUICK_POLLS ? QUICK_POLL_MS : POLL_MS;
    json_decref(restarts->now);
    restarts->now = fetch_instances(r, &scheduled, err);
    if (restarts->now != NULL)
        remove_restarted(r, restarts->now);
    if (restarts->may_report && report_crash(r, restarts->now, restarts->wait_s))
        restarts->may_report = false;
    restarts->idle_polls = is_idle(restarts->now) ? restarts->idle_polls + 1 : 0;
    if (restarts->idle_polls == IDLE_POLLS) {
        (void)request_each(r, err);
        restarts->idle_polls = 0;
    }
    return json_array_size(r->instances) > 0 ? wait_pending(err, "not all have restarted")
                                             : WAIT_DONE;
}

static int wait_for_restarts(const struct restart *r)
{
    long wait_s = wait_timeout_s(r->context, WAIT_S);
    struct restarts restarts = {r, wait_s, .may_report = !r->context->quiet && !r->context->json};
    struct wait wait = {r->context, &restarts, .end = wait_deadline(wait_s * 1000LL)};
    int status = 0;

    if (json_array_size(r->instances) > 0 && wait_until(&wait, check_restarts, NULL) != ERR_NONE)
        status = report_timeout(r, restarts.now);
    json_decref(restarts.now);
    return status;
}

static int restart_workload(struct restart *r)
{
    const char *instance = member_string(json_array_get(r->instances, 0), "name");
    const json_t *pair, *found = NULL;
    struct err err;
    json_t *document = client_get(r->context, "/v1/status", &err);
    int status;
    size_t i;

    if (document == NULL)
        return fail(&err);
    json_array_foreach(json_object_get(document, "pairs"), i, pair)
    {
        size_t len = strlen(member_string(pair, "name"));

        if (strncmp(instance, member_string(pair, "name"), len) == 0 &&
            strcmp(instance + len, ".0") == 0)
            found = pair;
    }
    r->is_pair = found != NULL;
    r->primary = member_is(found, "state", "paired") ? member_string(found, "primary") : "";
    status = request_restart(r, &err) == ERR_NONE ? wait_for_restarts(r) : fail(&err);
    json_decref(document);
    return status;
}

static int refuse_name(const struct restart *r)
{
    json_t *document = client_get(r->context, "/v1/apps", NULL);
    bool exists = member_find(json_object_get(document, "items"), "name", r->name) != NULL;
    struct err err;

    json_decref(document);
    if (exists)
        return fail_with(
            ERR_NOTFOUND,
            "%s runs on no Pi now, so there is nothing to restart. If it is stopped, use "
            "\"start\". Otherwise see agentctl status",
            r->name);
    err_set(&err, ERR_NOTFOUND, "there is no workload or instance %s to restart. See agentctl apps",
            r->name);
    app_workloads_suggest(r->context, r->name, &err);
    return fail(&err);
}

static int cmd_restart(const struct context *context, int argc, char **argv)
{
    struct restart r = {.context = context};
    bool scheduled = false;
    struct err err;
    int status;

    if (argc != 1)
        return usage("restart", "needs the name of one workload, or of one instance");
    r.name = argv[0];
    r.instances = fetch_instances(&r, &scheduled, &err);
    if (r.instances == NULL)
        return fail(&err);
    if (json_array_size(r.instances) == 0)
        status = refuse_name(&r);
    else if (scheduled)
        status = fail_with(ERR_INVALID, "%s runs on a schedule: agentctl cron %s", r.name, r.name);
    else
        status = restart_workload(&r);
    if (status == 0 && context->json)
        print_member(context, "Restart", "name", r.name);
    json_decref(r.instances);
    return status;
}

const struct command restart_command = {
    .name = "restart",
    .arguments = "WORKLOAD | INSTANCE",
    .summary = "restart a workload or an instance, wherever it runs",
    .help = "Replicas restart one at a time, as in a rolling update: the next one stops when\n"
            "the previous one is ready. The command reports each replica and waits until all\n"
            "are ready; --timeout N limits the wait (default 300 s).\n",
    .examples = "  agentctl restart rest-api\n"
                "  agentctl restart rest-api.1\n",
    .run = cmd_restart,
};
