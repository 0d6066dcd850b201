#include "agent/core/work/trial/probes.h"

#include <stdio.h>

#include "agent/core/work/trial/slow_start.h"
#include "agent/core/work/trial/state.h"
#include "proto/base/shorten.h"

static bool is_on_trial(const struct work *work, const struct desired_workload *w)
{
    const struct group *group = commits_find_trial(work->commits, w);

    return group != NULL && group->rollout.state == ROLLOUT_WAITING;
}

/* Identifies the trial of @instance; 0: it has none. */
static uint64_t identify_trial(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    const struct group *group = w != NULL ? commits_find_trial(work->commits, w) : NULL;

    return group != NULL ? group->number : 0;
}

/* Whether @process runs under the probes of the applied commit. */
static bool is_current(const struct process *process)
{
    return process->health.active && process->judge != NULL &&
           process->judge == process->instance->workload;
}

/* ---- visitors ---- */

/* A hash of the URL that the readiness probe of @w requests; 0: no Route leads there. */
static uint64_t identify_url(const struct desired_workload *w)
{
    const struct desired_probe *probe = desired_visitor_probe(w);

    if (probe->origin == NULL)
        return 0;
    return hash64_mix(hash64_string(probe->origin),
                      hash64_string(probe->path) + probe->hides_client) |
           1;
}

void probes_forget_answer(struct process *process)
{
    process->trial->visit = (struct visit){0};
}

void probes_note_request(struct process *process)
{
    uint64_t url = identify_url(process->judge);

    if (process->trial->visit.url != url)
        process->trial->visit = (struct visit){.url = url};
}

static bool has_answer(const struct process *process)
{
    return is_current(process) && process->trial->visit.is_answered &&
           process->trial->visit.url == identify_url(process->judge);
}

bool probes_has_served_visitor(const struct process *process)
{
    return has_answer(process) && process->trial->visit.refusal == 0;
}

/* An API may always have answered 400 there. Its next version is then no worse. */
static bool is_refusal_new(const struct process *process)
{
    const struct visit *visit = &process->trial->visit;
    bool is_usual =
        visit->refusal == 400 && visit->url == process->instance->trial->bad_request_url;

    return visit->refusal != 0 && !is_usual;
}

static bool has_refusal_lasted(const struct visit *visit)
{
    return visit->refusal != 0 && mono_diff(visit->last, visit->first) >=
                                      (visit->refusal >= 500 ? PROBES_ERROR_MS : PROBES_REFUSED_MS);
}

static void describe_refusal(const struct process *process, struct problem *problem)
{
    const struct desired_probe *probe = desired_visitor_probe(process->judge);
    const char *name = process->judge->name;
    unsigned status = process->trial->visit.refusal;
    bool has_check = process->judge->page != NULL && process->judge->page->follows_check;

    if (status < 400) {
        problem_describe(problem,
                         "%s redirects %s%s to itself. Make it trust the header X-Forwarded-Proto "
                         "(Django: SECURE_PROXY_SSL_HEADER)",
                         name, probe->origin, probe->path);
    } else if (status == 400 && process->judge->image != NULL && !probe->hides_client) {
        problem_describe(problem, "%s answers with status 400. Allow its host name", name);
        advice_set(&problem->next, "Or if it refuses X-Forwarded-For: {}");
        advice_add_command(&problem->next, "agentctl settings %s set hideHomeClients=true",
                           process->judge->app);
    } else if (has_check) {
        problem_describe(problem, "%s answers %s with status %u", name, probe->path, status);
        advice_set(&problem->next, "If that is no page: {}");
        advice_add_command(&problem->next, "agentctl settings %s set page.path=/PATH",
                           process->judge->app);
    } else if (status < 500) {
        problem_describe(problem,
                         "%s answers %s%s with status %u. Allow that host (Django: ALLOWED_HOSTS), "
                         "or give readinessProbe another path",
                         name, probe->origin, probe->path, status);
    } else {
        problem_describe(
            problem, "%s answers %s%s%s with status %u", name, probe->origin, probe->path,
            process->trial->visit.is_redirected ? " with a redirect, and its target" : "", status);
        advice_set(&problem->next, "; see {}");
        advice_add_command(&problem->next, "agentctl logs %s", name);
    }
}

