/* What this node has claimed and promised of the ticks of CronWorkloads: kept, published, and the
 * claims of others that it promises. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/jobs.h"

#define CLAIM_STORE_RETRY_MS 2000
#define CLOCK_STEP_S 2 /* less is rounding, or a clock that is made to run slower */
#define FORGET_S (7 * 24 * 3600)

struct job *job_find(const struct work *work, const char *name)
{
    for (size_t i = 0; i < work->job_count; i++)
        if (strcmp(work->jobs[i].name, name) == 0)
            return &work->jobs[i];
    return NULL;
}

struct job *job_add(struct work *work, const char *name)
{
    struct job *grown = realloc(work->jobs, (work->job_count + 1) * sizeof *grown);

    if (grown == NULL) {
        work->outbox->no_memory = true;
        return NULL;
    }
    work->jobs = grown;
    grown += work->job_count++;
    *grown = (struct job){.retry = MONO_NEVER};
    snprintf(grown->name, sizeof grown->name, "%s", name);
    return grown;
}

void jobs_create(struct work *work)
{
    const struct node_cron *known = work->core->config.crons;

    for (size_t i = 0; i < work->core->config.cron_count; i++) {
        struct job *job = job_add(work, known[i].workload);
        if (job == NULL)
            return;
        job->own = known[i].value;
        job->former = true;
    }
}

/* ---- what is stored, and said ---- */

void job_publish(struct work *work, const struct job *job)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "cron/%.100s", job->name);
    if (job->left || (job->own.accepted.tick == 0 && job->own.count == 0))
        return;
    if (job->promised <= job->stored)
        flock_publish_value(work->flock, key, &value_cron_codec, &job->own);
}

void job_store(struct work *work, struct job *job, bool binds)
{
    struct effect_cron *effect = outbox_alloc(work->outbox, sizeof *effect);

    if (effect == NULL)
        return;
    job->number++;
    if (binds)
        job->promised = job->number;
    job->retry = MONO_NEVER;
    snprintf(effect->workload, sizeof effect->workload, "%s", job->name);
    effect->value = job->own;
    effect->number = job->number;
    outbox_add(work->outbox, EFFECT_CRON)->cron = effect;
    job_publish(work, job);
}

/* What the store could not take before. */
static void retry_store(struct work *work, struct job *job)
{
    if (mono_reached(work->core->now, job->retry))
        job_store(work, job, job->promised > job->stored);
}

void work_restore_cron(struct work *work, const struct node_event_cron *event)
{
    struct job *job = job_find(work, event->workload);

    if (job == NULL)
        return;
    if (event->failed) {
        job->retry = mono_add(work->core->now, CLAIM_STORE_RETRY_MS);
        return;
    }
    if (event->number > job->stored)
        job->stored = event->number;
    job_publish(work, job);
    work->dirty = true;
}

/* ---- the clock is set ---- */

void jobs_clock(struct work *work)
{
    int64_t offset_s = work->core->wall - mono_diff(work->core->now, MONO_ZERO) / 1000;
    int64_t ahead_s;

    if (work->jobs == NULL)
        return;
    ahead_s = work->clock_offset_s != 0 ? work->clock_offset_s - offset_s : 0;
    work->clock_offset_s = offset_s;
    if (ahead_s < CLOCK_STEP_S)
        return; /* one that was behind has missed ticks, as if the node had been down */
    for (size_t i = 0; i < work->job_count; i++)
        if (tick_clock_back(&work->jobs[i].own, work->core->wall, ahead_s))
            job_store(work, &work->jobs[i], true);
    work->dirty = true;
}

/* ---- the view of the others ---- */

int job_look(const struct work *work, const char *name, struct job_view *others)
{
    const struct voter_set *voters = &work->addresses->adopted;
    char key[RECORD_KEY_MAX];
    size_t n = 0;

    others->peers = calloc(work->flock->peer_count + 1, sizeof *others->peers);
    others->values = calloc(work->flock->peer_count + 1, sizeof *others->values);
    if (others->peers == NULL || others->values == NULL)
        return ERR_NOMEM;
    snprintf(key, sizeof key, "cron/%.100s", name);
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        if (peer->self)
            continue;
        others->peers[n] = (struct tick_peer){
            .id = peer->id, .voter = voter_set_has(voters, peer->id), .gone = !flock_present(peer)};
        if (flock_read(work->flock, peer->id, key, &value_cron_codec, &others->values[n]))
            others->peers[n].value = &others->values[n];
        n++;
    }
    others->view = (struct tick_view){.self = work->core->config.self,
                                      .voter = voter_set_has(voters, work->core->config.self),
                                      .majority = voter_set_majority(voters),
                                      .now = work->core->wall,
                                      .peers = others->peers,
                                      .count = n};
    if (voters->count == 0) { /* no set yet: a node that has no peers is its own majority */
        others->view.voter = n == 0;
        others->view.majority = 1;
    }
    return ERR_NONE;
}

