#include "agent/data/copy/transfer/os_relay.h"

#include <assert.h>
#include <errno.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/data/copy/transfer/window.h"
#include "agent/sys/os_clock.h"
#include "proto/wire/stream.h"

#define TICK_MS 100
#define KEEPALIVE_S 5
#define PEER_TIMEOUT_MS 120000 /* without an acknowledgement */
#define FAILURE_TIMEOUT_MS 5000
#define TOS_BACKGROUND 0x20 /* DSCP CS1: WiFi sends everything else first */
#define WIRE_MAX (STREAM_FRAME_MAX + STREAM_OVERHEAD)

struct relay {
    int fd;
    struct stream *stream;
    bool broken;      /* nothing can be sent any more */
    bool peer_failed; /* it has sent RELAY_FAILED */
    uint64_t acked;   /* bytes, at the last tick */
    uint32_t window;
    mono_t ticked;
    size_t in_at, in_size, out_at, out_size;
    const uint8_t *frame; /* the newest frame, in the stream's buffer; NULL: it has been used */
    size_t frame_size;
    uint8_t in[WIRE_MAX], out[WIRE_MAX], plain[STREAM_FRAME_MAX];
};

/* ---- the socket ---- */

static void set_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value); /* a local transfer has no TCP */
}

/* The send buffer bounds the bytes in flight. Linux doubles the value for its own overhead. */
static void set_window(int fd, uint32_t bytes)
{
    int value = (int)bytes;

    if (setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &value, sizeof value) != 0)
        set_option(fd, SOL_SOCKET, SO_SNDBUF, value);
}

static void adjust_window(struct relay *r, int64_t elapsed_ms)
{
    struct tcp_info info = {0};
    socklen_t size = sizeof info;

    if (getsockopt(r->fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
        return;
    r->window =
        window_next(r->window, &(struct window_sample){.acked = info.tcpi_bytes_acked - r->acked,
                                                       .elapsed_ms = elapsed_ms,
                                                       .rtt_us = info.tcpi_rtt,
                                                       .min_rtt_us = info.tcpi_min_rtt});
    set_window(r->fd, r->window);
    r->acked = info.tcpi_bytes_acked;
}

static void configure_socket(int fd)
{
    int domain = AF_UNIX;
    socklen_t size = sizeof domain;

    if (getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &size) != 0 || domain == AF_UNIX)
        return;
    set_option(fd, IPPROTO_IP, IP_TOS, TOS_BACKGROUND);
    set_option(fd, IPPROTO_IPV6, IPV6_TCLASS, TOS_BACKGROUND);
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_S);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_S);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, PEER_TIMEOUT_MS);
    set_window(fd, WINDOW_MIN);
}

static bool would_block(ssize_t n)
{
    return n < 0 && (errno == EAGAIN || errno == EINTR);
}

static int connection_lost(struct relay *r, int errnum, struct err *err)
{
    r->broken = true;
    return err_set(err, ERR_UNREACHABLE, "the connection to the other node was lost%s%s",
                   errnum != 0 ? ": " : "", errnum != 0 ? strerror(errnum) : "");
}

static bool wait_for(const struct relay *r, short events, int timeout_ms)
{
    struct pollfd fd = {.fd = r->fd, .events = events};

    return poll(&fd, 1, timeout_ms) != 0;
}

/* Call only when the input buffer is empty. */
static int read_some(struct relay *r, struct err *err)
{
    ssize_t n = recv(r->fd, r->in, sizeof r->in, MSG_DONTWAIT);

    if (would_block(n))
        return ERR_NONE;
    if (n <= 0)
        return connection_lost(r, n < 0 ? errno : 0, err);
    r->in_at = 0;
    r->in_size = (size_t)n;
    return ERR_NONE;
}

static int write_some(struct relay *r, struct err *err)
{
    ssize_t n =
        send(r->fd, r->out + r->out_at, r->out_size - r->out_at, MSG_DONTWAIT | MSG_NOSIGNAL);

    if (would_block(n))
        return ERR_NONE;
    if (n < 0)
        return connection_lost(r, errno, err);
    r->out_at += (size_t)n;
    if (r->out_at == r->out_size)
        r->out_at = r->out_size = 0;
    return ERR_NONE;
}

