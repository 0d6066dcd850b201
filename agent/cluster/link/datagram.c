/* Sends and receives datagrams, and runs the timer of the node's state machine. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/cluster/link/wire.h"
#include "agent/sys/os_clock.h"
#include "proto/wire/codec.h"

#define UDP_OVERHEAD 28   /* IPv4 and UDP headers: counted as sent */
#define DATAGRAMS_MAX 128 /* read per wakeup, so that other work does not starve */
#define RECORDS_MS 3      /* for peers' records per wakeup; the rest waits in the backlog */
#define ROUNDS_MAX 8      /* steps of the channel per wakeup */

static bool is_lease(uint8_t type)
{
    return type == MSG_LEASE_REQUEST || type == MSG_LEASE_REPLY || type == MSG_LEASE_RELEASE ||
           type == MSG_LEASE_TRANSFER;
}

void wire_send_raw(struct wire *wire, const struct addr *to, const uint8_t *data, size_t len)
{
    /* A failed send is treated like packet loss. */
    if (wire->udp >= 0 && os_udp_send(wire->udp, to, data, len) == ERR_NONE)
        wire->sent_bytes += len + UDP_OVERHEAD;
}

void wire_send_sealed(struct wire *wire, const struct channel_out *out, bool lease)
{
    for (size_t i = 0; i < out->count; i++) {
        const struct channel_datagram *d = &out->datagrams[i];
        bool hello = envelope_kind(d->bytes, d->len) == ENVELOPE_HELLO;
        if (hello)
            wire_broadcast_hello(wire, d);
        if (os_udp_send(wire->udp, &d->to, d->bytes, d->len) != ERR_NONE)
            continue;
        *(lease ? &wire->sent_lease_bytes : &wire->sent_bytes) += d->len + UDP_OVERHEAD;
        if (hello)
            wire->watcher.hello_sent(wire->watcher.context, d);
    }
}

void wire_count(struct wire *wire, enum wire_reason reason)
{
    if (wire->channel != NULL)
        channel_count(wire->channel, reason);
}

bool wire_find_address(struct wire *wire, node_id id, struct addr *at)
{
    const struct value_head *head = node_peer(wire->self->node, id);
    struct channel_peer peer;

    memset(at, 0, sizeof *at);
    if (channel_find_peer(wire->channel, id, &peer) == ERR_NONE)
        *at = peer.addr;
    if (at->family == 0 && head != NULL)
        *at = head->addr;
    return at->family != 0;
}

/* Sends a HELLO also to the address in the signed record of @to. A replay of a lost datagram can
 * give two nodes a wrong address for each other. While they hear other members, it may be that
 * neither broadcasts. */
static void repeat_hello(struct wire *wire, node_id to, const struct channel_out *out)
{
    for (size_t i = 0; i < out->count; i++) {
        const struct channel_datagram *d = &out->datagrams[i];
        bool is_hello = envelope_kind(d->bytes, d->len) == ENVELOPE_HELLO;
        const struct value_head *head = is_hello ? node_peer(wire->self->node, to) : NULL;

        if (head != NULL && head->addr.family != 0 && !addr_equal(&head->addr, &d->to))
            wire_send_raw(wire, &head->addr, d->bytes, d->len);
    }
}

void wire_send(struct wire *wire, const struct effect_send *send)
{
    struct addr to = send->addr;
    uint8_t body[CODEC_BODY_MAX];
    struct channel_out out;
    size_t len;

    if (to.family == 0)
        (void)wire_find_address(wire, send->to, &to);
    if (to.family == 0 && !send->stream)
        return; /* the peer's address is not known yet */
    if (codec_encode(&send->msg, body, &len) != ERR_NONE) {
        journal_report(wire->journal, EFFECT_ERROR, "wire",
                       "a message of type %u could not be encoded", (unsigned)send->msg.type);
        return;
    }
    if (send->stream) {
        wire_stream(wire, send->to, body, len);
        return;
    }
    out.count = 0;
    channel_seal(wire->channel, os_clock_now(), send->to, &to, body, len, &out);
    wire_send_sealed(wire, &out, is_lease(send->msg.type));
    repeat_hello(wire, send->to, &out);
}

