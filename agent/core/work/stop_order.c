#include "agent/core/work/stop_order.h"

#include <assert.h>
#include <string.h>

#include "agent/desired/image/container.h"
#include "proto/base/text.h"

_Static_assert(CONTAINERS_MAX <= 32, "a set of containers has 32 bits");

static uint32_t bit_of(const struct desired_container *container)
{
    return UINT32_C(1) << container_number(container);
}

static bool needs(const struct desired_workload *dependent, const struct desired_container *other)
{
    return text_list_has(dependent->depends_on, other->server) ||
           text_list_has(dependent->container->spec->stops_before, other->server);
}

/* The containers that depend on @own, also through others. Each is followed once. */
/* NOLINTNEXTLINE(misc-no-recursion): each level adds one of CONTAINERS_MAX to the set. */
static uint32_t add_dependents(const struct desired *desired, const struct desired_container *own,
                               uint32_t set)
{
    for (const struct desired_container *other = own->group; other < own->group + own->group_count;
         other++) {
        const struct desired_workload *w = desired_workload(desired, other->server);

        if (w != NULL && (set & bit_of(other)) == 0 && needs(w, own))
            set = add_dependents(desired, other, set | bit_of(other));
    }
    return set;
}

/* By the document that has started @process, because the app may have been removed since. */
static uint32_t find_dependents(const struct work *work, const struct process *process)
{
    const struct desired_workload *w = process->judge;
    uint32_t set;

    if (w == NULL || w->container == NULL || w->cron || draining_writes_astray(work, process))
        return 0;
    set = add_dependents(process->judge_state, w->container, 0);
    /* Containers in a cycle would wait for each other. */
    return (set & bit_of(w->container)) != 0 ? 0 : set;
}

bool stop_order_applies(const struct work *work, const struct process *process)
{
    return find_dependents(work, process) != 0;
}

bool stop_order_awaits(const struct work *work, const struct process *process,
                       const struct process *other)
{
    uint32_t set = find_dependents(work, process);

    for (uint32_t i = 0; other->judge != NULL && i < CONTAINERS_MAX; i++)
        if ((set >> i & 1) != 0 &&
            strcmp(process->judge->container->group[i].server, other->judge->name) == 0)
            return true;
    return false;
}

static bool is_stopping(const struct process *process)
{
    return process != NULL && process->machine.state == SUPERVISE_STOPPING;
}

/* An update stops its process soon, if it waits only for a copy or for the folder's other users. */
static bool is_ending(const struct instance *instance)
{
    bool is_due = instance->placement == PLACEMENT_WAITING || instance->step.version != 0;
    bool awaits_update = is_due && instance_is_alive(instance);

    return awaits_update || is_stopping(instance->process) || is_stopping(instance->next);
}

void stop_order_check(struct work *work, struct process *process)
{
    uint32_t set = find_dependents(work, process);
    int64_t limit_ms = SUPERVISE_KILL_AGAIN_MS;
    const char *awaited = NULL;
    mono_t now = work->core->now;

    assert(supervise_notice_ends(&process->machine, now));
    for (uint32_t i = 0; i < CONTAINERS_MAX; i++) {
        const struct instance *instance;
        const char *name;

        if ((set >> i & 1) == 0)
            continue;
        name = process->judge->container->group[i].server;
        instance = instance_find_replica(work, name, 0);
        /* It has its grace period once for its open requests, and once after its signal. */
        limit_ms += (int64_t)desired_workload(process->judge_state, name)->stop_grace_s * 2 * 1000;
        if (instance != NULL && is_ending(instance))
            awaited = name;
    }
    if (awaited == NULL || mono_reached(now, mono_add(process->machine.since, limit_ms)))
        return;
    process_set_reason(process, REASON_DRAINING, "waits for %s to stop", awaited);
    process_publish(work, process);
    if (placement_is_here(process->instance->placement)) /* not the next version's fault */
        process->instance->placed_at = now;
    supervise_extend_notice(&process->machine, mono_add(now, STOP_ORDER_CHECK_MS));
}