static int flush(struct relay *r, int timeout_ms, struct err *err)
{
    int rc = ERR_NONE;

    while (rc == ERR_NONE && r->out_size > 0)
        rc = wait_for(r, POLLOUT, timeout_ms) ? write_some(r, err)
                                              : connection_lost(r, ETIMEDOUT, err);
    return rc;
}

/* ---- frames ---- */

/* Seals the @size bytes that are at r->plain + 1. Call only when the output buffer is empty. */
static void queue_frame(struct relay *r, enum relay_type type, size_t size)
{
    r->plain[0] = (uint8_t)type;
    (void)stream_seal(r->stream, r->plain, size + 1, r->out); /* it has a key, and the frame fits */
    r->out_size = size + 1 + STREAM_OVERHEAD;
}

static void queue_text(struct relay *r, enum relay_type type, const char *text)
{
    size_t size = strnlen(text, RELAY_TEXT_MAX - 1);

    memcpy(r->plain + 1, text, size);
    queue_frame(r, type, size);
}

/* Decodes buffered input up to the next event. Sets r->frame if that is a frame. */
static int decode_input(struct relay *r, enum stream_event *event, struct err *err)
{
    size_t used;

    *event = stream_feed(r->stream, r->in + r->in_at, r->in_size - r->in_at, &used, &r->frame,
                         &r->frame_size);
    r->in_at += used;
    if (*event != STREAM_BROKEN && (*event != STREAM_FRAME || r->frame_size > 0))
        return ERR_NONE;
    r->frame = NULL;
    return err_set(err, ERR_AUTH, "the other node's data does not authenticate");
}

static int wait_for_event(struct relay *r, int timeout_ms, struct err *err)
{
    enum stream_event event = STREAM_MORE;
    int rc = ERR_NONE;

    while (rc == ERR_NONE && event == STREAM_MORE) {
        if (r->in_at < r->in_size)
            rc = decode_input(r, &event, err);
        else if (wait_for(r, POLLIN, timeout_ms))
            rc = read_some(r, err);
        else
            rc = connection_lost(r, ETIMEDOUT, err);
    }
    return rc;
}

static int take_message(struct relay *r, struct relay_message *message, struct err *err)
{
    size_t size = r->frame_size - 1;

    assert(r->frame != NULL);
    message->type = r->frame[0];
    if (size >= sizeof message->text)
        return relay_unexpected(message, err);
    memcpy(message->text, r->frame + 1, size);
    message->text[size] = '\0';
    r->frame = NULL;
    if (message->type != RELAY_FAILED)
        return ERR_NONE;
    r->peer_failed = true;
    return copy_read_error(message->text, err);
}

/* ---- opening and closing ---- */

static void derive_identity(const uint8_t key[COPY_KEY], bool first, struct keys_identity *identity)
{
    uint8_t seed[KEYS_DERIVED];

    keys_derive(key, "covey transfer 1", &(uint8_t){first}, 1, seed);
    keys_from_seed(seed, identity);
    keys_wipe(seed, sizeof seed);
}

static int send_hello(struct relay *r, struct err *err)
{
    stream_hello(r->stream, r->out);
    r->out_size = STREAM_HELLO;
    return flush(r, PEER_TIMEOUT_MS, err);
}

static int exchange_hellos(struct relay *r, const uint8_t key[COPY_KEY], bool first,
                           struct err *err)
{
    struct keys_identity peer;
    int rc = first ? send_hello(r, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = wait_for_event(r, PEER_TIMEOUT_MS, err);
    if (rc == ERR_NONE && !first)
        rc = send_hello(r, err);
    derive_identity(key, !first, &peer);
    if (rc == ERR_NONE && stream_key(r->stream, peer.public_key, key) != ERR_NONE)
        rc = err_set(err, ERR_AUTH, "the other node does not have the key of this transfer");
    keys_wipe(&peer, sizeof peer);
    return rc;
}

int relay_open(int fd, const uint8_t key[COPY_KEY], bool first, struct relay **relay,
               struct err *err)
{
    struct relay *r = calloc(1, sizeof *r);
    uint8_t random[STREAM_RANDOM];
    struct keys_identity self;
    int rc;

