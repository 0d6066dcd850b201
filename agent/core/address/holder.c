/* Tracks and publishes the holder of each VIP, and handles address conflicts and manual moves. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define CONFLICT_WAIT_MS 10000 /* delay before an address conflict is checked again */
#define CHECK_MS 500           /* time that another host has to answer a conflict check */

/* ---- publishing the holder ---- */

static void publish_vip(struct addresses *addresses, struct held_vip *vip)
{
    char key[RECORD_KEY_MAX];

    vip_key(vip, key);
    flock_publish_value(addresses->flock, key, &value_vip_codec, &vip->value);
}

/* Records the holder. Each node emits EFFECT_OWNER once per change, for programs that watch
 * VIPs. */
static void set_holder(struct addresses *addresses, struct held_vip *vip, node_id owner,
                       const struct value_vip *value)
{
    struct effect_owner *effect;

    if (node_id_equal(owner, vip->owner))
        return;
    if (!node_id_none(vip->owner))
        vip->before = vip->owner;
    vip->owner = owner;
    vip->owner_since = value->since;
    effect = calloc(1, sizeof *effect);
    if (effect == NULL) {
        addresses->outbox->no_memory = true;
        return;
    }
    effect->address = vip->address;
    effect->epoch = value->epoch;
    effect->here = node_id_equal(owner, addresses->core->config.self);
    snprintf(effect->name, sizeof effect->name, "%s", vip->name);
    snprintf(effect->reason, sizeof effect->reason, "%s", value->reason);
    if (!node_id_none(vip->before) && !node_id_equal(vip->before, owner))
        snprintf(effect->before, sizeof effect->before, "%s",
                 flock_name(addresses->flock, vip->before));
    if (!node_id_none(owner))
        snprintf(effect->now, sizeof effect->now, "%s", flock_name(addresses->flock, owner));
    outbox_defer_free(addresses->outbox, effect);
    if (!addresses->outbox->no_memory)
        outbox_add(addresses->outbox, EFFECT_OWNER)->owner = effect;
}

void holder_changed(struct addresses *addresses, struct held_vip *vip)
{
    struct value_vip *value = &vip->value;

    if (value->holding)
        value->before =
            node_id_equal(vip->owner, addresses->core->config.self) ? vip->before : vip->owner;
    if (value->holding && node_id_none(value->before))
        value->before = vip->before;
    publish_vip(addresses, vip);
    set_holder(addresses, vip, value->holding ? addresses->core->config.self : NODE_NONE, value);
}

static void block_claims(struct addresses *addresses, struct held_vip *vip)
{
    vip->conflict = mono_add(addresses->core->now, CONFLICT_WAIT_MS);
    vip->checked = MONO_NEVER;
    lease_unwant(addresses, vip->lease);
}

void holder_seen(struct addresses *addresses, const struct peer *peer,
                 const struct record_view *record)
{
    struct held_vip *vip = vip_of_lease(addresses, hash64_string(record->key));
    struct value_vip value;
    char subject[RECORD_KEY_MAX];

    if (vip == NULL || peer->self ||
        value_vip_decode(record->value, record->value_len, &value) != ERR_NONE)
        return;
    /* This node would hit the peer's address conflict too, perhaps only after claiming the VIP. */
    if (value.foreign && mono_is_never(vip->conflict))
        block_claims(addresses, vip);
    if (value.since < vip->owner_since || vip->value.holding || !flock_present(peer) ||
        (!value.holding && !node_id_equal(vip->owner, peer->id)))
        return;
    if (value.holding && !node_id_equal(vip->owner, peer->id)) {
        vip_key(vip, subject);
        outbox_event(addresses->outbox, EFFECT_INFO, subject, "%s is held by %s (%s; epoch %llx)",
                     subject + 4, peer->head.name, value.reason, (unsigned long long)value.epoch);
    }
    set_holder(addresses, vip, value.holding ? peer->id : NODE_NONE, &value);
}

/* ---- address conflicts ---- */

