/* Handles datagrams outside the channel: from joining nodes, from unknown peers, and from nodes
 * that do not know yet that they were revoked. */
#include "agent/cluster/trust/inside.h"
#include "agent/sys/os_clock.h"
#include "proto/record/value_codec.h"
#include "proto/wire/envelope.h"
#include "proto/wire/notice.h"

#define ANSWERS_PER_SECOND 8
#define INTRODUCE_EVERY 4 /* unanswered HELLOs per introduction */

bool trust_may_answer(struct trust *trust)
{
    mono_t now = os_clock_now();

    if (mono_diff(now, trust->answered_at) >= 1000) {
        trust->answered_at = now;
        trust->answered = 0;
    }
    return trust->answered++ < ANSWERS_PER_SECOND;
}

/* Sends an introduction with some HELLOs, because a peer that does not reply may not know this
 * node. */
static void on_hello_sent(void *context, const struct channel_datagram *hello)
{
    struct trust *trust = context;
    uint8_t datagram[NOTICE_SIZE];
    struct envelope e;

    if (envelope_parse(hello->bytes, hello->len, &e) != WIRE_OK || e.kind != ENVELOPE_HELLO ||
        e.initiator % INTRODUCE_EVERY != 0)
        return;
    notice_introduce(&trust->admission, datagram);
    wire_send_raw(trust->wire, &hello->to, datagram, sizeof datagram);
}

static void answer_revoked(struct trust *trust, node_id id, const struct addr *to)
{
    const struct keys_revocation *revocation = keyring_revoked(trust->ring, id);
    uint8_t datagram[NOTICE_SIZE];

    if (revocation == NULL || !trust_may_answer(trust))
        return;
    notice_revoked(revocation, datagram);
    wire_send_raw(trust->wire, to, datagram, sizeof datagram);
    trust_send_own_notice(trust, revocation, to);
}

static void on_opened(void *context, const struct os_udp_datagram *datagram,
                      enum wire_reason reason, const struct channel_in *in)
{
    struct envelope e;

    trust_handle_result(context, in);
    if (reason == WIRE_UNKNOWN_SENDER &&
        envelope_parse(datagram->data, datagram->len, &e) == WIRE_OK && e.kind == ENVELOPE_HELLO)
        answer_revoked(context, e.sender, &datagram->from);
}

static enum wire_reason handle_introduction(struct trust *trust,
                                            const struct os_udp_datagram *datagram)
{
    struct keys_admission admission;
    struct value_head head = {.addr = datagram->from};
    enum wire_reason reason;
    node_id id;

    if (!trust_may_answer(trust))
        return WIRE_RATE;
    reason = notice_open_introduce(trust->cluster_key, datagram->data, datagram->len, &admission);
    if (reason != WIRE_OK)
        return reason;
    id = keys_node_id(admission.public_key);
    if (keyring_revoked(trust->ring, id) != NULL) {
        answer_revoked(trust, id, &datagram->from);
        return WIRE_UNKNOWN_SENDER;
    }
    value_head_admit(&head, &admission);
    if (node_peer(trust->self->node, id) == NULL)
        trust_admit(trust, &head);
    return WIRE_OK;
}

static enum wire_reason handle_notice(struct trust *trust, const struct os_udp_datagram *datagram)
{
    struct keys_revocation revocation;
    enum wire_reason reason;

    if (!trust_may_answer(trust))
        return WIRE_RATE;
    reason = notice_open_revoked(trust->cluster_key, datagram->data, datagram->len, &revocation);
    if (reason == WIRE_OK)
        trust_handle_revocation(trust, &revocation);
    else if (reason == WIRE_AUTHENTICATION)
        trust_handle_member_notice(trust, datagram);
    return reason;
}

static void on_unknown_peer(void *context, const struct os_udp_datagram *datagram)
{
    struct trust *trust = context;
    bool member = trust->self->node != NULL && !trust->self->revoked;
    enum wire_reason reason;

    switch (envelope_kind(datagram->data, datagram->len)) {
    case ENVELOPE_JOIN_REQUEST:
        trust_welcome(trust, datagram);
        return; /* this handler and the next update the counters themselves */
    case ENVELOPE_JOIN_REPLY:
        trust_handle_join_reply(trust, datagram);
        return;
    case ENVELOPE_KNOCK:
        reason = trust_handle_knock(trust, datagram);
        break;
    case ENVELOPE_KNOCK_REPLY:
        reason = trust_handle_knock_reply(trust, datagram);
        break;
    case ENVELOPE_INTRODUCE:
        if (!member)
            return;
        reason = handle_introduction(trust, datagram);
        break;
    default:
        if (!member)
            return;
        reason = handle_notice(trust, datagram);
    }
    wire_count(trust->wire, reason);
}

struct wire_watcher trust_watcher(struct trust *trust)
{
    return (struct wire_watcher){.unknown_peer = on_unknown_peer,
                                 .opened = on_opened,
                                 .hello_sent = on_hello_sent,
                                 .timer = trust_on_timer,
                                 .context = trust};
}
