/* Drives the keyring. Its events are messages, the timer, and rotations and revocations by users.
 * Its effects are messages, the channel's epochs and writes to the disk. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/trust/inside.h"
#include "agent/sys/os_clock.h"

/* between rotations by users: the channel keeps only a few epochs */
#define ROTATE_MIN_MS 2000

static void step_keyring(struct trust *trust, const struct keyring_event *event, struct err *err);

/* ---- loading ---- */

static int load_revocations(struct trust *trust, struct err *err)
{
    struct keys_revocation *list = NULL;
    size_t count = 0;
    int rc = kept_load_revocations(trust->persist->kept, &list, &count, err);

    /* A stored revocation may belong to another cluster, and is then ignored. */
    for (size_t i = 0; rc == ERR_NONE && i < count; i++)
        (void)keyring_load_revocation(trust->ring, &list[i]);
    free(list);
    return rc;
}

static int load_epochs(struct trust *trust, struct err *err)
{
    struct keystore_epochs stored;
    int rc = keystore_load_epochs(trust->persist->keys, &stored, err);

    for (size_t i = 0; rc == ERR_NONE && i < stored.count; i++)
        if (keyring_load_epoch(trust->ring, &stored.epochs[i]) != ERR_NONE)
            rc = err_set(err, ERR_AUTH,
                         "the keys in epoch.keys do not match cluster.pub. Restore both from one "
                         "backup, or join again");
    keys_wipe(&stored, sizeof stored);
    return rc;
}

static void use_epochs(struct trust *trust)
{
    size_t count;
    const struct keys_epoch *epochs = keyring_epochs(trust->ring, &count);

    (void)channel_set_epochs(trust->wire->channel, epochs,
                             count); /* accepts any list of the keyring */
    if (trust->wire->link != NULL)
        uv_link_set_epoch(trust->wire->link, channel_epoch(trust->wire->channel));
}

int trust_open_ring(struct trust *trust, struct err *err)
{
    struct keyring_config config = {.self = trust->self->identity.id,
                                    .cluster = trust->coordinator ? &trust->cluster : NULL};
    int rc;

    assert(trust->ring == NULL && trust->out == NULL);
    memcpy(config.cluster_key, trust->cluster_key, KEYS_PUBLIC);
    keys_random(&config.seed, sizeof config.seed);
    trust->out = calloc(1, sizeof *trust->out);
    if (trust->out == NULL || keyring_create(&config, os_clock_now(), &trust->ring) != ERR_NONE)
        return err_set(err, ERR_NOMEM, "prepare the keys: %s", err_text(ERR_NOMEM));
    trust->wire->ring = trust->ring;
    rc = load_revocations(trust, err);
    if (rc == ERR_NONE)
        rc = load_epochs(trust, err);
    if (rc != ERR_NONE)
        return rc;
    use_epochs(trust);
    if (keyring_revoked(trust->ring, trust->self->identity.id) == NULL)
        return ERR_NONE;
    trust->self->revoked = true;
    return err_set(err, ERR_DENIED, TRUST_REVOKED_TEXT);
}

void trust_announce_epoch(struct trust *trust)
{
    queue_submit(trust->queue,
                 &(struct node_event){.type = NODE_KEYS,
                                      .keys.epoch = channel_epoch(trust->wire->channel),
                                      .keys.holder = keyring_is_holder(trust->ring)});
}

/* ---- effects ---- */

static void send_message(struct trust *trust, node_id to, const struct keymsg *msg)
{
    uint8_t body[KEYMSG_BODY_MAX];
    struct channel_out out;
    struct addr at;
    size_t len;

    if (!wire_find_address(trust->wire, to, &at) || keymsg_encode(msg, body, &len) != ERR_NONE)
        return;
    if (channel_seal_keys(trust->wire->channel, os_clock_now(), to, &at, body, len, &out) ==
        ERR_NONE)
        wire_send_sealed(trust->wire, &out, false);
    keys_wipe(body, sizeof body);
}

static void set_quarantine(struct trust *trust, node_id id, bool on)
{
    queue_submit(trust->queue,
                 &(struct node_event){.type = NODE_QUARANTINE, .quarantine = {id, on}});
}

