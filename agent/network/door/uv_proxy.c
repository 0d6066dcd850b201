#include "agent/network/door/uv_proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/k3s/k3s.h"
#include "agent/network/door/os_nat.h"
#include "agent/network/door/plan/counts.h"
#include "agent/network/door/plan/rules.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define COALESCE_MS 10 /* wait for further changes */
#define GRACE_MS 5000  /* time for a restarted agent to learn the cluster's state */
#define RETRY_MS 100
#define WATCH_MS 250 /* between checks of the nftables rules, while some are missing */

static void on_timer(uv_timer_t *timer);

static bool contains_address(const struct addr *vips, size_t count, const struct addr *vip)
{
    for (size_t i = 0; i < count; i++)
        if (addr_equal(&vips[i], vip))
            return true;
    return false;
}

static void on_drained(void *context, const struct addr *vips, size_t count)
{
    struct door *door = context;
    struct effect_fence gone[DESIRED_VIPS_MAX]; /* a copy: the callback may start more drains */
    size_t gone_count = 0;

    for (size_t i = door->draining_count; i-- > 0;)
        if (contains_address(vips, count, &door->draining[i].address)) {
            gone[gone_count++] = door->draining[i];
            door->draining[i] = door->draining[--door->draining_count];
        }
    for (size_t i = 0; i < gone_count; i++)
        door->shut(door->context, &gone[i]);
}

/* ---- HAProxy ---- */

static void report_certificates(struct door *door)
{
    char what[VALUE_REASON_MAX];
    struct problem problem;

    if (!door->serves || !door_certificates_problem(&door->certificates, time(NULL), &problem))
        problem = (struct problem){0};
    problem_write(&problem, what, sizeof what);
    if (strcmp(what, door->certificate) == 0)
        return;
    memcpy(door->certificate, what, sizeof what);
    queue_problem(door->queue, "certificate", &problem);
}

/* Computes the mean rate since the last reading. After a HAProxy restart, uses HAProxy's rate. */
static void on_stats(void *context, struct door_stats *stats)
{
    struct door *door = context;
    mono_t now = os_clock_now();
    int64_t ms = mono_diff(now, door->stats_at);
    struct node_event event = {.type = NODE_REQUESTS, .requests.ms = ms};

    for (size_t i = 0; i < stats->count; i++) {
        struct door_stat *stat = &stats->list[i];
        const struct door_stat *before = door_stats_find(&door->stats, stat->name);
        stat->per_second = stat->rate;
        if (before != NULL && stat->requests >= before->requests && ms > 0)
            stat->per_second = 1000.0 * (double)(stat->requests - before->requests) / (double)ms;
    }
    door_counts_between(&door->stats, stats, &event.requests);
    door_stats_free(&door->stats);
    door->stats = *stats;
    *stats = (struct door_stats){0};
    door->stats_at = now;
    queue_submit(door->queue, &event);
    if (door->open && policies_are_outdated(&door->policies, door->entries))
        uv_timer_start(&door->timer, on_timer, 0, 0);
    report_certificates(door);
}

/* Reports a change of the front door's state, and any problem, to the node. */
static void report_state(struct door *door, const struct err *err)
{
    struct node_event event = {.type = NODE_DOOR,
                               .door = {.needed = door->serves, .open = err->code == ERR_NONE}};
    const char *shut = err->code == ERR_INVALID ? "the reverse proxy was not updated: "
                       : err->code != ERR_NONE  ? "the reverse proxy is not running: "
                                                : "";
    char what[VALUE_REASON_MAX];

    event.door.refused = door->last_report.open && err->code == ERR_INVALID;
    if (!door->reported || event.door.needed != door->last_report.needed ||
        event.door.open != door->last_report.open || door->last_report.reloading)
        queue_submit(door->queue, &event);
    door->reported = true;
    door->last_report = event.door;
    shorten_format(what, sizeof what, "%s%s", shut, err->text);
    queue_trouble(door->queue, "door", err->text[0] != '\0' ? what : NULL);
}

/* A commit gets no verdict until HAProxy has its configuration and certificates. */
static void report_reload(struct door *door, uint64_t structure)
{
    if (structure == door->structure)
        return;
    door->structure = structure;
    door->last_report.reloading = true;
    queue_submit(door->queue, &(struct node_event){.type = NODE_DOOR, .door = door->last_report});
}

