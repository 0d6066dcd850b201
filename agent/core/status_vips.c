/* Adds the virtual addresses, including those of k3s Services, to the status: who holds each, or
 * why nobody does. */
#include <stdio.h>
#include <string.h>

#include "agent/core/status_parts.h"
#include "agent/core/work/pairs.h"

/* Finds the holder of an address, and its last change, in the nodes' records. */
static void find_owner(const struct work *work, const char *key, struct status_vip *out)
{
    const struct peer *lost = NULL; /* absent, and the last that took the address */

    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_vip value;

        if (!flock_read(work->flock, peer->id, key, &value_vip_codec, &value))
            continue;
        if (value.holding && flock_present(peer) && (out->owner.v == 0 || peer->self)) {
            out->owner = peer->id;
            out->owner_name = peer->head.name;
        }
        if (value.foreign && (flock_present(peer) || peer->self)) {
            out->foreign = true;
            memcpy(out->foreign_mac, value.foreign_mac, sizeof out->foreign_mac);
        }
        if (value.since < out->since || (value.since == out->since && !value.holding))
            continue;
        out->since = value.since;
        out->epoch = value.epoch;
        out->before = node_id_none(value.before) ? "" : flock_name(work->flock, value.before);
        snprintf(out->reason, sizeof out->reason, "%s", value.reason);
        lost = value.holding && !flock_present(peer) ? peer : NULL;
    }
    if (lost != NULL && out->owner.v == 0)
        out->since = work->core->wall - mono_diff(work->core->now, lost->since) / 1000;
}

static void fill_votes(const struct work *work, mono_t now, const struct lease_view *view,
                       struct status_vip *out)
{
    for (uint8_t i = 0; i < view->vote_count; i++) {
        const struct lease_vote *vote = &view->votes[i];
        struct status_vote *to = &out->votes[out->vote_count++];
        int64_t left = mono_diff(vote->granted_until, now);

        to->voter = flock_name(work->flock, vote->voter);
        to->granted_ms = left > 0 ? left : 0;
        to->refused_for =
            node_id_none(vote->refused_for) ? "" : flock_name(work->flock, vote->refused_for);
    }
}

/* Time left on this node's promise to @owner, which bounds that node's lease; -1: no promise. */
static int64_t get_promise_left_ms(const struct work *work, mono_t now, const char *key,
                                   node_id owner)
{
    mono_t until;
    node_id to = leases_promised_to(work->addresses->leases, now, hash64_string(key), &until);

    return !node_id_none(to) && node_id_equal(to, owner) ? mono_diff(until, now) : -1;
}

static void describe_conflict(struct status_vip *out)
{
    const uint8_t *mac = out->foreign_mac;

    snprintf(
        out->reason, sizeof out->reason,
        "not claimed: a host outside the cluster uses this IP, MAC %02x:%02x:%02x:%02x:%02x:%02x",
        mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]);
}

static bool is_all_drained(const struct flock *flock)
{
    for (size_t i = 0; i < flock->peer_count; i++) {
        const struct peer *peer = &flock->peers[i];
        if (flock_present(peer) && peer->head.role != VALUE_ROLE_WITNESS && !peer->facts.draining)
            return false;
    }
    return true;
}

static bool is_pair_served_elsewhere(const struct work *work, const char *workload)
{
    for (size_t i = 0; i < work->flock->peer_count; i++) {
        const struct peer *peer = &work->flock->peers[i];
        struct value_pair copy;

        if (flock_present(peer) && pairs_read(work, peer, workload, &copy) && copy.serves &&
            pairs_has_other_address(work, peer->id, workload))
            return true;
    }
    return false;
}

/* Says why nobody holds an address that no other host uses. */
static void describe_unheld(const struct work *work, const char *key, struct status_vip *out)
{
    const struct held_vip *vip = vip_of_lease(work->addresses, hash64_string(key));
    struct lease_view view;
    struct problem *why = &out->reason_details;

    if (vip != NULL && leases_get(work->addresses->leases, work->core->now, vip->lease, &view) &&
        view.defended) {
        out->defended = true;
        out->unconfirmed = view.unconfirmed;
        snprintf(out->reason, sizeof out->reason,
                 "held by a node that the router reaches but this node does not. Do not revoke "
                 "it; check the WiFi for client isolation");
        return;
    }
    if (out->is_pair && is_pair_served_elsewhere(work, out->name)) {
        problem_describe(why,
                         "held by nobody: its primary serves on another address, and does not fail "
                         "over, until the nodes run the same commit");
    } else if (out->is_pair) {
        problem_describe(why, "held by nobody: its pair has no primary");
        advice_set(&why->next, "{} says what the pair waits for");
        advice_add_command(&why->next, "agentctl status");
    } else if (is_all_drained(work->flock)) {
        problem_describe(why,
                         "held by nobody: every node that responds is drained or is a witness");
        advice_set(&why->next, "Run {}");
        advice_add_command(&why->next, "agentctl undrain NODE");
    } else if (vip != NULL && vip->unfenced) {
        problem_describe(why, "held by nobody: this node cannot set it up");
        advice_set(&why->next, "{} has the error");
        advice_add_command(&why->next, "agentctl events");
    } else if (!voting_waits(work->addresses, why)) {
        problem_describe(why, "held by nobody: no node has its lease yet");
        advice_set(&why->next, "If this lasts more than 20 s, run {} on each node");
        advice_add_command(&why->next, "agentctl doctor");
    }
    problem_write(why, out->reason, sizeof out->reason);
}

