/* Cron: the ticks of a CronWorkload that is placed here, and its runs.
 *
 * Each run is a process of its own, the instance WORKLOAD.N. With Forbid and Replace that is always
 * WORKLOAD.0; with Allow a tick that finds it busy takes the next free number. WORKLOAD.0 stands
 * for the workload and is there as long as that is placed here, the others are as long as their
 * run. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/jobs.h"
#include "agent/desired/kinds.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

#define CLAIM_WAIT_MIN_S 10 /* promises are waited for at least that long */
#define REPLACED 143        /* as a shell has it: SIGTERM */
#define NO_PROCESS VALUE_RUN_PROCESSES_MAX

/* ---- processes ---- */

static bool is_alive(const struct work *work, const char *workload, uint8_t process)
{
    const struct instance *instance = instance_find_replica(work, workload, process);

    return instance != NULL && supervise_alive(&instance->process->machine);
}

static bool any_alive(const struct work *work, const char *workload)
{
    bool any = false;

    for (uint8_t i = 0; i < VALUE_RUN_PROCESSES_MAX; i++)
        any = any || is_alive(work, workload, i);
    return any;
}

/* A run that has failed and will be tried again is under way too. */
static uint8_t free_process(const struct work *work, const char *workload)
{
    for (uint8_t i = 0; i < VALUE_RUN_PROCESSES_MAX; i++) {
        const struct instance *instance = instance_find_replica(work, workload, i);
        if (instance == NULL || (instance->placement != PLACEMENT_ENDING &&
                                 !supervise_alive(&instance->process->machine) &&
                                 instance->process->machine.state != SUPERVISE_BACKOFF))
            return i;
    }
    return NO_PROCESS;
}

static uint8_t process_of(const struct instance *instance)
{
    const char *dot = strrchr(instance->name, '.');
    long process = dot != NULL ? strtol(dot + 1, NULL, 10) : 0;

    return process >= 0 && process < VALUE_RUN_PROCESSES_MAX ? (uint8_t)process : 0;
}

/* ---- ticks ---- */

int runs_zone(const struct core *core, const char *name, struct cron_zone *zone, struct err *err)
{
    const struct node_zones *zones = &core->config.zones;

    *zone = (struct cron_zone){0};
    if (name == NULL || strcmp(name, "UTC") == 0 || strcmp(name, "Etc/UTC") == 0)
        return ERR_NONE;
    if (zones->find == NULL)
        return err_set(err, ERR_NOTFOUND, "this node has no time zone data");
    return zones->find(zones->context, name, zone, err);
}

/* @newest: the newest tick that is known to be somebody's, or, before there has been any, since
 * when the job is known: what came after it has been missed. */
static void prepare(struct work *work, struct instance *instance, int64_t newest)
{
    const struct desired_schedule *schedule = &instance->workload->schedule;
    static const enum cron_concurrency concurrency[] = {
        [DESIRED_FORBID] = CRON_FORBID,
        [DESIRED_ALLOW] = CRON_ALLOW,
        [DESIRED_REPLACE] = CRON_REPLACE,
    };
    uint64_t text =
        hash64_mix(hash64_string(schedule->expression),
                   schedule->time_zone != NULL ? hash64_string(schedule->time_zone) : 0);
    bool first = instance->cron_generation == 0;
    struct err err;

    if (!instance->cron_valid || instance->cron_generation != text) {
        instance->cron_valid =
            cron_parse(schedule->expression, &instance->cron.schedule, &err) == ERR_NONE &&
            runs_zone(work->core, schedule->time_zone, &instance->cron.zone, &err) == ERR_NONE;
        instance->cron_generation = text;
        instance->cron.handled_s = first && newest < work->core->wall ? newest : work->core->wall;
        if (!instance->cron_valid)
            process_set_reason(instance->process, REASON_OTHER, "%s", err.text);
    }
    instance->cron.concurrency = concurrency[schedule->concurrency];
    instance->cron.starting_deadline_s = schedule->starting_deadline_s;
    instance->cron.suspended = schedule->suspend;
}

static void tell(struct work *work, const struct job *job, enum effect_severity severity,
                 const char *what)
{
    outbox_app_event(work->outbox, severity, job->name, "%.60s: %.150s", job->name, what);
}

static void withdraw(struct work *work, struct job *job)
{
    tick_withdrawn(&job->own.runs[0], work->core->wall);
    job_store(work, job, true);
}

