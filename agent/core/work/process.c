/* One process: drives its supervision and probes. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/flock/obstacles.h"
#include "agent/core/work/pairs.h"
#include "agent/core/work/stop_order.h"
#include "agent/core/work/trial/page_search.h"
#include "agent/core/work/trial/probes.h"
#include "agent/core/work/trial/trial.h"
#include "agent/core/work/trial/writes.h"
#include "agent/core/work/update/copy_before.h"
#include "proto/base/shorten.h"

#define PROBE "probe: " /* prefix of a reason that comes from a probe */

struct process *process_create(struct work *work, struct instance *instance, const char *name)
{
    struct process *process = calloc(1, sizeof *process);

    if (process != NULL)
        process->trial = trial_create_for_process();
    if (process == NULL || process->trial == NULL) {
        free(process);
        work->outbox->no_memory = true;
        return NULL;
    }
    process->instance = instance;
    snprintf(process->name, sizeof process->name, "%s", name);
    process->elsewhere = MONO_NEVER;
    process->check_at = MONO_NEVER;
    process->port_at = MONO_NEVER;
    supervise_init(&process->machine, work->core->now);
    health_init(&process->health, (struct health_policy[HEALTH_PROBES]){0});
    return process;
}

void process_forget(struct work *work, struct process *process)
{
    work->endpoints_number += process->port_count > 0;
    outbox_add(work->outbox, EFFECT_FORGET)->stop.instance = process->name;
    process_free_later(work, process);
}

void process_free_later(struct work *work, struct process *process)
{
    rendering_free_later(work, &process->rendering);
    outbox_defer_free(work->outbox, process->trial);
    outbox_defer_free(work->outbox, process);
}

void process_free(struct process *process)
{
    if (process == NULL)
        return;
    rendering_free(&process->rendering);
    free(process->trial);
    free(process);
}

struct process *process_find(const struct work *work, const char *name)
{
    const struct instance *instance;
    char base[INSTANCE_MAX];

    (void)effect_base(name, base);
    instance = instance_find(work, base);
    if (instance == NULL)
        return NULL;
    if (instance->next != NULL && strcmp(instance->next->name, name) == 0)
        return instance->next;
    return strcmp(instance->process->name, name) == 0 ? instance->process : NULL;
}

bool process_counts(const struct process *process)
{
    if (process->stranded)
        return false;
    return process->machine.state == SUPERVISE_READY ||
           (process->machine.state == SUPERVISE_RUNNING && health_presumes_ready(&process->health));
}

int32_t process_exit_code(const struct supervise_exit *exit)
{
    switch (exit->kind) {
    case SUPERVISE_EXIT_CODE:
        return exit->value;
    case SUPERVISE_EXIT_SIGNAL:
        return 128 + exit->value;
    case SUPERVISE_EXIT_FAILED:
        return 127;
    case SUPERVISE_EXIT_LOST:
        return 255;
    default:
        return -1;
    }
}

/* ---- probes ---- */

static void set_probe(struct health_policy *policy, const struct desired_probe *probe)
{
    *policy = health_policy_default();
    policy->present = probe->kind != DESIRED_PROBE_NONE;
    if (!policy->present)
        return;
    policy->initial_delay_ms = (int64_t)probe->initial_delay_s * 1000;
    policy->period_ms = (int64_t)probe->period_s * 1000;
    policy->timeout_ms = (int64_t)probe->timeout_s * 1000;
    policy->success_threshold = probe->success_threshold;
    policy->failure_threshold = probe->failure_threshold;
    policy->informs = probe->path != NULL && strcmp(probe->path, DESIRED_TUNNEL_PATH) == 0;
}

static bool is_same_probe(const struct health_policy *a, const struct health_policy *b)
{
    return a->present == b->present && a->initial_delay_ms == b->initial_delay_ms &&
           a->period_ms == b->period_ms && a->timeout_ms == b->timeout_ms &&
           a->success_threshold == b->success_threshold &&
           a->failure_threshold == b->failure_threshold;
}

