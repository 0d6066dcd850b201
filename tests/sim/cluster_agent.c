/* The agent: its life, its loop, and the effects of its node. The order is agentd's: a step, its
 * effects one by one, then what these effects have posted, then the socket, then the timer. */
#include "tests/sim/cluster_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WIRE_OVERHEAD (24 + 16 + 28) /* envelope, IPv4 and UDP headers of a datagram */

/* ---- life ---- */

static void post_known(struct machine *m)
{
    for (size_t i = 0; i < m->cluster->options.nodes; i++) {
        struct node_event event = {.type = NODE_ADMIT};
        if (i == m->index || !m->known[i])
            continue;
        event.peer.id = m->cluster->machines[i].id;
        event.peer.head = m->heads[i];
        agent_post(m, &event);
    }
}

void agent_begin(struct machine *m)
{
    struct cluster *c = m->cluster;
    struct node_event first = {.type = NODE_TIMER};
    struct node_event proxy = {.type = NODE_PROXY, .proxy = {.needed = true, .open = true}};
    struct node_config config = {.self = m->id,
                                 .head = m->heads[m->index],
                                 .boot = ++m->boot,
                                 .coordinator = m->index == 0,
                                 .seed = rng_next(c->rng),
                                 .wall = world_wall(c),
                                 .voters = m->voters,
                                 .adopted = m->voters.current,
                                 .register_kept = m->register_kept};
    struct claims claims;
    struct err err;
    int rc;

    if (!m->powered) {
        m->born = world_now(c) - world_range(c, 2000, 5000);
        m->born = m->born < m->off_at ? m->off_at : m->born;
    }
    m->powered = true;
    config.now = world_local(m);
    config.first_since_boot = !m->agent_ran;
    config.saved = m->saved_valid ? &m->saved : NULL;
    config.services = m->saved_valid ? &m->services : NULL;
    config.marks = &m->marks;
    config.revisions = &m->revisions;
    config.app_releases = &m->app_releases;
    config.suspended = m->suspended;
    config.suspended_count = m->suspended_count;
    config.pool = &m->pool;
    config.crons = m->crons;
    config.cron_count = m->cron_count;
    config.releases = &m->builds.release;
    config.release_count = m->builds.release.value.count > 0;
    config.facts.started = config.wall;
    config.facts.cpus = 4;
    memcpy(config.router, m->router, sizeof config.router);
    thief_crypto(m, &config.crypto);
    m->agent_ran = true;
    m->life++;
    c->stats.agent_starts++;
    world_trace(c, "pi%zu agent starts, boot %u%s", m->index + 1, (unsigned)m->boot,
                m->saved_valid ? ", with what the former saved" : "");
    simnet_start(c->net, m->index);
    memset(m->heard, 0, c->options.nodes * sizeof *m->heard);
    memset(m->addrs, 0, c->options.nodes * sizeof *m->addrs);
    free(m->sync.recipe);
    m->sync = (struct sync){.applied = -1, .loaded_head = -1, .to_store = -1};
    m->runs = -1;
    card_load(m, &config, &claims);
    rc = node_create(&config, &m->node, &err);
    claims_free(&claims);
    if (rc != ERR_NONE) {
        cluster_break(c, "the node could not be made: %s", err.text);
        return;
    }
    m->working = true; /* everything is posted before the first step */
    data_begin(m);
    machine_scan(m);
    card_scan(m);
    shop_scan(m);
    post_known(m);
    if (m->drained) {
        struct node_event drain = {.type = NODE_DRAIN, .drain = true};
        agent_post(m, &drain);
    }
    m->working = false;
    agent_post(m, &first);
    house_report(m);
    agent_post(m, &proxy);
    git_branch(m);
    services_begin(m);
}

