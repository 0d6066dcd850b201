/* Requests between agents over the TCP link. A request is one line of text: "bundle HAVE WANT"
 * (HAVE is "-" for none), "move ADDRESS NODE", "logs …" (see agent/supervisor/logs/os_pages.h),
 * "ask NAME {…}" (answered by daemon/api), "seal SECRET" (answered by trust/reseal.c),
 * "certificates" (see agent/network/certificates/entries.h), "copy …" (see
 * agent/data/copy/request.h), or "image …" (see agent/deploy/builds/peers). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/link/wire.h"
#include "agent/runtime/task.h"
#include "agent/supervisor/logs/os_pages.h"
#include "agent/supervisor/logs/os_pods.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"
#include "proto/wire/codec.h"

#define TCP_OVERHEAD (20 + 52) /* per session message: our frame, IPv4 and TCP headers */

struct read_job { /* a bundle or logs to read on the git thread */
    struct wire *wire;
    wire_done *done;
    void *context;
    char have[COMMIT_TEXT], want[COMMIT_TEXT]; /* the bundle's range */
    struct log_query logs;                     /* used if want is "" */
    char *data;
    size_t size;
    int rc;
    struct err err;
};

static void run_read(void *value, struct store *store)
{
    struct read_job *r = value;
    char folder[4096];

    (void)store;
    snprintf(folder, sizeof folder, "%s/logs", r->wire->self->config->state_dir);
    if (r->want[0] != '\0')
        r->rc = git_bundle_create(r->wire->repo, r->have, r->want, (size_t)LINK_ANSWER_MAX,
                                  &r->data, &r->size, &r->err);
    else
        r->rc = os_pages_make(folder, PODS_FOLDER, &r->logs, os_clock_wall_ms(), &r->data, &r->size,
                              &r->err);
}

static void read_done(void *value)
{
    struct read_job *r = value;

    r->done(r->context, r->rc, (uint8_t *)r->data, r->size, r->err.text);
}

/* Sets the HTTP probes of the workload that @query names, or one of whose instances it names. */
static void find_probes(const struct node *node, struct log_query *query)
{
    const struct desired *desired = node != NULL ? node_desired(node) : NULL;
    const struct desired_workload *w;
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%.*s", (int)strcspn(query->name, "."), query->name);
    w = desired != NULL ? desired_workload(desired, name) : NULL;
    if (w == NULL)
        return;
    for (size_t i = 0; i < LOG_PROBES_MAX; i++) {
        const struct desired_probe *probes[] = {&w->startup, desired_visitor_probe(w),
                                                &w->liveness};

        if (probes[i]->kind == DESIRED_PROBE_HTTP && probes[i]->path != NULL)
            log_probes_add(&query->probes, probes[i]->path, probes[i]->client_errors);
    }
}

static void start_read(struct read_job *r)
{
    struct err err;

    if (r->logs.hides_probes)
        find_probes(r->wire->self->node, &r->logs);
    if (task_start(r->wire->git, run_read, read_done, r, sizeof *r, &err) != ERR_NONE)
        r->done(r->context, err.code, NULL, 0, err.text);
}

/* ---- serving requests ---- */

static void send_reply(void *ticket, int code, uint8_t *data, size_t size, const char *reason)
{
    uv_link_answer(ticket, code, data, size, reason);
}

/* Starts a move if this node may. After a failure, *@owner may name the address's holder. */
static int move_here(struct wire *wire, const struct node_event_move *move, node_id *owner,
                     struct err *err)
{
    int rc = node_may_move(wire->self->node, os_clock_now(), &move->address, move->to, owner, err);

    if (rc == ERR_NONE)
        queue_submit(wire->queue, &(struct node_event){.type = NODE_MOVE, .move = *move});
    return rc;
}

static void serve_move(struct wire *wire, const char *ip, const char *to,
                       struct link_request *ticket)
{
    struct node_event_move move;
    struct err err;
    node_id owner;
    int rc = addr_parse(ip, 0, &move.address, &err);

    if (rc == ERR_NONE && (wire->self->node == NULL || node_id_parse(to, &move.to) != ERR_NONE))
        rc = err_set(&err, ERR_INVALID, "\"%s\" is not a node", to);
    if (rc == ERR_NONE)
        rc = move_here(wire, &move, &owner, &err);
    uv_link_answer(ticket, rc, NULL, 0, rc == ERR_NONE ? "" : err.text);
}

static void serve_seal(struct wire *wire, node_id peer, const char *secret,
                       struct link_request *ticket)
{
    struct err err = {.code = ERR_NONE};
    char *text = wire->reseal(wire->reseal_context, peer, secret, &err);

    uv_link_answer(ticket, err.code, (uint8_t *)text, text != NULL ? strlen(text) : 0, err.text);
}