static void claim(struct work *work, struct job *job, const struct desired_workload *w,
                  const struct tick_view *view, int64_t tick, uint8_t attempt)
{
    unsigned keep = w->schedule.history_limit > 0 ? w->schedule.history_limit + 1 : 2;
    struct tick_claim wanted = {
        .tick = tick,
        .attempt = attempt,
        .process = w->schedule.concurrency == DESIRED_ALLOW ? free_process(work, w->name) : 0,
        .number = (uint64_t)work->core->config.boot << 32 | (work->job_claims + 1)};

    if (wanted.process == NO_PROCESS) {
        if (!job->crowded)
            tell(work, job, EFFECT_WARNING,
                 "scheduled runs are skipped: 8 are still running, the limit");
        job->crowded = true;
        return;
    }
    job->crowded = false;
    if (job->own.count > 0 && job->own.runs[0].state == VALUE_RUN_CLAIMED)
        tick_withdrawn(&job->own.runs[0], work->core->wall);
    if (!tick_begin(&job->own, view, &wanted, keep < VALUE_RUNS_MAX ? keep : VALUE_RUNS_MAX))
        return;
    work->job_claims++;
    job_store(work, job, true);
}

/* Where several may not run side by side the new one takes the place of all. */
static void replace(struct work *work, struct job *job, bool beside)
{
    uint8_t process = job->own.runs[0].process;

    for (size_t i = 1; i < job->own.count; i++)
        if (job->own.runs[i].state == VALUE_RUN_RUNNING &&
            (!beside || job->own.runs[i].process == process))
            tick_ended(&job->own.runs[i], REPLACED, work->core->wall);
    for (uint8_t i = 0; !beside && i < VALUE_RUN_PROCESSES_MAX; i++) {
        struct instance *instance = instance_find_replica(work, job->name, i);
        if (i != process && instance != NULL)
            instance_end(work, instance);
    }
}

/* The instance of the claim; NULL: there is no room for another. */
static struct instance *take_process(struct work *work, const struct job *job,
                                     struct instance *first)
{
    uint8_t process = job->own.runs[0].process;
    struct instance *instance =
        process > 0 ? instance_find_replica(work, job->name, process) : first;
    char name[INSTANCE_MAX];

    if (instance != NULL)
        return instance;
    snprintf(name, sizeof name, "%.100s.%u", job->name, (unsigned)process);
    instance = instance_add(work, name);
    if (instance != NULL)
        placement_beside(work, instance, first);
    return instance;
}

static void want_run(struct work *work, struct process *process, const struct value_run *run,
                     uint64_t generation)
{
    generation = hash64_mix(generation, (uint64_t)run->tick);
    instance_want(work, process,
                  run->attempt > 1 ? hash64_mix(generation, run->attempt) : generation);
}

static void start(struct work *work, struct job *job, struct instance *first)
{
    const struct value_run *run = &job->own.runs[0];
    struct instance *instance = take_process(work, job, first);
    uint64_t generation;

    assert(run->state == VALUE_RUN_CLAIMED && job->promised <= job->stored);
    if (instance == NULL || environment_render(work, instance->process, &generation) != ERR_NONE) {
        tell(work, job, EFFECT_WARNING,
             instance != NULL ? instance->process->reason
                              : "no other instance can run on this node");
        job->unstartable = run->tick;
        withdraw(work, job);
        return;
    }
    replace(work, job, instance->workload->schedule.concurrency == DESIRED_ALLOW);
    tick_started(&job->own.runs[0], work->core->wall);
    job_publish(work, job);
    want_run(work, instance->process, run, generation);
}

/* Until when promises are waited for. */
static int64_t patience(const struct job *job, const struct instance *instance)
{
    int64_t limit = instance->cron.starting_deadline_s;

    return job->own.runs[0].tick + (limit > CLAIM_WAIT_MIN_S ? limit : CLAIM_WAIT_MIN_S);
}

/* A promise must be stored, so a node with a failed disk gives none. */
static bool cannot_promise(const struct work *work, const struct tick_peer *peer)
{
    return peer->gone || problem_is_disk_failure(
                             flock_disk_problem(work->flock, flock_find(work->flock, peer->id)));
}

/* Whether so many voters cannot promise that the others cannot acknowledge a claim. */
static bool lacks_majority(const struct work *work, const struct tick_view *view)
{
    unsigned able = view->voter, unable = 0;

    for (size_t i = 0; i < view->count; i++) {
        if (!view->peers[i].voter)
            continue;
        if (cannot_promise(work, &view->peers[i]))
            unable++;
        else
            able++;
    }
    return unable > 0 && able < view->majority;
}

/* Whether @w is a dump that starts without promises. They only keep a tick from running twice, and
 * a second dump is just another copy. Without backup.restore a job may write anywhere, so it waits.
 */
