/* The transport between agents: datagrams encrypted by the channel, and a TCP link for large
 * transfers and for networks that drop datagrams. It also owns the one timer that drives the
 * channel, the keyring and the node's state machine. Loop thread only. */
#ifndef COVEY_LINK_WIRE_H
#define COVEY_LINK_WIRE_H

#include "agent/cluster/link/backlog.h"
#include "agent/cluster/link/os_udp.h"
#include "agent/cluster/link/uv_link.h"
#include "agent/deploy/git/os_git.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/runtime/uv_worker.h"
#include "proto/keys/keyring.h"
#include "proto/wire/channel.h"

struct log_query; /* agent/supervisor/logs/os_pages.h */

/* Called once. It takes ownership of @data (malloc). */
typedef void wire_done(void *context, int code, uint8_t *data, size_t size, const char *reason);
wire_done wire_ignore_answer;

struct wire_watcher { /* callbacks into agent/cluster/trust */
    /* Receives a datagram that bypasses the channel: join traffic, or one from an unknown peer. */
    void (*unknown_peer)(void *context, const struct os_udp_datagram *datagram);
    /* Receives the channel's result for each datagram. Key messages are handled only here. */
    void (*opened)(void *context, const struct os_udp_datagram *datagram, enum wire_reason reason,
                   const struct channel_in *in);
    void (*hello_sent)(void *context, const struct channel_datagram *hello); /* a HELLO was sent */
    void (*timer)(void *context); /* the keyring's deadline has passed */
    void *context;
};

struct wire {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire_watcher watcher;
    /* Answers a user's query that a peer forwarded. It calls @done now or later. */
    void (*query)(void *context, const char *request, wire_done *done, void *done_context);
    void *query_context;
    node_id asker; /* the querying peer during that call; NODE_NONE: this node */
    /* Returns the data key of a secret sealed to @peer (malloc), or NULL and @err. */
    char *(*reseal)(void *context, node_id peer, const char *secret, struct err *err);
    void *reseal_context;
    /* Returns the certificates of Routes and their keys for @peer (malloc), or NULL and @err. */
    char *(*certificates)(void *context, node_id peer, struct err *err);
    void *certificates_context;
    /* Serves a peer's request for a transfer of files, and answers @ticket. */
    void (*copy)(void *context, node_id peer, const char *request, struct link_request *ticket);
    void *copy_context;
    /* Likewise, for an image. */
    void (*image)(void *context, node_id peer, const char *request, struct link_request *ticket);
    void *image_context;
    struct worker *git; /* reads bundles and logs for peers; borrowed, as is repo */
    const struct git_repo *repo;

    int udp; /* −1 while closed, and always until self->open */
    uv_poll_t poll;
    uv_timer_t timer;
    struct channel *channel;    /* NULL until this node is in a cluster, as are ring and link */
    const struct keyring *ring; /* owned by the watcher */
    struct uv_link *link;
    struct backlog backlog;
    struct deferred backlog_turn;   /* waits while the backlog has messages */
    bool listens;                   /* the TCP link accepts connections */
    char problem[VALUE_REASON_MAX]; /* why peers cannot reach this node, or "" */
    bool arms_later;                /* the running callback calls wire_arm once, at its end */
    mono_t broadcast_at;            /* time of the last wire_broadcast_hello */
    uint64_t sent_bytes;       /* datagrams without lease messages, IP and UDP headers included */
    uint64_t sent_lease_bytes; /* lease messages, headers included */
};

/* Opens the socket and the timer. The borrowed members must be set. */
void wire_open(struct wire *wire);
int wire_listen(struct wire *wire, struct err *err); /* UDP; only tests the port until self->open */
void wire_retry_listen(struct wire *wire); /* call periodically; opens ports that were busy */

/* Open the channel first, and the link once the peers' keys are loaded. wire_leave closes both. */
int wire_open_channel(struct wire *wire, struct err *err);
int wire_open_link(struct wire *wire, struct err *err);
void wire_leave(struct wire *wire);

void wire_close(struct wire *wire); /* the handles close asynchronously */

/* ---- datagrams ---- */

/* Finds the address that a peer last sent from, or else the one in its head record. False:
 * unknown. */
bool wire_find_address(struct wire *wire, node_id id, struct addr *at);
void wire_send(struct wire *wire, const struct effect_send *send);
void wire_send_sealed(struct wire *wire, const struct channel_out *out, bool lease);
void wire_send_raw(struct wire *wire, const struct addr *to, const uint8_t *data,
                   size_t len); /* unencrypted */
void wire_broadcast_hello(struct wire *wire,
                          const struct channel_datagram *hello); /* for an outgoing HELLO */
void wire_count(struct wire *wire, enum wire_reason reason); /* for datagrams outside the channel */
void wire_serve(struct wire *wire); /* reads the waiting datagrams, then runs the due deadlines */
void wire_arm(struct wire *wire);   /* rearms the timer; call after every change */

/* ---- the link ---- */

/* Fetches the Git bundle from commit @have ("" for none) to commit @want. */
void wire_fetch(struct wire *wire, node_id from, const char *have, const char *want,
                wire_done *done, void *context);
/* Fetches a page of logs (agent/supervisor/logs/page.h) from @node, which may be this node. */
void wire_logs(struct wire *wire, node_id node, const struct log_query *query, wire_done *done,
               void *context);
/* Asks the holder of a virtual address to hand it over. */
void wire_move(struct wire *wire, const struct node_event_move *move, wire_done *done,
               void *context);
/* Sends the query "NAME {…}" to the query handler of @node, which may be this node. */
void wire_query(struct wire *wire, node_id node, const char *request, wire_done *done,
                void *context);
/* Asks @node to seal the data key of a secret to this node (see wire.reseal). */
void wire_seal(struct wire *wire, node_id node, const char *secret, wire_done *done, void *context);
/* Fetches the certificates that @node has (see wire.certificates). */
void wire_certificates(struct wire *wire, node_id node, wire_done *done, void *context);
/* Sends @request to @node and keeps the connection, as uv_link_connect does. */
void wire_connect(struct wire *wire, node_id node, const char *request, int *fd, wire_done *done,
                  void *context);
/* Sends a message over the TCP session with @to, or drops it if no session can be opened. */
void wire_stream(struct wire *wire, node_id to, const uint8_t *body, size_t len);

#endif