void agent_end(struct machine *m)
{
    if (m->node == NULL)
        return;
    data_end(m);
    node_free(m->node);
    plan_free(&m->builds.plan);
    m->node = NULL;
    m->life++;
    m->busy = false;
    m->working = false;
    m->persist_due = false;
    m->clock_read = false;
    m->paused_until = 0;
    if (m->applies_until == FOREVER) /* one with a lease may be busy until that ends */
        m->applies_until = 0;
    while (m->first != NULL) {
        struct posted *posted = m->first;
        m->first = posted->next;
        git_discard(&posted->event);
        free(posted);
    }
    m->last = NULL;
    for (size_t i = 0; i < PROCESSES_MAX; i++)
        m->processes[i].orphan |= m->processes[i].state == PROCESS_STARTING;
    simnet_stop(m->cluster->net, m->index);
}

/* ---- what is checked after every step ---- */

/* Where a lease is extended solo, the silence that this rests on must be long enough
 * (docs/design/leases.md). It rests on none if it follows the peer's answer, or reads of the
 * register that began in a silence. */
static void note_solo(struct machine *m, const struct node_event *event)
{
    struct cluster *c = m->cluster;
    int64_t term = leases_term(m->node->addresses.leases);

    for (size_t i = 0; i < m->out.count; i++) {
        const struct effect *effect = &m->out.effects[i];
        struct lease_view view;
        size_t vip;
        node_id voter;
        size_t peer;
        int64_t silence;
        if (effect->type != EFFECT_FENCE_OPEN)
            continue;
        vip = machine_vip(&effect->fence.address);
        m->was_solo[vip] = m->was_solo[vip] && !effect->fence.fresh;
        if (!leases_get(m->node->addresses.leases, world_local(m), effect->fence.lease, &view) ||
            !view.solo || view.vote_count != 2) {
            m->solo[vip] = false;
            m->claimed[vip] = false;
            continue;
        }
        voter = view.votes[node_id_equal(view.votes[0].voter, m->id)].voter;
        peer = world_index(c, voter);
        /* A card that was replaced is silent for good. */
        silence =
            world_now(c) - (node_id_equal(voter, c->machines[peer].id) ? m->heard[peer] : 0) + 5;
        m->solo[vip] = true;
        m->claimed[vip] |= silence >= term + 50;
        if (event->type == NODE_MESSAGE || (event->type == NODE_READ && m->was_solo[vip]))
            continue;
        m->was_solo[vip] = true;
        if (view.reason != LEASE_WHY_RESUMED && silence < term / 10 * 6)
            cluster_break(c, "pi%zu extends a lease alone, and heard its peer %lld ms ago",
                          m->index + 1, (long long)silence);
    }
}

/* ---- effects ---- */

static bool is_lease(uint8_t type)
{
    return type == MSG_LEASE_REQUEST || type == MSG_LEASE_REPLY || type == MSG_LEASE_RELEASE ||
           type == MSG_LEASE_TRANSFER;
}

static void send_message(struct machine *m, const struct effect_send *send)
{
    struct cluster *c = m->cluster;
    size_t to = world_index(c, send->to);
    struct addr addr = send->addr.family != 0 ? send->addr : m->addrs[to];
    struct packet packet = {.life = m->life, .kind = PACKET_MESSAGE};
    const struct value_head *head = node_peer(m->node, send->to);
    struct addr there = world_addr(&c->machines[to]);
    struct msg msg = send->msg;
    uint8_t forged[RECORD_VALUE_MAX];
    size_t len;

    if (addr.family == 0 && head != NULL)
        addr = head->addr;
    thief_forge(m, &msg, forged, sizeof forged);
    if (codec_encode(&msg, packet.body, &len) != ERR_NONE) {
        cluster_break(c, "pi%zu: a message of type %u cannot be encoded", m->index + 1,
                      (unsigned)send->msg.type);
        return;
    }
    m->lease_frames += is_lease(send->msg.type);
    if (is_lease(send->msg.type))
        c->stats.lease_bytes += len + WIRE_OVERHEAD;
    else
        c->stats.gossip_bytes += len + WIRE_OVERHEAD;
    if (m->uplink == c->machines[to].uplink &&
        (addr_equal(&addr, &there) || house_broadcasts(m, to)) &&
        node_id_equal(send->to, c->machines[to].id))
        simnet_send(c->net, m->index, to, &packet, offsetof(struct packet, body) + len,
                    len + WIRE_OVERHEAD);
}

