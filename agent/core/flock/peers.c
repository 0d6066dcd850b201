/* The list of peers: the cluster's members, and which of them may be given work. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/flock/flock.h"
#include "agent/desired/versions.h"
#include "proto/wire/codec_io.h"

#define SEEK_ALONE_MS 2000
#define SEEK_AMONG_MS 60000
#define HOLD_DOWN_S 5 /* the default until a desired state is loaded */

/* ---- the list of peers ---- */

static size_t peer_position(const struct flock *flock, node_id id)
{
    size_t low = 0;
    size_t high = flock->peer_count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        if (flock->peers[middle].id.v < id.v)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct peer *flock_find(const struct flock *flock, node_id id)
{
    size_t at = peer_position(flock, id);

    return at < flock->peer_count && node_id_equal(flock->peers[at].id, id) ? &flock->peers[at]
                                                                            : NULL;
}

const char *flock_name(const struct flock *flock, node_id id)
{
    const struct peer *peer = flock_find(flock, id);

    return peer != NULL && peer->head.name[0] != '\0' ? peer->head.name : "an unknown node";
}

struct peer *flock_add(struct flock *flock, node_id id)
{
    size_t at = peer_position(flock, id);
    struct peer *peers;

    if (at < flock->peer_count && node_id_equal(flock->peers[at].id, id))
        return &flock->peers[at];
    peers = realloc(flock->peers, (flock->peer_count + 1) * sizeof *peers);
    if (peers == NULL) {
        flock->outbox->no_memory = true;
        return NULL;
    }
    flock->peers = peers;
    memmove(&peers[at + 1], &peers[at], (flock->peer_count - at) * sizeof *peers);
    flock->peer_count++;
    memset(&peers[at], 0, sizeof peers[at]);
    peers[at].id = id;
    assert(at == 0 || peers[at - 1].id.v < id.v);
    assert(at + 1 == flock->peer_count || id.v < peers[at + 1].id.v);
    peers[at].state = MEMBER_UNKNOWN;
    peers[at].since = flock->core->now;
    flock->members_changed = true;
    return &peers[at];
}

bool flock_present(const struct peer *peer)
{
    return peer->state == MEMBER_ALIVE || peer->state == MEMBER_SUSPECT;
}

bool flock_has_64_bit_kernel(const struct flock *flock, const struct peer *peer)
{
    struct record_view view;

    return records_get(flock->records, peer->id, "kernel-64", &view) == ERR_NONE;
}

void flock_architecture(const struct flock *flock, const struct peer *peer, char *name, size_t size)
{
    struct record_view view;
    bool known = records_get(flock->records, peer->id, "architecture", &view) == ERR_NONE &&
                 view.value_len < size && text_valid((const char *)view.value, view.value_len);

    snprintf(name, size, "%.*s", known ? (int)view.value_len : 0,
             known ? (const char *)view.value : "");
}

/* A node that hears no peer may have changed its address, so it searches often. Of the nodes that
 * hear each other, only one needs to search. */
int64_t flock_seek_ms(const struct flock *flock)
{
    bool first = true;
    bool any = false;

    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        bool other = !peer->self && flock_present(peer);
        any = any || other;
        first = first && !(other && peer->id.v < flock->core->config.self.v);
    }
    return !any ? SEEK_ALONE_MS : first ? SEEK_AMONG_MS : 0;
}

bool flock_settling(struct flock *flock, struct peer *peer)
{
    mono_t at;

    if (peer->self || !peer->was_gone || !flock_present(peer))
        return false;
    at = mono_add(peer->since, absence_settling_ms(flock, peer));
    peer->was_gone = !mono_reached(flock->core->now, at);
    if (peer->was_gone)
        flock->settles_at = mono_min(flock->settles_at, at);
    return peer->was_gone;
}