void holder_conflict(struct addresses *addresses, const struct node_event_conflict *event)
{
    const uint8_t *mac = event->mac;
    char subject[RECORD_KEY_MAX];

    for (size_t i = 0; i < addresses->vip_count; i++) {
        struct held_vip *vip = &addresses->vips[i];
        bool known = vip->value.foreign && memcmp(vip->value.foreign_mac, mac, VALUE_MAC) == 0;
        if (!addr_equal(&vip->address, &event->address))
            continue;
        vip_key(vip, subject);
        if (!known)
            outbox_event(
                addresses->outbox, EFFECT_ERROR, subject,
                "%s is not claimed: the host with MAC %02x:%02x:%02x:%02x:%02x:%02x, which is not "
                "in the cluster, uses that IP. Remove it there or change the pool",
                subject + 4, mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
        vip->value.foreign = true;
        memcpy(vip->value.foreign_mac, mac, VALUE_MAC);
        block_claims(addresses, vip);
        if (!known)
            publish_vip(addresses, vip);
    }
}

void holder_check_conflict(struct addresses *addresses, struct held_vip *vip)
{
    vip->checked = mono_add(addresses->core->now, CHECK_MS);
    outbox_add(addresses->outbox, EFFECT_CHECK)->fence.address = vip->address;
}

static void finish_check(struct addresses *addresses, struct held_vip *vip)
{
    vip->checked = MONO_NEVER;
    if (!vip->value.foreign)
        return;
    vip->value.foreign = false;
    memset(vip->value.foreign_mac, 0, VALUE_MAC);
    publish_vip(addresses, vip);
}

void holder_tick(struct addresses *addresses)
{
    bool free_to_claim = false;

    for (size_t i = 0; i < addresses->vip_count; i++) {
        struct held_vip *vip = &addresses->vips[i];
        if (mono_reached(addresses->core->now, vip->conflict)) {
            vip->conflict = MONO_NEVER;
            holder_check_conflict(addresses, vip);
        } else if (mono_reached(addresses->core->now, vip->checked)) {
            finish_check(addresses, vip);
            free_to_claim = true;
        }
    }
    if (free_to_claim)
        addresses_rank(addresses);
}

/* ---- clients ---- */

void holder_publish_clients(struct addresses *addresses, const struct value_clients *clients)
{
    flock_publish_value(addresses->flock, "clients", &value_clients_codec, clients);
}

size_t addresses_clients(const struct addresses *addresses, struct value_client *clients,
                         size_t max)
{
    size_t count = 0;

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        struct value_clients theirs;
        if (!flock_read(addresses->flock, addresses->flock->peers[i].id, "clients",
                        &value_clients_codec, &theirs))
            continue;
        for (size_t k = 0; k < theirs.count && count < max; k++) {
            size_t at = 0;
            while (at < count && memcmp(clients[at].ip, theirs.clients[k].ip, 4) != 0)
                at++;
            if (at == count)
                clients[count++] = theirs.clients[k];
        }
    }
    return count;
}

/* ---- manual moves ---- */

static const struct held_vip *find_desired_vip(const struct addresses *addresses,
                                               const struct addr *address)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].desired && addr_equal(&addresses->vips[i].address, address))
            return &addresses->vips[i];
    return NULL;
}

/* A record that arrived before the commit with @vip has not set its owner, as on a new node. */
static node_id find_holder(const struct addresses *addresses, const struct held_vip *vip)
{
    char key[RECORD_KEY_MAX];

    vip_key(vip, key);
    for (size_t i = 0; node_id_none(vip->owner) && i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        struct value_vip value;

        if (!peer->self && flock_present(peer) &&
            flock_read(addresses->flock, peer->id, key, &value_vip_codec, &value) && value.holding)
            return peer->id;
    }
    return vip->owner;
}

int addresses_may_move(const struct addresses *addresses, mono_t now, const struct addr *address,
                       node_id to, node_id *owner, struct err *err)
{
    const struct held_vip *vip = find_desired_vip(addresses, address);
    const struct peer *peer = flock_find(addresses->flock, to);
    const struct peer *missing;
    struct lease_view view;
    char text[ADDR_TEXT];

    addr_format_ip(address, text);
    *owner = NODE_NONE;
    if (vip == NULL)
        return err_set(err, ERR_NOTFOUND, "there is no virtual IP %s: see agentctl vip", text);
    if (vip->pair.is_pair)
        return err_set(err, ERR_CONFLICT, "%s follows the primary: agentctl data move %s NODE",
                       text, vip->name);
    if (peer == NULL)
        return err_set(err, ERR_NOTFOUND, "there is no such node: see agentctl members");
    if (peer->head.role == VALUE_ROLE_WITNESS)
        return err_set(err, ERR_CONFLICT, "%s is a witness: it cannot hold a virtual IP",
                       peer->head.name);
    if (!peer->self && !flock_present(peer))
        return err_set(err, ERR_CONFLICT, "%s is not responding: see agentctl members",
                       peer->head.name);
    if (peer->facts.draining)
        return err_set(err, ERR_CONFLICT, "%s is drained: run agentctl undrain there first",
                       peer->head.name);
    if (!services_may_hold(addresses, vip, to))
        return err_set(err, ERR_CONFLICT, "%s cannot hold %s: k3s runs no ready pod of %s there",
                       peer->head.name, text, vip->name);
    missing = voting_find_missing(addresses, vip, to);
    if (missing != NULL)
        return err_set(err, ERR_CONFLICT,
                       "a third node joined while %s was absent, so %s cannot hold %s until %s is "
                       "back or revoked: see agentctl status",
                       missing->head.name, peer->head.name, text, missing->head.name);
    if (leases_get(addresses->leases, now, vip->lease, &view) && view.state == LEASE_HELD) {
        *owner = addresses->core->config.self;
        return peer->self ? err_set(err, ERR_CONFLICT, "%s holds %s already", peer->head.name, text)
                          : ERR_NONE;
    }
    *owner = find_holder(addresses, vip);
    if (node_id_equal(*owner, peer->id))
        return err_set(err, ERR_CONFLICT, "%s holds %s already", peer->head.name, text);
    return err_set(err, ERR_CONFLICT, "%s is held by %s", text,
                   node_id_none(*owner) ? "nobody" : flock_name(addresses->flock, *owner));
}

void holder_move(struct addresses *addresses, const struct node_event_move *event)
{
    const struct held_vip *vip = find_desired_vip(addresses, &event->address);
    struct leases_event move = {.type = LEASES_MOVE, .to = event->to};

    if (vip == NULL)
        return; /* the VIP is no longer desired */
    move.lease = vip->lease;
    lease_run(addresses, &move);
}
