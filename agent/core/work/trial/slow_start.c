#include "agent/core/work/trial/slow_start.h"

#include "agent/core/work/trial/state.h"
#include "proto/record/value_installing.h"

#define KEY "starting-slowly"

void slow_start_take_probe(const struct work *work, struct process *process,
                           const struct node_event_probe *event)
{
    if (event->which != HEALTH_LIVENESS)
        process->trial->computing_at = event->is_computing ? work->core->now : MONO_ZERO;
}

/* Most programs are ready within half of the timeout, and their nodes need not tell each other. */
static bool is_slow(const struct work *work, const struct instance *instance)
{
    const struct desired_workload *w = instance->workload;
    const struct process *process = instance_newest(instance);
    const struct supervise *m = &process->machine;
    int64_t timeout_ms = (int64_t)work->core->desired->sync.health_timeout_s * 1000;
    int64_t age_ms = mono_diff(work->core->now, m->started_at);
    bool is_first_start = w != NULL && m->state == SUPERVISE_RUNNING && m->failures == 0 &&
                          process->judge_generation == w->generation;
    bool is_late = age_ms >= timeout_ms / 2 && age_ms < SLOW_START_TIMEOUTS * timeout_ms;

    if (!is_first_start || !is_late)
        return false;
    return mono_before(m->started_at, process->trial->computing_at) &&
           commits_find_trial(work->commits, w) != NULL;
}

void slow_start_publish(struct work *work)
{
    struct value_installing slow = {0};

    for (size_t i = 0; i < work->instance_count && slow.count < VALUE_INSTALLING_MAX; i++) {
        const struct instance *instance = work->instances[i];

        if (is_slow(work, instance))
            slow.workloads[slow.count++] = (uint32_t)hash64_string(instance->workload->name);
    }
    if (slow.count > 0)
        flock_publish_value(work->flock, KEY, &value_installing_codec, &slow);
    else if (flock_has_record(work->flock, work->core->config.self, KEY))
        flock_unpublish(work->flock, KEY);
}

static bool starts_slowly_on(const struct work *work, const struct peer *peer,
                             const struct desired_workload *w)
{
    struct value_installing slow;

    return flock_read(work->flock, peer->id, KEY, &value_installing_codec, &slow) &&
           value_installing_has(&slow, w->name);
}

static bool awaits_slow_start(const struct work *work, const struct instance *instance)
{
    if (instance_newest(instance)->machine.permitted)
        return false;
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        if (flock_present(peer) && flock_has_record(work->flock, peer->id, KEY) &&
            prerequisites_any_awaited(work, peer, instance->workload, starts_slowly_on))
            return true;
    }
    return false;
}

bool slow_start_delays(const struct work *work, const struct instance *instance)
{
    if (!is_slow(work, instance) && !awaits_slow_start(work, instance))
        return false;
    instance->trial->slow_trial = commits_find_group(work->commits, instance->workload)->number;
    return true;
}

bool slow_start_has_delayed(const struct work *work, const struct instance *instance)
{
    const struct group *group = commits_find_trial(work->commits, instance->workload);

    return group != NULL && instance->trial->slow_trial == group->number;
}
