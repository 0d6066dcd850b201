/* Lists the replicas of all nodes for the reverse proxy. */
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/pairs.h"
#include "proto/base/array.h"
#include "proto/member/member.h"
#include "proto/record/value_codec.h"

struct gather {
    const struct work *work;
    bool ready; /* which replicas are listed */
    struct replica *list;
    size_t count, capacity;
    bool no_memory;
};

/* The workload of a key such as "instance/NAME.3", with *@number set to 3; NULL: not desired. */
static const struct desired_workload *find_workload(const struct work *work, const char *key,
                                                    uint32_t *number)
{
    char name[INSTANCE_MAX];
    const char *from = key + strlen("instance/");
    const char *dot = strrchr(from, '.');
    const struct desired_workload *w;

    if (dot == NULL || (size_t)(dot - from) >= sizeof name)
        return NULL;
    memcpy(name, from, (size_t)(dot - from));
    name[dot - from] = '\0';
    *number = (uint32_t)strtoul(dot + 1, NULL, 10);
    w = desired_workload(work->core->desired, name);
    return w != NULL && !w->cron ? w : NULL;
}

static struct replica *reserve_replica(struct gather *gather)
{
    struct replica *grown =
        array_grow(gather->list, gather->count, &gather->capacity, sizeof *grown);

    if (grown == NULL) {
        gather->no_memory = true;
        return NULL;
    }
    gather->list = grown;
    return &grown[gather->count];
}

static bool collect_replica(void *context, const struct record_view *record)
{
    struct gather *gather = context;
    const struct peer *peer = flock_find(gather->work->flock, record->author);
    const struct desired_workload *workload;
    struct value_instance value;
    struct replica *out;
    uint32_t number;

    if (peer == NULL || !flock_present(peer) || peer->quarantined ||
        value_instance_decode(record->value, record->value_len, &value) != ERR_NONE ||
        (value.state == VALUE_READY) != gather->ready)
        return true;
    workload = find_workload(gather->work, record->key, &number);
    /* A pair's address is on its primary's node, and other nodes' records may be out of date. */
    if (workload == NULL ||
        (workload->pair != NULL && !(peer->self && pairs_serves(gather->work, peer, workload))))
        return true;
    out = reserve_replica(gather);
    if (out == NULL)
        return false;
    *out = (struct replica){.workload = workload,
                            .number = number,
                            .address = peer->head.addr,
                            .here = peer->self,
                            .doubtful = !peer->self && peer->state == MEMBER_SUSPECT,
                            .running = value.state == VALUE_READY || value.state == VALUE_RUNNING,
                            .pid = value.pid,
                            .port_count = value.port_count};
    out->address.port = 0;
    memcpy(out->ports, value.ports, sizeof out->ports);
    gather->count++;
    return true;
}

static int list_replicas(const struct work *work, bool ready, struct replica **list, size_t *count)
{
    struct gather gather = {.work = work, .ready = ready};

    if (work->core->desired != NULL)
        records_each(work->flock->records, NODE_NONE, "instance/", collect_replica, &gather);
    if (gather.no_memory) {
        free(gather.list);
        return ERR_NOMEM;
    }
    *list = gather.list;
    *count = gather.count;
    return ERR_NONE;
}

int work_replicas(const struct work *work, struct replica **list, size_t *count)
{
    return list_replicas(work, true, list, count);
}

int work_unready_replicas(const struct work *work, struct replica **list, size_t *count)
{
    return list_replicas(work, false, list, count);
}

/* A request sent to a stopping process is lost or must be retried. So the front doors are notified
 * first, if they have another replica to use. Those before release 0.4 do not say when they have
 * switched, and get a fixed time. */
static int64_t choose_fixed_notice(const struct work *work, const struct process *process)
{
    const struct desired_workload *w;
    bool open;

    /* A second process on ports of its own may have been the serving one a moment ago. */
    if (process != process->instance->process)
        return process->probe_port == 0 && process->port_count > 0 && process_counts(process)
                   ? WORK_LAST_NOTICE_MS + records_pace_ms(work->flock->records)
                   : 0;
    if (!process_counts(process) || process->port_count == 0 || process->judge == NULL ||
        !front_door_state(work->flock, flock_self(work->flock), &open))
        return 0;
    w = desired_workload(work->core->desired, process->judge->name);
    if (w == NULL || w->cron || w->singleton || w->pair != NULL || w->replicas == 0)
        return 0;
    if (!placement_is_here(process->instance->placement))
        return WORK_LAST_NOTICE_MS + records_pace_ms(work->flock->records);
    return w->replicas > 1 ? WORK_NOTICE_MS + records_pace_ms(work->flock->records) : 0;
}

int64_t replica_notice(const struct work *work, const struct process *process)
{
    int64_t fixed_ms = choose_fixed_notice(work, process);

    return fixed_ms == 0 && process_counts(process) && draining_is_needed(work, process)
               ? DRAINING_CHECK_MS
               : fixed_ms;
}

struct locked {
    struct locked_port *ports;
    size_t count, max;
};

static void add_port(struct locked *locked, struct locked_port port)
{
    if (port.port != 0 && locked->count < locked->max)
        locked->ports[locked->count++] = port;
}

static bool is_used(const struct work *work, uint16_t port)
{
    for (size_t i = 0; i < work->instance_count; i++)
        if (process_has_port(work->instances[i]->process, port) ||
            process_has_port(work->instances[i]->next, port))
            return true;
    return false;
}

/* Adds the ports of @process. Before it starts, adds its declared ports that are not in use. */
static void add_ports(const struct work *work, const struct desired_workload *workload,
                      const struct process *process, struct locked *locked)
{
    if (process == NULL)
        return;
    for (uint8_t i = 0; i < process->port_count; i++) {
        uint16_t number = process->ports[i].port;
        const struct desired_port *port =
            workload != NULL ? desired_port(workload, process->ports[i].name, false) : NULL;
        if (port != NULL) {
            add_port(locked, (struct locked_port){number, .udp = port->udp});
            continue;
        }
        add_port(locked, (struct locked_port){number, .orphan = workload == NULL});
        add_port(locked, (struct locked_port){number, .udp = true, .orphan = true});
    }
    if (workload == NULL)
        return;
    add_port(locked, (struct locked_port){.port = process->probe_port});
    for (size_t i = 0; process->port_count == 0 && i < workload->port_count; i++)
        if (!is_used(work, workload->ports[i].port))
            add_port(locked,
                     (struct locked_port){workload->ports[i].port, .udp = workload->ports[i].udp});
}

size_t work_locked_ports(const struct work *work, struct locked_port *ports, size_t max)
{
    const struct desired *desired = work->core->desired;
    struct locked locked = {.ports = ports, .max = max};

    for (size_t i = 0; desired != NULL && i < work->instance_count; i++) {
        const struct instance *instance = work->instances[i];
        if (instance->workload != NULL && !desired_is_restricted(desired, instance->workload))
            continue;
        add_ports(work, instance->workload, instance->process, &locked);
        add_ports(work, instance->workload, instance->next, &locked);
    }
    return locked.count;
}