static void ask_gateway(struct machine *m)
{
    struct packet packet = {.life = m->life, .sent = world_local(m).ms, .kind = PACKET_GATEWAY};

    simnet_send(m->cluster->net, m->index, m->cluster->options.nodes, &packet,
                offsetof(struct packet, body), CLUSTER_ARP_BYTES);
}

static void test_gateway(struct machine *m)
{
    struct node_event event = {.type = NODE_REGISTER,
                               .kept = !m->cluster->gateway_forgets &&
                                       !m->cluster->routers[m->uplink].forgets};

    agent_post(m, &event);
}

static void report(struct machine *m, const struct effect_event *event)
{
    static const char *const words[] = {"info", "WARN", "ERROR"};

    m->cluster->stats.events[event->severity]++;
    world_trace(m->cluster, "pi%zu   %-5s %s: %s", m->index + 1, words[event->severity],
                event->subject, event->text);
}

/* True: @effect may not be carried out as long as the leases are not written; what waits for its
 * result is told. */
static bool withheld(struct machine *m, const struct effect *effect)
{
    struct node_event refusal;

    if (!m->persist_due || !node_rests_on_leases(effect))
        return false;
    if (node_refuse(effect, &refusal))
        agent_post(m, &refusal);
    return true;
}

static void carry_out(struct machine *m, const struct effect *effect)
{
    switch (effect->type) {
    case EFFECT_SEND:
        send_message(m, effect->send);
        break;
    case EFFECT_LEASE_PERSIST:
        break; /* before the first effect: agent_work */
    case EFFECT_VOTERS:
        store_voters(m, &effect->voters);
        break;
    case EFFECT_GATEWAY:
        ask_gateway(m);
        break;
    case EFFECT_ASK_HOST:
        host_ask(m, &effect->fence.address);
        break;
    case EFFECT_GATEWAY_WRITE:
    case EFFECT_GATEWAY_READ:
        gateway_access(m, effect);
        break;
    case EFFECT_GATEWAY_TEST:
        test_gateway(m);
        break;
    case EFFECT_ROUTER:
        memcpy(m->router, effect->gateway.mac, sizeof m->router);
        break;
    case EFFECT_GATEWAY_KEEP:
        m->register_kept = effect->gateway.kept;
        break;
    case EFFECT_FENCE_OPEN:
        machine_open_fence(m, &effect->fence);
        break;
    case EFFECT_FENCE_CLOSE:
        machine_shut_fence(m, &effect->fence);
        break;
    case EFFECT_ANNOUNCE:
        client_announce(m, machine_vip(&effect->fence.address));
        break;
    case EFFECT_CHECK:
    case EFFECT_MEMBERS:
    case EFFECT_OWNER:
        break;
    case EFFECT_START:
        data_machine_note_start(&m->data.machine, effect->start.instance);
        copies_note_start(m);
        if (card_allow_start(m, &effect->start))
            machine_start(m, &effect->start);
        break;
    case EFFECT_CLAIMS:
    case EFFECT_FOLDER:
        card_effect(m, effect);
        break;
    case EFFECT_PAIR_MARK:
        shop_write(m, effect);
        break;
    case EFFECT_HOOK:
        shop_run_hook(m, &effect->hook);
        break;
    case EFFECT_FILES:
        machine_files(m, &effect->files);
        break;
    case EFFECT_PREREQUISITES:
        break;
    case EFFECT_BUILDS:
        builds_set(m, &effect->builds);
        break;
    case EFFECT_PORT:
        machine_port(m, &effect->port);
        break;
    case EFFECT_STOP:
        machine_stop(m, &effect->stop);
        break;
    case EFFECT_EXTEND:
        machine_extend(m, &effect->stop);
        break;
    case EFFECT_PROBE:
        machine_probe(m, &effect->probe);
        break;
    case EFFECT_VERDICT:
        if (machine_process(m, effect->probe.instance) != NULL)
            machine_process(m, effect->probe.instance)->verdict = effect->probe.verdict;
        break;
    case EFFECT_FORGET:
        break;
    case EFFECT_MARKS:
        m->marks = effect->marks->marks;
        git_marked(m);
        break;
    case EFFECT_SUSPENDED:
        apps_store_suspensions(m, effect->suspensions);
        break;
    case EFFECT_POOL:
        m->pool = *effect->pool;
        m->cluster->stats.pool_writes++;
        break;
    case EFFECT_APPLIER:
        applier_set_deadline(m, effect->until);
        break;
    case EFFECT_SERVICES:
        m->services = *effect->services;
        break;
    case EFFECT_CRON:
        store_cron(m, effect->cron);
        break;
    case EFFECT_BACKUP:
        data_machine_wake(&m->data.machine);
        break;
    case EFFECT_RELEASE:
        m->builds.release = *effect->release;
        break;
    case EFFECT_COPY_BEFORE: /* as if the store were lost; lab.recreate checks that it is kept */
        break;
    case EFFECT_STORE:
    case EFFECT_REVISIONS:
    case EFFECT_APP_RELEASE:
    case EFFECT_FOLLOW:
    case EFFECT_MIX:
    case EFFECT_LOAD:
        git_take_effect(m, effect);
        break;
    case EFFECT_KEEP_PEER:
        store_peer(m, &effect->peer);
        break;
    case EFFECT_RAISE_BOOT:
        if (m->boot < effect->boot)
            m->boot = effect->boot;
        break;
    case EFFECT_EVENT:
        report(m, effect->event);
        break;
    }
}