static void serve_certificates(struct wire *wire, node_id peer, struct link_request *ticket)
{
    struct err err = {.code = ERR_NONE};
    char *text = wire->certificates(wire->certificates_context, peer, &err);

    uv_link_answer(ticket, err.code, (uint8_t *)text, text != NULL ? strlen(text) : 0, err.text);
}

static void serve_request(void *context, node_id peer, const uint8_t *request, size_t len,
                          struct link_request *ticket)
{
    struct read_job r = {.wire = context, .done = send_reply, .context = ticket};
    char line[LINK_REQUEST_MAX + 1];
    char ip[ADDR_TEXT];
    char to[NODE_ID_TEXT];
    struct err err;

    memcpy(line, request, len);
    line[len] = '\0';
    if (sscanf(line, "move %55s %16s", ip, to) == 2) {
        serve_move(context, ip, to, ticket);
    } else if (strncmp(line, "ask ", 4) == 0) {
        r.wire->asker = peer;
        r.wire->query(r.wire->query_context, line + 4, send_reply, ticket);
        r.wire->asker = NODE_NONE;
    } else if (strncmp(line, "seal ", 5) == 0) {
        serve_seal(context, peer, line + 5, ticket);
    } else if (strcmp(line, "certificates") == 0) {
        serve_certificates(context, peer, ticket);
    } else if (strncmp(line, "copy ", 5) == 0) {
        r.wire->copy(r.wire->copy_context, peer, line, ticket);
    } else if (strncmp(line, "image ", 6) == 0) {
        r.wire->image(r.wire->image_context, peer, line, ticket);
    } else if (sscanf(line, "bundle %40s %40s", r.have, r.want) == 2) {
        if (strcmp(r.have, "-") == 0)
            r.have[0] = '\0';
        start_read(&r);
    } else if (log_query_read(line, len, &r.logs, &err) == ERR_NONE) {
        start_read(&r);
    } else {
        uv_link_answer(ticket, ERR_VERSION, NULL, 0, LINK_UNKNOWN_REQUEST);
    }
}

/* Finds the keys for a connection: the peer's public key and the secret of the epoch that it
 * uses. */
static bool find_keys(void *context, node_id peer, uint32_t epoch, uint8_t public_key[KEYS_PUBLIC],
                      uint8_t secret[KEYS_EPOCH_SECRET])
{
    struct wire *wire = context;
    const struct value_head *head =
        wire->self->node != NULL ? node_peer(wire->self->node, peer) : NULL;
    const struct keys_epoch *epochs;
    size_t count;

    epochs = keyring_epochs(wire->ring, &count);
    for (size_t i = 0; head != NULL && i < count; i++)
        if (epochs[i].number == epoch) {
            memcpy(public_key, head->public_key, KEYS_PUBLIC);
            memcpy(secret, epochs[i].secret, KEYS_EPOCH_SECRET);
            return true;
        }
    return false;
}

/* Probes and records fall back to TCP when datagrams are dropped. Lease messages do not: a node
 * that no longer receives datagrams must lose its leases. */
static bool may_use_tcp(uint8_t type)
{
    return (type >= MSG_PING && type <= MSG_GOSSIP) || type == MSG_DIGEST || type == MSG_DELTA;
}

static void handle_message(void *context, node_id from, const uint8_t *body, size_t len)
{
    struct wire *wire = context;
    struct node_event event = {.type = NODE_MESSAGE, .message = {.from = from, .stream = true}};
    struct channel_peer known;
    struct msg msg;
    enum wire_reason reason;

    if (wire->self->node == NULL || wire->self->revoked ||
        node_peer(wire->self->node, from) == NULL ||
        (channel_find_peer(wire->channel, from, &known) == ERR_NONE && known.cloned))
        return;
    reason = codec_decode(body, len, &msg);
    if (reason == WIRE_OK && !may_use_tcp(msg.type))
        reason = WIRE_BODY_TYPE;
    if (reason != WIRE_OK) {
        channel_count(wire->channel, reason);
        return;
    }
    event.message.msg = &msg;
    queue_submit(wire->queue, &event);
}

int wire_open_link(struct wire *wire, struct err *err)
{
    struct uv_link_config config = {.identity = &wire->self->identity,
                                    .epoch = channel_epoch(wire->channel),
                                    .keys = find_keys,
                                    .serve = serve_request,
                                    .message = handle_message,
                                    .context = wire};
    int rc = uv_link_create(wire->self->loop, &config, &wire->link, err);

    wire->listens = false;
    if (rc == ERR_NONE)
        wire_retry_listen(wire);
    return rc;
}

static int listen_for_peers(struct wire *wire, struct err *err)
{
    int fd = -1;
    int rc = os_tcp_listen(&wire->self->config->listen, &fd, err);

    if (rc == ERR_NONE)
        rc = uv_link_listen(wire->link, fd, err);
    wire->listens = rc == ERR_NONE;
    return rc;
}