/* A message about records goes to the backlog if it @must_wait. */
static void submit_message(struct wire *wire, const struct channel_in *in, bool must_wait)
{
    struct node_event event = {
        .type = NODE_HEARD,
        .message = {.from = in->from, .addr = in->addr, .restarted = in->restarted}};
    struct msg msg;

    if (in->body != NULL && !in->keys) {
        enum wire_reason reason = codec_decode(in->body, in->len, &msg);

        if (reason != WIRE_OK) {
            channel_count(wire->channel, reason);
            return;
        }
        if (must_wait && (msg.type == MSG_DELTA || msg.type == MSG_DIGEST)) {
            (void)backlog_add(&wire->backlog, in); /* else it counts as lost */
            return;
        }
        event.type = NODE_MESSAGE;
        event.message.msg = &msg;
    }
    queue_submit(wire->queue, &event);
}

static void on_backlog_turn(void *context)
{
    struct wire *wire = context;
    mono_t end = mono_add(os_clock_now(), RECORDS_MS);
    struct backlog_entry *entry;

    while ((entry = backlog_take(&wire->backlog)) != NULL) {
        struct channel_peer peer;
        bool is_member = channel_find_peer(wire->channel, entry->in.from, &peer) == ERR_NONE;

        if (is_member && !wire->self->revoked)
            submit_message(wire, &entry->in, false);
        free(entry);
        if (mono_reached(os_clock_now(), end))
            break;
    }
    if (wire->backlog.count > 0)
        queue_defer(wire->queue, &wire->backlog_turn, on_backlog_turn, wire);
}

static void handle_datagram(struct wire *wire, const struct os_udp_datagram *datagram, mono_t end)
{
    mono_t now = os_clock_now();
    bool is_behind = wire->backlog.count > 0 || mono_reached(now, end);
    struct channel_out out;
    struct channel_in in = {0};
    enum wire_reason reason;

    out.count = 0;
    reason =
        channel_open(wire->channel, now, &datagram->from, datagram->data, datagram->len, &in, &out);
    wire_send_sealed(wire, &out, false);
    wire->watcher.opened(wire->watcher.context, datagram, reason, &in);
    if (reason != WIRE_OK || node_id_none(in.from) || wire->self->revoked)
        return;
    /* Only this message tells of the peer's restart, which the leases must know first. */
    submit_message(wire, &in, is_behind && !in.restarted);
    if (wire->backlog.count > 0)
        queue_defer(wire->queue, &wire->backlog_turn, on_backlog_turn, wire);
}

static void receive_datagrams(struct wire *wire)
{
    mono_t end = mono_add(os_clock_now(), RECORDS_MS);
    struct os_udp_datagram datagram;

    for (int i = 0; i < DATAGRAMS_MAX && os_udp_receive(wire->udp, &datagram); i++) {
        switch (envelope_kind(datagram.data, datagram.len)) {
        case ENVELOPE_JOIN_REQUEST:
        case ENVELOPE_JOIN_REPLY:
        case ENVELOPE_KNOCK:
        case ENVELOPE_KNOCK_REPLY:
        case ENVELOPE_INTRODUCE:
        case ENVELOPE_NOTICE:
            wire->watcher.unknown_peer(wire->watcher.context, &datagram);
            break;
        default:
            if (wire->self->node != NULL && !wire->self->revoked)
                handle_datagram(wire, &datagram, end);
        }
    }
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct wire *wire = poll->data;

    (void)events;
    if (status != 0)
        return;
    wire->arms_later = true;
    receive_datagrams(wire);
    wire->arms_later = false;
    if (wire->self->node != NULL)
        wire_arm(wire);
}

