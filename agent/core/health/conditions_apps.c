/* The checks of workloads, and of objects in k3s. */
#include <stdio.h>
#include <string.h>

#include "agent/core/health/cause.h"
#include "agent/core/health/conditions_inside.h"
#include "agent/core/health/outage.h"
#include "proto/base/shorten.h"

#define CRASH_LOOP_RESTARTS 2

/* Whether somebody changed the object in k3s and "drift: warn" leaves the change in place. */
static bool has_object_drifted(const struct status_app *a)
{
    return a->object != NULL && a->object->value.state == VALUE_READY && a->pending != NULL;
}

bool check_object_drift(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    return has_object_drifted(a) && describe_finding(out, a->name, "%.40s %.60s in k3s %.130s",
                                                     a->kind, a->name, a->pending);
}

/* An instance of @app that is down after a crash, or NULL. Between two crashes it runs briefly. */
static const struct value_instance *find_crashed(const struct status *status,
                                                 const struct status_app *app)
{
    for (size_t i = app->first; i < app->first + app->count; i++) {
        const struct value_instance *v = &status->instances[i].value;
        bool is_starting = v->state == VALUE_STARTING || v->state == VALUE_RUNNING;
        bool is_retried = is_starting && v->restarts >= CRASH_LOOP_RESTARTS && v->exit_code > 0;

        if (status->instances[i].node_alive && v->exit_code >= 0 &&
            (v->state == VALUE_BACKOFF || v->state == VALUE_FAILED || is_retried))
            return v;
    }
    return NULL;
}

static void describe_cause(const struct status *status, const struct status_app *cause,
                           struct finding *out)
{
    const struct value_instance *crashed = find_crashed(status, cause);
    const char *verb, *reason = "";

    if (crashed == NULL)
        return;
    out->is_crash = true;
    verb = crashed->restarts >= CRASH_LOOP_RESTARTS ? "keeps crashing" : "has crashed";
    /* While it starts again, its reason is that of a probe. */
    if (crashed->state == VALUE_BACKOFF || crashed->state == VALUE_FAILED)
        reason = crashed->reason;
    shorten_format(out->statement, sizeof out->statement, "%s %s%s%s", cause->name, verb,
                   reason[0] != '\0' ? ": " : "", reason);
    advice_set(&out->next, "To read its last output, run: {}");
    advice_add_command(&out->next, "agentctl logs -p %s", cause->name);
}

/* Why an instance of @app does not start, such as a missing device; or NULL. */
static const char *find_wait_reason(const struct status *status, const struct status_app *app)
{
    for (size_t i = app->first; i < app->first + app->count; i++)
        if (status->instances[i].node_alive && status->instances[i].value.state == VALUE_WAITING)
            return status->instances[i].value.reason;
    return NULL;
}

static const char *find_unready_reason(const struct status *status, const struct status_app *app)
{
    const char *reason = app->pending != NULL ? app->pending : cause_crash_reason(status, app);

    if (reason == NULL)
        reason = find_wait_reason(status, app);
    return reason != NULL ? reason : "";
}

static bool describe_unready(const struct status *status, const struct status_app *a,
                             struct finding *out)
{
    const struct status_app *cause = cause_find(status, a);
    const char *reason = find_unready_reason(status, cause);
    const char *colon = reason[0] != '\0' ? ": " : "";

    if (a->ready == 0 && !has_object_drifted(a))
        out->health = STATUS_FAILED;
    if (a->object != NULL)
        return describe_finding(out, a->name, "%.40s %.60s in k3s is not ready%s%.130s", a->kind,
                                a->name, colon, reason);
    describe_cause(status, cause, out);
    if (cause->vote_wait != NULL)
        return describe_finding(out, a->name, "%s", cause->vote_wait);
    if (cause != a)
        return describe_finding(
            out, a->name, "%s has no ready replica%s%.150s. %s has %u of %u replicas ready",
            cause->name, colon, reason, a->name, (unsigned)a->ready, (unsigned)a->desired);
    return describe_finding(out, a->name, "%s has %u of %u replicas ready%s%.150s", a->name,
                            (unsigned)a->ready, (unsigned)a->desired, colon, reason);
}