    *relay = NULL;
    if (r == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    r->fd = fd;
    r->window = WINDOW_MIN;
    configure_socket(fd);
    derive_identity(key, first, &self);
    keys_random(random, sizeof random);
    r->stream = stream_create(&self, first, 1, random);
    keys_wipe(&self, sizeof self);
    rc = r->stream != NULL ? exchange_hellos(r, key, first, err)
                           : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE)
        *relay = r;
    else
        relay_close(r, NULL);
    return rc;
}

/* Closing a socket with unread input resets the connection, which could discard the message. */
static void send_failure(struct relay *r, const struct err *failure)
{
    mono_t end = mono_add(os_clock_now(), FAILURE_TIMEOUT_MS);
    char text[ERR_TEXT_MAX + 16];

    snprintf(text, sizeof text, "%d %s", failure->code, failure->text);
    if (flush(r, FAILURE_TIMEOUT_MS, NULL) != ERR_NONE)
        return;
    queue_text(r, RELAY_FAILED, text);
    (void)flush(r, FAILURE_TIMEOUT_MS, NULL);
    while (!r->broken && !mono_reached(os_clock_now(), end) && wait_for(r, POLLIN, TICK_MS * 10))
        (void)read_some(r, NULL);
}

void relay_close(struct relay *relay, const struct err *failure)
{
    if (relay == NULL)
        return;
    if (failure != NULL && !relay->broken && !relay->peer_failed)
        send_failure(relay, failure);
    stream_destroy(relay->stream);
    free(relay);
}

/* ---- messages ---- */

int relay_send(struct relay *relay, enum relay_type type, const char *text, struct err *err)
{
    queue_text(relay, type, text);
    return flush(relay, -1, err);
}

int relay_receive(struct relay *relay, struct relay_message *message, struct err *err)
{
    int rc = wait_for_event(relay, -1, err);

    return rc == ERR_NONE ? take_message(relay, message, err) : rc;
}

int relay_expect(struct relay *relay, enum relay_type type, struct relay_message *message,
                 struct err *err)
{
    int rc = relay_receive(relay, message, err);

