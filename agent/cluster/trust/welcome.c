/* Taking newcomers in: the holder of the cluster key answers their requests. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "agent/desired/versions.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "proto/join/join.h"
#include "proto/join/token.h"
#include "proto/record/value_codec.h"

#define WELCOMES_MAX 8 /* requests under way at a time; others are dropped and repeated */

struct welcoming {
    struct trust *trust;
    struct os_udp_datagram datagram;
    struct store_token token;
    bool knocked; /* by approval, not by a token */
    struct join_request request;
    uint32_t serial;
    int rc; /* ERR_AUTH: be silent; ERR_DENIED: refuse with err.text */
    struct err err;
};

static int refuse_revoked(struct err *err)
{
    return err_set(err, ERR_DENIED,
                   "this node's key was revoked. Stop its agentd, rename its state directory "
                   "(it may hold workloads' data), and join again");
}

/* An earlier admission of this key is given again, unless it was revoked. */
static int find_serial(struct store *store, struct welcoming *w)
{
    struct store_peer *peers = NULL;
    struct store_meta meta;
    uint32_t highest = 1;
    uint32_t given = 0;
    size_t count = 0;
    int rc = store_peers(store, &peers, &count, &w->err);

    for (size_t i = 0; rc == ERR_NONE && i < count; i++) {
        const struct store_peer *peer = &peers[i];
        if (peer->serial > highest)
            highest = peer->serial;
        if (memcmp(peer->public_key, w->request.public_key, sizeof peer->public_key) != 0)
            continue;
        w->serial = peer->serial;
        if (peer->revoked)
            rc = refuse_revoked(&w->err);
    }
    free(peers);
    if (rc != ERR_NONE || w->serial != 0)
        return rc;
    if (store_meta_get(store, "admission/serial", &meta, NULL) == ERR_NONE &&
        meta.size == sizeof given)
        memcpy(&given, meta.value, sizeof given);
    if (given > highest)
        highest = given;
    w->serial = highest + 1;
    return store_meta_set(store, "admission/serial", &w->serial, sizeof w->serial, &w->err);
}

static void run_welcome(void *value, struct store *store)
{
    struct welcoming *w = value;
    uint8_t id[TOKEN_ID];
    char text[TOKEN_ID_TEXT_MAX];

    w->rc = ERR_AUTH;
    if (!join_token_id(w->datagram.data, w->datagram.len, id))
        return;
    token_id_format(id, text);
    if ((!w->knocked && store_token_get(store, text, &w->token, &w->err) != ERR_NONE) ||
        w->token.secret_len != TOKEN_SECRET ||
        join_request_open(w->token.secret, w->datagram.data, w->datagram.len, &w->request) !=
            WIRE_OK)
        return;
    w->rc = find_serial(store, w);
    if (w->rc == ERR_NONE && !w->knocked)
        w->rc = store_token_use(store, text, w->request.public_key, os_clock_wall_ms() / 1000, NULL,
                                &w->err);
}

/* A name belongs to one key, and no node has room for more members than FLOCK_NODES_MAX. Asked
 * here, where all who were admitted before are known. */
int trust_check_newcomer(struct trust *trust, const uint8_t public_key[KEYS_PUBLIC],
                         const char *name, struct err *err)
{
    node_id id = keys_node_id(public_key);
    struct status *status = self_status(trust->self);
    bool known = false, taken = false;
    size_t count;
    int age_rc = ERR_NONE;

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "the admitting node is out of memory: try again later");
    count = status->node_count;
    for (size_t i = 0; i < count; i++) {
        if (node_id_equal(status->nodes[i].id, id))
            known = true;
        else if (strcmp(status->nodes[i].name, name) == 0)
            taken = true;
        if (age_rc == ERR_NONE)
            age_rc = versions_check_age(status->nodes[i].name, status->nodes[i].version, err);
    }
    status_free(status);
    if (keyring_revoked(trust->ring, id) != NULL) /* the store may not know it */
        return refuse_revoked(err);
    if (taken)
        return err_set(
            err, ERR_CONFLICT,
            "the name belongs to another node of the cluster. Is this its new card? On %s: "
            "agentctl node replace %s. Else give it another name: node: NAME in its agent.yaml",
            trust->self->name, name);
    if (!known && count >= FLOCK_NODES_MAX)
        return err_set(
            err, ERR_FULL,
            "the cluster has %zu nodes, its limit. Remove an unused one: agentctl node revoke NAME",
            count);
    return known ? ERR_NONE : age_rc;
}