static bool may_dump_alone(const struct work *work, const struct desired_workload *w,
                           const struct tick_view *view)
{
    const struct desired_workload *dumped =
        w->apart_from != NULL ? desired_workload(work->core->desired, w->apart_from) : NULL;

    return dumped != NULL && dumped->backup.restore.command != NULL && lacks_majority(work, view);
}

/* Whether this node holds the first virtual IP. That of a pair follows its data, and so does not
 * count. */
static bool holds_first_vip(const struct work *work)
{
    const struct desired *desired = work->core->desired;
    const struct addresses *addresses = work->addresses;

    for (size_t i = 0; i < desired->vip_count; i++)
        for (size_t k = 0; k < addresses->vip_count; k++) {
            const struct held_vip *vip = &addresses->vips[k];

            if (!vip->pair.is_pair &&
                addr_equal(&vip->address, addresses_of(addresses, &desired->vips[i])))
                return vip->value.holding;
        }
    return false;
}

/* Whether a run of @w starts without promises. With runAlone, the lease of a virtual IP takes their
 * place: of two nodes that have lost each other, only one holds it. */
static bool may_run_alone(const struct work *work, const struct desired_workload *w,
                          const struct tick_view *view)
{
    if (w->apart_from != NULL)
        return may_dump_alone(work, w, view);
    return lacks_majority(work, view) && w->spec->runs_alone && holds_first_vip(work);
}

static void go_on(struct work *work, struct job *job, struct instance *instance,
                  const struct tick_view *view)
{
    enum tick_verdict verdict = tick_look(&job->own, view);

    if (job->promised > job->stored)
        return;
    if (verdict == TICK_WAIT && may_run_alone(work, instance->workload, view))
        verdict = TICK_START;
    switch (verdict) {
    case TICK_START:
        start(work, job, instance);
        break;
    case TICK_WITHDRAW:
        withdraw(work, job);
        break;
    case TICK_WAIT:
        if (job->own.runs[0].attempt > 1) /* a lost run is late anyway, so it has no deadline */
            break;
        if (work->core->wall > patience(job, instance)) {
            tell(work, job, EFFECT_WARNING,
                 "a scheduled run was skipped: no other node acknowledged it in time");
            withdraw(work, job);
        } else {
            instance->cron_due = patience(job, instance) + 1 < instance->cron_due
                                     ? patience(job, instance) + 1
                                     : instance->cron_due;
        }
        break;
    case TICK_NONE:
        break;
    }
}

static bool is_open(const struct value_run *run)
{
    return run->state == VALUE_RUN_CLAIMED || run->state == VALUE_RUN_RUNNING;
}

/* The run of an earlier life that the process of @instance is, or was: the newest that was due when
 * it began. Where the clock was set since, that may be none, and it is the newest of all. */
static struct value_run *former_run(const struct work *work, struct job *job,
                                    const struct instance *instance)
{
    int64_t ago_ms = mono_diff(work->core->now, instance->process->machine.started_at);
    int64_t began = work->core->wall - ago_ms / 1000 + 1;
    uint8_t process = process_of(instance);
    struct value_run *newest = NULL;

    for (size_t i = 0; i < job->own.count; i++) {
        struct value_run *run = &job->own.runs[i];
        if (!is_open(run) || run->process != process)
            continue;
        if (run->tick <= began)
            return run;
        if (newest == NULL)
            newest = run;
    }
    return newest;
}

/* A run that lives comes to its end; of the others nobody knows how they ended. */
void runs_settle(struct work *work, struct job *job)
{
    bool lives[VALUE_RUNS_MAX] = {false};
    bool lost = false;

    for (uint8_t process = 0; process < VALUE_RUN_PROCESSES_MAX; process++) {
        struct value_run *run =
            is_alive(work, job->name, process)
                ? former_run(work, job, instance_find_replica(work, job->name, process))
                : NULL;
        if (run == NULL)
            continue;
        lives[run - job->own.runs] = true;
        tick_started(run, run->started != 0 ? run->started : run->tick);
    }
    job->former = false;
    for (size_t i = 0; i < job->own.count; i++) {
        if (!is_open(&job->own.runs[i]) || lives[i])
            continue;
        tick_ended(&job->own.runs[i], -1, work->core->wall);
        lost = true;
    }
    if (!lost)
        return;
    tell(work, job, EFFECT_WARNING,
         "a run was due or in progress when agentd stopped; its result is unknown");
    job_store(work, job, false);
}

