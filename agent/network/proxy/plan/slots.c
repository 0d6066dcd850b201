#include "agent/network/proxy/plan/slots.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* There is one slot more than replicas, because a moving replica briefly runs twice. */
static uint8_t count_slots(const struct proxy_service *service)
{
    const struct desired_workload *w = service->workload;

    if (service->k3s != NULL)
        return SERVICE_PODS_MAX;
    if (w == NULL)
        return 1;
    return w->replicas < PROXY_SLOTS_MAX ? (uint8_t)(w->replicas + 1) : PROXY_SLOTS_MAX;
}

/* One allocation has the rows, and then all their slots. */
static int allocate_rows(struct proxy_slots *slots, size_t count, size_t slot_count)
{
    slots->rows =
        calloc(1, (count + 1) * sizeof *slots->rows + 2 * slot_count * sizeof(struct addr));
    slots->count = slots->rows != NULL ? count : 0;
    return slots->rows != NULL ? ERR_NONE : ERR_NOMEM;
}

/* Gives the row @index @count free slots of each kind, after those of the row before it. */
static void place_slots(struct proxy_slots *slots, size_t index, uint8_t count)
{
    struct proxy_row *row = &slots->rows[index];

    row->here = index == 0 ? (struct addr *)(void *)&slots->rows[slots->count]
                           : row[-1].remote + row[-1].slots;
    row->remote = row->here + count;
    row->slots = count;
}

/* Copies all but the number of slots, and as many of them as fit. */
static void copy_row(const struct proxy_row *from, struct proxy_row *to)
{
    const struct proxy_row placed = *to;
    size_t size = (from->slots < to->slots ? from->slots : to->slots) * sizeof(struct addr);

    memcpy(to, from, sizeof *to);
    to->here = memcpy(placed.here, from->here, size);
    to->remote = memcpy(placed.remote, from->remote, size);
    to->slots = placed.slots;
}

/* Tries the index @hint first; it is right unless the desired state has changed. */
static const struct proxy_row *find_row(const struct proxy_slots *slots, const char *name,
                                        size_t hint)
{
    if (slots == NULL)
        return NULL;
    if (hint < slots->count && strcmp(slots->rows[hint].name, name) == 0)
        return &slots->rows[hint];
    for (size_t i = 0; i < slots->count; i++)
        if (strcmp(slots->rows[i].name, name) == 0)
            return &slots->rows[i];
    return NULL;
}

static bool has_slot(const struct addr *slots, uint8_t count, const struct addr *address)
{
    for (uint8_t i = 0; i < count; i++)
        if (addr_equal(&slots[i], address))
            return true;
    return false;
}

static bool is_wanted(const struct proxy_service *service, bool here, const struct addr *address)
{
    for (uint8_t i = 0; i < service->endpoint_count; i++)
        if (service->endpoints[i].here == here &&
            addr_equal(&service->endpoints[i].address, address))
            return true;
    return false;
}

/* Endpoints keep their previous slots, and new endpoints take free ones. */
static void assign_slots(const struct proxy_service *service, bool here,
                         const struct proxy_row *old, struct proxy_row *row)
{
    struct addr *slots = here ? row->here : row->remote;
    uint8_t count = row->slots;

    for (uint8_t i = 0; old != NULL && i < old->slots && i < count; i++) {
        const struct addr *before = here ? &old->here[i] : &old->remote[i];

        if (before->family != 0 && is_wanted(service, here, before))
            slots[i] = *before;
    }
    for (uint8_t i = 0; i < service->endpoint_count; i++) {
        const struct proxy_endpoint *endpoint = &service->endpoints[i];
        uint8_t at = 0;
        if (endpoint->here != here || has_slot(slots, count, &endpoint->address))
            continue;
        while (at < count && slots[at].family != 0)
            at++;
        if (at < count)
            slots[at] = endpoint->address;
    }
}

