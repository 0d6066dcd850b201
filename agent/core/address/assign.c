/* The addresses of the pool: what the peers and the store know of them, and what is given anew. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define KEY "pool/"
#define ALONE_MS 10000 /* nobody was heard of in this long: nobody knows of other addresses */

static void publish(struct addresses *addresses, const struct pool_entry *entry)
{
    uint8_t bytes[RECORD_VALUE_MAX];
    char key[RECORD_KEY_MAX];
    size_t len;

    snprintf(key, sizeof key, KEY "%s", entry->name);
    if (value_pool_encode(&entry->value, bytes, sizeof bytes, &len) == ERR_NONE)
        flock_publish(addresses->flock, key, bytes, len);
}

void assign_create(struct addresses *addresses)
{
    const struct pool *stored = addresses->core->config.pool;

    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        if (pool_name_valid(stored->entries[i].name))
            (void)pool_merge(&addresses->pool, stored->entries[i].name, &stored->entries[i].value);
    for (size_t i = 0; i < addresses->pool.count; i++) {
        publish(addresses, &addresses->pool.entries[i]);
        addresses->pool.entries[i].changed = false;
    }
    addresses->pool_alone = mono_add(addresses->core->now, ALONE_MS);
}

void assign_seen(struct addresses *addresses, const struct record_view *record)
{
    const char *name = record->key + strlen(KEY);
    struct value_pool value;

    assert(strncmp(record->key, KEY, strlen(KEY)) == 0);
    if (pool_name_valid(name) &&
        value_pool_decode(record->value, record->value_len, &value) == ERR_NONE &&
        pool_merge(&addresses->pool, name, &value) == ERR_NONE)
        addresses->pool_dirty = true;
}

/* May names be given new addresses? Not by a node whose memory was lost before it has heard what
 * the others know. */
static bool is_informed(const struct addresses *addresses)
{
    bool others = false;

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        if (peer->self || peer->head.role == VALUE_ROLE_WITNESS)
            continue;
        others = true;
        if (flock_present(peer) && records_agreed(addresses->flock->records, peer->id))
            return true;
    }
    return !others || mono_reached(addresses->core->now, addresses->pool_alone);
}

struct pool_wishes addresses_wishes(const struct addresses *addresses,
                                    struct pool_wish list[DESIRED_VIPS_MAX])
{
    const struct desired *desired = addresses->core->desired;
    struct pool_wishes wishes = {.list = list};

    if (desired != NULL) {
        wishes.first = desired->pool_first;
        wishes.last = desired->pool_last;
    }
    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++)
        list[wishes.count++] =
            (struct pool_wish){.name = desired->vips[i].name, .address = desired->vips[i].address};
    for (size_t i = 0; i < addresses->services.count && wishes.count < DESIRED_VIPS_MAX; i++) {
        const struct service *service = &addresses->services.list[i];
        struct pool_wish *wish = &list[wishes.count++];
        *wish = (struct pool_wish){.name = service->name};
        memcpy(wish->address.ip, service->value.wanted, sizeof service->value.wanted);
        wish->asks = service->value.outside || service->value.wanted[0] != 0;
        wish->address.family = wish->asks ? 4 : 0;
    }
    return wishes;
}

static void tell(struct addresses *addresses, const char *name, const struct addr *address)
{
    char text[ADDR_TEXT], old[ADDR_TEXT], subject[RECORD_KEY_MAX];

    for (size_t i = 0; i < addresses->vip_count; i++) {
        const struct held_vip *had = &addresses->vips[i];
        if (!had->desired || strcmp(had->name, name) != 0 || addr_equal(&had->address, address))
            continue;
        addr_format_ip(&had->address, old);
        addr_format_ip(address, text);
        snprintf(subject, sizeof subject, "vip/%s", text);
        outbox_event(addresses->outbox, EFFECT_WARNING, subject,
                     "%s has the address %s now, and no more %s", name, text, old);
    }
}

static void tell_pending(struct addresses *addresses, size_t pending)
{
    char first[ADDR_TEXT], last[ADDR_TEXT];

    if (pending <= addresses->pool_pending)
        return;
    if (addresses->core->desired->pool_first.family == 0) {
        outbox_event(
            addresses->outbox, EFFECT_WARNING, "commit",
            "there is no pool for the addresses of Services. Set spec.pool in cluster.yaml");
        return;
    }
    addr_format_ip(&addresses->core->desired->pool_first, first);
    addr_format_ip(&addresses->core->desired->pool_last, last);
    outbox_event(
        addresses->outbox, EFFECT_WARNING, "commit",
        "%zu virtual IP%s for an address: the pool %s-%s has no free one. Enlarge spec.pool "
        "in cluster.yaml",
        pending, pending == 1 ? " waits" : "s wait", first, last);
}

