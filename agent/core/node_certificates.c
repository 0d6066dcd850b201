#include "agent/core/node_certificates.h"

#include <stdlib.h>

#include "agent/core/node_parts.h"

struct certificate_member *node_certificate_members(const struct node *node, size_t *count)
{
    const struct flock *flock = &node->flock;
    struct certificate_member *list = calloc(flock->peer_count + 1, sizeof *list);

    *count = 0;
    for (size_t i = 0; list != NULL && i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        struct certificate_member *member = &list[*count];

        if (peer->head.role == VALUE_ROLE_WITNESS || peer->head.name[0] == '\0')
            continue;
        *member = (struct certificate_member){.id = peer->id,
                                              .name = peer->head.name,
                                              .self = peer->self,
                                              .present = flock_present(peer) && !peer->quarantined,
                                              .holder = peer->keys.holder};
        (void)flock_read(flock, peer->id, NODE_CERTIFICATES_KEY, &value_certificates_codec,
                         &member->record);
        (*count)++;
    }
    return list;
}

uint64_t node_records_digest(const struct node *node)
{
    return hash64_mix(node->flock.root, node->number);
}

bool node_addresses_held(const struct node *node, mono_t now)
{
    struct status *status = NULL;
    bool held = node_status(node, now, node->core.wall, &status) == ERR_NONE;

    for (size_t i = 0; held && i < status->vip_count; i++)
        held = status->vips[i].address.family == 0 || !node_id_none(status->vips[i].owner);
    status_free(status);
    return held;
}

uint64_t node_addresses_digest(const struct node *node)
{
    uint64_t digest = 0;

    for (size_t i = 0; i < node->desired->vip_count; i++) {
        const struct addr *address = node_vip_address(node, &node->desired->vips[i]);

        digest = hash64_mix(digest, address->family != 0 ? hash64(address->ip, 4) : 0);
    }
    return digest;
}
