/* The address of a pair. Its lease is the pair's tie-breaker, so work/pairs.c decides who asks for
 * it, and it is never rebalanced (docs/design/pair.md). */
#include <string.h>

#include "agent/core/address/addresses.h"

static struct held_vip *find_vip(const struct addresses *addresses, const char *workload)
{
    for (size_t i = 0; i < addresses->vip_count; i++) {
        struct held_vip *vip = &addresses->vips[i];

        if (vip->desired && vip->pair.is_pair && strcmp(vip->name, workload) == 0)
            return vip;
    }
    return NULL;
}

struct addr pair_lease_address(const struct addresses *addresses, const char *workload)
{
    const struct held_vip *vip = find_vip(addresses, workload);

    return vip != NULL ? vip->address : (struct addr){0};
}

bool pair_lease_fails_over(const struct addresses *addresses)
{
    return addresses->adopted.count > 2 || strcmp(register_text(addresses), "kept") == 0;
}

void pair_lease_campaign(struct addresses *addresses, struct held_vip *vip)
{
    if (!vip->pair.is_decided) /* a lease that was resumed goes on meanwhile */
        return;
    if (vip->pair.role == PAIR_ROLE_NONE)
        lease_unwant(addresses, vip->lease);
    else if (mono_is_never(vip->conflict) && mono_is_never(vip->checked))
        lease_run(addresses,
                  &(struct leases_event){.type = LEASES_WANT,
                                         .lease = vip->lease,
                                         .kind = LEASE_VIP,
                                         .mode = vip->pair.is_solo ? LEASE_SOLO : LEASE_STRICT,
                                         .pinned = !addresses->core->left});
}

void pair_lease_want(struct addresses *addresses, const char *workload, uint8_t role)
{
    struct held_vip *vip = find_vip(addresses, workload);
    /* A lease that rests on an untested gateway may have two holders (G3 in docs/design/leases.md).
     * That is harmless only for a sole primary, for which no decision rests on it. */
    bool is_solo = role == PAIR_ROLE_SOLE || addresses->register_used == REGISTER_KEPT;

    if (vip == NULL ||
        (vip->pair.is_decided && vip->pair.role == role && vip->pair.is_solo == is_solo))
        return;
    vip->pair.is_decided = true;
    vip->pair.role = role;
    vip->pair.is_solo = is_solo;
    if (!host_address_blocks(addresses, vip))
        pair_lease_campaign(addresses, vip);
}

uint64_t pair_lease_held(const struct addresses *addresses, const char *workload, mono_t *end)
{
    const struct held_vip *vip = find_vip(addresses, workload);
    struct lease_view view;

    if (vip == NULL || !leases_get(addresses->leases, addresses->core->now, vip->lease, &view) ||
        view.state != LEASE_HELD || (view.solo && addresses->register_used != REGISTER_KEPT))
        return 0;
    *end = view.end;
    return view.epoch;
}
