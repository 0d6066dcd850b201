/* The voter set. One holder of the cluster key chooses the next set, every node adopts it, and each
 * voter publishes the set that it has adopted. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/record/value_codec.h"

#define VOTERS_RETRY_MS 5000 /* delay before retrying to store a voter set */

static int compare_admission(const void *a, const void *b)
{
    const struct peer *const *x = a;
    const struct peer *const *y = b;

    if ((*x)->head.serial != (*y)->head.serial)
        return (*x)->head.serial < (*y)->head.serial ? -1 : 1;
    return (*x)->id.v < (*y)->id.v ? -1 : (*x)->id.v > (*y)->id.v;
}

/* Whether this node chooses the voter set. Of several holders of the cluster key, only the one
 * admitted first does: every earlier member must have published that it has no key, or be
 * revoked. */
static bool chooses_voters(const struct addresses *addresses)
{
    const struct peer *self = flock_self(addresses->flock);

    if (!addresses->core->config.coordinator)
        return false;
    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        if (peer->head.serial != 0 && compare_admission(&peer, &self) < 0 &&
            (peer->keys.epoch == 0 || peer->keys.holder))
            return false;
    }
    return true;
}

static void publish_number(struct addresses *addresses)
{
    struct value_adopted value = {.number = addresses->adopted.number};

    flock_publish_value(addresses->flock, "adopted", &value_adopted_codec, &value);
}

/* A voter with Covey 0.7 that is in the joint stage answers only nodes with this record. */
static void publish_stage(struct addresses *addresses)
{
    struct value_stage value = {.number = addresses->adopted.number,
                                .joint = voters_joint(&addresses->voters.state)};

    if (!addresses->follows_stage || addresses->adopted.count != 3)
        flock_unpublish(addresses->flock, "stage");
    else
        flock_publish_value(addresses->flock, "stage", &value_stage_codec, &value);
}

static struct voters_node describe_voter(const struct addresses *addresses, const struct peer *peer)
{
    struct voters_node node = {.id = peer->id, .silent = !flock_present(peer)};
    struct value_adopted value;

    if (peer->self)
        node.adopted = addresses->adopted.number;
    else if (flock_read(addresses->flock, peer->id, "adopted", &value_adopted_codec, &value))
        node.adopted = value.number;
    else
        node.silent = true;
    return node;
}

/* Whether every voter that had the adopted set has lost it or was revoked. All members must be
 * heard, because a silent one may have a newer set. */
static bool is_lost_by_voters(const struct addresses *addresses)
{
    const struct voter_set *set = &addresses->adopted;

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        struct voters_node node;
        if (peer->head.serial == 0)
            continue;
        node = describe_voter(addresses, peer);
        if (node.silent || node.adopted > set->number ||
            (node.adopted == set->number && voter_set_has(set, node.id)))
            return false;
    }
    return true;
}

/* Every voter publishes the set, so that it outlives its author and its number is never reused. Any
 * other node does so only for voters that were restored from a backup. */
static void publish_set(struct addresses *addresses)
{
    const struct voter_set *set = &addresses->adopted;
    struct value_voters value = {.number = set->number, .count = set->count};

    if (set->number == 0)
        return;
    memcpy(value.voters, set->voters, sizeof value.voters);
    if (!chooses_voters(addresses) && !voter_set_has(set, addresses->core->config.self) &&
        !is_lost_by_voters(addresses))
        flock_unpublish(addresses->flock, "voters");
    else
        flock_publish_value(addresses->flock, "voters", &value_voters_codec, &value);
}

static void store_voters(struct addresses *addresses, const struct voters_state *state)
{
    struct effect *effect = outbox_add(addresses->outbox, EFFECT_VOTERS);

    assert(!addresses->voters_storing); /* rule 11: sets reach the disk in their order */
    addresses->voters_storing = true;
    addresses->voters_retry = MONO_NEVER;
    effect->voters = *state;
    if (state->current.number != addresses->adopted.number)
        voters_enter(&addresses->adopted, &effect->voters);
}

/* ---- the joint stage: rule 20 of docs/design/leases.md ---- */

static bool is_former_voter(const struct addresses *addresses, node_id node)
{
    const node_id *former = addresses->adopted.voters;

    return node_id_equal(node, former[0]) || node_id_equal(node, former[1]);
}

static bool has_adopted(const struct addresses *addresses, node_id node)
{
    const struct peer *peer = flock_find(addresses->flock, node);

    return peer != NULL && describe_voter(addresses, peer).adopted >= addresses->adopted.number;
}