bool probes_is_news(const struct process *process, const struct node_event_probe *event)
{
    const struct health_track *track = &process->health.probe[event->which];
    const struct visit *visit = &process->trial->visit;
    bool passes_again = event->success && track->has_passed && track->failures == 0;
    bool was_visited = visit->url == 0 || (visit->is_answered && visit->refusal == 0);

    return !passes_again || !was_visited || event->refusal != 0;
}

bool probes_judge_result(struct work *work, struct process *process,
                         const struct node_event_probe *event)
{
    struct visit *visit = &process->trial->visit;

    if (!health_awaits(&process->health, event->which, event->ticket))
        return event->success;
    slow_start_take_probe(work, process, event);
    if (event->which == HEALTH_READINESS)
        port_advice_take_probe(work, process, event);
    if (event->which == HEALTH_LIVENESS && event->success &&
        process == instance_newest(process->instance))
        process->instance->trial->restarts.has_passed = true;
    if (event->which != HEALTH_READINESS || visit->url == 0)
        return event->success;

    if (event->refusal != visit->refusal)
        visit->first = work->core->now;
    visit->last = work->core->now;
    visit->refusal = event->refusal;
    visit->is_redirected = event->is_redirected;
    visit->is_answered = event->success || event->refusal != 0;
    if (!has_answer(process))
        return event->success;
    if (commits_find_group(work->commits, process->judge) == NULL)
        process->instance->trial->bad_request_url = visit->refusal == 400 ? visit->url : 0;

    /* A process that serves already keeps its clients, who may come by another host name. */
    if (is_on_trial(work, process->judge) && is_refusal_new(process) && !process_counts(process))
        return false;
    return event->success;
}

/* Returns whether it has changed @item. */
static bool examine_visit(const struct work *work, struct process *process, bool may_fail,
                          struct evidence *item)
{
    const struct desired_workload *w = process->instance->workload;
    const struct visit *visit = &process->trial->visit;
    bool is_unavailable = visit->refusal > 500; /* programs say so while they start */
    struct problem refusal;

    if (!is_current(process) || identify_url(w) == 0)
        return false;
    if (has_answer(process) ? !is_refusal_new(process) : item->why == WHY_STARTING)
        return false;
    /* Extra runs that fail would reach the failureThreshold of a ready process too early. */
    if (is_on_trial(work, w) &&
        (!process->health.ready || process->health.probe[HEALTH_READINESS].failures == 0))
        health_hurry(&process->health,
                     mono_max(work->core->now, mono_add(visit->last, PROBES_AGAIN_MS)),
                     HEALTH_READINESS);
    if (!has_answer(process)) {
        item->why = WHY_STARTING;
        shorten_format(item->text, sizeof item->text, "%s has not answered %s%s", w->name,
                       desired_visitor_probe(w)->origin, desired_visitor_probe(w)->path);
        return true;
    }
    item->why =
        may_fail && has_refusal_lasted(visit) && !is_unavailable ? WHY_REFUSED : WHY_STARTING;
    describe_refusal(process, &refusal);
    problem_write(&refusal, item->text, sizeof item->text);
    return true;
}

/* ---- the liveness probe ---- */

/* The restarts of the applied version of @instance; NULL: none. */
static const struct restart_tally *find_restarts(const struct instance *instance)
{
    const struct restart_tally *restarts = &instance->trial->restarts;

    return restarts->count > 0 && restarts->digest == instance->workload->digest ? restarts : NULL;
}

static bool is_recent(const struct work *work, const struct restart_tally *restarts)
{
    return mono_diff(work->core->now, restarts->last) < PROBES_RESTART_MS;
}