static struct addr probe_target(const struct work *work, const struct process *process,
                                const char *port)
{
    struct addr target = flock_self(work->flock)->head.addr;

    /* On shared sockets the instance's other process could answer, so use the private port. */
    if (process->probe_port != 0)
        return (struct addr){.family = 4, .ip = {127, 0, 0, 1}, .port = process->probe_port};
    if (process->judge->listen == DESIRED_LISTEN_ALL ||
        process->judge->listen == DESIRED_LISTEN_LOCAL)
        target = (struct addr){.family = 4, .ip = {127, 0, 0, 1}};
    target.port = 0;
    for (uint8_t i = 0; port != NULL && i < process->port_count; i++)
        if (strcmp(process->ports[i].name, port) == 0)
            target.port = process->ports[i].port;
    return target;
}

static void request_probe(struct work *work, const struct process *process, enum health_probe which,
                          uint32_t ticket, struct probe_request request)
{
    outbox_add(work->outbox, EFFECT_PROBE)->probe = (struct effect_probe){
        .instance = process->name,
        .workload = process->judge,
        .probe = request.probe,
        .which = which,
        .ticket = ticket,
        .timeout_ms = (int64_t)request.probe->timeout_s * 1000,
        .target = probe_target(work, process, request.port),
        .port = request.port,
        .only_connects = request.only_connects,
        .is_on_trial = commits_find_trial(work->commits, process->judge) != NULL};
}

/* Returns whether the verdict has changed. A process without probes needs none. */
static bool keep_verdict(struct work *work, struct process *process)
{
    enum health_verdict verdict =
        process->machine.policy.probed ? health_verdict(&process->health) : HEALTH_UNKNOWN;

    if (verdict == process->verdict)
        return false;
    process->verdict = (uint8_t)verdict;
    outbox_add(work->outbox, EFFECT_VERDICT)->probe =
        (struct effect_probe){.instance = process->name, .verdict = verdict};
    return true;
}

static void run_health_effects(struct work *work, struct process *process,
                               const struct health_out *out)
{
    const struct desired_workload *w = process->instance->workload != NULL ? process->judge : NULL;
    const struct desired_probe *probes[HEALTH_PROBES];

    if (w == NULL)
        return;
    probes[HEALTH_STARTUP] = &w->startup;
    probes[HEALTH_READINESS] = &w->readiness;
    probes[HEALTH_LIVENESS] = &w->liveness;
    probes[HEALTH_WRITE] = &w->write;
    for (int i = 0; i < HEALTH_PROBES; i++) {
        struct probe_request request = {.probe = probes[i], .port = probes[i]->port};

        if (!out->probe[i].run)
            continue;
        if (i == HEALTH_READINESS) {
            probes_note_request(process);
            request = page_search_begin(work, process);
        }
        request_probe(work, process, (enum health_probe)i, out->probe[i].ticket, request);
    }
    if (out->ready_changed && process->machine.policy.probed) {
        struct supervise_event event = {.type = process->health.ready ? SUPERVISE_PROBE_READY
                                                                      : SUPERVISE_PROBE_UNREADY};
        process_step(work, process, &event);
    }
    if (keep_verdict(work, process))
        process_publish(work, process);
    if (out->dead) {
        struct supervise_event event = {.type = SUPERVISE_PROBE_DEAD};

        if (process->health.started) /* else it was the startup probe */
            probes_note_restart(work, process);
        outbox_app_event(work->outbox, EFFECT_WARNING, process->instance->name,
                         "%s is restarted: its probe failed (%s)", process->instance->name,
                         process->reason[0] != '\0' ? process->reason : "no answer in time");
        process_step(work, process, &event);
    }
}

