/* Decides which virtual IPs this node campaigns for. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"

/* The rebalancing check may wait so long, so that it shares a wake-up with a lease's renewal. */
#define BALANCE_SLACK_MS 250

struct held_vip *vip_of_lease(struct addresses *addresses, uint64_t lease)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].lease == lease)
            return &addresses->vips[i];
    return NULL;
}

static struct held_vip *find_vip(struct addresses *addresses, const struct addr *address)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addr_equal(&addresses->vips[i].address, address))
            return &addresses->vips[i];
    return NULL;
}

void vip_key(const struct held_vip *vip, char key[RECORD_KEY_MAX])
{
    char text[ADDR_TEXT];

    addr_format_ip(&vip->address, text);
    snprintf(key, RECORD_KEY_MAX, "vip/%s", text);
}

struct held_vip *vip_append(struct addresses *addresses, const struct addr *address)
{
    struct held_vip *grown = realloc(addresses->vips, (addresses->vip_count + 1) * sizeof *grown);
    struct held_vip *vip;
    char key[RECORD_KEY_MAX];

    if (grown == NULL) {
        addresses->outbox->no_memory = true;
        return NULL;
    }
    addresses->vips = grown;
    vip = &grown[addresses->vip_count++];
    memset(vip, 0, sizeof *vip);
    vip->address = *address;
    vip_key(vip, key);
    vip->lease = hash64_string(key);
    vip->conflict = MONO_NEVER;
    vip->checked = MONO_NEVER;
    return vip;
}

static void want_vip(struct addresses *addresses, struct held_vip *vip, uint32_t rank)
{
    struct leases_event step = {.type = LEASES_WANT,
                                .lease = vip->lease,
                                .kind = LEASE_VIP,
                                .mode = vip->strict ? LEASE_STRICT : LEASE_SOLO,
                                .rank = rank > UINT8_MAX ? UINT8_MAX : (uint8_t)rank};

    assert(flock_self(addresses->flock)->head.role != VALUE_ROLE_WITNESS); /* rule 12 */
    lease_run(addresses, &step);
}

/* ---- the desired state ---- */

static void mark_desired(struct addresses *addresses, const char *name, const struct addr *address,
                         const struct desired_vip *document, uint64_t singleton)
{
    struct held_vip *vip = address->family != 0 ? find_vip(addresses, address) : NULL;
    bool fresh = vip == NULL;

    if (address->family == 0)
        return;
    if (fresh)
        vip = vip_append(addresses, address);
    if (vip == NULL)
        return;
    vip->desired = true;
    vip->singleton = singleton;
    vip->strict = document != NULL && document->strict;
    vip->pair.is_pair = document != NULL && document->pair;
    vip->pair.is_decided = vip->pair.is_decided && vip->pair.is_pair;
    snprintf(vip->name, sizeof vip->name, "%s", name);
    if (fresh)
        holder_check_conflict(addresses, vip);
}

void addresses_rebuild_vips(struct addresses *addresses)
{
    const struct desired *desired = addresses->core->desired;

    for (size_t i = 0; i < addresses->vip_count; i++)
        addresses->vips[i].desired = false;
    for (size_t i = 0; i < desired->vip_count; i++)
        mark_desired(addresses, desired->vips[i].name, &addresses->vip_addresses[i],
                     &desired->vips[i], 0);
    for (size_t i = 0; i < addresses->services.count; i++)
        mark_desired(addresses, addresses->services.list[i].name,
                     &addresses->services.list[i].address, NULL, 0);
    for (size_t i = 0; i < addresses->tie_breaker_count; i++)
        mark_desired(addresses, addresses->tie_breakers[i].name,
                     &addresses->tie_breakers[i].address, NULL, addresses->tie_breakers[i].lease);
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (!addresses->vips[i].desired)
            lease_unwant(addresses, addresses->vips[i].lease);
}

/* This node's rank among those @nodes that may hold @vip. @fit is scratch space for @count
 * nodes. Only voters see a lease expire, so a voter counts all other nodes before it as one. */
static uint32_t rank_self(const struct addresses *addresses, const struct held_vip *vip,
                          const struct place_node *nodes, struct place_node *fit, size_t count,
                          size_t self)
{
    uint32_t rank, among_voters;

    memcpy(fit, nodes, count * sizeof *fit);
    for (size_t i = 0; i < count; i++)
        fit[i].usable = fit[i].usable && services_may_hold(addresses, vip, fit[i].id);
    if (!fit[self].usable)
        return (uint32_t)count; /* last */
    rank = place_rank(vip->lease, fit, count, self);
    if (rank < 2 || !voter_set_has(&addresses->adopted, fit[self].id))
        return rank;
    for (size_t i = 0; i < count; i++)
        fit[i].usable = fit[i].usable && voter_set_has(&addresses->adopted, fit[i].id);
    among_voters = place_rank(vip->lease, fit, count, self);
    return among_voters < rank ? among_voters + 1 : rank;
}

