#include "agent/core/work/trial/serving.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/work/trial/probes.h"
#include "agent/core/work/trial/state.h"
#include "agent/core/work/trial/trial.h"
#include "proto/base/trouble_subjects.h"

#define TROUBLE "failing/replica"

/* ---- a listener that the reverse proxy cannot reach ---- */

/* Whether the reverse proxy leads to a socket that the program of @w opens itself. */
static bool must_be_reachable(const struct desired_workload *w)
{
    bool routed = w->is_routed || w->listen == DESIRED_LISTEN_ALL;

    return routed && w->listen != DESIRED_LISTEN_LOCAL && !w->hand_over && w->pair == NULL;
}

static bool has_answer(const struct process *process)
{
    return process->port_count > 0 &&
           !mono_before(process->trial->asked_at, process->machine.started_at);
}

static bool is_running(const struct supervise *m)
{
    return m->state == SUPERVISE_READY || m->state == SUPERVISE_RUNNING;
}

static void ask_listeners(struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    const struct supervise *m = &process->machine;
    mono_t now = work->core->now;
    /* All processes are asked in the same round, for which the kernel's lists are read once. */
    bool is_due = now.ms / SERVING_ASK_MS != process->trial->asked_at.ms / SERVING_ASK_MS &&
                  mono_diff(now, m->started_at) >= SERVING_ASK_MS;
    bool is_new = m->state == SUPERVISE_READY && mono_before(process->trial->asked_at, m->since);

    if (!is_running(m) || process->judge_generation != w->generation)
        return;
    if (!is_new && !is_due)
        return;
    if (!has_answer(process))
        process->loopback = 0; /* that was about an earlier run */
    process->trial->asked_at = work->core->now;
    for (uint8_t k = 0; k < process->port_count; k++)
        outbox_add(work->outbox, EFFECT_PORT)->port =
            (struct effect_port){process->name, w, process->ports[k].port};
}

void serving_ask_listeners(struct work *work)
{
    for (size_t i = 0; i < work->instance_count; i++) {
        struct instance *instance = work->instances[i];
        const struct desired_workload *w = instance->workload;

        if (w == NULL || !must_be_reachable(w) || commits_find_trial(work->commits, w) == NULL)
            continue;
        if (!handover_under_way(instance))
            ask_listeners(work, instance->process);
        else if (instance->next->machine.state == SUPERVISE_RUNNING) /* else ports.c asks */
            ask_listeners(work, instance->next);
    }
}

/* A program with several ports may keep some of them to itself. */
static bool is_on_loopback(const struct process *process)
{
    uint32_t all = (uint32_t)((UINT64_C(1) << process->port_count) - 1);

    return (process->loopback & all) == all;
}

/* A database may listen at loopback while it sets itself up, and so may whatever has a startup
 * probe. Only their health timeout fails those. */
static bool has_settled(const struct work *work, const struct process *process)
{
    const struct desired_workload *w = process->instance->workload;

    return process->machine.state == SUPERVISE_READY ||
           (w->readiness.kind == DESIRED_PROBE_HTTP && w->startup.kind == DESIRED_PROBE_NONE &&
            mono_diff(work->core->now, process->machine.started_at) >= TRIAL_WATCH_MS);
}

void serving_examine_listener(const struct work *work, const struct instance *instance,
                              struct evidence *item)
{
    const struct process *process = instance_newest(instance);
    const struct desired_workload *w = instance->workload;
    bool runs_version = is_running(&process->machine) && process->judge_generation == w->generation;

    if (!must_be_reachable(w) || !has_answer(process) || !runs_version)
        return;
    if (is_on_loopback(process)) {
        if (has_settled(work, process)) {
            item->why = WHY_LOOPBACK;
            item->at = work->core->now;
        }
        item->detail_at = 0;
        snprintf(item->text, sizeof item->text,
                 "%.45s listens on port %u only at loopback, which other machines cannot reach. "
                 "Bind to $HOST, or set listen: local",
                 instance->name, (unsigned)process->ports[0].port);
    } else if (item->why == WHY_READY && process->listens == 0 && w->fail_early) {
        item->why = WHY_STARTING;
        item->since = instance->placed_at;
        snprintf(item->text, sizeof item->text,
                 "%.45s does not listen on port %u, so no client can reach it. Bind to $HOST and "
                 "$PORT",
                 instance->name, (unsigned)process->ports[0].port);
        snprintf(item->log, sizeof item->log, "%s", process->name);
        item->log_since =
            work->core->wall - mono_diff(work->core->now, process->machine.started_at) / 1000 - 1;
    }
}

