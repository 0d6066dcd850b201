/* The router as tie-breaker for singletons (defaults.singletonFailover). Rule 18 of
 * docs/design/leases.md needs an address for each lease, so a singleton gets one of the pool. It is
 * checked for conflicts like a virtual IP, but no node ever answers for it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define PREFIX "covey-singleton/" /* of its name in the pool */

uint64_t singleton_lease(const char *workload)
{
    char name[INSTANCE_MAX + 16];

    snprintf(name, sizeof name, "singleton/%s", workload);
    return hash64_string(name);
}

void tie_breakers_desired(struct addresses *addresses)
{
    const struct desired *desired = addresses->core->desired;
    size_t count = 0;

    for (size_t i = 0; desired->singleton_failover && i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];
        struct tie_breaker *grown;

        if (!w->singleton || w->cron || w->replicas == 0 || count == DESIRED_VIPS_MAX)
            continue;
        grown = realloc(addresses->tie_breakers, (count + 1) * sizeof *grown);
        if (grown == NULL) {
            addresses->outbox->no_memory = true;
            break;
        }
        addresses->tie_breakers = grown;
        grown += count++;
        *grown = (struct tie_breaker){.lease = singleton_lease(w->name)};
        snprintf(grown->name, sizeof grown->name, PREFIX "%.63s", w->name);
    }
    addresses->tie_breaker_count = count;
}

bool tie_breakers_may_move(const struct addresses *addresses)
{
    for (int i = 0; addresses->adopted.count == 2 && i < 2; i++) {
        const struct peer *voter = flock_find(addresses->flock, addresses->adopted.voters[i]);

        if (voter != NULL && !flock_present(voter))
            return false;
    }
    return true;
}

/* Two nodes that use different addresses for one lease would both win. */
static bool is_disputed(const struct addresses *addresses, const struct held_vip *vip)
{
    char key[RECORD_KEY_MAX];

    snprintf(key, sizeof key, "pool/%.100s", vip->name);
    for (int i = 0; i < addresses->adopted.count && i < 2; i++) {
        struct value_pool value;

        if (flock_read(addresses->flock, addresses->adopted.voters[i], key, &value_pool_codec,
                       &value) &&
            memcmp(value.ip, vip->address.ip, sizeof value.ip) != 0)
            return true;
    }
    return false;
}

static const struct held_vip *find_address(const struct addresses *addresses, uint64_t lease)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].desired && addresses->vips[i].singleton == lease)
            return &addresses->vips[i];
    return NULL;
}

static bool is_in_use(const struct held_vip *vip)
{
    return vip->value.foreign || !mono_is_never(vip->conflict) || !node_id_none(vip->own);
}

const struct held_vip *tie_breaker_of(const struct addresses *addresses, uint64_t lease)
{
    const struct held_vip *vip = find_address(addresses, lease);

    return vip != NULL && !is_in_use(vip) && mono_is_never(vip->checked) &&
                   !is_disputed(addresses, vip)
               ? vip
               : NULL;
}

/* Two voters never rely on an untested router, which could allow two holders (G3). With three, the
 * mode matters only in the joint stage, where it makes a node respect the leases of the two. */
enum lease_mode tie_breaker_mode(const struct addresses *addresses, uint64_t lease)
{
    return addresses->core->desired->singleton_failover && lease != applier_lease() &&
                   (addresses->adopted.count > 2 || addresses->register_used == REGISTER_KEPT)
               ? LEASE_SOLO
               : LEASE_STRICT;
}

bool tie_breaker_is_asked(const struct addresses *addresses, uint64_t lease, bool *defended)
{
    struct lease_view view;
    bool asked = !tie_breakers_may_move(addresses) && tie_breaker_of(addresses, lease) != NULL &&
                 leases_get(addresses->leases, addresses->core->now, lease, &view) && view.wanted &&
                 view.mode == LEASE_SOLO && view.state != LEASE_HELD;

    *defended = asked && view.defended;
    return asked;
}

bool tie_breaker_is_unconfirmed(const struct addresses *addresses, uint64_t lease)
{
    struct lease_view view;

    return leases_get(addresses->leases, addresses->core->now, lease, &view) && view.unconfirmed;
}

const char *tie_breaker_find_problem(const struct addresses *addresses, uint64_t lease)
{
    const struct held_vip *vip = find_address(addresses, lease);
    const char *result = register_text(addresses);

    if (strcmp(result, "none") == 0)
        return "no router responds";
    if (strcmp(result, "lost") == 0)
        return "the router cannot act as tie-breaker";
    if (vip == NULL && !tie_breakers_may_move(addresses))
        return "it gets the tie-breaker's address from the pool only while both Pis run";
    if (vip == NULL && !addresses->pool_waits)
        return "it has no address from spec.pool in cluster.yaml, which the tie-breaker needs";
    if (vip != NULL && is_in_use(vip))
        return "another host uses its address from the pool; see agentctl events";
    return NULL;
}