/* The former voter that the joint stage waits for, or NODE_NONE. A revoked one is waited for too:
 * the next set drops it, which ends the stage. */
static node_id find_late_voter(const struct addresses *addresses)
{
    for (int i = 0; i < 2 && voters_joint(&addresses->voters.state); i++)
        if (!has_adopted(addresses, addresses->adopted.voters[i]))
            return addresses->adopted.voters[i];
    return NODE_NONE;
}

const struct peer *voting_find_missing(const struct addresses *addresses,
                                       const struct held_vip *vip, node_id node)
{
    const struct peer *late = flock_find(addresses->flock, find_late_voter(addresses));

    if (late == NULL || flock_present(late))
        return NULL;
    return vip->strict || is_former_voter(addresses, node) ? NULL : late;
}

/* ---- choosing and adopting sets ---- */

/* Stores the next voter set, if one is due. */
static void choose_next_set(struct addresses *addresses)
{
    const struct peer **order = calloc(addresses->flock->peer_count, sizeof *order);
    struct voters_node *nodes = calloc(addresses->flock->peer_count, sizeof *nodes);
    struct voters_state next;
    unsigned count = 0;

    if (order == NULL || nodes == NULL) {
        addresses->outbox->no_memory = true;
        goto out;
    }
    for (size_t i = 0; i < addresses->flock->peer_count; i++)
        if (addresses->flock->peers[i].head.serial != 0)
            order[count++] = &addresses->flock->peers[i];
    qsort(order, count, sizeof *order, compare_admission);
    for (unsigned i = 0; i < count; i++)
        nodes[i] = describe_voter(addresses, order[i]);
    if (voters_next(&addresses->voters, addresses->core->now, nodes, count, &next))
        store_voters(addresses, &next);

out:
    free(order);
    free(nodes);
}

static bool find_newest(void *context, const struct record_view *view)
{
    struct voter_set *newest = context;
    struct value_voters value;

    if (strcmp(view->key, "voters") == 0 &&
        value_voters_decode(view->value, view->value_len, &value) == ERR_NONE &&
        value.number > newest->number) {
        *newest = (struct voter_set){.number = value.number, .count = value.count};
        memcpy(newest->voters, value.voters, sizeof newest->voters);
    }
    return true;
}

void voting_seen(struct addresses *addresses)
{
    struct voter_set newest = {0};
    struct voters_state state = {0};

    if (addresses->voters_storing)
        return;
    records_each(addresses->flock->records, NODE_NONE, "voters", find_newest, &newest);
    if (voters_adopt(&addresses->adopted, &newest)) {
        state.current = newest;
        store_voters(addresses, &state);
    } else if (voters_leave_joint(&addresses->voters, addresses->core->now,
                                  node_id_none(find_late_voter(addresses)), &state)) {
        store_voters(addresses, &state);
    } else if (chooses_voters(addresses)) {
        choose_next_set(addresses);
    } else {
        publish_set(addresses);
    }
}

void voting_members_changed(struct addresses *addresses)
{
    if (addresses->adopted.number != 0) /* the first set waits for its timer */
        voting_seen(addresses);
    if (addresses->router_is_new)
        register_seen(addresses);
}

void voting_stored(struct addresses *addresses, const struct voters_state *stored)
{
    struct leases_event step = {
        .type = LEASES_VOTERS, .voters = &stored->current, .on = voters_joint(stored)};

    if (stored->current.number == 0) { /* storing failed */
        addresses->voters_retry = mono_add(addresses->core->now, VOTERS_RETRY_MS);
        return;
    }
    addresses->voters_storing = false;
    if (stored->current.number == addresses->adopted.number) {
        if (step.on) /* a repeated store changes nothing */
            return;
        step.type = LEASES_JOINT_END;
        addresses->voters.state = *stored;
    } else {
        voters_init(&addresses->voters, stored);
    }
    addresses->adopted = stored->current;
    addresses->follows_stage = true;
    lease_run(addresses, &step);
    /* Rule 11: a node reports a set only once it grants under no older one. */
    assert(leases_voters_number(addresses->leases) == addresses->adopted.number);
    publish_stage(addresses); /* first, because Covey 0.7 waits for it */
    publish_set(addresses);
    publish_number(addresses);
    voting_seen(addresses);
    register_seen(addresses);
}

/* ---- why no lease is granted ---- */