/* ---- the loop ---- */

static void persist(struct machine *m)
{
    for (size_t i = 0; i < m->out.count; i++)
        m->persist_due |= m->out.effects[i].type == EFFECT_LEASE_PERSIST;
    if (!m->persist_due || m->persist_fails)
        return;
    node_export(m->node, world_local(m), &m->saved);
    m->saved_valid = true;
    m->persist_due = false;
}

/* Now and then the process is stopped right here. */
static bool stops(struct machine *m)
{
    if (m->next != m->pause_at)
        return false;
    m->pause_at = SIZE_MAX;
    if (m->next < m->out.count && m->out.effects[m->next].type == EFFECT_FENCE_OPEN) {
        m->clock = world_local(m).ms; /* in the middle of rule 5 */
        m->clock_read = true;
    }
    cluster_stop(m->cluster, m->index, m->pause_ms);
    return true;
}

static void plan_pause(struct machine *m)
{
    static const int64_t longest[] = {30, 300, 3000, 9000};
    struct cluster *c = m->cluster;

    m->pause_at = SIZE_MAX;
    if (m->out.count == 0 || m->data.is_running || !world_chance(c, c->chances.pause))
        return;
    m->pause_at = rng_index(c->rng, m->out.count + 1);
    m->pause_ms = world_range(c, 1, longest[rng_below(c->rng, 4)]);
}

static void begin_effects(struct machine *m, int rc)
{
    if (rc != ERR_NONE)
        cluster_break(m->cluster, "pi%zu: a step failed", m->index + 1);
    m->busy = true;
    m->next = 0;
    if (!node_is_unsettled(m->node)) {
        m->turn_end = 0;
        canary_look(m);
    }
    plan_pause(m);
}

static void step(struct machine *m, struct node_event *event)
{
    verdicts_check(m);
    event->wall = world_wall(m->cluster);
    m->cluster->stats.steps++;
    begin_effects(m, node_take(m->node, world_local(m), event, &m->out));
    note_solo(m, event);
    turn_check_step(m, event);
}

static bool end_turn(struct machine *m)
{
    if (!turn_is_over(m))
        return false;
    begin_effects(m, turn_settle(m));
    return true;
}

static bool take_posted(struct machine *m)
{
    struct posted *posted = m->first;
    struct program *p;

    if (posted == NULL)
        return false;
    m->first = posted->next;
    if (m->first == NULL)
        m->last = NULL;
    if (posted->event.type == NODE_EXITED) { /* the shim is told that its end is known */
        p = machine_process(m, posted->name);
        if (p != NULL && p->state == PROCESS_ENDED)
            p->state = PROCESS_NONE;
        data_machine_note_exit(&m->data.machine, &posted->event.instance);
    }
    step(m, &posted->event);
    free(posted);
    return true;
}

