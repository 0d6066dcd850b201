/* Draining: a process that is to stop gets its signal when no reverse proxy uses it any more, or
 * when its grace period is over. Each proxy publishes the endpoints that it uses (proxied.h).
 * docs/design/updates.md has the rules. */
#include <stdio.h>
#include <string.h>

#include "agent/core/work/work.h"

#define KEY "proxied"

void draining_publish(struct work *work, const struct proxied *proxied)
{
    if (proxied->size > 0)
        flock_publish(work->flock, KEY, proxied->bytes, proxied->size);
    else
        flock_unpublish(work->flock, KEY);
    concern_mark_clients(work);
}

bool draining_proxy_serves(const struct work *work, const struct addr *stable)
{
    struct record_view record;

    if (records_get(work->flock->records, work->core->config.self, KEY, &record) != ERR_NONE)
        return false;
    if (record.value_len + PROXIED_HASH_BYTES > RECORD_VALUE_MAX) /* it had no room for all */
        return true;
    return proxied_has(record.value, record.value_len, stable);
}

static bool uses_port(const struct work *work, const struct peer *peer, uint16_t port)
{
    const struct addr loopback = {.family = 4, .ip = {127, 0, 0, 1}, .port = port};
    struct addr endpoint = flock_self(work->flock)->head.addr;
    struct record_view record;

    endpoint.port = port;
    return records_get(work->flock->records, peer->id, KEY, &record) == ERR_NONE &&
           (proxied_has(record.value, record.value_len, &endpoint) ||
            (peer->self && proxied_has(record.value, record.value_len, &loopback)));
}

/* A port that the instance's serving process has too is a shared socket, which stays in use. */
static bool is_proxied(const struct work *work, const struct process *process)
{
    const struct process *serving = process->instance->process;

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];

        for (uint8_t k = 0; (peer->self || flock_present(peer)) && k < process->port_count; k++)
            if ((process == serving || !process_has_port(serving, process->ports[k].port)) &&
                uses_port(work, peer, process->ports[k].port))
                return true;
    }
    return false;
}

bool draining_writes_astray(const struct work *work, const struct process *process)
{
    char folder[INSTANCE_MAX];
    const struct data_claim *claim;

    if (work->flock->disk_problem == PROBLEM_DISK_HANGS)
        return true;
    effect_folder_name(process->judge, process->name, folder);
    claim = data_find(work->data, folder);
    if (prerequisites_are_lost(work, process->judge))
        return true;
    if (claim == NULL || data_is_own(work->data, claim))
        return false;
    /* Rules 6 and 10 of docs/design/data.md. */
    return process->judge->data_from != NULL || data_binds(work->data, claim, process->judge);
}

/* A pair has its own order of steps. */
bool draining_is_needed(const struct work *work, const struct process *process)
{
    return process->judge != NULL && process->judge->pair == NULL &&
           !draining_writes_astray(work, process) && is_proxied(work, process);
}

/* Each proxy drops a removed workload when its node applies that commit. Until then it has nothing
 * else to use, and does not know of a renamed successor. */
bool draining_serves(const struct work *work, const struct process *process)
{
    uint32_t replica;

    if (process->machine.state != SUPERVISE_STOPPING || !process->machine.untold)
        return false;
    return process->lingers ||
           (work->shutdown.phase == SHUTDOWN_NONE &&
            data_workload(work->data, process->instance->name, &replica) == NULL);
}

/* Whether new requests wait for @process to exit, because nothing else can serve them. */
static bool blocks_requests(const struct work *work, const struct process *process)
{
    const struct instance *instance = process->instance;
    uint32_t replica;
    const struct desired_workload *w = data_workload(work->data, instance->name, &replica);
    bool is_only_replica, next_waits;

    if (process != instance->process || w == NULL)
        return false;
    is_only_replica = w->replicas == 1 && replica == 0;
    next_waits = placement_is_here(instance->placement) || w->singleton || unsaved_applies(w);
    return is_only_replica && next_waits;
}

/* A copy or a move of its folder does not wait for long requests, unless it is part of an update.
 */
static mono_t find_end(const struct work *work, const struct process *process)
{
    int64_t limit_ms = (int64_t)process->judge->stop_grace_s * 1000;
    const struct desired_workload *w = process->instance->workload;
    bool is_updated = w != NULL && w->generation != process->judge->generation;

    if (limit_ms > DRAINING_HOLD_MS && !is_updated &&
        kept_is_held(work, process->judge, process->name))
        limit_ms = DRAINING_HOLD_MS;
    if (limit_ms > SHUTDOWN_DRAINING_MS && work->shutdown.phase != SHUTDOWN_NONE)
        limit_ms = SHUTDOWN_DRAINING_MS;
    return mono_add(process->machine.since, limit_ms);
}

void draining_end(struct process *process)
{
    process->lingers = false;
    if (process_has_reason(process, REASON_DRAINING))
        process->reason[0] = '\0';
}

/* New requests must not wait for a download of minutes. So an only replica alternates: it is
 * withdrawn, and if its open requests do not end soon, it serves again for a while. It is always
 * withdrawn for the last DRAINING_HOLD_MS, so that short requests are not cut. */
void draining_check(struct work *work, struct process *process)
{
    mono_t now = work->core->now;
    int64_t phase_ms = mono_diff(now, mono_max(process->linger_since, process->machine.since));
    int64_t left_ms = process->judge != NULL ? mono_diff(find_end(work, process), now) : 0;
    bool may_linger = left_ms > DRAINING_HOLD_MS && blocks_requests(work, process) &&
                      work->shutdown.phase == SHUTDOWN_NONE &&
                      !draining_writes_astray(work, process);
    /* Even if this agent was late, the proxies get their time after it has last served. */
    bool is_over = left_ms <= 0 && mono_diff(now, process->linger_since) >= DRAINING_HOLD_MS;

    if (!process->lingers && (is_over || !draining_is_needed(work, process))) {
        draining_end(process);
        return;
    }
    if (process->lingers ? phase_ms >= DRAINING_SERVE_MS || !may_linger
                         : phase_ms >= DRAINING_HOLD_MS && may_linger) {
        process_set_reason(process, REASON_DRAINING, "waits for its open requests to end");
        process->lingers = !process->lingers;
        process->linger_since = now;
    }
    if ((process->shown == VALUE_READY) != draining_serves(work, process))
        process_publish(work, process);
    if (placement_is_here(process->instance->placement)) /* not the next version's fault */
        process->instance->placed_at = now;
    supervise_extend_notice(&process->machine, mono_add(now, DRAINING_CHECK_MS));
}