/* Replaces the probes of @process. */
static void set_probes(struct work *work, struct process *process,
                       const struct health_policy probes[HEALTH_PROBES])
{
    bool active = process->health.active;
    struct health_out out;

    health_set_policy(&process->health, probes);
    if (!active)
        return;
    health_begin(&process->health, work->core->now, process->machine.started_at, &out);
    run_health_effects(work, process, &out);
}

void process_bind_probes(struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    struct health_policy probes[HEALTH_PROBES];
    bool same = true;

    assert(w != NULL);
    if (reload_changes_probes(process))
        health_forget(&process->health, HEALTH_LIVENESS);
    if (process->judge == NULL)
        process->data_epoch = kept_epoch(work, process->instance);
    process->judge = w;
    process->judge_state = work->core->desired;
    if (process->judge_generation == 0) /* it was adopted, or has not started yet */
        process->shared_folder = kept_shared_folder(w);
    set_probe(&probes[HEALTH_STARTUP], &w->startup);
    set_probe(&probes[HEALTH_READINESS], &w->readiness);
    if (w->page != NULL) /* a run may ask each of its ports */
        probes[HEALTH_READINESS].timeout_ms +=
            (int64_t)w->page->port_count * w->page->probe.timeout_s * 1000;
    set_probe(&probes[HEALTH_LIVENESS], &w->liveness);
    set_probe(&probes[HEALTH_WRITE], &w->write);
    for (int i = 0; i < HEALTH_PROBES; i++)
        same = same && is_same_probe(&probes[i], &process->health.probe[i].policy);
    if (!same)
        set_probes(work, process, probes);
}

void process_extend(struct work *work, struct process *process, mono_t until)
{
    if (supervise_alive(&process->machine))
        outbox_add(work->outbox, EFFECT_EXTEND)->stop =
            (struct effect_stop){.instance = process->name, .until = until};
}

static mono_t lease_end(const struct work *work, const struct process *process)
{
    struct lease_view view;

    if (process->instance->lease == 0)
        return MONO_NEVER;
    if (!leases_get(work->addresses->leases, work->core->now, process->instance->lease, &view))
        return work->core->now;
    return view.end;
}

static void run_supervise_effect(struct work *work, struct process *process,
                                 const struct supervise_effect *from)
{
    struct effect_start start;
    struct health_out health;

    switch (from->type) {
    case SUPERVISE_DO_START:
        assert(process->instance->workload != NULL);
        /* The generation depends on the environment, which may have changed since the request. */
        if (!process->instance->workload->cron)
            process->machine.run_generation = process->rendering.generation;
        process->delivered = process->rendering.contents;
        process->judge_generation = process->instance->workload->generation;
        process_bind_probes(work, process);
        process->port_count = 0;
        process->port_free = 0;
        process->listens = process->silent = 0;
        process->probe_port = 0;
        process->lingers = false;
        probes_forget_answer(process);
        page_search_forget(process);
        health_end(&process->health);
        (void)keep_verdict(work, process);
        process->endpoints = process->rendering.endpoints;
        stranded_note_start(work, process);
        work->starts++;
        process->obstacles = obstacles_measure(work->flock);
        process->shared_folder = kept_shared_folder(process->instance->workload);
        process->data_epoch = kept_epoch(work, process->instance);
        copy_before_note_start(work, work->core->desired, process->instance->workload,
                               process->instance);
        assert(process->rendered != NULL);
        start = environment_describe_start(work, process);
        start.generation = process->machine.run_generation;
        start.endpoints = process->endpoints;
        start.lease_until = lease_end(work, process);
        start.folder = kept_starting(work, process);
        pair_fill_start(work, process, &start);
        outbox_add(work->outbox, EFFECT_START)->start = start;
        break;
    case SUPERVISE_DO_STOP:
    case SUPERVISE_DO_KILL:
        outbox_add(work->outbox, EFFECT_STOP)->stop = (struct effect_stop){
            .instance = process->name, .signal = from->signal, .timeout_ms = from->timeout_ms};
        break;
    case SUPERVISE_DO_PROBE_BEGIN:
        health_begin(&process->health, work->core->now, from->started_at, &health);
        run_health_effects(work, process, &health);
        break;
    case SUPERVISE_DO_PROBE_END:
        health_end(&process->health);
        break;
    }
}