static void arm(struct machine *m)
{
    mono_t due = node_deadline(m->node);

    if (!mono_is_never(due)) /* timers are late, never early */
        due = mono_add(due, m->born + world_range(m->cluster, 0, 1));
    if (node_is_unsettled(m->node))
        due = (mono_t){m->turn_end};
    simnet_wake(m->cluster->net, m->index, due);
}

void agent_work(struct machine *m)
{
    struct cluster *c = m->cluster;

    if (m->node == NULL || m->working || world_now(c) < m->paused_until)
        return;
    m->working = true;
    do {
        for (; m->busy; m->next++) {
            if (c->broken[0] != '\0' || stops(m))
                goto out;
            if (m->next == 0)
                persist(m);
            if (m->next == m->out.count)
                m->busy = false;
            else if (!withheld(m, &m->out.effects[m->next]))
                carry_out(m, &m->out.effects[m->next]);
        }
    } while (take_posted(m) || end_turn(m));
    arm(m);

out:
    m->working = false;
}

/* Copies what @event borrows; its object is the queue's. */
void agent_post(struct machine *m, const struct node_event *event)
{
    struct posted *posted;

    if (m->node == NULL) {
        git_discard(event);
        return;
    }
    posted = world_must(calloc(1, sizeof *posted));
    posted->event = *event;
    if (event->type == NODE_PROBE) {
        snprintf(posted->name, sizeof posted->name, "%s", event->probe.instance);
        posted->event.probe.instance = posted->name;
    } else if (event->type == NODE_CRON) {
        snprintf(posted->name, sizeof posted->name, "%s", event->cron.workload);
        posted->event.cron.workload = posted->name;
    } else if (event->type == NODE_FOUND || event->type == NODE_STARTED ||
               event->type == NODE_EXITED) {
        snprintf(posted->name, sizeof posted->name, "%s", event->instance.instance);
        posted->event.instance.instance = posted->name;
    }
    if (m->last == NULL)
        m->first = posted;
    else
        m->last->next = posted;
    m->last = posted;
    agent_work(m);
}

void agent_wake(struct machine *m)
{
    struct node_event event = {.type = NODE_TIMER};

    agent_work(m); /* what a pause has left */
    if (m->node == NULL || m->busy)
        return;
    if (world_now(m->cluster) == m->paused_until) { /* the socket is read before the timer */
        m->paused_until--;
        simnet_wake(m->cluster->net, m->index, simnet_now(m->cluster->net));
        return;
    }
    if (mono_reached(world_local(m), node_deadline(m->node)))
        agent_post(m, &event);
    else
        arm(m);
}

void agent_receive(struct machine *m, size_t from, const void *data, size_t len)
{
    const struct packet *packet = data;
    struct node_event event = {.type = NODE_MESSAGE};
    struct msg msg;

    agent_work(m);
    if (m->node == NULL || host_hears(m, from, packet))
        return;
    if (packet->kind == PACKET_GATEWAY) {
        event.type = NODE_GATEWAY;
        event.gateway.sent.ms = packet->sent;
        if (packet->life == m->life)
            agent_post(m, &event);
        return;
    }
    if (packet->kind != PACKET_MESSAGE) {
        gateway_replied(m, packet);
        return;
    }
    if (codec_decode(packet->body, len - offsetof(struct packet, body), &msg) != WIRE_OK) {
        cluster_break(m->cluster, "pi%zu: a message cannot be decoded", m->index + 1);
        return;
    }
    event.message.from = m->cluster->machines[from].id;
    event.message.addr = world_addr(&m->cluster->machines[from]);
    event.message.msg = &msg;
    m->addrs[from] = event.message.addr;
    m->heard[from] = world_now(m->cluster);
    if (m->busy) /* stopped once more, with this taken off the socket: as good as lost */
        return;
    if (packet->life > m->heard_life[from]) {
        event.message.restarted = m->heard_life[from] != 0;
        m->heard_life[from] = packet->life;
    }
    agent_post(m, &event);
}