/* ---- crashes ---- */

/* A signal that somebody has sent is drift. */
static bool is_sent_by_somebody(const struct node_event_instance *event)
{
    switch (event->exit.value) {
    case SIGHUP:
    case SIGINT:
    case SIGQUIT:
    case SIGTERM:
        return true;
    case SIGKILL:
        return !event->starved;
    default:
        return false;
    }
}

static bool is_crash(const struct supervise *m, const struct node_event_instance *event)
{
    const struct supervise_exit *exit = &event->exit;

    if (m->state == SUPERVISE_STOPPING)
        return m->unhealthy;
    if (!is_running(m))
        return false;
    if (exit->kind == SUPERVISE_EXIT_SIGNAL)
        return !is_sent_by_somebody(event);
    return exit->kind == SUPERVISE_EXIT_CODE && exit->value != 0;
}

/* A shorter run counts as a start that has failed, which the missing replica shows. */
void serving_exited(const struct work *work, const struct process *process,
                    const struct node_event_instance *event)
{
    const struct supervise *m = &process->machine;
    struct crash_tally *crashes = &process->instance->trial->crashes;
    int64_t run_ms = mono_diff(work->core->now, m->started_at);

    if (process != process->instance->process || !is_crash(m, event) || run_ms < TRIAL_WATCH_MS)
        return;
    if (crashes->generation != process->judge_generation || run_ms >= SERVING_RUN_MAX_MS)
        *crashes = (struct crash_tally){.generation = process->judge_generation};
    crashes->count++;
}

static bool keeps_crashing(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;

    if (instance->trial->crashes.count < SERVING_CRASHES || w == NULL || w->cron)
        return false;
    return instance->trial->crashes.generation == w->generation &&
           mono_diff(work->core->now, instance->process->machine.started_at) < SERVING_RUN_MAX_MS;
}

/* Whether @instance is ready, and yet does not run as its manifest says; @problem then says why. */
static bool describe_trouble(const struct work *work, const struct instance *instance,
                             struct problem *problem)
{
    struct evidence item;

    if (reload_examine_check(work, instance->process, &item) && item.why == WHY_REFUSED) {
        problem_describe(problem, "%s", item.text);
        return true;
    }
    return probes_describe_trouble(work, instance, problem);
}

/* Only the first such instance is reported. */
static void report_crashes(struct work *work)
{
    char subject[sizeof work->trials->crash_subject] = "", *reported = work->trials->crash_subject;
    struct problem problem = {0};

    for (size_t i = 0; subject[0] == '\0' && i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];

        if (!keeps_crashing(work, instance))
            continue;
        snprintf(subject, sizeof subject, TROUBLE_CRASHES "%.*s",
                 (int)(sizeof subject - sizeof TROUBLE_CRASHES), instance->name);
        problem_describe(&problem, "%.45s keeps crashing", instance->name);
        advice_set(&problem.next, "; see {}");
        advice_add_command(&problem.next, "agentctl logs -p %s", instance->name);
    }
    if (strcmp(subject, reported) == 0)
        return;
    if (reported[0] != '\0')
        flock_problem(work->flock, reported, &(struct problem){0});
    if (subject[0] != '\0')
        flock_problem(work->flock, subject, &problem);
    memcpy(reported, subject, sizeof subject);
}

void serving_report_trouble(struct work *work)
{
    struct problem problem = {0};
    bool found = false;

    report_crashes(work);
    for (size_t i = 0; !found && i < work->instance_count; i++)
        found = describe_trouble(work, work->instances[i], &problem);
    if (!found && !work->trials->reports_trouble)
        return;
    work->trials->reports_trouble = found;
    flock_problem(work->flock, TROUBLE, &problem);
}