bool flock_usable(struct flock *flock, struct peer *peer)
{
    uint32_t hold_down_s =
        flock->core->desired != NULL ? flock->core->desired->hold_down_s : HOLD_DOWN_S;
    mono_t at;

    if (!flock_present(peer) && (peer->facts.draining || flock_is_gone(flock, peer)))
        absence_note_loss(flock, peer);
    if (peer->facts.draining || peer->quarantined)
        return false;
    if (peer->self || flock_present(peer))
        return true;
    at = mono_add(peer->since, (int64_t)hold_down_s * 1000);
    /* A member that left gets the hold-down too, so a clean agent restart keeps its workloads. */
    if (mono_reached(flock->core->now, at)) {
        absence_note_loss(flock, peer);
        return false;
    }
    flock->settles_at = mono_min(flock->settles_at, at);
    return true;
}

void flock_labels(struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        struct peer *peer = &flock->peers[i];
        const struct desired_node *known = flock->core->desired != NULL
                                               ? desired_node(flock->core->desired, peer->head.name)
                                               : NULL;
        peer->labels = known != NULL ? &known->labels : NULL;
    }
}

/* ---- what this node publishes ---- */

struct peer *flock_self(const struct flock *flock)
{
    struct peer *self = flock_find(flock, flock->core->config.self);

    assert(self != NULL && self->self); /* added by flock_create and never removed */
    return self;
}

static void publish_facts(struct flock *flock)
{
    struct value_node value = {.facts = flock_self(flock)->facts};

    flock_publish_value(flock, "node", &value_node_codec, &value);
}

void flock_drain(struct flock *flock, bool on)
{
    flock->is_told_to_drain = on;
    flock_self(flock)->facts.draining = on || flock->yields;
    publish_facts(flock);
    flock->members_changed = true;
    flock->records_changed = true;
}

void flock_gateway(struct flock *flock)
{
    struct value_facts *facts = &flock_self(flock)->facts;

    absence_gateway_answered(flock);
    if (facts->gateway)
        return;
    facts->gateway = true;
    publish_facts(flock);
}

/* ---- membership ---- */

void flock_admit(struct flock *flock, const struct node_event_peer *event)
{
    struct records_event admit = {.type = RECORDS_ADMIT, .from = event->id};
    struct value_head head = event->head;
    struct peer *peer;

    if (node_id_equal(event->id, flock->core->config.self))
        return;
    if (flock->peer_count >= NODE_PEERS_MAX) {
        outbox_event(flock->outbox, EFFECT_ERROR, "node",
                     "%s cannot be added: this node already knows %d members, the limit",
                     event->head.name, NODE_PEERS_MAX);
        return;
    }
    flock_records_step(flock, &admit);
    peer = flock_add(flock, event->id);
    if (peer == NULL || head.serial < peer->head.serial)
        return;
    if (head.version[0] == '\0') /* an admission has no version */
        memcpy(head.version, peer->head.version, sizeof head.version);
    flock_set_head(flock, peer, &head);
}

void flock_revoke(struct flock *flock, node_id id)
{
    struct records_event records = {.type = RECORDS_REVOKE, .from = id};
    struct membership_event members = {.type = MEMBERSHIP_REVOKE, .from = id};

    flock_members_step(flock, &members);
    flock_records_step(flock, &records);
    flock_forget(flock, id);
}

void flock_address(struct flock *flock, const struct addr *addr)
{
    struct membership_event event = {.type = MEMBERSHIP_ADDRESS, .addr = *addr};

    flock_self(flock)->head.addr = *addr;
    absence_own_address_changed(flock);
    flock->moved_until = mono_add(flock->core->now, FLOCK_MOVED_MS);
    flock_members_step(flock, &event);
    flock_publish_value(flock, "", &value_head_codec, &flock_self(flock)->head);
    flock->records_changed = true;
}

bool flock_has_moved(const struct flock *flock)
{
    return mono_before(flock->core->now, flock->moved_until);
}

