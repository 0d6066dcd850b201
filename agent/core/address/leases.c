/* Connects the lease state machine to the node: its output becomes effects and records, and the
 * node's events become its input. The users of leases are vips.c (addresses), applier.c (k3s) and
 * work/placement.c (singletons). */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/base/array.h"

/* ---- effects of the lease machine ---- */

struct answers { /* events to send to the machine after its output has been read */
    struct leases_event events[3 * NODE_SAVED_ADDRESSES_MAX];
    size_t count;
};

static void queue_answer(struct answers *answers, uint8_t type, const struct lease_op *op)
{
    assert(answers->count < sizeof answers->events / sizeof answers->events[0]);
    answers->events[answers->count++] =
        (struct leases_event){.type = type, .lease = op->lease, .number = op->number};
}

static void run_singleton_op(struct addresses *addresses, const struct lease_op *op)
{
    struct singleton_news *news = array_grow(addresses->singletons, addresses->singleton_count,
                                             &addresses->singleton_capacity, sizeof *news);

    if (news == NULL) {
        addresses->outbox->no_memory = true;
        return;
    }
    addresses->singletons = news;
    news[addresses->singleton_count++] = (struct singleton_news){
        .lease = op->lease, .held = op->type == LEASE_OPEN, .until = op->until};
    /* A close is confirmed by lease_closed, once the processes have exited. */
    if (op->type == LEASE_OPEN && mono_is_never(addresses->register_at) &&
        addresses->tie_breaker_count > 0)
        register_acquired(addresses);
}

/* Whether @lease ended by a hand-over or a release, rather than being lost. */
static bool is_released(const struct addresses *addresses, uint64_t lease)
{
    const struct leases_out *out = &addresses->leases_out;

    for (uint16_t i = 0; i < out->change_count; i++)
        if (out->changes[i].lease == lease && out->changes[i].type == LEASE_LOST)
            return out->changes[i].reason == LEASE_WHY_MOVED ||
                   out->changes[i].reason == LEASE_WHY_RELEASED;
    return false;
}

static void run_fence_op(struct addresses *addresses, const struct lease_op *op,
                         struct answers *answers)
{
    struct held_vip *vip = vip_of_lease(addresses, op->lease);
    struct effect *effect;

    if (vip == NULL) { /* restored from the saved leases, but no longer desired */
        queue_answer(answers, op->type == LEASE_OPEN ? LEASES_OPEN_FAILED : LEASES_CLOSED, op);
        return;
    }
    effect = outbox_add(addresses->outbox,
                        op->type == LEASE_OPEN ? EFFECT_FENCE_OPEN : EFFECT_FENCE_CLOSE);
    effect->fence.lease = op->lease;
    effect->fence.address = vip->address;
    effect->fence.until = op->until;
    effect->fence.number = op->number;
    effect->fence.fresh = op->type == LEASE_OPEN && !vip->value.holding;
    effect->fence.given = op->type == LEASE_CLOSE && is_released(addresses, op->lease);
    effect->fence.leave = vip_drift(addresses, vip) != DESIRED_DRIFT_CORRECT;
}

static void announce_vip(struct addresses *addresses, const struct held_vip *vip)
{
    struct effect *effect = outbox_add(addresses->outbox, EFFECT_ANNOUNCE);

    effect->fence.lease = vip->lease;
    effect->fence.address = vip->address;
}