static void run_deadlines(struct wire *wire)
{
    struct node_event event = {.type = NODE_TIMER};
    struct channel_out out;
    mono_t now = os_clock_now();

    for (int i = 0; i < ROUNDS_MAX && mono_reached(now, channel_deadline(wire->channel)); i++) {
        channel_step(wire->channel, now, &out);
        wire_send_sealed(wire, &out, false);
    }
    if (mono_reached(now, keyring_deadline(wire->ring)))
        wire->watcher.timer(wire->watcher.context);
    if (mono_reached(os_clock_now(), node_deadline(wire->self->node)))
        queue_submit(wire->queue, &event);
}

void wire_serve(struct wire *wire)
{
    wire->arms_later = true;
    /* Read waiting replies before evaluating timeouts. libuv runs timers first, even after the
     * whole process was paused. */
    receive_datagrams(wire);
    if (wire->self->node != NULL)
        run_deadlines(wire);
    wire->arms_later = false;
    if (wire->self->node != NULL)
        wire_arm(wire);
}

static void on_timer(uv_timer_t *timer)
{
    wire_serve(timer->data);
}

void wire_arm(struct wire *wire)
{
    mono_t next;
    int64_t wait;

    if (wire->arms_later)
        return;
    next = mono_min(node_deadline(wire->self->node), channel_deadline(wire->channel));
    next = mono_min(next, keyring_deadline(wire->ring));
    wait = mono_diff(next, os_clock_now());
    if (wait < 1) /* libuv would run a timer of 0 again before it polls any socket */
        wait = 1;
    if (wait > INT32_MAX)
        wait = INT32_MAX;
    uv_update_time(wire->self->loop);
    uv_timer_start(&wire->timer, on_timer, (uint64_t)wait, 0);
}

int wire_listen(struct wire *wire, struct err *err)
{
    int rc = os_udp_open(&wire->self->config->listen, &wire->udp, err);

    if (rc != ERR_NONE)
        return rc;
    if (!wire->self->open) {
        close(wire->udp);
        wire->udp = -1;
        return ERR_NONE;
    }
    wire->poll.data = wire;
    rc = uv_poll_init(wire->self->loop, &wire->poll, wire->udp);
    if (rc != 0) {
        close(wire->udp);
        wire->udp = -1;
        return err_set(err, ERR_IO, "watch the socket of gossip: %s", uv_strerror(rc));
    }
    rc = uv_poll_start(&wire->poll, UV_READABLE, on_readable);
    return rc == 0 ? ERR_NONE
                   : err_set(err, ERR_IO, "watch the socket of gossip: %s", uv_strerror(rc));
}

void wire_open(struct wire *wire)
{
    uv_timer_init(wire->self->loop, &wire->timer);
    wire->timer.data = wire;
    wire_retry_listen(wire);
}

static void udp_closed(uv_handle_t *handle)
{
    struct wire *wire = handle->data;

    close(wire->udp);
    wire->udp = -1;
}

int wire_open_channel(struct wire *wire, struct err *err)
{
    struct channel_config config = {.identity = &wire->self->identity};

    do
        keys_random(&config.boot, sizeof config.boot);
    while (config.boot == 0);
    if (channel_create(&config, &wire->channel, err) != ERR_NONE)
        return err_wrap(err, "prepare the encrypted channel");
    wire->broadcast_at = os_clock_now();
    return ERR_NONE;
}

void wire_leave(struct wire *wire)
{
    uv_link_close(wire->link, self_closed, NULL);
    wire->link = NULL;
    backlog_clear(&wire->backlog);
    channel_destroy(wire->channel);
    wire->channel = NULL;
}

void wire_close(struct wire *wire)
{
    uv_link_close(wire->link, self_closed, NULL);
    wire->link = NULL;
    backlog_clear(&wire->backlog);
    if (uv_handle_get_type((uv_handle_t *)&wire->timer) == UV_TIMER)
        uv_close((uv_handle_t *)&wire->timer, NULL);
    if (wire->udp >= 0)
        uv_close((uv_handle_t *)&wire->poll, udp_closed);
}
