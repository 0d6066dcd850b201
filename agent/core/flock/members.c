/* Connects the membership state machine to the node, and tracks which members answer. */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/flock/flock.h"

#define PAUSE_MS 3000     /* a timer that is this late means that the process stood still */
#define STALE_MS 10000    /* after that, until the probes have found the members that are gone */
#define CATCH_UP_MS 30000 /* for all records of a member that has returned */
/* A dead member is probed every 3 to 15 s, by a datagram and over TCP at once. Two probes in a row
 * may be lost. */
#define REPEAT_MIN_MS 2000
#define REPEAT_MAX_MS 50000

static void report_state(struct flock *flock, const struct peer *peer, uint8_t old_state)
{
    const char *name = flock_name(flock, peer->id);
    char subject[NODE_NAME_MAX + 8];

    snprintf(subject, sizeof subject, "node/%s", name);
    if (peer->state == MEMBER_DEAD)
        outbox_event(flock->outbox, EFFECT_WARNING, subject, "%s is not responding", name);
    else if (peer->state == MEMBER_LEFT)
        outbox_event(flock->outbox, EFFECT_INFO, subject, "%s has left", name);
    else if (peer->state == MEMBER_ALIVE && old_state != MEMBER_SUSPECT)
        outbox_event(flock->outbox, EFFECT_INFO, subject, "%s is alive", name);
}

static void apply_member(struct flock *flock, const struct membership_change *change)
{
    struct records_event event = {.from = change->id};
    struct peer *peer;
    bool was;
    bool is;

    if (change->new_state == 0)
        return;
    peer = flock_add(flock, change->id);
    if (peer == NULL)
        return;
    was = flock_present(peer);
    if (peer->state != change->new_state) {
        uint8_t old_state = peer->state;
        peer->state = change->new_state;
        is = flock_present(peer);
        if (was != is || peer->state == MEMBER_LEFT)
            peer->since = flock->core->now;
        report_state(flock, peer, old_state);
        absence_state_changed(flock, peer, was);
        if (peer->state == MEMBER_ALIVE && old_state != 0)
            flock_queue_news(flock, peer->id, "");
        flock->members_changed = true;
        flock->records_changed = true;
    }
    is = flock_present(peer);
    if (is == was && change->old_state != 0)
        return;
    event.type = is ? RECORDS_PEER_UP : RECORDS_PEER_DOWN;
    flock_records_step(flock, &event);
}

void flock_members_step(struct flock *flock, const struct membership_event *event)
{
    struct membership_out *out = &flock->members_out;
    struct membership_change changes[MEMBERSHIP_CHANGES_MAX];
    size_t count;

    membership_step(flock->members, flock->core->now, event, out);
    for (size_t i = 0; i < out->send_count; i++)
        outbox_send(flock->outbox, &(struct effect_send){.to = out->sends[i].to,
                                                         .addr = out->sends[i].addr,
                                                         .stream = out->sends[i].stream,
                                                         .msg = out->sends[i].msg});
    if (out->conflict != 0)
        outbox_add(flock->outbox, EFFECT_RAISE_BOOT)->boot = (uint32_t)(out->conflict >> 32) + 1;
    count = out->change_count;
    assert(count <= MEMBERSHIP_CHANGES_MAX);
    memcpy(changes, out->changes, count * sizeof changes[0]);
    for (size_t i = 0; i < count; i++)
        apply_member(flock, &changes[i]);
}

/* Drops relayed updates that their author did not sign. */
static void drop_unsigned_updates(struct flock *flock, struct msg_probe *probe)
{
    const struct node_crypto *crypto = &flock->core->config.crypto;
    uint8_t kept = 0;

    for (uint8_t i = 0; i < probe->update_count; i++)
        if (crypto->verify_update == NULL ||
            crypto->verify_update(crypto->context, &probe->updates[i]))
            probe->updates[kept++] = probe->updates[i];
    probe->update_count = kept;
}

static bool calls_dead(const struct msg_probe *probe, node_id author, node_id subject)
{
    for (uint8_t i = 0; i < probe->update_count; i++)
        if (probe->updates[i].kind == MSG_DEAD && node_id_equal(probe->updates[i].author, author) &&
            node_id_equal(probe->updates[i].subject, subject))
            return true;
    return false;
}

/* Any packet from this node proves that it lives. So a peer that calls it dead in two probes in a
 * row has not received the answer to the first one. */
static void note_opinion(struct flock *flock, node_id from, const struct msg_probe *probe)
{
    struct peer *peer = flock_find(flock, from);
    mono_t now = flock->core->now;
    int64_t since;

    if (peer == NULL)
        return;
    absence_note_probe(peer);
    if (!calls_dead(probe, from, flock->core->config.self)) {
        peer->called_dead = peer->unheard_until = MONO_ZERO;
        return;
    }
    since = peer->called_dead.ms != 0 ? mono_diff(now, peer->called_dead) : INT64_MAX;
    if (since >= REPEAT_MIN_MS && since <= REPEAT_MAX_MS)
        peer->unheard_until = mono_add(now, REPEAT_MAX_MS);
    peer->called_dead = now;
}

