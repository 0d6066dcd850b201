/* Assigns pool addresses to names, and merges the assignments known to the store and the peers. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define KEY "pool/"
#define ALONE_MS                                                                                   \
    10000 /* after this long without a peer, assume that no other assignments exist                \
           */

static void publish_entry(struct addresses *addresses, const struct pool_entry *entry)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, KEY "%s", entry->name);
    flock_publish_value(addresses->flock, key, &value_pool_codec, &entry->value);
}

void assign_create(struct addresses *addresses)
{
    const struct pool *stored = addresses->core->config.pool;

    for (size_t i = 0; stored != NULL && i < stored->count; i++)
        if (pool_name_valid(stored->entries[i].name))
            (void)pool_merge(&addresses->pool, stored->entries[i].name, &stored->entries[i].value);
    for (size_t i = 0; i < addresses->pool.count; i++) {
        publish_entry(addresses, &addresses->pool.entries[i]);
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

/* Whether this node may assign new addresses. It may have lost its stored pool, so it first waits
 * for the records of a peer. */
static bool may_assign(const struct addresses *addresses)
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

static uint64_t count_pool(const struct pool_requests *requests)
{
    uint32_t difference = addr_ipv4_number(&requests->last) - addr_ipv4_number(&requests->first);

    return requests->first.family == 4 ? (uint64_t)difference + 1 : 0;
}

/* A peer counts as present for a moment after it is cut off. Its record with our commit proves that
 * it knows why a singleton's address changes. */
static bool voters_share_commit(const struct addresses *addresses)
{
    for (int i = 0; addresses->adopted.count == 2 && i < 2; i++) {
        const struct peer *voter = flock_find(addresses->flock, addresses->adopted.voters[i]);

        if (voter != NULL && !voter->self &&
            strcmp(voter->commit.commit, addresses->commits->own.commit) != 0)
            return false;
    }
    return true;
}

static bool has_peer_with_other_commit(const struct addresses *addresses)
{
    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];

        if (!peer->self && peer->head.role != VALUE_ROLE_WITNESS && flock_present(peer) &&
            strcmp(peer->commit.commit, addresses->core->desired->commit) != 0)
            return true;
    }
    return false;
}

static struct addr find_current_address(const struct addresses *addresses, const char *name)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].desired && strcmp(addresses->vips[i].name, name) == 0)
            return addresses->vips[i].address;
    return (struct addr){0};
}

/* Lists the names that need an address: the desired VirtualIPs in order, then as many Services and
 * singletons as fit. The result borrows their names. */
static struct pool_requests list_requests(const struct addresses *addresses,
                                          struct pool_request list[DESIRED_VIPS_MAX])
{
    const struct desired *desired = addresses->core->desired;
    struct pool_requests requests = {.list = list};

    if (desired != NULL) {
        requests.first = desired->pool_first;
        requests.last = desired->pool_last;
        requests.contested = has_peer_with_other_commit(addresses);
    }
    for (size_t i = 0; desired != NULL && i < desired->vip_count; i++)
        list[requests.count++] = (struct pool_request){.name = desired->vips[i].name,
                                                       .address = desired->vips[i].address};
    for (size_t i = 0; i < addresses->services.count && requests.count < DESIRED_VIPS_MAX; i++) {
        const struct service *service = &addresses->services.list[i];
        struct pool_request *request = &list[requests.count++];
        *request = (struct pool_request){.name = service->name};
        memcpy(request->address.ip, service->value.wanted, sizeof service->value.wanted);
        request->if_free = service->value.outside || service->value.wanted[0] != 0;
        request->address.family = request->if_free ? 4 : 0;
    }
    /* A singleton gives its address up before a virtual IP has to wait for one. */
    for (size_t i = 0; i < addresses->tie_breaker_count && requests.count < DESIRED_VIPS_MAX &&
                       requests.count < count_pool(&requests);
         i++)
        list[requests.count++] = (struct pool_request){.name = addresses->tie_breakers[i].name,
                                                       .by_name = true,
                                                       .stays = !tie_breakers_may_move(addresses) ||
                                                                !voters_share_commit(addresses)};
    for (size_t i = 0; i < requests.count; i++)
        list[i].had = find_current_address(addresses, list[i].name);
    return requests;
}

static void report_new_address(struct addresses *addresses, const struct pool_request *request,
                               const struct addr *address)
{
    char text[ADDR_TEXT], old[ADDR_TEXT], subject[RECORD_KEY_MAX];

    if (request->had.family == 0 || addr_equal(&request->had, address))
        return;
    addr_format_ip(&request->had, old);
    addr_format_ip(address, text);
    snprintf(subject, sizeof subject, "vip/%s", text);
    outbox_event(addresses->outbox, EFFECT_WARNING, subject,
                 "%s now has the virtual IP %s instead of %s", request->name, text, old);
}