/* Notifies the revoked node once, in case it is honest, and then ignores it. */
static void forget_revoked(struct trust *trust, const struct keys_revocation *revocation)
{
    struct node_event event = {.type = NODE_REVOKE};
    struct keymsg msg = {.type = KEYMSG_REVOKED};
    node_id id = keys_node_id(revocation->public_key);

    if (node_id_equal(id, trust->self->identity.id) || trust_is_first_key(revocation))
        return;
    msg.revoked.count = 1;
    msg.revoked.list[0] = *revocation;
    send_message(trust, id, &msg);
    channel_remove_peer(trust->wire->channel, id);
    if (trust->wire->link != NULL)
        uv_link_drop(trust->wire->link, id);
    event.peer.id = id;
    queue_submit(trust->queue, &event);
    if (strcmp(revocation->name, trust->self->name) == 0)
        journal_report(trust->journal, EFFECT_INFO, "node",
                       "this node replaces an earlier %s, which is no longer a member",
                       revocation->name);
    else
        journal_report(trust->journal, EFFECT_WARNING, "node",
                       "%s was revoked: it is no longer a member", revocation->name);
}

static void execute_effects(struct trust *trust, node_id from)
{
    struct keyring_out *out = trust->out;
    struct channel_out sealed;

    if (out->epochs)
        use_epochs(trust);
    /* Store the revocations first: a node that has the epoch must know them (keyring.h). */
    for (size_t i = 0; i < out->revoked_count; i++) {
        persist_revocation(trust->persist, &out->revoked[i]);
        forget_revoked(trust, &out->revoked[i]);
    }
    if (out->epochs) {
        size_t count;
        const struct keys_epoch *epochs = keyring_epochs(trust->ring, &count);
        persist_epochs(trust->persist, epochs, count);
        journal_report(trust->journal, EFFECT_INFO, "keys", "traffic key %u is now the newest",
                       (unsigned)channel_epoch(trust->wire->channel));
        trust_announce_epoch(trust);
    }
    if (out->has) {
        channel_peer_has(trust->wire->channel, os_clock_now(), from, out->has_epoch, &sealed);
        wire_send_sealed(trust->wire, &sealed, false);
    }
    for (size_t i = 0; i < out->send_count; i++)
        send_message(trust, out->sends[i].to, &out->sends[i].msg);
    if (out->cloned_changed) {
        set_quarantine(trust, trust->self->identity.id, keyring_cloned(trust->ring));
        trust_update_drain(trust);
    }
    /* A revoked node releases what it holds and ignores the cluster from now on. */
    if (out->self_revoked) {
        trust->self->revoked = true;
        journal_report(trust->journal, EFFECT_ERROR, "node", TRUST_REVOKED_TEXT);
        queue_submit(trust->queue, &(struct node_event){.type = NODE_LEAVE});
    }
}

static int rotate_keys(struct trust *trust, struct err *err)
{
    struct keyring_event event = {.type = KEYRING_ROTATE};

    keys_random(event.secret, sizeof event.secret);
    trust->rotated_at = os_clock_now();
    step_keyring(trust, &event, err);
    keys_wipe(&event, sizeof event);
    return err->code;
}

static void step_keyring(struct trust *trust, const struct keyring_event *event, struct err *err)
{
    int rc = keyring_step(trust->ring, os_clock_now(), event, trust->out);
    bool rotation = trust->out->rotate;

    err->code = ERR_NONE;
    if (rc != ERR_NONE)
        err_set(err, rc, "%s", err_text(rc));
    execute_effects(trust, event->from);
    if (trust->out->send_count > 0)
        keys_wipe(trust->out, sizeof *trust->out);
    if (rotation && rotate_keys(trust, err) != ERR_NONE)
        journal_report(trust->journal, EFFECT_ERROR, "keys", "cannot rotate the traffic keys: %s",
                       err->text);
}

/* ---- incoming events ---- */

static void report_version_mismatch(struct trust *trust, const struct channel_in *in)
{
    const struct value_head *head = node_peer(trust->self->node, in->foreign);
    uint8_t lowest;
    uint8_t highest;

    channel_versions(trust->wire->channel, &lowest, &highest);
    journal_report(trust->journal, EFFECT_WARNING, "wire",
                   "%s speaks protocol versions %u to %u, this agent %u to %u: they are "
                   "incompatible. Bring both to versions that are at most one apart",
                   head != NULL ? head->name : "a node", (unsigned)in->version_min,
                   (unsigned)in->version_max, (unsigned)lowest, (unsigned)highest);
}