/* What is no longer kept in any case. */
static void trim(struct addresses *addresses)
{
    struct pool_wish list[DESIRED_VIPS_MAX];
    char name[POOL_NAME_MAX], key[RECORD_KEY_MAX];
    struct pool_wishes wishes;

    if (addresses->pool.count <= POOL_KEPT)
        return;
    wishes = addresses_wishes(addresses, list);
    while (pool_trim(&addresses->pool, &wishes, name)) {
        snprintf(key, sizeof key, KEY "%s", name);
        flock_unpublish(addresses->flock, key);
        addresses->pool_unsaved = true;
    }
}

/* By a member's machine; or it is none of this network. */
static bool is_taken(const void *context, const struct addr *address)
{
    const struct addresses *addresses = context;

    for (size_t i = 0; i < addresses->services.count; i++) {
        const struct value_service *service = &addresses->services.list[i].value;
        if (service->outside && memcmp(service->wanted, address->ip, sizeof service->wanted) == 0)
            return true;
    }
    return own_holder(addresses, address) != NULL;
}

static bool assign(struct addresses *addresses)
{
    size_t vips = addresses->core->desired->vip_count, waiting = 0, pending = 0;
    bool same = addresses->pool_number == addresses->core->desired_number;
    struct pool_wish list[DESIRED_VIPS_MAX];
    struct pool_wishes wishes = addresses_wishes(addresses, list);
    struct addr now[DESIRED_VIPS_MAX];

    memset(now, 0, sizeof now);
    addresses->pool_dirty = false;
    addresses->pool_waits = !is_informed(addresses);
    pool_assign(&addresses->pool, &wishes, addresses->core->wall, !addresses->pool_waits,
                (struct pool_others){is_taken, addresses}, now);
    for (size_t i = 0; i < wishes.count; i++) {
        struct addr *had =
            i < vips ? &addresses->vip_addresses[i] : &addresses->services.list[i - vips].address;
        same = same && addr_equal(&now[i], had);
        waiting += now[i].family == 0;
        pending += now[i].family == 0 && !list[i].asks;
        if (now[i].family != 0)
            tell(addresses, list[i].name, &now[i]);
        *had = now[i];
    }
    if (!addresses->pool_waits) {
        tell_pending(addresses, pending);
        addresses->pool_pending = pending;
    }
    addresses->pool_waits = addresses->pool_waits && waiting > 0;
    addresses->pool_number = addresses->core->desired_number;
    return !same;
}

void addresses_desired(struct addresses *addresses)
{
    (void)assign(addresses);
    addresses_wish(addresses);
}

bool addresses_update(struct addresses *addresses)
{
    bool moved = false;

    if (addresses->core->desired != NULL && !addresses->core->left &&
        (addresses->pool_dirty || addresses->pool_waits || addresses->services_moved)) {
        moved = assign(addresses) || addresses->services_moved;
        if (addresses->services_moved)
            outbox_add(addresses->outbox, EFFECT_SERVICES)->services = &addresses->services;
        addresses->services_moved = false;
        if (moved)
            addresses_wish(addresses);
    }
    trim(addresses);
    for (size_t i = 0; i < addresses->pool.count; i++) {
        struct pool_entry *entry = &addresses->pool.entries[i];
        if (!entry->changed)
            continue;
        entry->changed = false;
        publish(addresses, entry);
        addresses->pool_unsaved = true;
    }
    if (addresses->pool_unsaved)
        outbox_add(addresses->outbox, EFFECT_POOL)->pool = &addresses->pool;
    addresses->pool_unsaved = false;
    return moved;
}

const struct addr *addresses_of(const struct addresses *addresses, const struct desired_vip *vip)
{
    const struct desired *desired = addresses->core->desired;

    assert(vip >= desired->vips && vip < desired->vips + desired->vip_count);
    assert(addresses->pool_number == addresses->core->desired_number);
    return &addresses->vip_addresses[vip - desired->vips];
}

size_t addresses_list(const struct addresses *addresses, struct addr *list, size_t max)
{
    const struct desired *desired = addresses->core->desired;
    size_t count = 0;

    for (size_t i = 0; desired != NULL && i < desired->vip_count && count < max; i++)
        if (addresses->vip_addresses[i].family != 0)
            list[count++] = addresses->vip_addresses[i];
    for (size_t i = 0; i < addresses->services.count && count < max; i++)
        if (addresses->services.list[i].address.family != 0)
            list[count++] = addresses->services.list[i].address;
    return count;
}