void addresses_rank(struct addresses *addresses)
{
    struct place_node *nodes = calloc(2 * addresses->flock->peer_count, sizeof *nodes);
    size_t self = SIZE_MAX;
    size_t count = 0;

    if (nodes == NULL) {
        addresses->outbox->no_memory = true;
        return;
    }
    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        struct peer *peer = &addresses->flock->peers[i];
        if (peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        if (peer->self)
            self = count;
        nodes[count++] = (struct place_node){
            .id = peer->id, .usable = peer->self || (flock_present(peer) && !peer->facts.draining)};
    }
    proxy_prefer_open(addresses, nodes, count);
    for (size_t i = 0; self != SIZE_MAX && i < addresses->vip_count; i++) {
        struct held_vip *vip = &addresses->vips[i];
        uint32_t rank =
            rank_self(addresses, vip, nodes, nodes + addresses->flock->peer_count, count, self);
        if (vip->desired && (host_address_blocks(addresses, vip) || vip->singleton != 0 ||
                             !services_may_hold(addresses, vip, addresses->core->config.self)))
            lease_unwant(addresses, vip->lease);
        else if (vip->desired && vip->pair.is_pair)
            pair_lease_campaign(addresses, vip);
        else if (vip->desired && mono_is_never(vip->conflict) && mono_is_never(vip->checked))
            want_vip(addresses, vip, rank);
    }
    free(nodes);
    network_report(addresses);
}

void addresses_drain(struct addresses *addresses, bool on)
{
    struct leases_event step = {.type = LEASES_DRAIN,
                                .on = on || addresses->flock->yields,
                                .pinned = addresses->core->left};

    lease_run(addresses, &step);
}

/* ---- drift ---- */

static const char *find_app(const struct addresses *addresses, const struct held_vip *vip)
{
    const struct desired *desired = addresses->core->desired;

    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++)
        if (strcmp(desired->vips[i].name, vip->name) == 0)
            return desired->vips[i].app;
    return "";
}

enum desired_drift vip_drift(const struct addresses *addresses, const struct held_vip *vip)
{
    return commits_drift(addresses->commits, find_app(addresses, vip));
}

void addresses_drift(struct addresses *addresses, const struct node_event_drift *event)
{
    struct held_vip *vip = find_vip(addresses, &event->address);
    char subject[RECORD_KEY_MAX];

    if (vip == NULL)
        return;
    vip->missing = event->differs && event->left;
    vip_key(vip, subject);
    if (event->differs && !event->left)
        outbox_event(addresses->outbox, EFFECT_WARNING, subject,
                     "%s " DRIFT_MISSING_TEXT "; it was restored", subject + strlen("vip/"));
}

void addresses_show_drift(struct addresses *addresses)
{
    for (size_t i = 0; i < addresses->vip_count; i++) {
        struct held_vip *vip = &addresses->vips[i];
        bool shown;
        char subject[RECORD_KEY_MAX];
        vip->missing = vip->missing && vip->value.holding;
        shown = vip->missing && vip_drift(addresses, vip) == DESIRED_DRIFT_WARN;
        if (!shown && vip->drift == DRIFT_NONE)
            continue;
        vip_key(vip, subject);
        commits_show_drift(addresses->commits, subject, find_app(addresses, vip),
                           shown ? DRIFT_MISSING : DRIFT_NONE, &vip->drift);
    }
}

/* ---- time ---- */

/* Removes the VIPs that are no longer desired and whose lease is gone. */
static void drop_released(struct addresses *addresses)
{
    for (size_t i = addresses->vip_count; i-- > 0;) {
        struct lease_view view;
        char key[RECORD_KEY_MAX];
        if (addresses->vips[i].desired ||
            leases_get(addresses->leases, addresses->core->now, addresses->vips[i].lease, &view))
            continue;
        vip_key(&addresses->vips[i], key);
        flock_unpublish(addresses->flock, key);
        addresses->vips[i] = addresses->vips[--addresses->vip_count];
    }
}

void addresses_tick(struct addresses *addresses)
{
    struct leases_event timer = {.type = LEASES_TIMER};

    if (mono_reached(addresses->core->now, leases_deadline(addresses->leases)))
        lease_run(addresses, &timer);
    holder_tick(addresses);
    drop_released(addresses);
    balance_tick(addresses);
    register_tick(addresses);
    voting_tick(addresses);
}

mono_t addresses_deadline(const struct addresses *addresses)
{
    mono_t next = mono_min(leases_deadline(addresses->leases), voting_deadline(addresses));

    next = mono_min(next, mono_add(addresses->balance_at, BALANCE_SLACK_MS));
    next = mono_min(next, addresses->register_at);
    next = mono_min(next, addresses->applier.report_at);
    if (addresses->pool_waits)
        next = mono_min(next, addresses->pool_alone);
    for (size_t i = 0; i < addresses->vip_count; i++)
        next = mono_min(next, mono_min(addresses->vips[i].conflict, addresses->vips[i].checked));
    return next;
}