/* Another program may hold the port, perhaps briefly. The agent keeps running meanwhile. */
void wire_retry_listen(struct wire *wire)
{
    int rc = ERR_NONE;
    struct err err;

    if (wire->udp < 0)
        rc = wire_listen(wire, &err);
    if (rc == ERR_NONE && wire->link != NULL && !wire->listens)
        rc = listen_for_peers(wire, &err);
    wire->problem[0] = '\0';
    if (rc != ERR_NONE)
        shorten_format(wire->problem, sizeof wire->problem,
                       "it is cut off: %s; ss -lnptu shows what uses the port", err.text);
}

/* The TCP link of @peer listens on its gossip address. */
static bool link_address(struct wire *wire, node_id peer, struct addr *at)
{
    const struct value_head *head =
        wire->self->node != NULL ? node_peer(wire->self->node, peer) : NULL;
    struct channel_peer known;

    if (head == NULL)
        return false;
    *at = head->addr;
    if (at->family == 0 && channel_find_peer(wire->channel, peer, &known) == ERR_NONE)
        *at = known.addr;
    return at->family != 0;
}

void wire_stream(struct wire *wire, node_id to, const uint8_t *body, size_t len)
{
    struct addr at = {0};

    if (!link_address(wire, to, &at))
        return;
    wire->sent_bytes += len + TCP_OVERHEAD;
    uv_link_send(wire->link, to, &at, body, len);
}

void wire_connect(struct wire *wire, node_id node, const char *request, int *fd, wire_done *done,
                  void *context)
{
    struct addr at;

    if (link_address(wire, node, &at))
        uv_link_connect(wire->link, node, &at, request, strlen(request), fd, done, context);
    else
        done(context, ERR_UNREACHABLE, NULL, 0, "the address of that node is unknown");
}

static void send_request(struct wire *wire, node_id peer, const char *request, wire_done *done,
                         void *context)
{
    wire_connect(wire, peer, request, NULL, done, context);
}

void wire_fetch(struct wire *wire, node_id from, const char *have, const char *want,
                wire_done *done, void *context)
{
    char request[128];

    snprintf(request, sizeof request, "bundle %s %s", have[0] != '\0' ? have : "-", want);
    send_request(wire, from, request, done, context);
}

void wire_move(struct wire *wire, const struct node_event_move *move, wire_done *done,
               void *context)
{
    char request[ADDR_TEXT + NODE_ID_TEXT + 16];
    node_id owner = NODE_NONE;
    char ip[ADDR_TEXT];
    char id[NODE_ID_TEXT];
    struct err err;
    int rc = move_here(wire, move, &owner, &err);

    if (rc == ERR_NONE || node_id_none(owner) || node_id_equal(owner, wire->self->identity.id) ||
        node_id_equal(owner, move->to)) {
        done(context, rc, NULL, 0, rc == ERR_NONE ? "" : err.text);
        return;
    }
    addr_format_ip(&move->address, ip);
    node_id_format(move->to, id);
    snprintf(request, sizeof request, "move %s %s", ip, id);
    send_request(wire, owner, request, done, context);
}

void wire_logs(struct wire *wire, node_id node, const struct log_query *query, wire_done *done,
               void *context)
{
    char request[LINK_QUERY_MAX];
    struct err err;

    if (node_id_equal(node, wire->self->identity.id))
        start_read(
            &(struct read_job){.wire = wire, .done = done, .context = context, .logs = *query});
    else if (log_query_write(query, request, sizeof request, &err) == ERR_NONE)
        send_request(wire, node, request, done, context);
    else
        done(context, err.code, NULL, 0, err.text);
}

void wire_ignore_answer(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    (void)context;
    (void)code;
    (void)size;
    (void)reason;
    free(data);
}

void wire_query(struct wire *wire, node_id node, const char *request, wire_done *done,
                void *context)
{
    char line[LINK_REQUEST_MAX];

    if (node_id_equal(node, wire->self->identity.id))
        wire->query(wire->query_context, request, done, context);
    else if ((size_t)snprintf(line, sizeof line, "ask %s", request) < sizeof line)
        send_request(wire, node, line, done, context);
    else
        done(context, ERR_LIMIT, NULL, 0, "the request is too long");
}

void wire_seal(struct wire *wire, node_id node, const char *secret, wire_done *done, void *context)
{
    char request[NODE_NAME_MAX + 8];

    snprintf(request, sizeof request, "seal %s", secret);
    send_request(wire, node, request, done, context);
}

void wire_certificates(struct wire *wire, node_id node, wire_done *done, void *context)
{
    send_request(wire, node, "certificates", done, context);
}