static void report_pending(struct addresses *addresses, size_t pending)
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

/* Drops and unpublishes unused pool entries beyond POOL_KEPT. */
static void trim_pool(struct addresses *addresses)
{
    struct pool_request list[DESIRED_VIPS_MAX];
    char name[POOL_NAME_MAX], key[RECORD_KEY_MAX];
    struct pool_requests requests;

    if (addresses->pool.count <= POOL_KEPT)
        return;
    requests = list_requests(addresses, list);
    while (pool_trim(&addresses->pool, &requests, name)) {
        snprintf(key, sizeof key, KEY "%s", name);
        flock_unpublish(addresses->flock, key);
        addresses->pool_unsaved = true;
    }
}

/* Whether @address is a member's host address, or a Service's address outside this network. */
static bool is_taken(const void *context, const struct addr *address)
{
    const struct addresses *addresses = context;

    for (size_t i = 0; i < addresses->services.count; i++) {
        const struct value_service *service = &addresses->services.list[i].value;
        if (service->outside && memcmp(service->wanted, address->ip, sizeof service->wanted) == 0)
            return true;
    }
    return host_address_holder(addresses, address) != NULL;
}

static bool assign_addresses(struct addresses *addresses)
{
    size_t vips = addresses->core->desired->vip_count, waiting = 0, pending = 0;
    size_t served = vips + addresses->services.count; /* the singletons follow */
    bool same = addresses->pool_number == addresses->core->desired_number;
    struct pool_request list[DESIRED_VIPS_MAX];
    struct pool_requests requests = list_requests(addresses, list);
    struct addr now[DESIRED_VIPS_MAX];

    memset(now, 0, sizeof now);
    addresses->pool_waits = !may_assign(addresses);
    addresses->pool_dirty =
        pool_assign(&addresses->pool, &requests, addresses->core->wall, !addresses->pool_waits,
                    (struct pool_others){is_taken, addresses}, now);
    for (size_t i = 0; i < requests.count && i < served; i++) {
        struct addr *had =
            i < vips ? &addresses->vip_addresses[i] : &addresses->services.list[i - vips].address;
        same = same && addr_equal(&now[i], had);
        waiting += now[i].family == 0;
        pending += now[i].family == 0 && !list[i].if_free;
        if (now[i].family != 0)
            report_new_address(addresses, &list[i], &now[i]);
        *had = now[i];
    }
    for (size_t i = 0; i < addresses->tie_breaker_count; i++) {
        struct addr *had = &addresses->tie_breakers[i].address;
        struct addr address = served + i < requests.count ? now[served + i] : (struct addr){0};

        same = same && addr_equal(&address, had);
        waiting += address.family == 0;
        if (address.family == 0 && tie_breakers_may_move(addresses) &&
            !voters_share_commit(addresses))
            addresses->pool_dirty = true; /* until the peer has the commit */
        *had = address;
    }
    if (!addresses->pool_waits) {
        report_pending(addresses, pending);
        addresses->pool_pending = pending;
    }
    addresses->pool_waits = addresses->pool_waits && waiting > 0;
    addresses->pool_number = addresses->core->desired_number;
    return !same;
}

void addresses_desired(struct addresses *addresses)
{
    tie_breakers_desired(addresses);
    (void)assign_addresses(addresses);
    addresses_rebuild_vips(addresses);
}

bool addresses_update(struct addresses *addresses)
{
    bool moved = false;

    if (addresses->core->desired != NULL && !addresses->core->left &&
        (addresses->pool_dirty || addresses->pool_waits || addresses->services_changed)) {
        moved = assign_addresses(addresses) || addresses->services_changed;
        if (addresses->services_changed)
            outbox_add(addresses->outbox, EFFECT_SERVICES)->services = &addresses->services;
        addresses->services_changed = false;
        if (moved)
            addresses_rebuild_vips(addresses);
    }
    trim_pool(addresses);
    for (size_t i = 0; i < addresses->pool.count; i++) {
        struct pool_entry *entry = &addresses->pool.entries[i];
        if (!entry->changed)
            continue;
        entry->changed = false;
        publish_entry(addresses, entry);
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
    for (size_t i = 0; i < addresses->tie_breaker_count && count < max; i++)
        if (addresses->tie_breakers[i].address.family != 0)
            list[count++] = addresses->tie_breakers[i].address;
    return count;
}