static void fill_row(const struct proxy_service *service, const struct proxy_row *old,
                     const char *time, struct proxy_row *row)
{
    bool no_endpoints = service->endpoint_count == 0;
    bool pair = service->workload != NULL && service->workload->pair != NULL;
    bool is_stopped = no_endpoints && service->workload != NULL && service->workload->replicas == 0;

    if (old != NULL && no_endpoints && service->k3s == NULL && !pair && !is_stopped)
        copy_row(old, row);
    else if (old != NULL && no_endpoints) /* a reused pod address, or a primary turned standby */
        memcpy(row->empty, old->empty, sizeof row->empty);
    memcpy(row->name, service->name, sizeof row->name);
    row->udp = service->udp;
    row->can_hold = proxy_service_holds(service);
    row->is_stopped = is_stopped;
    row->is_down = service->is_down;
    row->stable = service->port != NULL ? service->port->stable : (struct addr){0};
    if (!no_endpoints) {
        row->pid = service->pid;
        assign_slots(service, true, old, row);
        assign_slots(service, false, old, row);
    } else if (row->empty[0] == '\0') {
        snprintf(row->empty, sizeof row->empty, "%s", time);
    }
}

/* Frees the slots of an idle service that lead to another workload, which may be protected. */
static void free_reused(const struct proxy_plan *plan, const struct proxy_service *idle,
                        struct proxy_row *row)
{
    for (size_t i = 0; i < plan->service_count; i++) {
        const struct proxy_service *other = &plan->services[i];
        if (other->workload == NULL || other->udp != idle->udp)
            continue;
        for (uint8_t k = 0; k < row->slots; k++) {
            if (is_wanted(other, true, &row->here[k]))
                row->here[k] = (struct addr){0};
            if (is_wanted(other, false, &row->remote[k]))
                row->remote[k] = (struct addr){0};
        }
    }
}

/* Whether the node of @slot reports the workload of @idle, but not the process that had the slot.
 * An only replica's next process usually has the same port, so the pid tells them apart. */
static bool has_ended(const struct proxy_plan *plan, const struct proxy_service *idle,
                      const struct proxy_row *row, const struct addr *slot, bool here)
{
    bool reported = false;

    for (size_t i = 0; slot->family != 0 && i < plan->unready_count; i++) {
        const struct replica *replica = &plan->unready[i];
        struct addr endpoint;

        if (replica->workload != idle->workload || replica->here != here)
            continue;
        endpoint = proxy_endpoint_of(idle, replica);
        if (memcmp(endpoint.ip, slot->ip, sizeof slot->ip) != 0)
            continue;
        if (replica->running && endpoint.port == slot->port &&
            (!row->can_hold || replica->pid == row->pid))
            return false;
        reported = true;
    }
    return reported;
}

static void free_ended(const struct proxy_plan *plan, const struct proxy_service *idle,
                       struct proxy_row *row)
{
    for (uint8_t k = 0; k < row->slots; k++) {
        if (has_ended(plan, idle, row, &row->here[k], true))
            row->here[k] = (struct addr){0};
        if (has_ended(plan, idle, row, &row->remote[k], false))
            row->remote[k] = (struct addr){0};
    }
}

int proxy_slots_make(const struct proxy_plan *plan, const struct proxy_slots *before,
                     const char *time, struct proxy_slots *slots)
{
    size_t slot_count = 0;

    for (size_t i = 0; i < plan->service_count; i++)
        slot_count += count_slots(&plan->services[i]);
    if (allocate_rows(slots, plan->service_count, slot_count) != ERR_NONE)
        return ERR_NOMEM;
    for (size_t i = 0; i < slots->count; i++) {
        const struct proxy_service *service = &plan->services[i];
        place_slots(slots, i, count_slots(service));
        fill_row(service, find_row(before, service->name, i), time, &slots->rows[i]);
        if (service->endpoint_count == 0)
            free_reused(plan, service, &slots->rows[i]);
        if (service->endpoint_count == 0 && !service->udp)
            free_ended(plan, service, &slots->rows[i]);
    }
    return ERR_NONE;
}

static bool has_endpoint(const struct proxy_row *row)
{
    for (uint8_t k = 0; k < row->slots; k++)
        if (row->here[k].family != 0 || row->remote[k].family != 0)
            return true;
    return false;
}