static void handle_change(struct addresses *addresses, const struct lease_change *change)
{
    struct held_vip *vip = vip_of_lease(addresses, change->lease);
    char subject[RECORD_KEY_MAX];
    char text[ADDR_TEXT];

    if (vip == NULL || change->type == LEASE_PREPARE)
        return;
    if (change->type == LEASE_MET) {
        announce_vip(addresses, vip);
        return;
    }
    assert(change->type == LEASE_ACQUIRED || change->type == LEASE_LOST ||
           change->type == LEASE_DEFENDED);
    vip_key(vip, subject);
    addr_format_ip(&vip->address, text);
    if (change->type == LEASE_DEFENDED) {
        outbox_event(addresses->outbox, EFFECT_WARNING, subject,
                     "%s is held by a node that this node cannot reach. Turn off client isolation "
                     "on the access point, or add a witness",
                     text);
        return;
    }
    vip->value.holding = change->type == LEASE_ACQUIRED;
    vip->value.epoch = change->epoch;
    vip->value.since = addresses->core->wall;
    snprintf(vip->value.reason, sizeof vip->value.reason, "%s", lease_reason_text(change->reason));
    outbox_event(addresses->outbox, EFFECT_INFO, subject, "%s %s (%s; epoch %llx)", text,
                 vip->value.holding ? "is held by this node" : "is released by this node",
                 vip->value.reason, (unsigned long long)change->epoch);
    holder_changed(addresses, vip);
    if (vip->value.holding) {
        balance_acquired(addresses, vip, change->reason == LEASE_WHY_HANDED);
        register_acquired(addresses);
        announce_vip(addresses, vip);
    }
}

void lease_announce(struct addresses *addresses)
{
    for (size_t i = 0; i < addresses->vip_count; i++)
        if (addresses->vips[i].value.holding)
            announce_vip(addresses, &addresses->vips[i]);
}

static void run_gateway_op(struct addresses *addresses, const struct lease_register *op)
{
    const struct held_vip *vip = vip_of_lease(addresses, op->lease);
    struct effect *effect;

    if (vip == NULL)
        vip = tie_breaker_of(addresses, op->lease);
    if (vip == NULL)
        return; /* treated like a lost frame */
    effect = outbox_add(addresses->outbox, op->type == LEASE_REGISTER_WRITE ? EFFECT_GATEWAY_WRITE
                                                                            : EFFECT_GATEWAY_READ);
    effect->gateway.lease = op->lease;
    effect->gateway.address = vip->address;
    effect->gateway.sent = op->sent;
}

static void run_output(struct addresses *addresses)
{
    const struct leases_out *out = &addresses->leases_out;
    struct answers answers;

    answers.count = 0;
    if (out->persist)
        outbox_add(addresses->outbox, EFFECT_LEASE_PERSIST);
    for (uint16_t i = 0; i < out->op_count; i++) {
        if (out->ops[i].kind == LEASE_SINGLETON)
            run_singleton_op(addresses, &out->ops[i]);
        else
            run_fence_op(addresses, &out->ops[i], &answers);
    }
    if (out->probe)
        outbox_add(addresses->outbox, EFFECT_GATEWAY);
    for (uint16_t i = 0; i < out->register_count; i++)
        run_gateway_op(addresses, &out->registers[i]);
    for (uint16_t i = 0; i < out->send_count; i++)
        for (uint8_t k = 0; k < out->sends[i].to_count; k++)
            outbox_send(addresses->outbox,
                        &(struct effect_send){.to = out->sends[i].to[k], .msg = out->sends[i].msg});
    for (uint16_t i = 0; i < out->change_count; i++)
        handle_change(addresses, &out->changes[i]);
    for (size_t i = 0; i < answers.count; i++)
        lease_run(addresses, &answers.events[i]);
}

void lease_run(struct addresses *addresses, const struct leases_event *event)
{
    int rc = leases_step(addresses->leases, addresses->core->now, event, &addresses->leases_out);

    if (rc == ERR_FULL)
        outbox_event(addresses->outbox, EFFECT_ERROR, "lease",
                     "cannot request another lease: this node already has %d, the limit",
                     LEASES_MAX);
    run_output(addresses);
}

/* ---- events ---- */

/* @msg NULL: only that the sender was heard counts. */
static void receive(struct addresses *addresses, const struct node_event_message *event,
                    const struct msg *msg)
{
    struct leases_event step = {.type = LEASES_RESTARTED, .from = event->from};

    if (event->restarted)
        lease_run(addresses, &step);
    step.type = msg != NULL ? LEASES_MESSAGE : LEASES_HEARD;
    step.msg = msg;
    lease_run(addresses, &step);
}

void lease_heard(struct addresses *addresses, const struct node_event_message *event)
{
    receive(addresses, event, NULL);
}