static void fill_lease(const struct work *work, mono_t now, const char *key, struct status_vip *out)
{
    struct lease_view view;

    out->left_ms = get_promise_left_ms(work, now, key, out->owner);
    if (!leases_get(work->addresses->leases, now, hash64_string(key), &view))
        return;
    fill_votes(work, now, &view, out);
    if (view.state == LEASE_HELD) {
        out->here = true;
        out->left_ms = mono_diff(view.end, now);
        if (out->left_ms < 0)
            out->left_ms = 0;
    }
}

static struct status_vip *add_vip(const struct work *work, mono_t now, const struct status_vip *vip,
                                  bool strict, struct status *status)
{
    struct status_vip *out = &status->vips[status->vip_count++];
    const struct peer *holder = host_address_holder(work->addresses, &vip->address);
    char ip[ADDR_TEXT], key[RECORD_KEY_MAX];

    *out = *vip;
    out->owner_name = out->before = "";
    out->left_ms = -1;
    if (out->address.family == 0) {
        snprintf(
            out->reason, sizeof out->reason, "%s",
            work->addresses->pool_waits
                ? "pending: waits up to 10 s for the other nodes to report which IPs are in use"
            : work->core->desired->pool_first.family == 0
                ? "pending: there is no pool. Set spec.pool in cluster.yaml"
                : "pending: the pool has no free address. Enlarge spec.pool in "
                  "cluster.yaml");
        return out;
    }
    if (!strict)
        out->gateway_register = register_text(work->addresses);
    addr_format_ip(&out->address, ip);
    snprintf(key, sizeof key, "vip/%s", ip);
    find_owner(work, key, out);
    if (holder != NULL)
        snprintf(out->reason, sizeof out->reason, "not claimed: " HOST_ADDRESS_TEXT,
                 holder->head.name);
    else if (out->foreign)
        describe_conflict(out);
    out->own = holder != NULL;
    out->waits = !out->own && !out->foreign && out->owner.v == 0;
    if (out->waits)
        describe_unheld(work, key, out);
    fill_lease(work, now, key, out);
    return out;
}

/* Explains why a Service does not get the specific address that it requests. */
static void describe_requested_address(const struct work *work, const struct service *service,
                                       const struct status *status, struct status_vip *out)
{
    struct addr requested = {.family = 4};
    const char *other = "";
    char ip[ADDR_TEXT];

    memcpy(requested.ip, service->value.wanted, sizeof service->value.wanted);
    addr_format_ip(&requested, ip);
    for (size_t i = 0; i < status->vip_count; i++)
        if (addr_equal(&status->vips[i].address, &requested))
            other = status->vips[i].name;
    if (host_address_holder(work->addresses, &requested) != NULL)
        other = host_address_holder(work->addresses, &requested)->head.name;
    if (service->value.outside)
        snprintf(
            out->reason, sizeof out->reason,
            "pending: the Service asks for an address that is not in the cluster's network%s%s",
            requested.ip[0] != 0 ? ": " : "", requested.ip[0] != 0 ? ip : "");
    else if (requested.ip[0] != 0 && !work->addresses->pool_waits)
        snprintf(out->reason, sizeof out->reason,
                 "pending: the Service asks for %.15s, which is %s%.63s", ip,
                 other[0] != '\0' ? "the IP of " : "taken", other);
}

static void describe_no_pod(struct status_vip *vip)
{
    problem_describe(&vip->unreached_details, "the Service has no ready pod");
    advice_set(&vip->unreached_details.next, "; {} shows them");
    advice_add_command(&vip->unreached_details.next, "agentctl apps");
    problem_write(&vip->unreached_details, vip->unreached, sizeof vip->unreached);
}

void status_fill_vips(const struct work *work, mono_t now, struct status *status)
{
    const struct desired *desired = work->core->desired;
    const struct services *services = &work->addresses->services;

    for (size_t i = 0; i < desired->vip_count; i++) {
        const struct desired_vip *want = &desired->vips[i];
        const struct status_vip vip = {.name = want->name,
                                       .app = want->app,
                                       .is_pair = want->pair,
                                       .address = *addresses_of(work->addresses, want)};
        (void)add_vip(work, now, &vip, want->strict, status);
    }
    for (size_t i = 0; i < services->count; i++) {
        const struct service *service = &services->list[i];
        const struct status_vip vip = {
            .name = service->name, .app = "", .address = service->address};
        struct status_vip *out = add_vip(work, now, &vip, false, status);
        if (out->address.family == 0)
            describe_requested_address(work, service, status, out);
        else if (service->value.pod_count == 0)
            describe_no_pod(out);
    }
}