    return rc == ERR_NONE && message->type != type ? relay_unexpected(message, err) : rc;
}

int relay_unexpected(const struct relay_message *message, struct err *err)
{
    return err_set(err, ERR_INVALID, "the other node sent an unexpected message of type %d",
                   (int)message->type);
}

bool relay_peer_failed(const struct relay *relay)
{
    return relay != NULL && relay->peer_failed;
}

/* ---- an rsync session ---- */

struct pump {
    struct relay_session *session;
    size_t delivered; /* bytes of the current frame's data that rsync has taken */
    bool sent_end, got_end;
};

/* Handles the current frame as far as the local rsync accepts it. */
static int deliver_frame(struct relay *r, struct pump *p, struct err *err)
{
    struct relay_message message;
    int rc;

    if (r->frame[0] == RELAY_DATA) {
        size_t left = r->frame_size - 1 - p->delivered;
        ssize_t n =
            send(p->session->to, r->frame + 1 + p->delivered, left, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (would_block(n))
            return ERR_NONE;
        p->delivered += n >= 0 ? (size_t)n : left; /* if rsync has gone, its exit status says why */
        if (p->delivered == r->frame_size - 1) {
            p->delivered = 0;
            r->frame = NULL;
        }
        return ERR_NONE;
    }
    rc = take_message(r, &message, err);
    if (rc != ERR_NONE)
        return rc;
    if (message.type == RELAY_END) {
        p->got_end = true;
        snprintf(p->session->peer_errors, ERR_TEXT_MAX, "%.*s", ERR_TEXT_MAX - 1, message.text);
        (void)shutdown(p->session->to, SHUT_WR);
    } else if (message.type == RELAY_PROGRESS && p->session->progress != NULL) {
        p->session->progress(p->session->context, message.text);
    } else {
        return relay_unexpected(&message, err);
    }
    return ERR_NONE;
}

static int deliver_input(struct relay *r, struct pump *p, struct err *err)
{
    enum stream_event event;
    int rc = r->frame != NULL ? deliver_frame(r, p, err) : ERR_NONE;

    while (rc == ERR_NONE && r->frame == NULL && r->in_at < r->in_size && !p->got_end) {
        rc = decode_input(r, &event, err);
        if (rc == ERR_NONE && r->frame != NULL)
            rc = deliver_frame(r, p, err);
    }
    return rc;
}

static void collect_output(struct relay *r, struct pump *p)
{
    ssize_t n = recv(p->session->from, r->plain + 1, sizeof r->plain - 1, MSG_DONTWAIT);

    if (would_block(n))
        return;
    p->sent_end = n <= 0;
    if (p->sent_end)
        n = pread(p->session->errors, r->plain + 1, ERR_TEXT_MAX - 1, 0);
    queue_frame(r, p->sent_end ? RELAY_END : RELAY_DATA, n > 0 ? (size_t)n : 0);
}

static int run_tick(struct relay *r, const struct pump *p, struct err *err)
{
    mono_t now = os_clock_now();
    char progress[32] = "";
    int rc = ERR_NONE;

    if (mono_diff(now, r->ticked) < TICK_MS)
        return ERR_NONE;
    adjust_window(r, mono_diff(now, r->ticked));
    r->ticked = now;
    if (p->session->tick != NULL)
        rc = p->session->tick(p->session->context, progress, sizeof progress, err);
    if (rc == ERR_NONE && progress[0] != '\0' && r->out_size == 0 && !p->sent_end)
        queue_text(r, RELAY_PROGRESS, progress);
    return rc;
}

static int pump_once(struct relay *r, struct pump *p, struct err *err)
{
    enum { PEER_IN, PEER_OUT, LOCAL_IN, LOCAL_OUT, WATCHED, COUNT };
    bool wants_input = r->frame == NULL && r->in_at == r->in_size && !p->got_end;
    struct pollfd fds[COUNT] = {
        [PEER_IN] = {wants_input ? r->fd : -1, POLLIN, 0},
        [PEER_OUT] = {r->out_size > 0 ? r->fd : -1, POLLOUT, 0},
        [LOCAL_IN] = {r->out_size == 0 && !p->sent_end ? p->session->from : -1, POLLIN, 0},
        [LOCAL_OUT] = {r->frame != NULL ? p->session->to : -1, POLLOUT, 0},
        [WATCHED] = {p->session->watched, POLLIN, 0},
    };
    int rc = ERR_NONE;

    if (poll(fds, COUNT, TICK_MS) < 0 && errno != EINTR)
        return err_errno(err, ERR_IO, errno, "wait for rsync");
    if (fds[WATCHED].revents != 0 && !p->session->readable(p->session->context))
        p->session->watched = -1;
    if (fds[PEER_IN].revents != 0)
        rc = read_some(r, err);
    if (rc == ERR_NONE)
        rc = deliver_input(r, p, err);
    if (rc == ERR_NONE && fds[LOCAL_IN].revents != 0)
        collect_output(r, p);
    if (rc == ERR_NONE && r->out_size > 0)
        rc = write_some(r, err);
    return rc == ERR_NONE ? run_tick(r, p, err) : rc;
}

int relay_run(struct relay *relay, struct relay_session *session, struct err *err)
{
    struct pump pump = {.session = session};
    int rc = deliver_input(relay, &pump, err);

    relay->ticked = os_clock_now();
    while (rc == ERR_NONE && !(pump.sent_end && pump.got_end && relay->out_size == 0))
        rc = pump_once(relay, &pump, err);
    return rc;
}