void lease_message(struct addresses *addresses, const struct node_event_message *event)
{
    uint8_t type = event->msg->type;
    bool counts = type == MSG_LEASE_REPLY || type == MSG_LEASE_RELEASE ||
                  type == MSG_LEASE_TRANSFER || type == MSG_LEASE_REQUEST;

    receive(addresses, event, counts ? event->msg : NULL);
}

/* Only a node that is no voter waits for news of a holder. */
static bool may_stand_by(const struct addresses *addresses)
{
    return addresses->adopted.number != 0 &&
           !voter_set_has(&addresses->adopted, addresses->core->config.self);
}

void lease_record_changed(struct addresses *addresses, node_id author, const char *key)
{
    struct leases_event step = {.type = LEASES_RECHECK, .from = author};

    if (!may_stand_by(addresses) || strcmp(key, "load") == 0 || strcmp(key, "paths") == 0)
        return;
    /* "node" changes with a restart or a drain. Any other record may be of a singleton. */
    if (strncmp(key, "vip/", strlen("vip/")) == 0)
        step.lease = hash64_string(key);
    else if (strcmp(key, "node") != 0)
        step.kind = LEASE_SINGLETON;
    lease_run(addresses, &step);
}

void lease_members_changed(struct addresses *addresses)
{
    for (size_t i = 0; i < addresses->tie_breaker_count; i++) /* see tie_breakers_may_move */
        if (addresses->tie_breakers[i].address.family == 0)
            addresses->pool_dirty = true;
    for (size_t i = 0; may_stand_by(addresses) && i < addresses->flock->peer_count; i++) {
        const struct peer *peer = &addresses->flock->peers[i];
        if (!peer->self && peer->state != MEMBER_ALIVE)
            lease_run(addresses, &(struct leases_event){.type = LEASES_RECHECK, .from = peer->id});
    }
}

void lease_gateway(struct addresses *addresses, mono_t sent)
{
    struct leases_event step = {.type = LEASES_GATEWAY, .sent = sent};

    flock_gateway(addresses->flock);
    lease_run(addresses, &step);
}

void lease_reading(struct addresses *addresses, const struct node_event *event)
{
    struct leases_event step = {.lease = event->reading.lease, .sent = event->reading.sent};

    step.type = event->type == NODE_WROTE     ? LEASES_WROTE
                : event->type == NODE_WRITTEN ? LEASES_WRITTEN
                                              : LEASES_READ;

    lease_run(addresses, &step);
}

void lease_fence(struct addresses *addresses, const struct node_event_fence *event)
{
    struct leases_event step = {.lease = event->lease, .number = event->number};
    struct held_vip *vip = vip_of_lease(addresses, event->lease);
    char subject[RECORD_KEY_MAX];

    if (event->failed && vip != NULL && !vip->unfenced) {
        vip_key(vip, subject);
        outbox_event(addresses->outbox, EFFECT_ERROR, subject, "cannot fence %s: %s", subject + 4,
                     event->reason != NULL ? event->reason : "failed");
    }
    if (vip != NULL)
        vip->unfenced = event->failed;
    if (event->failed && !event->open)
        step.type = LEASES_OPEN_FAILED;
    else if (event->failed)
        return; /* after a failed close, the machine waits for the fence to expire */
    else
        step.type = event->open ? LEASES_OPENED : LEASES_CLOSED;
    lease_run(addresses, &step);
}

/* ---- requesting and releasing leases ---- */

void lease_unwant(struct addresses *addresses, uint64_t lease)
{
    struct leases_event step = {.type = LEASES_UNWANT, .lease = lease};

    lease_run(addresses, &step);
}

void lease_set_floor(struct addresses *addresses, enum lease_floor who, bool on)
{
    unsigned floors = on ? addresses->floors | who : addresses->floors & ~(unsigned)who;

    if (floors == addresses->floors)
        return;
    addresses->floors = floors;
    lease_run(addresses, &(struct leases_event){.type = LEASES_FLOOR,
                                                .number = floors != 0 ? LEASE_FLOOR_MS : 0});
}