int flock_create(struct flock *flock, const struct core *core, struct outbox *outbox,
                 struct err *err)
{
    const struct node_config *config = &core->config;
    struct membership_config members = {.self = config->self,
                                        .addr = config->head.addr,
                                        .incarnation = (uint64_t)config->boot << 32,
                                        .seed = rng_next(core->rng),
                                        .timeout_ms = config->member_timeout_ms,
                                        .member_max = NODE_PEERS_MAX,
                                        .streams = config->streams,
                                        .sign = config->crypto.sign_update,
                                        .sign_ctx = config->crypto.context};
    struct records_config records = {.self = config->self,
                                     .boot = config->boot,
                                     .seed = rng_next(core->rng),
                                     .author_max = NODE_PEERS_MAX,
                                     .sign = config->crypto.sign_record,
                                     .verify = config->crypto.verify_record,
                                     .ctx = config->crypto.context};
    char system[DEBIAN_TEXT];
    struct peer *self;
    int rc;

    flock->core = core;
    flock->outbox = outbox;
    flock->settles_at = MONO_NEVER;
    flock->asks_at = MONO_NEVER;
    rc = membership_create(&members, config->now, &flock->members);
    if (rc == ERR_NONE)
        rc = records_create(&records, config->now, &flock->records);
    self = rc == ERR_NONE ? flock_add(flock, config->self) : NULL;
    if (self == NULL)
        return err_set(err, rc != ERR_NONE ? rc : ERR_NOMEM, "start membership: %s",
                       err_text(rc != ERR_NONE ? rc : ERR_NOMEM));
    self->self = true;
    self->state = MEMBER_ALIVE;
    flock->paths_next = mono_add(config->now, FLOCK_PATHS_MS);
    self->head = config->head;
    self->facts = config->facts;
    flock_publish_value(flock, "", &value_head_codec, &flock_self(flock)->head);
    publish_facts(flock);
    if (config->architecture[0] != '\0')
        flock_publish(flock, "architecture", (const uint8_t *)config->architecture,
                      strlen(config->architecture));
    if (config->has_64_bit_kernel)
        flock_publish(flock, "kernel-64", (const uint8_t[]){1}, 1);
    if (config->system.release != 0)
        flock_publish(flock, DEBIAN_KEY, (const uint8_t *)system,
                      debian_format(config->system, system));
    return ERR_NONE;
}

void flock_free(struct flock *flock)
{
    membership_destroy(flock->members);
    records_destroy(flock->records);
    for (size_t i = 0; i < flock->peer_count; i++)
        free(flock->peers[i].open_apps);
    free(flock->peers);
    free(flock->news);
}

/* ---- identities ---- */

void flock_quarantine(struct flock *flock, const struct node_event_quarantine *event)
{
    struct peer *peer = flock_find(flock, event->id);
    char subject[NODE_NAME_MAX + 8];

    if (peer == NULL || peer->quarantined == event->on)
        return;
    peer->quarantined = event->on;
    flock->members_changed = true;
    flock->records_changed = true;
    snprintf(subject, sizeof subject, "node/%s", flock_name(flock, event->id));
    if (!event->on)
        outbox_event(flock->outbox, EFFECT_INFO, subject,
                     "the identity of %s is used by one machine again",
                     flock_name(flock, event->id));
    else if (peer->self)
        outbox_event(flock->outbox, EFFECT_ERROR, subject,
                     "another machine uses the identity of this node: its SD card was cloned. Both "
                     "are quarantined. Stop one, rename its state directory and join it again");
    else
        outbox_event(flock->outbox, EFFECT_ERROR, subject,
                     "two machines use the identity of %s: its SD card was cloned. Both are "
                     "quarantined. Stop one, rename its state directory and join it again. If a "
                     "card was stolen: agentctl node revoke %s",
                     flock_name(flock, event->id), flock_name(flock, event->id));
}

void flock_keys(struct flock *flock, const struct value_keys *keys)
{
    flock_self(flock)->keys = *keys;
    flock_publish_value(flock, "keys", &value_keys_codec, keys);
}