static void on_done(void *context, const struct err *err)
{
    struct door *door = context;

    if (door->haproxy != NULL)
        door->certificates = *uv_door_certificates(door->haproxy);
    report_certificates(door);
    if (err->code != door->err.code || strcmp(err->text, door->err.text) != 0 || !door->reported ||
        door->last_report.needed != door->serves || door->last_report.reloading)
        report_state(door, err);
    door->err = *err;
    door->applying = false;
}

static void on_proxied(void *context, const struct proxied *proxied)
{
    struct door *door = context;

    if (proxied->size == door->proxied.size &&
        memcmp(proxied->bytes, door->proxied.bytes, proxied->size) == 0)
        return;
    door->proxied = *proxied;
    queue_submit(door->queue, &(struct node_event){.type = NODE_PROXIED, .proxied = *proxied});
}

/* True if there is something to serve, or an earlier agentd ran HAProxy. */
static bool is_needed(const struct door *door, const struct door_plan *plan)
{
    char path[4096];

    snprintf(path, sizeof path, "%s/" OS_DOOR_FOLDER, door->self->config->run_dir);
    return door->haproxy != NULL || door_plan_serves(plan) || access(path, F_OK) == 0;
}

static bool open_haproxy(struct door *door)
{
    const struct uv_door_config config = {.shim = door->shim,
                                          .run_dir = door->self->config->run_dir,
                                          .done = on_done,
                                          .stats_read = on_stats,
                                          .drained = on_drained,
                                          .listed = door_requests_listed,
                                          .proxied = on_proxied,
                                          .context = door};
    struct err err = {0};

    if (door->haproxy == NULL &&
        uv_door_create(door->self->loop, &config, &door->haproxy, &err) != ERR_NONE) {
        on_done(door, &err);
        return false;
    }
    return true;
}

/* ---- address handover ---- */

bool door_drain_address(struct door *door, const struct effect_fence *effect)
{
    if (!effect->given || !door->serves || door->err.code != ERR_NONE ||
        door->draining_count == DESIRED_VIPS_MAX ||
        !uv_door_drain(door->haproxy, &effect->address, effect->until))
        return false;
    door->draining[door->draining_count++] = *effect;
    return true;
}

void door_cancel_drain(struct door *door, const struct effect_fence *effect)
{
    for (size_t i = door->draining_count; i-- > 0;)
        if (door->draining[i].lease == effect->lease)
            door->draining[i] = door->draining[--door->draining_count];
}

/* ---- the target ---- */

/* Returns the address of the k3s API server, preferring a live node. */
static struct addr find_k3s(const struct door *door, const struct desired *desired)
{
    struct status *status = desired->k3s_count > 0 ? self_status(door->self) : NULL;
    struct addr api = k3s_api_address(desired, status);

    status_free(status);
    return api;
}

int door_current_plan(const struct door *door, struct replica **replicas, struct door_plan *plan)
{
    const struct node *node = door->self->node;
    const struct desired *desired = node_desired(node);
    struct addr vips[DESIRED_VIPS_MAX];
    struct door_view view = {.desired = desired, .vips = vips};
    struct service_port *k3s_ports;
    int rc;

    *replicas = NULL;
    *plan = (struct door_plan){0};
    if (desired == NULL)
        return ERR_NONE;
    rc = node_replicas(node, replicas, &view.replica_count);
    if (rc != ERR_NONE)
        return rc;
    view.replicas = *replicas;
    for (size_t i = 0; i < desired->vip_count; i++)
        vips[i] = *node_vip_address(node, &desired->vips[i]);
    view.k3s = find_k3s(door, desired);
    if (desired->k3s_count > 0 && desired->k3s[0].ingress > 0) {
        view.ingress = view.k3s;
        view.ingress.port = desired->k3s[0].ingress;
    }
    rc = node_service_ports(node, &k3s_ports, &view.k3s_port_count);
    view.k3s_ports = k3s_ports;
    if (rc == ERR_NONE)
        rc = door_plan_make(&view, plan);
    for (size_t i = 0; i < plan->service_count; i++) {
        struct door_service *service = &plan->services[i];

        service->is_down = service->endpoint_count == 0 && door_service_holds(service) &&
                           node_awaits_node(node, service->workload);
    }
    free(k3s_ports);
    return rc;
}

/* Adds the access policies to @plan. */
static int add_policies(struct door *door, struct door_plan *plan)
{
    const struct node *node = door->self->node;
    char before[ERR_TEXT_MAX];

    memcpy(before, door->policies.err.text, sizeof before);
    if (policies_load(&door->policies, door->self, node_desired(node), door->entries,
                      door->entries_digest) != ERR_NONE)
        return ERR_NOMEM;
    if (strcmp(before, door->policies.err.text) != 0)
        queue_trouble(door->queue, "lock", door->policies.err.text);
    plan->policies = door->policies.list;
    plan->policy_count = door->policies.count;
    plan->proxies = node_desired(node)->proxies;
    plan->proxy_count = node_desired(node)->proxy_count;
    return ERR_NONE;
}