void probes_note_restart(const struct work *work, const struct process *process)
{
    struct restart_tally *restarts = &process->instance->trial->restarts;

    if (restarts->digest != process->judge->digest || !is_recent(work, restarts))
        *restarts = (struct restart_tally){.digest = process->judge->digest};
    restarts->count++;
    restarts->last = work->core->now;
    restarts->trial = identify_trial(work, process->instance);
    restarts->has_passed = process->health.probe[HEALTH_LIVENESS].has_passed;
}

static void describe_unproven(const struct instance *instance, char text[VALUE_REASON_MAX])
{
    const struct desired_probe *probe = &instance->workload->liveness;
    bool is_http = probe->kind == DESIRED_PROBE_HTTP;

    shorten_format(text, VALUE_REASON_MAX,
                   "the liveness probe of %s%s%s has not passed since its start. Correct "
                   "livenessProbe, or add a startupProbe",
                   instance->name, is_http ? " for " : "", is_http ? probe->path : "");
}

/* Returns whether it has changed @item. */
static bool examine_liveness(const struct work *work, struct process *process, bool may_fail,
                             struct evidence *item)
{
    const struct health_track *track = &process->health.probe[HEALTH_LIVENESS];
    const struct restart_tally *restarts = find_restarts(process->instance);
    bool was_given_up = restarts != NULL && !restarts->has_passed &&
                        restarts->trial == identify_trial(work, process->instance);
    bool is_unproven = item->why != WHY_STARTING && is_current(process) && track->policy.present &&
                       !track->has_passed;
    mono_t first_run = mono_add(process->machine.started_at, track->policy.initial_delay_ms);

    if (!was_given_up && !is_unproven)
        return false;
    if (is_unproven)
        health_try_early(&process->health, work->core->now, HEALTH_LIVENESS);
    if (was_given_up)
        item->why = may_fail ? WHY_REFUSED : WHY_STARTING;
    else /* the health timeout stands still during the delay that the manifest grants */
        item->why = mono_before(work->core->now, first_run) ? WHY_INSTALLING : WHY_STARTING;
    describe_unproven(process->instance, item->text);
    return true;
}

/* ---- the trial and the status ---- */

void probes_examine(const struct work *work, struct instance *instance, bool disturbed,
                    struct evidence *item)
{
    bool is_ready = item->why == WHY_READY || item->why == WHY_SIGNALLED;
    struct process *process = is_ready ? instance->process : instance_newest(instance);
    bool may_fail = instance->workload->fail_early && !disturbed;
    mono_t now = work->core->now;

    if (!is_ready && item->why != WHY_STARTING)
        return;
    if (!examine_visit(work, process, may_fail, item) &&
        !examine_liveness(work, process, may_fail, item))
        return;
    item->detail_at = 0; /* the text has been replaced */
    item->at = item->why == WHY_REFUSED ? now : (mono_t){0};
    item->since = mono_max(item->since, instance->placed_at);
    snprintf(item->log, sizeof item->log, "%s", process->name);
    item->log_since = work->core->wall - mono_diff(now, process->machine.started_at) / 1000 - 1;
}

bool probes_describe_trouble(const struct work *work, const struct instance *instance,
                             struct problem *problem)
{
    const struct process *process = instance->process;
    const struct restart_tally *restarts;

    if (instance->workload == NULL)
        return false;
    if (has_answer(process) && has_refusal_lasted(&process->trial->visit)) {
        describe_refusal(process, problem);
        return true;
    }
    restarts = find_restarts(instance);
    if (restarts == NULL || !supervise_alive(&process->machine))
        return false;
    if (!restarts->has_passed) {
        describe_unproven(instance, problem->what);
        return true;
    }
    if (restarts->count < PROBES_RESTARTS || !is_recent(work, restarts))
        return false;
    problem_describe(problem, "the liveness probe keeps restarting %s", instance->name);
    advice_set(&problem->next, "; see {}");
    advice_add_command(&problem->next, "agentctl logs -p %s", instance->name);
    return true;
}