/* Whether a service of @before had or awaited a replica and is not in @slots, as after a rename. */
static bool has_lost_service(const struct proxy_slots *slots, const struct proxy_slots *before)
{
    for (size_t i = 0; i < before->count; i++)
        if ((has_endpoint(&before->rows[i]) || before->rows[i].holds) &&
            find_row(slots, before->rows[i].name, i) == NULL)
            return true;
    return false;
}

/* Decides whether @row uses the server "last". Returns when it will begin to, or MONO_NEVER. */
static mono_t choose_last(struct proxy_row *row, mono_t now)
{
    bool keeps_endpoint = row->can_hold && row->empty[0] != '\0' && has_endpoint(row);

    row->last = (struct addr){0};
    if (!keeps_endpoint)
        return MONO_NEVER;
    if (mono_is_zero(row->check_at))
        row->check_at = mono_add(now, PROXY_HOLD_MS);
    if (!row->is_down && mono_before(now, row->check_at))
        return row->check_at;
    for (unsigned i = 0; i < 2U * row->slots && row->last.family == 0; i++)
        row->last = *proxy_row_slot(row, i);
    return MONO_NEVER;
}

mono_t proxy_slots_hold(struct proxy_slots *slots, const struct proxy_slots *before, mono_t now)
{
    mono_t next = MONO_NEVER;

    for (size_t i = 0; i < slots->count; i++) {
        struct proxy_row *row = &slots->rows[i];
        const struct proxy_row *old = find_row(before, row->name, i);

        if (!row->can_hold || has_endpoint(row))
            row->hold_until = MONO_ZERO;
        else if (old == NULL)
            row->hold_until =
                has_lost_service(slots, before) ? mono_add(now, PROXY_HOLD_MS) : MONO_ZERO;
        else
            row->hold_until = has_endpoint(old) ? mono_add(now, PROXY_HOLD_MS) : old->hold_until;
        row->holds = mono_before(now, row->hold_until);
        if (row->holds)
            next = mono_min(next, row->hold_until);
        next = mono_min(next, choose_last(row, now));
    }
    return next;
}

void proxy_slots_list(const struct proxy_slots *slots, struct proxied *proxied)
{
    for (size_t i = 0; i < slots->count; i++) {
        const struct proxy_row *row = &slots->rows[i];

        for (uint8_t k = 0; !row->udp && k < row->slots; k++) {
            if (row->here[k].family != 0)
                proxied_add(proxied, &row->here[k]);
            if (row->remote[k].family != 0)
                proxied_add(proxied, &row->remote[k]);
        }
    }
    for (size_t i = 0; i < slots->count; i++)
        if (slots->rows[i].stable.family != 0 && has_endpoint(&slots->rows[i]))
            proxied_add(proxied, &slots->rows[i].stable);
}

void proxy_slots_free(struct proxy_slots *slots)
{
    free(slots->rows);
    *slots = (struct proxy_slots){0};
}

uint64_t proxy_slots_hash(const struct proxy_slots *slots)
{
    const size_t pointers = offsetof(struct proxy_row, name);
    uint64_t hash = 0;

    for (size_t i = 0; i < slots->count; i++) {
        const struct proxy_row *row = &slots->rows[i];

        hash = hash64_mix(hash, hash64(row->here, row->slots * sizeof row->here[0]));
        hash = hash64_mix(hash, hash64(row->remote, row->slots * sizeof row->remote[0]));
        hash = hash64_mix(hash, hash64((const char *)row + pointers, sizeof *row - pointers));
    }
    return hash;
}

int proxy_slots_copy(const struct proxy_slots *from, struct proxy_slots *to)
{
    size_t slot_count = 0;

    for (size_t i = 0; i < from->count; i++)
        slot_count += from->rows[i].slots;
    if (allocate_rows(to, from->count, slot_count) != ERR_NONE)
        return ERR_NOMEM;
    for (size_t i = 0; i < from->count; i++) {
        place_slots(to, i, from->rows[i].slots);
        copy_row(&from->rows[i], &to->rows[i]);
    }
    return ERR_NONE;
}

size_t proxy_slots_removed(const struct proxy_slots *from, const struct proxy_slots *to,
                           struct addr *removed, size_t max)
{
    size_t count = 0;