/* A restarted agent leaves an adopted HAProxy alone until its plan is complete or the grace period
 * ends, because HAProxy's endpoints are more accurate until then. */
static bool in_grace_period(const struct door *door, const struct door_plan *plan)
{
    bool whole = plan->vip_count == node_desired(door->self->node)->vip_count;

    for (size_t i = 0; i < plan->service_count; i++)
        whole = whole && plan->services[i].endpoint_count > 0;
    return door->slots.rows == NULL && uv_door_adopted(door->haproxy) && !whole &&
           mono_before(os_clock_now(), door->grace_until);
}

static void update_holds(struct door *door, const struct door_slots *before)
{
    mono_t now = os_clock_now();
    mono_t until = door_slots_hold(&door->slots, before, now);

    if (!mono_is_never(until))
        uv_timer_start(&door->hold, on_timer, (uint64_t)mono_diff(until, now) + 1, 0);
}

static int make_target(struct door *door, const struct door_plan *plan, struct door_target *target)
{
    struct door_slots before = door->slots;
    char now[DOOR_TIME_MAX] = "";
    time_t wall = time(NULL);
    struct tm local;
    int rc;

    if (localtime_r(&wall, &local) != NULL)
        (void)strftime(now, sizeof now, "%H:%M", &local);
    door->slots = (struct door_slots){0};
    rc = door_slots_make(plan, before.rows != NULL ? &before : NULL, now, &door->slots);
    if (rc == ERR_NONE)
        update_holds(door, &before);
    door_slots_free(&before);
    if (rc == ERR_NONE)
        rc = door_config_make(plan, &door->slots, &target->config);
    target->config.structure += door->restarts;
    target->interface = door->self->config->interface;
    door->router = os_nat_forwards("all");
    if (rc == ERR_NONE)
        rc = door_udp_make(plan, &door->slots, target->interface, door->router, &target->udp);
    door_rules(plan, &target->rules);
    target->serves = door->serves = door_plan_serves(plan);
    return rc != ERR_NONE || target->rules.failed ? ERR_NOMEM : ERR_NONE;
}

/* Most cluster changes do not affect the target; the hash detects those that do. */
static uint64_t hash_target(const struct door_target *target, const struct door_slots *slots)
{
    uint64_t hash = hash64_mix(target->config.structure, hash64_string(target->rules.data));

    hash = hash64_mix(hash, hash64_string(target->udp.rules.data));
    return hash64_mix(hash, door_slots_hash(slots));
}

static void submit_target(struct door *door, const struct door_plan *plan)
{
    struct door_target target = {0};
    int rc = make_target(door, plan, &target);
    uint64_t hash = rc == ERR_NONE ? hash_target(&target, &door->slots) : door->target_hash;

    if (hash != door->target_hash)
        rc = door_slots_copy(&door->slots, &target.slots);
    if (rc != ERR_NONE) {
        uv_timer_start(&door->timer, on_timer, RETRY_MS, 0);
    } else if (hash != door->target_hash) {
        door->target_hash = hash;
        door->rule_count = door_rules_count(target.rules.data);
        door->udp_rule_count = door_rules_count(target.udp.rules.data);
        door->applying = true;
        report_reload(door, target.config.structure);
        uv_door_set_target(door->haproxy, &target);
    }
    door_target_free(&target);
}

static bool lacks_rules(struct door *door)
{
    struct os_mnl *netlink = &door->locker.netlink;

    return netlink->socket != NULL &&
           (os_tables_lack_rules(netlink, DOOR_TABLE, door->rule_count) ||
            os_tables_lack_rules(netlink, DOOR_UDP_TABLE, door->udp_rule_count));
}

static void on_watch(uv_timer_t *timer);

static void on_kernel_changed(void *context)
{
    struct door *door = context;

    if (!uv_is_active((uv_handle_t *)&door->watch))
        uv_timer_start(&door->watch, on_watch, 0, 0);
}

/* Debian's nftables.service removes all tables whenever it is reloaded, and k3s switches forwarding
 * on when it starts. */