static void handle_message(struct trust *trust, const struct channel_in *in)
{
    struct keyring_event event = {
        .type = KEYRING_MESSAGE, .from = in->from, .restarted = in->restarted};
    struct keymsg msg;
    struct err err;
    enum wire_reason reason = keymsg_decode(in->body, in->len, &msg);

    if (reason != WIRE_OK) {
        channel_count(trust->wire->channel, reason);
        return;
    }
    event.msg = &msg;
    step_keyring(trust, &event, &err);
    if (err.code == ERR_AUTH) {
        const struct value_head *head = node_peer(trust->self->node, in->from);
        channel_count(trust->wire->channel, WIRE_AUTHENTICATION);
        journal_report(trust->journal, EFFECT_ERROR, "keys",
                       "%s sends keys or revocations that the cluster's key has not signed: its SD "
                       "card may be compromised. Only if you have replaced that key yourself, use "
                       "agentctl join --new-key",
                       head != NULL ? head->name : "a node");
    }
    keys_wipe(&msg, sizeof msg);
}

void trust_handle_result(struct trust *trust, const struct channel_in *in)
{
    struct keyring_event event;
    struct err err;

    if (!node_id_none(in->foreign))
        report_version_mismatch(trust, in);
    if (!node_id_none(in->from))
        trust_set_replaced(trust, NULL);
    if (in->cloned)
        set_quarantine(trust, in->clone, true);
    if (in->whole)
        set_quarantine(trust, in->from, false);
    if (!node_id_none(in->from) && in->keys && in->body != NULL) {
        handle_message(trust, in);
        return;
    }
    if (keyring_event_of(in, &event))
        step_keyring(trust, &event, &err);
}

void trust_on_timer(void *context)
{
    struct keyring_event event = {.type = KEYRING_TIMER};
    struct err err;

    step_keyring(context, &event, &err);
}

void trust_handle_revocation(struct trust *trust, const struct keys_revocation *revocation)
{
    struct err err;

    step_keyring(trust, &(struct keyring_event){.type = KEYRING_NOTICE, .revocation = *revocation},
                 &err);
}

/* ---- user requests ---- */

int trust_check_holder(struct trust *trust, const char *what, struct err *err)
{
    const struct status_node *holder;
    struct status *status;
    int rc = ERR_CONFLICT;

    if (keyring_is_holder(trust->ring))
        return ERR_NONE;
    status = self_status(trust->self);
    holder = trust_find_holder(status);
    if (holder != NULL && trust_is_responding(holder))
        err_set(err, rc, "only the holder of the cluster key can %s: run it on %s", what,
                holder->name);
    else
        err_set(err, rc,
                "only the holder of the cluster key can %s, and it is not responding. Switch it "
                "on. Only if its card has failed, run here: sudo agentctl node replace %s",
                what, holder != NULL ? holder->name : "NAME");
    status_free(status);
    return rc;
}

int trust_rotate(struct trust *trust, struct err *err)
{
    int rc = trust_check_holder(trust, "do that", err);

    if (rc != ERR_NONE)
        return rc;
    if (trust->rotated_at.ms != 0 && mono_diff(os_clock_now(), trust->rotated_at) < ROTATE_MIN_MS)
        return err_set(err, ERR_BUSY,
                       "the last rotation was a moment ago: wait until agentctl keys status shows "
                       "that all nodes have it");
    return rotate_keys(trust, err);
}

int trust_revoke(struct trust *trust, const uint8_t public_key[KEYS_PUBLIC], const char *name,
                 struct err *err)
{
    struct keyring_event event = {.type = KEYRING_REVOKE};
    int rc = trust_check_holder(trust, "do that", err);

    if (rc != ERR_NONE)
        return rc;
    memcpy(event.revocation.public_key, public_key, KEYS_PUBLIC);
    snprintf(event.revocation.name, sizeof event.revocation.name, "%s", name);
    event.revocation.time = os_clock_wall_ms() / 1000;
    step_keyring(trust, &event, err);
    if (err->code == ERR_NONE)
        trust_set_replaced(trust, NULL); /* the member that said so may be the revoked one */
    if (err->code == ERR_DENIED)
        return err_set(err, ERR_DENIED,
                       "%s holds the cluster key and cannot be revoked by itself. If its card was "
                       "copied, switch it off and run this command on another node",
                       name);
    if (err->code == ERR_EXISTS)
        return err_set(err, ERR_EXISTS, "%s was revoked before", name);
    if (err->code == ERR_FULL)
        return err_set(err, ERR_FULL,
                       "this cluster has revoked %d nodes, its limit: create a new one",
                       KEYRING_REVOKED_MAX);
    return err->code;
}
