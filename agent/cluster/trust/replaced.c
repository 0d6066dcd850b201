/* A card that returns after the cluster key was replaced cannot verify its revocation, and would
 * compete for the virtual IPs. So members also send it one that they have signed themselves. That
 * is only a member's word: the node runs nothing while it hears no member, and stores nothing. */
#include <stdio.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "proto/wire/notice.h"

#define SIGNERS_MAX 16 /* members whose key is tried on one notice, which anybody can send */

bool trust_must_drain(const struct trust *trust)
{
    return trust->persist->known.drain || trust->self->is_updating || trust->self->replaced ||
           keyring_cloned(trust->ring);
}

void trust_update_drain(struct trust *trust)
{
    bool drain = trust_must_drain(trust);

    queue_submit(trust->queue, &(struct node_event){.type = NODE_DRAIN, .drain = drain});
}

void trust_set_replaced(struct trust *trust, const char *signer)
{
    struct problem problem = {0};

    if (trust->self->replaced == (signer != NULL) && !trust->may_be_replaced)
        return;
    trust->may_be_replaced = false;
    trust->self->replaced = signer != NULL;
    if (signer != NULL) {
        problem_describe(&problem, "%.20s says that this card was replaced, so it runs nothing",
                         signer);
        advice_set(&problem.next, "Before you switch it off, save what you need: {}");
        advice_add_command(&problem.next, "sudo agentctl data export NAME --to FILE");
    }
    queue_problem(trust->queue, "replaced", &problem);
    /* A drain leaves the workloads with data, whose copies may have been restored elsewhere. */
    queue_submit(trust->queue,
                 &(struct node_event){.type = NODE_REPLACED, .replaced = signer != NULL});
    trust_update_drain(trust);
}

void trust_send_own_notice(struct trust *trust, const struct keys_revocation *revocation,
                           const struct addr *to)
{
    struct keys_revocation own = *revocation;
    uint8_t datagram[NOTICE_SIZE];

    if (trust_find_first_key(trust) == NULL)
        return;
    keys_sign_revocation(&trust->self->identity, &own);
    notice_revoked(&own, datagram);
    wire_send_raw(trust->wire, to, datagram, sizeof datagram);
}

static bool hears_a_member(const struct status *status)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (!status->nodes[i].self && trust_is_responding(&status->nodes[i]))
            return true;
    return false;
}

/* A card or a backup from before the other card was replaced too knows no present member. It cannot
 * tell their notice from a forged one, so it only tells its owner where to check. */
static void report_unverified(struct trust *trust, const struct os_udp_datagram *datagram)
{
    static const struct problem problem = {
        .what = "an unknown Pi says that this node was replaced, so this card or its backup may "
                "be outdated",
        .next = {"To check, run on the other Pi: {}", {"agentctl node list"}}};

    if (trust->may_be_replaced ||
        !notice_is_about(trust->self->identity.public_key, datagram->data, datagram->len))
        return;
    trust->may_be_replaced = true;
    queue_problem(trust->queue, "replaced", &problem);
}

void trust_handle_member_notice(struct trust *trust, const struct os_udp_datagram *datagram)
{
    struct status *status = trust->self->replaced ? NULL : self_status(trust->self);
    size_t count = status == NULL || hears_a_member(status) ? 0 : status->node_count;
    char signer[NODE_NAME_MAX + 1] = "";

    for (size_t i = 0; i < count && i < SIGNERS_MAX; i++) {
        const struct status_node *node = &status->nodes[i];
        struct keys_revocation said;

        if (notice_open_revoked(node->public_key, datagram->data, datagram->len, &said) ==
                WIRE_OK &&
            memcmp(said.public_key, trust->self->identity.public_key, KEYS_PUBLIC) == 0)
            snprintf(signer, sizeof signer, "%s", node->name);
    }
    status_free(status);
    if (signer[0] != '\0')
        trust_set_replaced(trust, signer);
    else if (count > 1) /* it has members, and hears none */
        report_unverified(trust, datagram);
}