    for (size_t i = 0; i < from->count; i++) {
        const struct proxy_row *old = &from->rows[i];
        const struct proxy_row *row = find_row(to, old->name, i);
        for (unsigned k = 0; !old->udp && k < 2U * old->slots && count < max; k++) {
            const struct addr *was = proxy_row_slot(old, k);
            if (was->family != 0 && (row == NULL || (!has_slot(row->here, row->slots, was) &&
                                                     !has_slot(row->remote, row->slots, was))))
                removed[count++] = *was;
        }
    }
    return count;
}

bool proxy_slots_is_awaited(const struct proxy_slots *from, const struct proxy_slots *to,
                            const struct addr *endpoint)
{
    for (size_t i = 0; i < from->count; i++) {
        const struct proxy_row *old = &from->rows[i];
        const struct proxy_row *row = find_row(to, old->name, i);

        if (row != NULL && row->holds &&
            (has_slot(old->here, old->slots, endpoint) ||
             has_slot(old->remote, old->slots, endpoint)))
            return true;
    }
    return false;
}

void proxy_slots_put_state(const struct proxy_row *row, const char *space, struct text *out)
{
    if (row->is_stopped)
        text_put(out, PROXY_STOPPED "%sstopped", space);
    else if (row->empty[0] != '\0')
        text_put(out, PROXY_EMPTY "%sno%sready%sreplica%ssince%s%s", space, space, space, space,
                 space, row->empty);
    else
        text_put(out, "takes%sno%srequests%snow", space, space, space);
}

static void put_server_commands(const char *service, const char *server, const struct addr *address,
                                struct text *commands)
{
    char ip[ADDR_TEXT];

    if (address->family == 0) {
        text_put(commands, "set server %s/%s state maint\n", service, server);
        return;
    }
    addr_format_ip(address, ip);
    text_put(commands, "set server %s/%s addr %s port %u\n", service, server, ip,
             (unsigned)address->port);
    text_put(commands, "set server %s/%s state ready\n", service, server);
}

/* Appends the commands for the servers that were filled (@taken) or freed. */
static void put_row_commands(const struct proxy_row *old, const struct proxy_row *row, bool taken,
                             struct text *commands)
{
    bool last_differs = old == NULL || !addr_equal(&old->last, &row->last);

    for (unsigned i = 0; i < 2U * row->slots; i++) {
        bool here = i < row->slots;
        unsigned at = here ? i : i - row->slots;
        struct addr now = proxy_row_server(row, i), then = {0};
        char server[sizeof "h4294967295"];

        if (old != NULL && at < old->slots)
            then = proxy_row_server(old, here ? at : old->slots + at);
        snprintf(server, sizeof server, "%c%u", here ? 'h' : 't', at + 1U);
        if ((now.family != 0) == taken && (old == NULL || !addr_equal(&then, &now)))
            put_server_commands(row->name, server, &now, commands);
    }
    if (row->can_hold && last_differs && (row->last.family != 0) == taken)
        put_server_commands(row->name, "last", &row->last, commands);
}

/* Enables new endpoints before it disables old ones, so that a backend is never empty. */
void proxy_slots_put_commands(const struct proxy_slots *from, const struct proxy_slots *to,
                              struct text *commands)
{
    for (size_t i = 0; i < to->count; i++) {
        const struct proxy_row *row = &to->rows[i];
        const struct proxy_row *old = find_row(from, row->name, i);
        if (row->udp)
            continue;
        put_row_commands(old, row, true, commands);
        if (row->can_hold && (old == NULL || old->holds != row->holds))
            text_put(commands, "set server %s/hold state %s\n", row->name,
                     row->holds ? "ready" : "maint");
        put_row_commands(old, row, false, commands);
        if (old == NULL || strcmp(old->empty, row->empty) != 0 ||
            old->is_stopped != row->is_stopped) {
            text_put(commands, "set map " PROXY_STATE_FILE " %s ", row->name);
            proxy_slots_put_state(row, "\\ ", commands);
            text_put(commands, "\n");
        }
    }
}