void job_look_end(struct job_view *others)
{
    free(others->peers);
    free(others->values);
}

/* ---- what others claim ---- */

static void promise(struct work *work, struct job *job)
{
    struct job_view others = {0};

    if (job_look(work, job->name, &others) != ERR_NONE)
        work->outbox->no_memory = true;
    else if (tick_accept(&job->own, &others.view))
        job_store(work, job, true);
    job_look_end(&others);
}

static void drop_job(struct work *work, size_t index)
{
    struct job *job = &work->jobs[index];

    job->own = (struct value_cron){.count = 0};
    job_store(work, job, true);
    *job = work->jobs[--work->job_count];
}

/* Of a workload that left the desired state. A later commit may bring it back while one of its
 * ticks may still be made up for, so what was promised is remembered for a while. */
static void leave_job(struct work *work, size_t index)
{
    struct job *job = &work->jobs[index];
    char key[RECORD_KEY_MAX];
    int64_t newest = job->own.accepted.tick;

    if (!job->left) {
        snprintf(key, sizeof key, "cron/%.100s", job->name);
        flock_unpublish(work->flock, key);
        job->left = true;
    }
    retry_store(work, job);
    if (job->own.count > 0 && job->own.runs[0].tick > newest)
        newest = job->own.runs[0].tick;
    if (newest + FORGET_S < work->core->wall)
        drop_job(work, index);
}

void jobs_update(struct work *work)
{
    for (size_t i = 0; i < work->core->desired->workload_count; i++) {
        const struct desired_workload *w = &work->core->desired->workloads[i];
        struct job *job = w->cron ? job_find(work, w->name) : NULL;
        if (w->cron && job == NULL)
            job = job_add(work, w->name);
        if (job == NULL)
            continue;
        job->left = false;
        if (job->former)
            runs_settle(work, job);
        retry_store(work, job);
        promise(work, job);
        job_publish(work, job);
    }
    for (size_t i = work->job_count; i-- > 0;) {
        const struct desired_workload *w =
            desired_workload(work->core->desired, work->jobs[i].name);
        if (w == NULL || !w->cron)
            leave_job(work, i);
    }
}

static int by_tick(const void *a, const void *b)
{
    const struct value_run *x = &((const struct status_run *)a)->value;
    const struct value_run *y = &((const struct status_run *)b)->value;

    if (x->tick != y->tick)
        return x->tick > y->tick ? -1 : 1;
    return (int)y->attempt - (int)x->attempt;
}

/* Those that were withdrawn have not run. */
static void add_runs(const struct value_cron *value, const char *name, bool gone,
                     struct status_run *runs, size_t *count)
{
    for (size_t i = 0; i < value->count; i++) {
        const struct value_run *run = &value->runs[i];
        if (run->state == VALUE_RUN_WITHDRAWN)
            continue;
        runs[(*count)++] = (struct status_run){.node_name = name,
                                               .unknown = run->state == VALUE_RUN_UNKNOWN ||
                                                          (gone && run->state != VALUE_RUN_ENDED),
                                               .value = *run};
    }
}

int work_runs(const struct work *work, const struct desired_workload *w, struct status_run **runs,
              size_t *count)
{
    const struct job *job = job_find(work, w->name);
    struct job_view others = {0};
    int rc = job_look(work, w->name, &others);

    *count = 0;
    *runs = rc == ERR_NONE ? calloc((others.view.count + 1) * VALUE_RUNS_MAX, sizeof **runs) : NULL;
    if (*runs == NULL) {
        job_look_end(&others);
        return ERR_NOMEM;
    }
    if (job != NULL)
        add_runs(&job->own, work->core->config.head.name, false, *runs, count);
    for (size_t i = 0; i < others.view.count; i++)
        if (others.peers[i].value != NULL)
            add_runs(others.peers[i].value, flock_name(work->flock, others.peers[i].id),
                     others.peers[i].gone, *runs, count);
    qsort(*runs, *count, sizeof **runs, by_tick);
    if (*count > w->schedule.history_limit)
        *count = w->schedule.history_limit;
    job_look_end(&others);
    return ERR_NONE;
}

mono_t jobs_deadline(const struct work *work)
{
    mono_t next = MONO_NEVER;

    for (size_t i = 0; i < work->job_count; i++)
        next = mono_min(next, work->jobs[i].retry);
    return next;
}
