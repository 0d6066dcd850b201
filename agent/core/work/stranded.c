/* A process is stranded when it was started with a node's address that has changed since: that of
 * this node, as $HOST, or that of its pair's primary. It then does not count as ready, and is
 * replaced without a rollout slot. The addresses are kept with the process, as hashes, so a change
 * while agentd does not run is noticed too. */
#include <stdio.h>

#include "agent/core/work/pairs.h"

static uint32_t hash_host(const struct peer *peer)
{
    char text[ADDR_TEXT];

    addr_format_ip(&peer->head.addr, text);
    return (uint32_t)(hash64_string(text) >> 32) | 1; /* 0 means no address */
}

/* The node that @w's copy here follows; NULL: it is no standby. */
static const struct peer *find_primary(const struct work *work, const struct desired_workload *w)
{
    const struct pair_copy *copy = pairs_find(work, w);

    return copy != NULL && copy->machine.mark.role == PAIR_ROLE_STANDBY
               ? flock_find(work->flock, copy->machine.mark.partner)
               : NULL;
}

void stranded_note_start(const struct work *work, struct process *process)
{
    const struct desired_workload *w = process->instance->workload;
    const struct peer *primary = find_primary(work, w);

    process->endpoints.host = w->uses_host ? hash_host(flock_self(work->flock)) : 0;
    process->endpoints.primary = primary != NULL ? hash_host(primary) : 0;
    process->stranded = false;
}

/* A process of a release before 0.4 has no hashes. It is taken to have the current addresses. */
static bool has_changed(uint32_t *given, const struct peer *peer)
{
    if (peer == NULL)
        return false;
    if (*given == 0)
        *given = hash_host(peer);
    return *given != hash_host(peer);
}

static void check_process(struct work *work, struct process *process)
{
    const struct desired_workload *w =
        process->judge != NULL ? process->judge : process->instance->workload;
    const struct peer *self = w != NULL && w->uses_host ? flock_self(work->flock) : NULL;
    const struct peer *primary = w != NULL ? find_primary(work, w) : NULL;
    /* A program that exits because it cannot listen need not wait for its back-off. */
    bool runs = supervise_alive(&process->machine) || process->machine.state == SUPERVISE_BACKOFF;
    bool has_moved = runs && has_changed(&process->endpoints.host, self);
    bool stranded = has_moved || (runs && has_changed(&process->endpoints.primary, primary));

    if (stranded == process->stranded)
        return;
    process->stranded = stranded;
    if (stranded && !process->dismissed && !process->spare)
        outbox_app_event(work->outbox, EFFECT_INFO, process->instance->name,
                         "%s is restarted: %s has a new address", process->instance->name,
                         (has_moved ? self : primary)->head.name);
    process_publish(work, process);
}

void stranded_update(struct work *work, struct instance *instance)
{
    check_process(work, instance->process);
    if (instance->next != NULL)
        check_process(work, instance->next);
}