bool flock_unheard_by(const struct peer *peer, mono_t now)
{
    return flock_present(peer) && mono_before(now, peer->unheard_until);
}

/* In a large cluster, two nodes may seldom have the same records, so time counts too. */
bool flock_may_lack_records(const struct flock *flock, const struct peer *peer)
{
    mono_t resumed = mono_add(flock->stale_until, -STALE_MS);
    mono_t contact = mono_max(peer->since, resumed);

    return mono_before(peer->matched_at, contact) &&
           mono_before(flock->core->now, mono_add(contact, CATCH_UP_MS));
}

static void note_root(struct flock *flock, node_id from, uint64_t root)
{
    struct peer *peer = flock_find(flock, from);

    if (peer == NULL || root != records_root(flock->records))
        return;
    if (!mono_is_zero(peer->reset_at))
        flock->members_changed = true;
    peer->reset_at = MONO_ZERO;
    peer->matched_at = flock->core->now;
}

static void handle_probe(struct flock *flock, const struct node_event_message *event)
{
    struct membership_event step = {.type = MEMBERSHIP_MESSAGE,
                                    .from = event->from,
                                    .addr = event->addr,
                                    .stream = event->stream};
    struct records_event root = {
        .type = RECORDS_ROOT, .from = event->from, .root = event->msg->probe.root};
    struct msg checked = *event->msg;
    struct member_view view;

    if (membership_find(flock->members, event->from, &view) == ERR_NONE)
        root.loss_pct = view.loss_pct;
    drop_unsigned_updates(flock, &checked.probe);
    step.msg = &checked;
    flock_members_step(flock, &step);
    if (checked.type != MSG_PING && checked.type != MSG_ACK)
        return;
    note_opinion(flock, event->from, &checked.probe);
    note_root(flock, event->from, root.root);
    flock_records_step(flock, &root);
}

void flock_heard(struct flock *flock, const struct node_event_message *event)
{
    struct membership_event heard = {.type = MEMBERSHIP_HEARD,
                                     .from = event->from,
                                     .addr = event->addr,
                                     .stream = event->stream};

    flock_members_step(flock, &heard);
}

void flock_message(struct flock *flock, const struct node_event_message *event)
{
    struct records_event records = {
        .type = RECORDS_MESSAGE, .from = event->from, .msg = event->msg};

    switch (event->msg->type) {
    case MSG_PING:
    case MSG_ACK:
    case MSG_PING_REQ:
    case MSG_NACK:
    case MSG_GOSSIP:
        handle_probe(flock, event);
        break;
    case MSG_DIGEST:
    case MSG_DELTA:
        flock_heard(flock, event);
        flock_records_step(flock, &records);
        break;
    default:
        flock_heard(flock, event);
        break;
    }
}

void flock_leave(struct flock *flock)
{
    struct membership_event event = {.type = MEMBERSHIP_LEAVE};

    flock_members_step(flock, &event);
}

void flock_begin_step(struct flock *flock)
{
    if (mono_before(membership_deadline(flock->members), mono_add(flock->core->now, -PAUSE_MS)))
        flock->stale_until = mono_add(flock->core->now, STALE_MS);
}

void flock_tick(struct flock *flock)
{
    struct membership_event members = {.type = MEMBERSHIP_TIMER};
    struct records_event records = {.type = RECORDS_TIMER};

    if (mono_reached(flock->core->now, membership_deadline(flock->members)))
        flock_members_step(flock, &members);
    if (mono_reached(flock->core->now, records_deadline(flock->records)))
        flock_records_step(flock, &records);
    flock_paths_tick(flock);
    absence_tick(flock);
    if (mono_reached(flock->core->now, flock->settles_at)) {
        flock->settles_at = MONO_NEVER;
        flock->members_changed = true;
        flock->records_changed = true;
    }
}

/* Call after a step: gives the probes the new hash of the records. */
void flock_settle(struct flock *flock)
{
    struct membership_event event = {.type = MEMBERSHIP_ROOT, .root = records_root(flock->records)};

    if (event.root == flock->root)
        return;
    flock->root = event.root;
    flock_members_step(flock, &event);
}

mono_t flock_deadline(const struct flock *flock)
{
    mono_t next = mono_min(membership_deadline(flock->members), records_deadline(flock->records));

    next = mono_min(next, flock->asks_at);
    return mono_min(next, mono_min(flock->paths_next, flock->settles_at));
}