void lease_want_singleton(struct addresses *addresses, uint64_t lease, uint32_t rank, bool pinned)
{
    struct leases_event step = {.type = LEASES_WANT,
                                .lease = lease,
                                .kind = LEASE_SINGLETON,
                                .mode = (uint8_t)tie_breaker_mode(addresses, lease),
                                .pinned = pinned,
                                .rank = rank > UINT8_MAX ? UINT8_MAX : (uint8_t)rank};

    lease_run(addresses, &step);
}

bool lease_next_singleton(struct addresses *addresses, struct singleton_news *news)
{
    if (addresses->singleton_next == addresses->singleton_count) {
        addresses->singleton_next = addresses->singleton_count = 0;
        return false;
    }
    *news = addresses->singletons[addresses->singleton_next++];
    return true;
}

void lease_closed(struct addresses *addresses, const struct lease_view *view)
{
    struct leases_event closed = {
        .type = LEASES_CLOSED, .lease = view->lease, .number = view->close_number};

    assert(view->kind == LEASE_SINGLETON && view->state == LEASE_CLOSING);
    lease_run(addresses, &closed);
}

/* ---- state that survives an agent restart ---- */

void addresses_export(const struct addresses *addresses, mono_t now, struct node_saved *saved)
{
    saved->address_count = 0;
    leases_export(addresses->leases, now, &saved->leases);
    for (size_t i = 0; i < addresses->vip_count && i < NODE_SAVED_ADDRESSES_MAX; i++) {
        const struct held_vip *vip = &addresses->vips[i];
        bool decides = vip->singleton != 0 && tie_breaker_of(addresses, vip->singleton) == vip;

        saved->addresses[saved->address_count].lease = decides ? vip->singleton : vip->lease;
        saved->addresses[saved->address_count].address = addresses->vips[i].address;
        saved->address_count++;
    }
}

/* Restores the leases held before the restart. Their addresses count as desired until the desired
 * state is loaded, so that a lease does not lapse while the documents are being read. */
static void restore_leases(struct addresses *addresses, const struct node_saved *saved)
{
    struct lease_view views[LEASES_MAX];
    unsigned count;

    for (uint32_t i = 0; i < saved->address_count && i < NODE_SAVED_ADDRESSES_MAX; i++) {
        struct held_vip *vip = vip_append(addresses, &saved->addresses[i].address);
        if (vip == NULL)
            return;
        vip->desired = true;
        if (saved->addresses[i].lease != vip->lease)
            vip->singleton = saved->addresses[i].lease;
    }
    leases_import(addresses->leases, addresses->core->now, &saved->leases, &addresses->leases_out);
    count = leases_list(addresses->leases, addresses->core->now, views, LEASES_MAX);
    for (unsigned i = 0; i < count; i++)
        if (views[i].state == LEASE_HELD)
            addresses->restored_until = mono_max(addresses->restored_until, views[i].end);
    run_output(addresses);
}

int addresses_create(struct addresses *addresses, const struct core *core, struct outbox *outbox,
                     struct flock *flock, struct commits *commits, struct err *err)
{
    const struct node_config *config = &core->config;
    struct leases_config leases = {.self = config->self,
                                   .boot = config->boot,
                                   .seed = rng_next(core->rng),
                                   .term_min_ms = config->lease_min_ms,
                                   .term_max_ms = config->lease_max_ms,
                                   .first_since_boot = config->first_since_boot,
                                   .joint = voters_joint(&config->voters),
                                   .voters = config->adopted};

    addresses->core = core;
    addresses->outbox = outbox;
    addresses->flock = flock;
    addresses->commits = commits;
    addresses->balance_at = MONO_NEVER;
    assign_create(addresses);
    applier_create(addresses);
    addresses->leases = leases_create(&leases, config->now);
    if (addresses->leases == NULL)
        return err_set(err, ERR_NOMEM, "start the leases: %s", err_text(ERR_NOMEM));
    voting_create(addresses);
    register_create(addresses); /* must come before the saved leases are restored */
    if (config->services != NULL)
        services_resume(addresses, config->services);
    if (config->saved != NULL)
        restore_leases(addresses, config->saved);
    return ERR_NONE;
}

void addresses_free(struct addresses *addresses)
{
    leases_destroy(addresses->leases);
    free(addresses->vips);
    free(addresses->singletons);
    free(addresses->tie_breakers);
}