static void welcome(struct welcoming *w, const uint8_t nonce[JOIN_NONCE],
                    uint8_t out[MSG_DATAGRAM_MAX], size_t *len)
{
    struct trust *trust = w->trust;
    struct join_welcome answer = {.seed_addr = trust->self->address};
    size_t epochs;
    struct value_head head = {0};

    *len = 0;
    if (trust_check_newcomer(trust, w->request.public_key, w->request.name, &w->err) != ERR_NONE) {
        join_refusal_seal(w->token.secret, &w->request, w->err.text, nonce, out, len);
        return;
    }
    memcpy(answer.admission.public_key, w->request.public_key, KEYS_PUBLIC);
    snprintf(answer.admission.name, sizeof answer.admission.name, "%s", w->request.name);
    answer.admission.role =
        w->request.role == VALUE_ROLE_WITNESS ? VALUE_ROLE_WITNESS : VALUE_ROLE_AGENT;
    answer.admission.serial = w->serial;
    keys_sign_admission(&trust->cluster, &answer.admission);
    answer.seed = trust->admission;
    memcpy(answer.cluster_key, trust->cluster_key, KEYS_PUBLIC);
    answer.epoch = *keyring_epochs(trust->ring, &epochs);
    value_head_admit(&head, &answer.admission);
    head.addr = w->request.addr.family != 0 ? w->request.addr : w->datagram.from;
    if (node_peer(trust->self->node, keys_node_id(head.public_key)) == NULL)
        journal_report(trust->journal, EFFECT_INFO, "node", "%s is admitted to the cluster",
                       head.name);
    trust_admit(trust, &head);
    if (join_welcome_seal(w->token.secret, &w->request, &trust->self->identity, &answer, nonce, out,
                          len) != ERR_NONE)
        *len = 0;
    keys_wipe(&answer, sizeof answer);
}

static void welcome_done(void *value)
{
    struct welcoming *w = value;
    struct trust *trust = w->trust;
    uint8_t out[MSG_DATAGRAM_MAX];
    uint8_t nonce[JOIN_NONCE];
    size_t len = 0;

    trust->welcoming--;
    keys_random(nonce, sizeof nonce);
    if (w->rc == ERR_AUTH)
        wire_count(trust->wire, WIRE_AUTHENTICATION);
    else if (!trust_may_answer(trust))
        wire_count(trust->wire, WIRE_RATE);
    else if (w->rc == ERR_NONE)
        welcome(w, nonce, out, &len);
    else
        join_refusal_seal(w->token.secret, &w->request, w->err.text, nonce, out, &len);
    if (len > 0)
        wire_send_raw(trust->wire, &w->datagram.from, out, len);
}

void trust_welcome(struct trust *trust, const struct os_udp_datagram *datagram)
{
    struct welcoming w = {.trust = trust, .datagram = *datagram};
    const struct pending_join *knock = NULL;
    uint8_t id[TOKEN_ID];

    if (!trust->coordinator || trust->self->node == NULL || trust->welcoming >= WELCOMES_MAX) {
        wire_count(trust->wire, trust->coordinator ? WIRE_RATE : WIRE_UNKNOWN_SENDER);
        return;
    }
    if (join_token_id(datagram->data, datagram->len, id))
        knock = trust_find_pending(trust, id);
    if (knock != NULL && !knock->approved)
        return; /* it asks again */
    if (knock != NULL) {
        w.knocked = true;
        memcpy(w.token.secret, knock->token.secret, TOKEN_SECRET);
        w.token.secret_len = TOKEN_SECRET;
    }
    if (task_start(trust->persist->store, run_welcome, welcome_done, &w, sizeof w, NULL) ==
        ERR_NONE)
        trust->welcoming++;
    keys_wipe(&w, sizeof w);
}