struct turnout {
    unsigned voting;                 /* voters that respond and have the adopted set */
    bool is_set_missing;             /* this node or a responding voter has no set */
    bool has_key_holder;             /* a responding member holds the cluster key */
    const struct peer *absent;       /* a member that does not respond; NULL: none */
    const struct peer *absent_voter; /* the same, among the voters */
    const struct peer *unread;       /* a responding member whose records have not arrived */
    const struct peer *with_set;     /* a responding member that has a set */
};

static struct turnout count_turnout(const struct addresses *addresses)
{
    const struct voter_set *set = &addresses->adopted;
    struct turnout turnout = {.is_set_missing = set->number == 0,
                              .has_key_holder = addresses->core->config.coordinator};

    for (size_t i = 0; i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        struct voters_node node = describe_voter(addresses, peer);
        bool is_voter = voter_set_has(set, peer->id);

        if (!flock_present(peer)) {
            turnout.absent = turnout.absent != NULL ? turnout.absent : peer;
            turnout.absent_voter = is_voter ? peer : turnout.absent_voter;
            continue;
        }
        if (!peer->self && !records_agreed(addresses->flock->records, peer->id))
            turnout.unread = peer;
        turnout.voting += is_voter && node.adopted >= set->number;
        turnout.is_set_missing |= is_voter && !node.silent && node.adopted == 0;
        turnout.has_key_holder |= peer->keys.holder;
        turnout.with_set = node.adopted != 0 ? peer : turnout.with_set;
    }
    return turnout;
}

bool voting_waits(const struct addresses *addresses, struct problem *why)
{
    struct turnout turnout = count_turnout(addresses);
    const struct peer *awaited =
        turnout.absent_voter != NULL ? turnout.absent_voter : turnout.absent;

    if (turnout.voting >= voter_set_majority(&addresses->adopted) &&
        (turnout.absent_voter == NULL || node_id_none(find_late_voter(addresses))))
        return false;
    if (turnout.unread != NULL && !turnout.has_key_holder) { /* it may have the key */
        problem_describe(why, "held by nobody until %.30s has sent its records",
                         turnout.unread->head.name);
    } else if (awaited != NULL && turnout.has_key_holder) {
        /* It may be cut off, and hold the address. */
        problem_describe(why,
                         "held by nobody that this node reaches. If %.12s runs, read its status",
                         awaited->head.name);
        advice_set(&why->next, "Only if it is gone for good: {}");
        advice_add_command(&why->next, "agentctl node revoke %s", awaited->head.name);
    } else if (awaited != NULL) {
        problem_describe(why, "held by nobody that this node reaches. Check the network to %.25s",
                         awaited->head.name);
        advice_set(&why->next, "Only if its card died: {}");
        advice_add_command(&why->next, "sudo agentctl node replace %s", awaited->head.name);
    } else if (turnout.is_set_missing && turnout.with_set != NULL) {
        problem_describe(
            why,
            "held by nobody until %.30s has sent the list of voters. If this lasts, upgrade "
            "Covey on that node",
            turnout.with_set->head.name);
    } else if (!turnout.has_key_holder) {
        problem_describe(why,
                         "held by nobody: too few voters are left, and no node has the cluster key "
                         "to choose new ones");
        advice_set(&why->next, "Run {}");
        advice_add_command(&why->next, "sudo agentctl restore BACKUP");
    } else {
        problem_describe(why, "held by nobody until the voters are chosen, which takes up to 20 s");
    }
    return true;
}

/* ---- time ---- */

void voting_tick(struct addresses *addresses)
{
    if (addresses->voters_storing && mono_reached(addresses->core->now, addresses->voters_retry)) {
        addresses->voters_storing = false;
        voting_seen(addresses);
    }
    if (!addresses->voters_storing &&
        mono_reached(addresses->core->now, voters_deadline(&addresses->voters))) {
        addresses->voters.due = MONO_NEVER; /* a node that does not choose must not wake again */
        voting_seen(addresses);
    }
}

mono_t voting_deadline(const struct addresses *addresses)
{
    return addresses->voters_storing ? addresses->voters_retry
                                     : voters_deadline(&addresses->voters);
}

void voting_create(struct addresses *addresses)
{
    addresses->adopted = addresses->core->config.adopted;
    voters_init(&addresses->voters, &addresses->core->config.voters);
    /* A single node gets no message that would trigger the choice, so set a timer. By then any
     * members that it has forgotten have contacted it. */
    if (addresses->adopted.number == 0)
        addresses->voters.due = mono_add(addresses->core->now, LEASE_SILENCE_BOOT);
    addresses->follows_stage = voters_joint(&addresses->voters.state);
    publish_stage(addresses);
    publish_number(addresses);
    publish_set(addresses);
}