/* One that runs beside the first goes with its run. */
static void update_beside(struct work *work, struct instance *instance)
{
    if (!supervise_alive(&instance->process->machine) &&
        instance->process->machine.state != SUPERVISE_BACKOFF)
        instance_end(work, instance);
}

/* Whether the packages, the mounts and a shared data folder are there; if not, shows why. */
static bool is_provided(struct work *work, struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    char reason[VALUE_REASON_MAX] = "";
    bool met = prerequisites_check(work, w, reason, sizeof reason) == PREREQUISITE_MET &&
               kept_may_start(work, instance, reason, sizeof reason);

    if (!met || instance->unprovided) {
        process_set_reason(instance->process, REASON_WAITS, "%s", reason);
        instance_publish(work, instance);
    }
    instance->unprovided = !met;
    return met;
}

/* A failed dump is retried with the present manifest, passwords and address, so that a fix does not
 * wait for the next night. */
static void renew_failed_dump(struct work *work, struct instance *instance, const struct job *job)
{
    uint64_t generation;

    if (instance->workload->apart_from != NULL &&
        instance->process->machine.state == SUPERVISE_BACKOFF && job->own.count > 0 &&
        job->own.runs[0].state == VALUE_RUN_RUNNING &&
        environment_render(work, instance->process, &generation) == ERR_NONE)
        want_run(work, instance->process, &job->own.runs[0], generation);
}

/* Shows for which voter a run waits, or with @waits false, removes that reason. */
static void show_missing_voter(struct work *work, struct instance *instance,
                               const struct tick_view *view, bool waits)
{
    struct process *process = instance->process;
    bool has_waited = process_has_reason(process, REASON_NO_MAJORITY);

    if (has_waited)
        process->reason[0] = '\0';
    for (size_t i = 0; waits && i < view->count; i++)
        if (view->peers[i].voter && cannot_promise(work, &view->peers[i]))
            process_set_reason(process, REASON_NO_MAJORITY,
                               "waits for a majority of the nodes, because %s %s",
                               flock_name(work->flock, view->peers[i].id),
                               view->peers[i].gone ? "is not responding" : "has a failed disk");
    if (waits ? strcmp(instance->published.reason, process->reason) == 0 : !has_waited)
        return;
    instance_publish(work, instance);
    if (!waits && instance->process->machine.state == SUPERVISE_STOPPED) {
        char key[RECORD_KEY_MAX];

        /* A job that has not run here has no record, and is shown as scheduled. */
        snprintf(key, sizeof key, "instance/%.100s", instance->name);
        flock_unpublish(work->flock, key);
    }
}

static void update_ticks(struct work *work, struct instance *instance, struct job *job,
                         const struct tick_view *view)
{
    const struct desired_workload *w = instance->workload;
    bool busy = w->schedule.concurrency != DESIRED_ALLOW && any_alive(work, w->name);
    bool blocked = lacks_majority(work, view) && !may_run_alone(work, w, view);
    struct cron_out due;
    int64_t tick = 0;
    uint8_t attempt = 0;
    bool retries = w->schedule.retry_lost && !w->schedule.suspend && !busy &&
                   tick_lost(&job->own, view, &tick, &attempt) && tick != job->unstartable;

    if (w->apart_from != NULL && !work_ready(work, w->apart_from)) {
        instance->cron_due = CRON_NEVER; /* a dump that is due waits until its workload is ready */
        return;
    }
    if (!is_provided(work, instance)) {
        instance->cron_due = CRON_NEVER; /* startingDeadlineSeconds decides on the missed run */
        return;
    }
    renew_failed_dump(work, instance, job);
    cron_step(&instance->cron, work->core->wall, busy, &due);
    instance->cron_due = cron_deadline(&instance->cron);
    if (due.action == CRON_START || due.action == CRON_STOP_AND_START)
        claim(work, job, w, view, due.tick_s, 1);
    else if (retries && !blocked)
        claim(work, job, w, view, tick, attempt);
    go_on(work, job, instance, view);
    /* A newer claim supersedes a lost run, even if that claim was withdrawn. */
    retries = retries && job->own.accepted.tick <= tick;
    show_missing_voter(work, instance, view,
                       blocked && (retries || tick_look(&job->own, view) == TICK_WAIT));
}

