/* Reads the replicas of all nodes from their records, and lists them for the reverse proxy. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/pairs.h"
#include "agent/core/work/stop_order.h"
#include "proto/base/array.h"
#include "proto/member/member.h"

bool instance_read(const struct work *work, node_id node, const char *name,
                   struct value_instance *value)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "instance/%.100s", name);
    return flock_read(work->flock, node, key, &value_instance_codec, value);
}

bool instance_read_replica(const struct work *work, node_id node, const struct desired_workload *w,
                           uint32_t replica, struct value_instance *value)
{
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%s.%u", w->name, (unsigned)replica);
    return instance_read(work, node, name, value);
}

const struct peer *instance_next_record(const struct work *work, struct records_walk *walk,
                                        struct value_instance *value)
{
    while (records_next(walk)) {
        const struct peer *peer = flock_find(work->flock, walk->record.author);

        if (peer != NULL && flock_present(peer) &&
            value_instance_decode(walk->record.value, walk->record.value_len, value) == ERR_NONE)
            return peer;
    }
    return NULL;
}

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

enum selection { SELECT_READY, SELECT_UNREADY, SELECT_REMOTE };

static bool is_selected(const struct work *work, enum selection selection, const struct peer *peer,
                        const struct desired_workload *w, const struct value_instance *value)
{
    /* At an address that this node has got meanwhile, the port may be another workload's. */
    if (!peer->self && peer->head.addr.family != 0 &&
        addr_equal(&peer->head.addr, &flock_self(work->flock)->head.addr))
        return false;
    if (selection == SELECT_REMOTE)
        return !peer->self;
    if (w == NULL || peer->quarantined ||
        (value->state == VALUE_READY) != (selection == SELECT_READY))
        return false;
    /* A pair's address is on its primary's node, and other nodes' records may be outdated. */
    return w->pair == NULL || (peer->self && pairs_serves(work, peer, w));
}

static int list_replicas(const struct work *work, enum selection selection, struct replica **list,
                         size_t *count)
{
    struct records_walk walk = records_walk(work->flock->records, NODE_NONE, "instance/");
    struct replica *found = NULL, *out;
    size_t used = 0, capacity = 0;
    struct value_instance value;
    const struct peer *peer;

    while (work->core->desired != NULL &&
           (peer = instance_next_record(work, &walk, &value)) != NULL) {
        uint32_t number = 0;
        const struct desired_workload *w = find_workload(work, walk.record.key, &number);

        if (!is_selected(work, selection, peer, w, &value))
            continue;
        out = array_grow(found, used, &capacity, sizeof *out);
        if (out == NULL) {
            free(found);
            return ERR_NOMEM;
        }
        found = out;
        out = &found[used++];
        *out = (struct replica){
            .workload = w,
            .number = number,
            .address = peer->head.addr,
            .here = peer->self,
            .doubtful = !peer->self && peer->state == MEMBER_SUSPECT,
            .returns_answers = flock_has_record(work->flock, peer->id, "returning"),
            .running = value.state == VALUE_READY || value.state == VALUE_RUNNING,
            .pid = value.pid,
            .port_count = value.port_count};
        out->address.port = 0;
        memcpy(out->ports, value.ports, sizeof out->ports);
    }
    *list = found;
    *count = used;
    return ERR_NONE;
}

int work_replicas(const struct work *work, bool ready, struct replica **list, size_t *count)
{
    return list_replicas(work, ready ? SELECT_READY : SELECT_UNREADY, list, count);
}

int work_remote_processes(const struct work *work, struct replica **list, size_t *count)
{
    return list_replicas(work, SELECT_REMOTE, list, count);
}

bool work_awaits_node(const struct work *work, const struct desired_workload *w)
{
    const struct data_claim *claim = kept_binding(work, w, 0);
    const struct peer *owner = claim != NULL ? flock_find(work->flock, claim->node) : NULL;

    return owner != NULL ? !flock_present(owner) : work_pending(work, w->name) != NULL;
}

/* Whether a replica of @w that has moved runs on until its clients are restarted with the new
 * address, as after an update. Clients of a stable address need no restart. */
static bool outlasts_dependents(const struct work *work, const struct desired_workload *w)
{
    for (size_t i = 0; i < w->port_count; i++)
        if (w->ports[i].stable.family != 0)
            return false;
    return w->has_dependents && w->data == DESIRED_DATA_SCRATCH &&
           work->shutdown.phase == SHUTDOWN_NONE;
}

/* A request sent to a stopping process is lost or must be retried. So the reverse proxys are
 * notified first, if they have another replica to use. */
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
        !proxy_state(work->flock, flock_self(work->flock), &open))
        return 0;
    w = desired_workload(work->core->desired, process->judge->name);
    if (w == NULL || w->cron || w->singleton || w->pair != NULL || w->replicas == 0)
        return 0;
    if (!placement_is_here(process->instance->placement) && outlasts_dependents(work, w))
        return WORK_DEPENDENTS_MS;
    if (!placement_is_here(process->instance->placement))
        return WORK_LAST_NOTICE_MS + records_pace_ms(work->flock->records);
    return w->replicas > 1 ? WORK_NOTICE_MS + records_pace_ms(work->flock->records) : 0;
}

int64_t replica_notice(const struct work *work, const struct process *process)
{
    int64_t fixed_ms = choose_fixed_notice(work, process);

    if (fixed_ms > 0)
        return fixed_ms;
    if (process_counts(process) && draining_is_needed(work, process))
        return DRAINING_CHECK_MS;
    return stop_order_applies(work, process) ? STOP_ORDER_CHECK_MS : 0;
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