static void report_step(struct work *work, struct process *process,
                        const struct supervise_event *event, const struct supervise_out *out)
{
    const struct desired_workload *w = process->instance->workload;
    bool has_become_ready = out->from != out->to && out->to == SUPERVISE_READY;
    bool is_unprobed_second =
        process != process->instance->process && !process->machine.policy.probed;
    bool is_job = w != NULL && w->cron;

    if (out->illegal)
        outbox_app_event(work->outbox, EFFECT_ERROR, process->instance->name,
                         "%s: the event %s came in the state %s; ignored", process->instance->name,
                         supervise_event_name(event->type), supervise_state_name(out->from));
    if (out->start_limit)
        outbox_app_event(
            work->outbox, EFFECT_ERROR, process->instance->name,
            "%s exited %u times in a row soon after starting; next try in 5 minutes. See "
            "agentctl logs %s",
            process->instance->name, process->machine.failures, process->instance->name);
    if (has_become_ready && !is_unprobed_second && !is_job)
        outbox_app_event(work->outbox, EFFECT_INFO, process->instance->name, "%s is ready",
                         process->instance->name);
}

static bool is_stop_cancelled(const struct supervise_out *out)
{
    return out->from == SUPERVISE_STOPPING &&
           (out->to == SUPERVISE_RUNNING || out->to == SUPERVISE_READY);
}

/* During a shutdown, a process runs on although it is no longer placed here. It then has no
 * workload from which it could start again. */
static bool can_start_now(const struct work *work, const struct process *process)
{
    return process->instance->workload != NULL && work->starts < WORK_STARTS_PER_TICK;
}

void process_step(struct work *work, struct process *process, const struct supervise_event *event)
{
    struct supervise_out out;

    process->machine.throttled = !can_start_now(work, process);
    supervise_step(&process->machine, work->core->now, event, work->core->rng, &out);
    report_step(work, process, event, &out);
    for (size_t i = 0; i < out.effects; i++)
        run_supervise_effect(work, process, &out.effect[i]);
    if (is_stop_cancelled(&out)) {
        draining_end(process);
        ports_check(work, process);
    }
    process_publish(work, process);
}

void process_adopt(struct work *work, struct process *process,
                   const struct node_event_instance *event)
{
    struct supervise_event found = {.type = SUPERVISE_FOUND,
                                    .generation = event->generation,
                                    .pid = event->pid,
                                    .started_at = event->started_at,
                                    .stopping = event->stopping};

    process->port_count = event->port_count;
    memcpy(process->ports, event->ports, sizeof process->ports);
    process->probe_port = event->probe_port;
    process->endpoints = event->endpoints;
    process->wished = event->generation;
    work->endpoints_number++;
    process->verdict = (uint8_t)event->verdict;
    health_adopt(&process->health, event->verdict);
    process_step(work, process, &found);
    ports_check(work, process);
    if (process->instance->lease == 0)
        singletons_found(work, process);
}

void process_dismiss(struct work *work, struct process *process)
{
    struct supervise_event event = {.type = SUPERVISE_WANT_STOP};

    if (process->dismissed)
        return;
    event.notice_ms = replica_notice(work, process);
    process->dismissed = true;
    process->wished = 0;
    process_step(work, process, &event);
}

/* Records the public URL that a tunnel reported, which is then shown with the instance. */
static void set_public_url(struct work *work, struct process *process, const char *url)
{
    const char *name = process->instance->name;

    if (strcmp(process->outside, url) == 0)
        return;
    snprintf(process->outside, sizeof process->outside, "%s", url);
    outbox_app_event(work->outbox, EFFECT_INFO, name, "%s is reached at %s", name, url);
    process_publish(work, process);
}