void runs_update(struct work *work, struct instance *instance)
{
    struct job *job = job_find(work, instance->workload->name);
    struct job_view others = {0};
    int64_t newest;

    if (process_of(instance) > 0) {
        update_beside(work, instance);
        return;
    }
    if (job == NULL)
        job = job_add(work, instance->workload->name);
    if (job == NULL || job_look(work, job->name, &others) != ERR_NONE) {
        work->outbox->no_memory = true;
        job_look_end(&others);
        return;
    }
    if (job->former) /* before its claim is taken for one of this life */
        runs_settle(work, job);
    newest = tick_newest(&job->own, &others.view);
    prepare(work, instance, newest != 0 ? newest : work->commits->own.applied);
    if (instance->cron_valid)
        update_ticks(work, instance, job, &others.view);
    job_look_end(&others);
}

/* ---- runs on request ---- */

static bool has_run_in(const struct value_cron *value, enum value_run_state state)
{
    for (size_t i = 0; value != NULL && i < value->count; i++)
        if (value->runs[i].state == state)
            return true;
    return false;
}

/* A node that had the workload before may still have a run. */
static bool is_running(const struct job *job, const struct tick_view *view)
{
    bool running = has_run_in(&job->own, VALUE_RUN_RUNNING);

    for (size_t i = 0; i < view->count; i++)
        running |= !view->peers[i].gone && has_run_in(view->peers[i].value, VALUE_RUN_RUNNING);
    return running;
}

static const char *refuse_request(const struct work *work, const struct job *job,
                                  const struct instance *first, const struct tick_view *view)
{
    const struct desired_workload *w = first != NULL ? first->workload : NULL;

    if (w == NULL || !w->cron || first->placement != PLACEMENT_HERE || job->former)
        return "the workload is moving between nodes. Try again";
    if (!first->cron_valid || first->unprovided ||
        (w->apart_from != NULL && !work_ready(work, w->apart_from)))
        return "its app is stopped, or something that it needs is not ready. See agentctl apps";
    if (w->apart_from != NULL && lacks_majority(work, view) && !may_dump_alone(work, w, view))
        return "without backup.restore, a dump needs a majority of the nodes. See agentctl members";
    if (job->own.count > 0 && job->own.runs[0].state == VALUE_RUN_CLAIMED)
        return "another run is about to start. See agentctl cron";
    if (w->schedule.concurrency == DESIRED_FORBID &&
        (any_alive(work, w->name) || is_running(job, view)))
        return "another run is in progress, and concurrencyPolicy is Forbid. See agentctl cron";
    if (w->schedule.concurrency == DESIRED_ALLOW && free_process(work, w->name) == NO_PROCESS)
        return "8 runs are in progress, which is the limit. See agentctl cron";
    return NULL;
}

void runs_request(struct work *work, const char *name)
{
    struct job *job = job_find(work, name);
    const struct instance *first = instance_find_replica(work, name, 0);
    struct job_view others = {0};

    if (job == NULL)
        return;
    job->refusal = job_look(work, name, &others) == ERR_NONE
                       ? refuse_request(work, job, first, &others.view)
                       : err_text(ERR_NOMEM);
    if (job->refusal == NULL) {
        int64_t tick = tick_newest(&job->own, &others.view) + 1; /* each run has its own second */
        uint32_t claims = work->job_claims;

        claim(work, job, first->workload, &others.view,
              tick > work->core->wall ? tick : work->core->wall, 1);
        if (work->job_claims == claims)
            job->refusal = "another node has claimed a later run. Check the clocks of the nodes";
        work->dirty = true;
    }
    job_look_end(&others);
}

/* ---- the ends of runs ---- */

static struct value_run *run_of(const struct work *work, struct job *job,
                                const struct instance *instance)
{
    uint8_t process = process_of(instance);

    if (job->former)
        return former_run(work, job, instance);
    for (size_t i = 0; i < job->own.count; i++)
        if (job->own.runs[i].process == process && job->own.runs[i].state == VALUE_RUN_RUNNING)
            return &job->own.runs[i];
    return NULL;
}

void runs_exited(struct work *work, const struct instance *instance, int exit_code)
{
    char name[INSTANCE_MAX];
    struct value_run *run;
    struct job *job;

    snprintf(name, sizeof name, "%s", instance->name);
    if (strrchr(name, '.') != NULL)
        *strrchr(name, '.') = '\0';
    job = job_find(work, name);
    run = job != NULL ? run_of(work, job, instance) : NULL;
    if (run == NULL || (instance->process->machine.state != SUPERVISE_COMPLETED &&
                        instance->process->machine.state != SUPERVISE_STOPPED))
        return;
    tick_ended(run, exit_code, work->core->wall);
    if (exit_code == 0)
        tell(work, job, EFFECT_INFO, "its run succeeded");
    else if (exit_code < 0)
        tell(work, job, EFFECT_WARNING, "the result of its run is unknown");
    job_store(work, job, false);
}
