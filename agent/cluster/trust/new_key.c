/* Replaces a cluster key that was lost with its card. docs/design/keys.md says why that gives this
 * node no power over another. */
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/os_next_keys.h"
#include "agent/cluster/trust/inside.h"

/* A revocation with this name and no time is that of the cluster's first key, and of no node. */
#define FIRST_KEY_NAME "first-cluster-key"

bool trust_is_first_key(const struct keys_revocation *revocation)
{
    return revocation->time == 0 && strcmp(revocation->name, FIRST_KEY_NAME) == 0;
}

const uint8_t *trust_find_first_key(const struct trust *trust)
{
    for (size_t i = 0; i < keyring_revoked_count(trust->ring); i++)
        if (trust_is_first_key(keyring_revoked_at(trust->ring, i)))
            return keyring_revoked_at(trust->ring, i)->public_key;
    return NULL;
}

/* ---- whether the key is lost ---- */

bool trust_is_responding(const struct status_node *node)
{
    return node->state == STATUS_ALIVE || node->state == STATUS_SUSPECT;
}

const struct status_node *trust_find_holder(const struct status *status)
{
    const struct status_node *holder = NULL;

    for (size_t i = 0; status != NULL && i < status->node_count; i++)
        if (status->nodes[i].keys.holder && (holder == NULL || !trust_is_responding(holder)))
            holder = &status->nodes[i];
    return holder;
}

/* A node that has started since the holder's end does not know who that was. */
static int check_key_is_lost(struct trust *trust, const struct status *status, node_id lost,
                             struct err *err)
{
    const struct status_node *holder = trust_find_holder(status);

    if (trust->self->revoked)
        return err_set(err, ERR_DENIED, TRUST_REVOKED_TEXT);
    if (trust->coordinator)
        return err_set(err, ERR_EXISTS, "this node has the cluster key");
    if (holder != NULL && (trust_is_responding(holder) || !node_id_equal(holder->id, lost)))
        return trust_check_holder(trust, "do that", err);
    for (size_t i = 0; i < status->node_count; i++)
        if (node_id_equal(status->nodes[i].id, lost) &&
            (status->nodes[i].self || trust_is_responding(&status->nodes[i])))
            return err_set(err, ERR_CONFLICT,
                           "%s is running, and this node lacks the cluster key. Name the node "
                           "whose card has failed",
                           status->nodes[i].name);
    return ERR_NONE;
}

int trust_check_new_key(struct trust *trust, node_id lost, bool force, struct err *err)
{
    struct status *status = self_status(trust->self);
    int rc;

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    rc = check_key_is_lost(trust, status, lost, err);
    if (rc == ERR_NONE && status->node_count > 2 && !force)
        rc =
            err_set(err, ERR_CONFLICT,
                    "no responding node has the cluster key. If you have its backup, run sudo "
                    "agentctl restore FILE here. Otherwise add --force to create a new key. Each "
                    "other node is then cut off from this one, and virtual IPs may stop, until you "
                    "run agentctl join --new-key TOKEN there");
    status_free(status);
    return rc;
}

/* ---- writing the next keys ---- */

/* Also the lost node, because its revocation may come later. */
static int sign_peers(const struct trust *trust, const struct keys_identity *cluster,
                      struct kept *next, struct err *err)
{
    struct kept_peer *peers = NULL;
    size_t count = 0;
    int rc = kept_load_peers(trust->persist->kept, &peers, &count, err);

    for (size_t i = 0; rc == ERR_NONE && i < count; i++) {
        if (!keys_verify_admission(trust->cluster_key, &peers[i].admission))
            continue;
        keys_sign_admission(cluster, &peers[i].admission);
        rc = kept_save_peer(next, &peers[i], err);
    }
    free(peers);
    return rc;
}

static int sign_revocations(const struct trust *trust, const struct keys_identity *cluster,
                            struct kept *next, struct err *err)
{
    struct keys_revocation *list = NULL, first = {.name = FIRST_KEY_NAME};
    size_t count = 0;
    int rc = kept_load_revocations(trust->persist->kept, &list, &count, err);

    memcpy(first.public_key, trust->cluster_key, KEYS_PUBLIC);
    for (size_t i = 0; rc == ERR_NONE && i < count; i++) {
        if (!keys_verify_revocation(trust->cluster_key, &list[i]))
            continue;
        if (trust_is_first_key(&list[i]))
            first = list[i];
        keys_sign_revocation(cluster, &list[i]);
        rc = kept_save_revocation(next, &list[i], err);
    }
    free(list);
    keys_sign_revocation(cluster, &first);
    return rc == ERR_NONE ? kept_save_revocation(next, &first, err) : rc;
}

int trust_write_new_key(const struct trust *trust, uint32_t epoch_number,
                        struct keys_revocation *lost, struct err *err)
{
    /* It names no revocations, so the keyring replaces it at its first step. */
    struct keys_epoch epoch = {.number = epoch_number};
    struct keys_admission admission = trust->admission;
    struct keys_identity cluster;
    struct next_keys next;
    int rc = next_keys_open(trust->self->config->state_dir, &next, err);

    keys_generate(&cluster);
    keys_random(epoch.secret, sizeof epoch.secret);
    keys_sign_epoch(&cluster, &epoch);
    keys_sign_admission(&cluster, &admission);
    if (rc == ERR_NONE)
        rc = sign_peers(trust, &cluster, next.kept, err);
    if (rc == ERR_NONE)
        rc = sign_revocations(trust, &cluster, next.kept, err);
    if (rc == ERR_NONE && lost != NULL) {
        keys_sign_revocation(&cluster, lost);
        rc = kept_save_revocation(next.kept, lost, err);
    }
    if (rc == ERR_NONE)
        rc = keystore_save_cluster(next.keys, &cluster, err);
    if (rc == ERR_NONE)
        rc = trust_save_membership(next.keys, &epoch, &admission, cluster.public_key, err);
    next_keys_close(&next);
    keys_wipe(&cluster, sizeof cluster);
    keys_wipe(&epoch, sizeof epoch);
    return rc;
}

int trust_accept_new_key(const struct trust *trust, const struct join_welcome *welcome,
                         const struct addr *from, struct err *err)
{
    const struct kept_peer holder = {.admission = welcome->seed, .addr = *from};
    const struct value_head *known =
        node_peer(trust->self->node, keys_node_id(welcome->seed.public_key));
    struct next_keys next;
    int rc;

    if (known == NULL || memcmp(known->public_key, welcome->seed.public_key, KEYS_PUBLIC) != 0)
        return err_set(err, ERR_DENIED,
                       "the token is from %s of another cluster, so nothing was changed here. Run "
                       "agentctl node revoke %s there",
                       welcome->seed.name, trust->self->name);
    rc = next_keys_open(trust->self->config->state_dir, &next, err);
    if (rc == ERR_NONE)
        rc = kept_save_peer(next.kept, &holder, err);
    if (rc == ERR_NONE)
        rc = trust_save_membership(next.keys, &welcome->epoch, &welcome->admission,
                                   welcome->cluster_key, err);
    next_keys_close(&next);
    return rc;
}