static void finish_probe(struct work *work, struct process *process,
                         const struct node_event_probe *event)
{
    struct health_out out;
    bool passed;

    if (event->which == HEALTH_PROBES) {
        reload_checked(work, process, event);
        return;
    }
    if (event->which == HEALTH_WRITE) {
        health_result(&process->health, work->core->now, event->which, event->ticket,
                      event->success, &out);
        run_health_effects(work, process, &out);
        writes_take_probe(work, process, event);
        return;
    }
    if (probes_is_news(process, event))
        concern_mark(work, process->instance->workload);
    passed = probes_judge_result(work, process, event);
    /* A probe can end after the process, whose exit is then the better reason. */
    if (!passed && event->reason != NULL && supervise_alive(&process->machine))
        process_set_reason(process, REASON_PROBE, PROBE "%s", event->reason);
    health_result(&process->health, work->core->now, event->which, event->ticket, passed, &out);
    run_health_effects(work, process, &out);
    if (passed)
        reload_probe_passed(work, process, event->which);
    if (passed && event->refusal == 0 && event->reason != NULL && event->reason[0] != '\0')
        set_public_url(work, process, event->reason);
    if (passed && process->health.ready &&
        process_has_reason(process, REASON_PROBE)) { /* the probe passes again */
        process->reason[0] = '\0';
        process_publish(work, process);
    }
    if (!passed && !process->health.ready) /* publish why it is not ready */
        process_publish(work, process);
}

void work_probe(struct work *work, const struct node_event_probe *event)
{
    struct process *process = process_find(work, event->instance);
    struct node_event_probe result = *event;
    struct probe_request next;
    bool is_awaited_readiness;

    if (process == NULL)
        return;
    is_awaited_readiness = event->which == HEALTH_READINESS &&
                           process->instance->workload != NULL &&
                           health_awaits(&process->health, event->which, event->ticket);
    if (is_awaited_readiness && page_search_take(work, process, &result, &next))
        request_probe(work, process, event->which, event->ticket, next);
    else
        finish_probe(work, process, &result);
}

/* Whether @process waits only for a tick with room for another start. */
static bool is_throttled(const struct work *work, const struct process *process)
{
    const struct supervise *m = &process->machine;
    bool may_run = m->permitted && (m->leased || !m->policy.needs_lease);

    if (process->instance->workload == NULL || work->core->left)
        return false;
    return m->state == SUPERVISE_WAITING && m->throttled && may_run;
}

void process_tick(struct work *work, struct process *process)
{
    struct supervise_event tick = {.type = SUPERVISE_TICK};
    struct health_out out;

    if (is_throttled(work, process) && can_start_now(work, process))
        process_step(work, process, &(struct supervise_event){.type = SUPERVISE_PERMIT});
    if (supervise_notice_ends(&process->machine, work->core->now))
        draining_check(work, process);
    if (supervise_notice_ends(&process->machine, work->core->now))
        stop_order_check(work, process);
    if (mono_reached(work->core->now, supervise_deadline(&process->machine)))
        process_step(work, process, &tick);
    if (mono_reached(work->core->now, health_deadline(&process->health))) {
        health_tick(&process->health, work->core->now, &out);
        run_health_effects(work, process, &out);
    }
    if (mono_reached(work->core->now, process->check_at))
        environment_check(work, process);
    if (mono_reached(work->core->now, process->port_at))
        ports_check(work, process);
}

mono_t process_deadline(const struct work *work, const struct process *process)
{
    mono_t next = mono_min(process->check_at, supervise_deadline(&process->machine));

    if (is_throttled(work, process))
        next = mono_min(next, mono_add(work->core->now, 1));
    return mono_min(mono_min(next, process->port_at), health_deadline(&process->health));
}
