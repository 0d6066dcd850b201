/* Admits the cluster's members, and signs and verifies their records. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "proto/keys/seal.h"
#include "proto/record/value_codec.h"

/* The stored cluster key may be left over from an unfinished init. This node is the coordinator
 * only if that key is the one that admitted it. */
static void load_cluster(struct trust *trust)
{
    struct err err;
    int rc = keystore_load_cluster(trust->persist->keys, &trust->cluster, &err);

    trust->coordinator = rc == ERR_NONE && memcmp(trust->cluster.public_key, trust->cluster_key,
                                                  sizeof trust->cluster_key) == 0;
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        journal_report(trust->journal, EFFECT_ERROR, "node", "this node cannot admit others: %s",
                       err.text);
}

/* ---- signatures for the node ---- */

static void sign_update(void *context, struct msg_update *update)
{
    struct trust *trust = context;

    keys_sign_update(&trust->self->identity, update);
}

static bool verify_update(void *context, const struct msg_update *update)
{
    struct trust *trust = context;
    const struct value_head *head;

    if (node_id_equal(update->author, trust->self->identity.id))
        return keys_verify_update(trust->self->identity.public_key, update);
    head = node_peer(trust->self->node, update->author);
    return head != NULL && keys_verify_update(head->public_key, update);
}

static void sign_record(void *context, node_id author, struct msg_record *record)
{
    struct trust *trust = context;

    (void)author;
    keys_sign_record(&trust->self->identity, record);
}

/* A head record needs no known author: the cluster key has signed its public key and name. */
static bool verify_head(struct trust *trust, node_id author, const struct msg_record *record)
{
    struct keys_admission admission;
    struct value_head head;

    if (value_head_decode(record->value, record->value_len, &head) != ERR_NONE ||
        !node_id_equal(keys_node_id(head.public_key), author) ||
        keyring_revoked(trust->ring, author) != NULL)
        return false;
    value_head_admission(&head, &admission);
    if (!keys_verify_admission(trust->cluster_key, &admission) ||
        !keys_verify_record(head.public_key, record))
        return false;
    trust->last_author = author;
    memcpy(trust->last_author_key, head.public_key, sizeof trust->last_author_key);
    return true;
}

static bool verify_record(void *context, node_id author, const struct msg_record *record)
{
    struct trust *trust = context;
    const struct value_head *head;

    if (record->key_len == 0)
        return verify_head(trust, author, record);
    if (node_id_equal(author, trust->self->identity.id))
        return keys_verify_record(trust->self->identity.public_key, record);
    /* In a delta, an author's other records follow the head record that was just verified. */
    if (node_id_equal(author, trust->last_author))
        return keys_verify_record(trust->last_author_key, record);
    head = trust->self->node != NULL ? node_peer(trust->self->node, author) : NULL;
    return head != NULL && keys_verify_record(head->public_key, record);
}

static bool can_open_key(void *context, const char *text)
{
    const struct trust *trust = context;
    uint8_t key[SEAL_KEY];
    bool open = seal_open_key(&trust->self->identity, text, key) == ERR_NONE;

    keys_wipe(key, sizeof key);
    return open;
}

struct node_crypto trust_crypto(struct trust *trust)
{
    return (struct node_crypto){.context = trust,
                                .sign_update = sign_update,
                                .verify_update = verify_update,
                                .sign_record = sign_record,
                                .verify_record = verify_record,
                                .opens = can_open_key};
}

/* ---- peers ---- */

static bool add_peer(struct trust *trust, const struct value_head *head)
{
    int rc = keyring_add_peer(trust->ring, keys_node_id(head->public_key));
    struct err err;

    if (rc != ERR_NONE)
        err_set(&err, rc, "%s", rc == ERR_DENIED ? "it was revoked" : err_text(rc));
    else
        rc = channel_add_peer(trust->wire->channel, head->public_key, &err);
    if (rc != ERR_NONE)
        journal_report(trust->journal, EFFECT_ERROR, "node", "cannot communicate with %s: %s",
                       head->name, err.text);
    return rc == ERR_NONE;
}

void trust_admit(struct trust *trust, const struct value_head *head)
{
    node_id id = keys_node_id(head->public_key);

    if (!node_id_equal(id, trust->self->identity.id) && add_peer(trust, head))
        queue_submit(trust->queue,
                     &(struct node_event){.type = NODE_ADMIT, .peer = {.id = id, .head = *head}});
}

static void find_version(const struct known *known, node_id peer, char version[VALUE_VERSION_MAX])
{
    char id[NODE_ID_TEXT];

    node_id_format(peer, id);
    for (size_t i = 0; i < known->version_count; i++)
        if (strcmp(known->versions[i].id, id) == 0)
            memcpy(version, known->versions[i].version, VALUE_VERSION_MAX);
}

/* For a revocation that has a file but is not in the store: it has come with a new cluster key, or
 * the power has failed between the two writes. */
static void finish_revocation(struct trust *trust, node_id id, const struct value_head *head)
{
    persist_peer(trust->persist, &(struct effect_peer){.id = id, .head = head, .revoked = true});
    journal_report(trust->journal, EFFECT_WARNING, "node",
                   "%s was revoked: it is no longer a member", head->name);
}

/* Verifies each stored peer, because it may be damaged or belong to another cluster. */
void trust_admit_known(struct trust *trust)
{
    struct known *known = &trust->persist->known;

    for (size_t i = 0; i < known->peer_count; i++) {
        const struct store_peer *peer = &known->peers[i];
        struct keys_admission admission = {.role = peer->role, .serial = peer->serial};
        struct value_head head = {.addr = peer->addr};
        memcpy(admission.public_key, peer->public_key, sizeof admission.public_key);
        memcpy(admission.name, peer->name, sizeof admission.name);
        memcpy(admission.signature, peer->admission, sizeof admission.signature);
        value_head_admit(&head, &admission);
        find_version(known, peer->id, head.version);
        if (peer->revoked)
            continue;
        if (keyring_revoked(trust->ring, peer->id) != NULL)
            finish_revocation(trust, peer->id, &head);
        else if (keys_verify_admission(trust->cluster_key, &admission))
            trust_admit(trust, &head);
    }
    free(known->peers);
    known->peers = NULL;
    known->peer_count = 0;
}

void trust_save_peer(struct trust *trust, const struct effect_peer *peer)
{
    if (peer->revoked)
        channel_remove_peer(trust->wire->channel, peer->id);
    else
        (void)add_peer(trust, peer->head);
    persist_peer(trust->persist, peer);
}

/* ---- opening ---- */

int trust_open(struct trust *trust, struct err *err)
{
    struct keystore *keys = trust->persist->keys;
    int rc = keystore_load_cluster_key(keys, trust->cluster_key, err);

    if (rc == ERR_NONE)
        rc = keystore_load_admission(keys, &trust->admission, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(trust->self->name, sizeof trust->self->name, "%s", trust->admission.name);
    load_cluster(trust);
    rc = wire_open_channel(trust->wire, err);
    return rc == ERR_NONE ? trust_open_ring(trust, err) : rc;
}

void trust_close(struct trust *trust)
{
    keyring_destroy(trust->ring);
    free(trust->out);
    trust->ring = NULL;
    trust->out = NULL;
    trust->wire->ring = NULL;
}

void trust_free(struct trust *trust)
{
    trust_close(trust);
    keys_wipe(trust, sizeof *trust);
}