static void on_watch(uv_timer_t *timer)
{
    struct door *door = timer->data;
    bool udp = door->udp_rule_count > 0;
    bool again;

    if (door->self->stopping)
        return;
    /* Listen first, so that no change after this check is missed. */
    again = (udp || door->rule_count > 0 || door->locker.port_count > 0) &&
            !uv_changes_open(&door->changes, timer->loop, on_kernel_changed, door);
    again = locker_check(&door->locker) || again;
    if (udp && os_nat_forwards("all") != door->router) {
        uv_timer_start(&door->timer, on_timer, 0, 0);
    } else if (lacks_rules(door) || (udp && !os_nat_forwards(door->self->config->interface))) {
        uv_door_restore_rules(door->haproxy);
        again = true;
    }
    if (again)
        uv_timer_start(timer, on_watch, WATCH_MS, 0);
}

static void update_plan(struct door *door)
{
    struct door_plan plan = {0};
    struct replica *replicas = NULL, *unready = NULL;
    struct err err;

    if (door->self->stopping || node_desired(door->self->node) == NULL)
        return;
    (void)locker_update(&door->locker, &err);
    if (!uv_is_active((uv_handle_t *)&door->watch))
        uv_timer_start(&door->watch, on_watch, WATCH_MS, 0);
    if (door_current_plan(door, &replicas, &plan) != ERR_NONE ||
        add_policies(door, &plan) != ERR_NONE ||
        node_unready_replicas(door->self->node, &unready, &plan.unready_count) != ERR_NONE)
        uv_timer_start(&door->timer, on_timer, RETRY_MS, 0);
    else if (is_needed(door, &plan) && open_haproxy(door)) {
        plan.unready = unready;
        if (in_grace_period(door, &plan))
            uv_timer_start(&door->timer, on_timer, RETRY_MS, 0);
        else
            submit_target(door, &plan);
    }
    door_plan_free(&plan);
    free(replicas);
    free(unready);
}

static void on_turn(void *context)
{
    struct door *door = context;
    mono_t began = os_clock_now();

    uv_timer_stop(&door->timer); /* this plan has all changes so far */
    update_plan(door);
    pace_note_run(&door->pace, began, os_clock_now());
}

static void on_timer(uv_timer_t *timer)
{
    struct door *door = timer->data;

    queue_defer(door->queue, &door->planning, on_turn, door);
}

void door_sync(struct door *door)
{
    uint64_t number = door->self->node != NULL ? node_proxy_number(door->self->node) : 0;

    if (door->haproxy != NULL && door->self->node != NULL)
        uv_door_hurry_stats(door->haproxy, node_compares_requests(door->self->node));
    if (number == door->number || door->self->stopping)
        return;
    door->number = number;
    if (!door->open) {
        uv_timer_init(door->self->loop, &door->timer);
        uv_timer_init(door->self->loop, &door->watch);
        uv_timer_init(door->self->loop, &door->hold);
        door->timer.data = door->watch.data = door->hold.data = door;
        door->open = true;
        door->grace_until = mono_add(os_clock_now(), GRACE_MS);
    }
    if (!uv_is_active((uv_handle_t *)&door->timer))
        uv_timer_start(&door->timer, on_timer,
                       pace_find_delay(&door->pace, os_clock_now(), COALESCE_MS), 0);
}

void door_restart(struct door *door)
{
    door->restarts++;
    door->number--; /* so that door_sync sees a change */
    door_sync(door);
}

static bool is_outdated(const struct door *door)
{
    bool awaits_timer = door->open && uv_is_active((const uv_handle_t *)&door->timer);

    return awaits_timer || door->planning.is_waiting || door->applying;
}

bool door_is_changing(const struct door *door)
{
    return is_outdated(door) || door->draining_count > 0 || door->awaits_requests;
}

bool door_serve_certificates(void *context, uint64_t digest)
{
    struct door *door = context;

    if (door->open && digest != door->entries_digest)
        uv_timer_start(&door->timer, on_timer, 0, 0);
    door->entries_digest = digest;
    return door->open && !is_outdated(door);
}

int door_guard_ports(void *door, const struct desired_workload *workload,
                     const struct value_port *ports, struct err *err)
{
    return locker_guard(&((struct door *)door)->locker, workload, ports, err);
}

void door_close(struct door *door)
{
    if (door->open) {
        uv_close((uv_handle_t *)&door->timer, NULL);
        uv_close((uv_handle_t *)&door->watch, NULL);
        uv_close((uv_handle_t *)&door->hold, NULL);
    }
    uv_changes_close(&door->changes);
    locker_close(&door->locker);
    door->open = false;
    uv_door_close(door->haproxy);
    door->haproxy = NULL;
    door_slots_free(&door->slots);
    door_stats_free(&door->stats);
    policies_free(&door->policies);
}
