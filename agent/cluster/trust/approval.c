/* Nodes that ask to join without a token, by a knock datagram. They wait until a user compares the
 * fingerprints and approves them. welcome.c then handles the join itself. */
#include <stdio.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "agent/sys/os_clock.h"

#define EXPIRE_MS 60000 /* a pending node expires after this long without a request */

struct pending_join *trust_pending_joins(struct trust *trust, size_t *count)
{
    mono_t now = os_clock_now();

    for (size_t i = trust->pending_count; i-- > 0;)
        if (mono_diff(now, trust->pending[i].heard) > EXPIRE_MS)
            trust->pending[i] = trust->pending[--trust->pending_count];
    *count = trust->pending_count;
    return trust->pending;
}

const struct pending_join *trust_find_pending(struct trust *trust, const uint8_t id[TOKEN_ID])
{
    size_t count;
    const struct pending_join *list = trust_pending_joins(trust, &count);

    for (size_t i = 0; i < count; i++)
        if (memcmp(list[i].token.id, id, TOKEN_ID) == 0)
            return &list[i];
    return NULL;
}

static struct pending_join *add_pending(struct trust *trust, const struct knock *knock)
{
    char fingerprint[KEYS_FINGERPRINT];
    size_t count;
    struct pending_join *entry = trust_pending_joins(trust, &count);

    for (size_t i = 0; i < count; i++, entry++)
        if (memcmp(entry->knock.public_key, knock->public_key, KEYS_PUBLIC) == 0)
            return entry;
    if (count == TRUST_PENDING_MAX)
        return NULL;
    trust->pending_count++;
    memset(entry, 0, sizeof *entry);
    /* A node that was admitted but missed the reply needs no second approval. */
    entry->approved = node_peer(trust->self->node, keys_node_id(knock->public_key)) != NULL;
    if (!entry->approved) {
        keys_fingerprint(trust->cluster_key, knock->public_key, fingerprint);
        journal_report(trust->journal, EFFECT_WARNING, "node",
                       "%s wants to join and waits for approval. If it shows the same fingerprint: "
                       "agentctl node approve %s",
                       knock->name, fingerprint);
    }
    return entry;
}

enum wire_reason trust_handle_knock(struct trust *trust, const struct os_udp_datagram *datagram)
{
    struct knock_reply reply = {.holder = trust->admission};
    uint8_t out[KNOCK_REPLY_SIZE];
    struct pending_join *entry;
    struct knock knock;
    enum wire_reason reason;

    if (trust->self->node == NULL || !trust->coordinator || trust->self->revoked)
        return WIRE_UNKNOWN_SENDER; /* this node cannot admit others */
    if (!trust_may_answer(trust))
        return WIRE_RATE;
    reason = knock_open(datagram->data, datagram->len, &knock);
    if (reason != WIRE_OK)
        return reason;
    if (keyring_revoked(trust->ring, keys_node_id(knock.public_key)) != NULL)
        return WIRE_UNKNOWN_SENDER;
    entry = add_pending(trust, &knock);
    if (entry == NULL)
        return WIRE_RATE;
    if (knock.addr.family == 0)
        knock.addr = datagram->from;
    entry->knock = knock;
    entry->heard = os_clock_now();
    if (knock_token(&trust->self->identity, knock.public_key, knock.nonce, trust->cluster_key,
                    &entry->token) != ERR_NONE)
        return WIRE_BODY_VALUE;
    memcpy(reply.nonce, knock.nonce, KNOCK_NONCE);
    memcpy(reply.cluster_key, trust->cluster_key, KEYS_PUBLIC);
    knock_reply_seal(&trust->self->identity, &reply, out);
    wire_send_raw(trust->wire, &datagram->from, out, sizeof out);
    return WIRE_OK;
}

static bool same_fingerprint(const char *typed, const char *fingerprint)
{
    while (*typed != '\0' || *fingerprint != '\0') {
        if (*typed == '-' || *typed == ' ') {
            typed++;
        } else if (*fingerprint == '-') {
            fingerprint++;
        } else {
            char letter = *typed >= 'a' && *typed <= 'z' ? (char)(*typed - 32) : *typed;
            if (letter != *fingerprint)
                return false;
            typed++;
            fingerprint++;
        }
    }
    return true;
}

int trust_approve(struct trust *trust, const char *typed, char name[NODE_NAME_MAX + 1],
                  struct err *err)
{
    struct pending_join *list;
    size_t count;

    if (trust_check_holder(trust, "admit a node", err) != ERR_NONE)
        return err->code;
    list = trust_pending_joins(trust, &count);
    for (size_t i = 0; i < count; i++) {
        struct pending_join *entry = &list[i];
        char fingerprint[KEYS_FINGERPRINT];
        keys_fingerprint(trust->cluster_key, entry->knock.public_key, fingerprint);
        if (!same_fingerprint(typed, fingerprint))
            continue;
        if (trust_check_newcomer(trust, entry->knock.public_key, entry->knock.name, err) !=
            ERR_NONE)
            return err->code;
        entry->approved = true;
        snprintf(name, NODE_NAME_MAX + 1, "%s", entry->knock.name);
        return ERR_NONE;
    }
    return err_set(
        err, ERR_NOTFOUND,
        "no node with the fingerprint %.40s is waiting. See agentctl node list; a different "
        "fingerprint there means a man-in-the-middle attack: do not approve it",
        typed);
}