bool check_replicas(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    if (a->ready >= a->desired || a->suspended != NULL || a->is_pair)
        return false;
    snprintf(out->summary, sizeof out->summary,
             "%s has fewer ready replicas than the repository asks for", a->name);
    return describe_unready(status, a, out);
}

bool check_singleton(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    if (a->no_failover == NULL)
        return false;
    out->health = STATUS_OK;
    advice_set(&out->next, "To check the router, run: {}");
    advice_add_command(&out->next, "sudo agentctl doctor");
    return describe_finding(out, a->name, "%s stops if a Pi fails: %s", a->name, a->no_failover);
}

/* A server that should run reports its missing replicas itself. The exit status changes only once
 * the workload lacks a replica. */
bool check_database_off(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];
    const struct status_app *server = outage_missing_database(status, a);

    if (server == NULL || !server->off)
        return false;
    if (a->ready >= a->desired)
        out->health = STATUS_OK;
    advice_set(&out->next, "Change \"replicas: 0\" of %s to 1 in apps/%s, and push that.",
               server->name, server->app);
    return describe_finding(out, a->name, "%s is switched off, but %s uses it", server->name,
                            a->name);
}

/* status_reach.c finds what a Route lacks. */
bool check_route(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    return a->blocked_route != NULL &&
           describe_finding(out, a->blocked_route,
                            "The Route %s refuses its requests: it needs %s, which has no replica",
                            a->blocked_route, a->route_lacks);
}

/* It is about an app, whichever node has reported it. */
bool check_opening(const struct status *status, size_t i, struct finding *out)
{
    const struct status_trouble *t = &status->troubles[i];

    out->health = STATUS_OK;
    return describe_problem(out, strchr(t->subject, '/') + 1, "", t->value.what, &t->details);
}

bool check_suspended_replicas(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    return a->ready < a->desired && a->suspended != NULL && describe_unready(status, a, out);
}

/* The previous version's pods can all be ready while the new version's pods cannot start. */
bool check_object_failing(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];

    return a->object != NULL && a->ready >= a->desired &&
           (a->object->value.state == VALUE_BACKOFF || a->object->value.state == VALUE_FAILED) &&
           describe_unready(status, a, out);
}

/* A run that is under way says nothing yet, so the one before it counts. */
bool check_failed_run(const struct status *status, size_t i, struct finding *out)
{
    const struct status_app *a = &status->apps[i];
    size_t last = 0;

    while (last < a->run_count && a->runs[last].value.state != VALUE_RUN_ENDED)
        last++;
    if (a->off || last == a->run_count || a->runs[last].value.exit_code <= 0)
        return false;
    out->health = STATUS_OK;
    out->since = a->runs[last].value.ended;
    return describe_finding(out, a->name, "the last run of %s has failed with exit status %d",
                            a->name, a->runs[last].value.exit_code);
}

/* A failed run of a CronWorkload stays in the status until the next run. That is no crash loop. */
static bool is_long_running(const struct status *status, size_t instance)
{
    for (size_t i = 0; i < status->app_count; i++) {
        const struct status_app *a = &status->apps[i];
        if (instance >= a->first && instance < a->first + a->count)
            return a->schedule == NULL;
    }
    return false;
}

bool check_crash_loop(const struct status *status, size_t i, struct finding *out)
{
    const struct status_instance *instance = &status->instances[i];

    if (!instance->node_alive ||
        (instance->value.state != VALUE_BACKOFF && instance->value.state != VALUE_FAILED) ||
        !is_long_running(status, i))
        return false;
    out->health = STATUS_OK; /* check_replicas degrades the status while the replica is down */
    return describe_finding(out, instance->name, "%s keeps crashing", instance->name);
}
