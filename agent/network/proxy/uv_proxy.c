#include "agent/network/proxy/uv_proxy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/k3s/k3s.h"
#include "agent/network/proxy/os_nat.h"
#include "agent/network/proxy/plan/counts.h"
#include "agent/network/proxy/plan/published.h"
#include "agent/network/proxy/plan/rules.h"
#include "agent/supervisor/instance/uv_instances.h"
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
    struct proxy *proxy = context;
    struct effect_fence gone[DESIRED_VIPS_MAX]; /* a copy: the callback may start more drains */
    size_t gone_count = 0;

    for (size_t i = proxy->draining_count; i-- > 0;)
        if (contains_address(vips, count, &proxy->draining[i].address)) {
            gone[gone_count++] = proxy->draining[i];
            proxy->draining[i] = proxy->draining[--proxy->draining_count];
        }
    for (size_t i = 0; i < gone_count; i++)
        proxy->shut(proxy->context, &gone[i]);
}

/* ---- HAProxy ---- */

static void report_certificates(struct proxy *proxy)
{
    char what[VALUE_REASON_MAX];
    struct problem problem;

    if (!proxy->serves || !proxy_certificates_problem(&proxy->certificates, time(NULL), &problem))
        problem = (struct problem){0};
    problem_write(&problem, what, sizeof what);
    if (strcmp(what, proxy->certificate) == 0)
        return;
    memcpy(proxy->certificate, what, sizeof what);
    queue_problem(proxy->queue, "certificate", &problem);
}

/* Computes the mean rate since the last reading. After a HAProxy restart, uses HAProxy's rate. */
static void on_stats(void *context, struct proxy_stats *stats)
{
    struct proxy *proxy = context;
    mono_t now = os_clock_now();
    int64_t ms = mono_diff(now, proxy->stats_at);
    struct node_event event = {.type = NODE_REQUESTS, .requests.ms = ms};

    for (size_t i = 0; i < stats->count; i++) {
        struct proxy_stat *stat = &stats->list[i];
        const struct proxy_stat *before = proxy_stats_find(&proxy->stats, stat->name);
        stat->per_second = stat->rate;
        if (before != NULL && stat->requests >= before->requests && ms > 0)
            stat->per_second = 1000.0 * (double)(stat->requests - before->requests) / (double)ms;
    }
    proxy_counts_between(&proxy->stats, stats, &event.requests);
    proxy_stats_free(&proxy->stats);
    proxy->stats = *stats;
    *stats = (struct proxy_stats){0};
    proxy->stats_at = now;
    queue_submit(proxy->queue, &event);
    if (proxy->open && policies_are_outdated(&proxy->policies, proxy->entries))
        uv_timer_start(&proxy->timer, on_timer, 0, 0);
    report_certificates(proxy);
}

/* Reports a change of the reverse proxy's state, and any problem, to the node. */
static void report_state(struct proxy *proxy, const struct err *err)
{
    struct node_event event = {
        .type = NODE_PROXY,
        .proxy = {.needed = proxy->serves,
                  .open = err->code == ERR_NONE,
                  .returns_answers = proxy->returns_answers && err->code == ERR_NONE}};
    const char *shut = err->code == ERR_INVALID ? "the reverse proxy was not updated: "
                       : err->code != ERR_NONE  ? "the reverse proxy is not running: "
                                                : "";
    char what[VALUE_REASON_MAX];

    event.proxy.refused = proxy->last_report.open && err->code == ERR_INVALID;
    if (!proxy->reported || event.proxy.needed != proxy->last_report.needed ||
        event.proxy.open != proxy->last_report.open ||
        event.proxy.returns_answers != proxy->last_report.returns_answers ||
        proxy->last_report.reloading)
        queue_submit(proxy->queue, &event);
    proxy->reported = true;
    proxy->last_report = event.proxy;
    shorten_format(what, sizeof what, "%s%s", shut, err->text);
    queue_trouble(proxy->queue, "door", err->text[0] != '\0' ? what : NULL);
}

/* A commit gets no verdict until HAProxy has its configuration and certificates. */
static void report_reload(struct proxy *proxy, uint64_t structure)
{
    if (structure == proxy->structure)
        return;
    proxy->structure = structure;
    proxy->last_report.reloading = true;
    queue_submit(proxy->queue,
                 &(struct node_event){.type = NODE_PROXY, .proxy = proxy->last_report});
}

static void on_done(void *context, const struct err *err)
{
    struct proxy *proxy = context;

    if (proxy->haproxy != NULL)
        proxy->certificates = *uv_haproxy_certificates(proxy->haproxy);
    report_certificates(proxy);
    if (err->code != proxy->err.code || strcmp(err->text, proxy->err.text) != 0 ||
        !proxy->reported || proxy->last_report.needed != proxy->serves ||
        proxy->last_report.returns_answers != proxy->returns_answers ||
        proxy->last_report.reloading)
        report_state(proxy, err);
    proxy->err = *err;
    proxy->applying = false;
}

static void on_proxied(void *context, const struct proxied *proxied)
{
    struct proxy *proxy = context;

    if (proxied->size == proxy->proxied.size &&
        memcmp(proxied->bytes, proxy->proxied.bytes, proxied->size) == 0)
        return;
    proxy->proxied = *proxied;
    queue_submit(proxy->queue, &(struct node_event){.type = NODE_PROXIED, .proxied = *proxied});
}

/* True if there is something to serve, or an earlier agentd ran HAProxy. */
static bool is_needed(const struct proxy *proxy, const struct proxy_plan *plan)
{
    char path[4096];

    snprintf(path, sizeof path, "%s/" OS_HAPROXY_FOLDER, proxy->self->config->run_dir);
    return proxy->haproxy != NULL || proxy_plan_serves(plan) || access(path, F_OK) == 0;
}

static bool open_haproxy(struct proxy *proxy)
{
    const struct uv_haproxy_config config = {.shim = proxy->shim,
                                             .run_dir = proxy->self->config->run_dir,
                                             .done = on_done,
                                             .stats_read = on_stats,
                                             .drained = on_drained,
                                             .listed = proxy_requests_listed,
                                             .proxied = on_proxied,
                                             .context = proxy};
    struct err err = {0};

    if (proxy->haproxy == NULL &&
        uv_haproxy_create(proxy->self->loop, &config, &proxy->haproxy, &err) != ERR_NONE) {
        on_done(proxy, &err);
        return false;
    }
    return true;
}

/* ---- address handover ---- */

bool proxy_drain_address(struct proxy *proxy, const struct effect_fence *effect)
{
    if (!effect->given || !proxy->serves || proxy->err.code != ERR_NONE ||
        proxy->draining_count == DESIRED_VIPS_MAX ||
        !uv_haproxy_drain(proxy->haproxy, &effect->address, effect->until))
        return false;
    proxy->draining[proxy->draining_count++] = *effect;
    return true;
}

void proxy_cancel_drain(struct proxy *proxy, const struct effect_fence *effect)
{
    for (size_t i = proxy->draining_count; i-- > 0;)
        if (proxy->draining[i].lease == effect->lease)
            proxy->draining[i] = proxy->draining[--proxy->draining_count];
}

/* ---- the target ---- */

/* Returns the address of the k3s API server, preferring a live node. */
static struct addr find_k3s(const struct proxy *proxy, const struct desired *desired)
{
    struct status *status = desired->k3s_count > 0 ? self_status(proxy->self) : NULL;
    struct addr api = k3s_api_address(desired, status);

    status_free(status);
    return api;
}

int proxy_current_plan(const struct proxy *proxy, struct replica **replicas,
                       struct proxy_plan *plan)
{
    const struct node *node = proxy->self->node;
    const struct desired *desired = node_desired(node);
    struct addr vips[DESIRED_VIPS_MAX];
    struct proxy_view view = {.desired = desired, .vips = vips};
    struct service_port *k3s_ports;
    int rc;

    *replicas = NULL;
    *plan = (struct proxy_plan){0};
    if (desired == NULL)
        return ERR_NONE;
    rc = node_replicas(node, replicas, &view.replica_count);
    if (rc != ERR_NONE)
        return rc;
    view.replicas = *replicas;
    for (size_t i = 0; i < desired->vip_count; i++)
        vips[i] = *node_vip_address(node, &desired->vips[i]);
    view.k3s = find_k3s(proxy, desired);
    if (desired->k3s_count > 0 && desired->k3s[0].ingress > 0) {
        view.ingress = view.k3s;
        view.ingress.port = desired->k3s[0].ingress;
    }
    rc = node_service_ports(node, &k3s_ports, &view.k3s_port_count);
    view.k3s_ports = k3s_ports;
    if (rc == ERR_NONE)
        rc = proxy_plan_make(&view, plan);
    for (size_t i = 0; i < plan->service_count; i++) {
        struct proxy_service *service = &plan->services[i];

        service->is_down = service->endpoint_count == 0 && proxy_service_holds(service) &&
                           node_awaits_node(node, service->workload);
    }
    free(k3s_ports);
    return rc;
}

/* Adds the access policies to @plan. */
static int add_policies(struct proxy *proxy, struct proxy_plan *plan)
{
    const struct node *node = proxy->self->node;
    char before[ERR_TEXT_MAX];

    memcpy(before, proxy->policies.err.text, sizeof before);
    if (policies_load(&proxy->policies, proxy->self, node_desired(node), proxy->entries,
                      proxy->entries_digest) != ERR_NONE)
        return ERR_NOMEM;
    if (strcmp(before, proxy->policies.err.text) != 0)
        queue_trouble(proxy->queue, "lock", proxy->policies.err.text);
    plan->policies = proxy->policies.list;
    plan->policy_count = proxy->policies.count;
    plan->proxies = node_desired(node)->proxies;
    plan->proxy_count = node_desired(node)->proxy_count;
    plan->run_dir = proxy->self->config->run_dir;
    plan->home = self_home(proxy->self);
    plan->tunnels = tunnels_list(node_desired(node), NULL);
    return plan->tunnels.hosts.failed ? ERR_NOMEM : ERR_NONE;
}

/* A restarted agent leaves an adopted HAProxy alone until its plan is complete or the grace period
 * ends, because HAProxy's endpoints are more accurate until then. */
static bool in_grace_period(const struct proxy *proxy, const struct proxy_plan *plan)
{
    bool whole = plan->vip_count == node_desired(proxy->self->node)->vip_count;

    for (size_t i = 0; i < plan->service_count; i++)
        whole = whole && plan->services[i].endpoint_count > 0;
    return proxy->slots.rows == NULL && uv_haproxy_adopted(proxy->haproxy) && !whole &&
           mono_before(os_clock_now(), proxy->grace_until);
}

static void update_holds(struct proxy *proxy, const struct proxy_slots *before)
{
    mono_t now = os_clock_now();
    mono_t until = proxy_slots_hold(&proxy->slots, before, now);

    if (!mono_is_never(until))
        uv_timer_start(&proxy->hold, on_timer, (uint64_t)mono_diff(until, now) + 1, 0);
}

/* A container that Covey 0.7 has started would answer a client directly. */
static int make_udp(struct proxy *proxy, struct proxy_plan plan, struct proxy_target *target)
{
    struct container_network *containers =
        uv_instances_list_networks(*proxy->instances, &plan.container_count);
    struct addr machines[PROXY_MACHINES_MAX];
    int rc = ERR_NOMEM;

    plan.containers = containers;
    plan.machines = machines;
    plan.machine_count = node_machines(proxy->self->node, machines, PROXY_MACHINES_MAX);
    if (containers != NULL)
        rc = proxy_udp_make(&plan, &proxy->slots, target->interface, proxy->router, &target->udp);
    proxy->returns_answers = rc == ERR_NONE && target->udp.published_rule_count > 0;
    for (size_t i = 0; proxy->returns_answers && i < plan.container_count; i++)
        proxy->returns_answers = !containers[i].is_shared;
    free(containers);
    return rc;
}

static int make_target(struct proxy *proxy, const struct proxy_plan *plan,
                       struct proxy_target *target)
{
    struct proxy_slots before = proxy->slots;
    char now[PROXY_TIME_MAX] = "";
    time_t wall = time(NULL);
    struct tm local;
    int rc;

    if (localtime_r(&wall, &local) != NULL)
        (void)strftime(now, sizeof now, "%H:%M", &local);
    proxy->slots = (struct proxy_slots){0};
    rc = proxy_slots_make(plan, before.rows != NULL ? &before : NULL, now, &proxy->slots);
    if (rc == ERR_NONE)
        update_holds(proxy, &before);
    proxy_slots_free(&before);
    if (rc == ERR_NONE)
        rc = proxy_config_make(plan, &proxy->slots, &target->config);
    target->config.structure += proxy->restarts;
    target->interface = proxy->self->config->interface;
    proxy->router = os_nat_forwards("all");
    if (rc == ERR_NONE)
        rc = make_udp(proxy, *plan, target);
    proxy_rules(plan, &target->rules);
    target->serves = proxy->serves = proxy_plan_serves(plan);
    return rc != ERR_NONE || target->rules.failed ? ERR_NOMEM : ERR_NONE;
}

/* Most cluster changes do not affect the target; the hash detects those that do. */
static uint64_t hash_target(const struct proxy *proxy, const struct proxy_target *target)
{
    uint64_t hash = hash64_mix(target->config.structure, hash64_string(target->rules.data));

    hash = hash64_mix(hash, hash64_string(target->udp.rules.data));
    for (size_t i = 0; i < target->udp.target_count; i++)
        hash = hash64_mix(hash, addr_ipv4_number(&target->udp.targets[i].to));
    hash = hash64_mix(hash, 2U * proxy->returns_answers + proxy->router);
    return hash64_mix(hash, proxy_slots_hash(&proxy->slots));
}

static void submit_target(struct proxy *proxy, const struct proxy_plan *plan)
{
    struct proxy_target target = {0};
    int rc = make_target(proxy, plan, &target);
    uint64_t hash = rc == ERR_NONE ? hash_target(proxy, &target) : proxy->target_hash;

    if (hash != proxy->target_hash)
        rc = proxy_slots_copy(&proxy->slots, &target.slots);
    if (rc != ERR_NONE) {
        uv_timer_start(&proxy->timer, on_timer, RETRY_MS, 0);
    } else if (hash != proxy->target_hash) {
        proxy->target_hash = hash;
        proxy->rule_count = proxy_rules_count(target.rules.data);
        proxy->udp_rule_count = target.udp.rule_count;
        proxy->published_rule_count = target.udp.published_rule_count;
        proxy->applying = true;
        report_reload(proxy, target.config.structure);
        uv_haproxy_set_target(proxy->haproxy, &target);
    }
    proxy_target_free(&target);
}

static bool lacks_rules(struct proxy *proxy)
{
    struct os_mnl *netlink = &proxy->locker.netlink;

    return netlink->socket != NULL &&
           (os_tables_lack_rules(netlink, PROXY_TABLE, proxy->rule_count) ||
            os_tables_lack_rules(netlink, PROXY_UDP_TABLE, proxy->udp_rule_count) ||
            os_tables_lack_rules(netlink, PROXY_PUBLISHED_TABLE, proxy->published_rule_count));
}

static void on_watch(uv_timer_t *timer);

static void on_kernel_changed(void *context)
{
    struct proxy *proxy = context;

    if (!uv_is_active((uv_handle_t *)&proxy->watch))
        uv_timer_start(&proxy->watch, on_watch, 0, 0);
}

/* Debian's nftables.service removes all tables whenever it is reloaded, and k3s switches forwarding
 * on when it starts. */
static void on_watch(uv_timer_t *timer)
{
    struct proxy *proxy = timer->data;
    bool udp = proxy->udp_rule_count + proxy->published_rule_count > 0;
    bool again;

    if (proxy->self->stopping)
        return;
    /* Listen first, so that no change after this check is missed. */
    again = (udp || proxy->rule_count > 0 || proxy->locker.port_count > 0) &&
            !uv_changes_open(&proxy->changes, timer->loop, on_kernel_changed, proxy);
    again = locker_check(&proxy->locker) || again;
    if (udp && os_nat_forwards("all") != proxy->router) {
        uv_timer_start(&proxy->timer, on_timer, 0, 0);
    } else if (lacks_rules(proxy) || (udp && !os_nat_forwards(proxy->self->config->interface))) {
        uv_haproxy_restore_rules(proxy->haproxy);
        again = true;
    }
    if (again)
        uv_timer_start(timer, on_watch, WATCH_MS, 0);
}

static void update_plan(struct proxy *proxy)
{
    struct proxy_plan plan = {0};
    struct replica *replicas = NULL, *unready = NULL;
    struct err err;

    if (proxy->self->stopping || node_desired(proxy->self->node) == NULL)
        return;
    (void)locker_update(&proxy->locker, &err);
    if (!uv_is_active((uv_handle_t *)&proxy->watch))
        uv_timer_start(&proxy->watch, on_watch, WATCH_MS, 0);
    if (proxy_current_plan(proxy, &replicas, &plan) != ERR_NONE ||
        add_policies(proxy, &plan) != ERR_NONE ||
        node_unready_replicas(proxy->self->node, &unready, &plan.unready_count) != ERR_NONE)
        uv_timer_start(&proxy->timer, on_timer, RETRY_MS, 0);
    else if (is_needed(proxy, &plan) && open_haproxy(proxy)) {
        plan.unready = unready;
        if (in_grace_period(proxy, &plan))
            uv_timer_start(&proxy->timer, on_timer, RETRY_MS, 0);
        else
            submit_target(proxy, &plan);
    }
    proxy_plan_free(&plan);
    free(replicas);
    free(unready);
}

static void on_turn(void *context)
{
    struct proxy *proxy = context;
    mono_t began = os_clock_now();

    uv_timer_stop(&proxy->timer); /* this plan has all changes so far */
    update_plan(proxy);
    pace_note_run(&proxy->pace, began, os_clock_now());
}

static void on_timer(uv_timer_t *timer)
{
    struct proxy *proxy = timer->data;

    queue_defer(proxy->queue, &proxy->planning, on_turn, proxy);
}

void proxy_sync(struct proxy *proxy)
{
    uint64_t number = proxy->self->node != NULL ? node_proxy_number(proxy->self->node) : 0;

    if (proxy->haproxy != NULL && proxy->self->node != NULL)
        uv_haproxy_hurry_stats(proxy->haproxy, node_compares_requests(proxy->self->node));
    if (number == proxy->number || proxy->self->stopping)
        return;
    proxy->number = number;
    if (!proxy->open) {
        uv_timer_init(proxy->self->loop, &proxy->timer);
        uv_timer_init(proxy->self->loop, &proxy->watch);
        uv_timer_init(proxy->self->loop, &proxy->hold);
        proxy->timer.data = proxy->watch.data = proxy->hold.data = proxy;
        proxy->open = true;
        proxy->grace_until = mono_add(os_clock_now(), GRACE_MS);
    }
    if (!uv_is_active((uv_handle_t *)&proxy->timer))
        uv_timer_start(&proxy->timer, on_timer,
                       pace_find_delay(&proxy->pace, os_clock_now(), COALESCE_MS), 0);
}

void proxy_refresh(struct proxy *proxy)
{
    if (proxy->open && !proxy->self->stopping)
        uv_timer_start(&proxy->timer, on_timer, 0, 0);
}

void proxy_restart(struct proxy *proxy)
{
    proxy->restarts++;
    proxy->number--; /* so that proxy_sync sees a change */
    proxy_sync(proxy);
}

static bool is_outdated(const struct proxy *proxy)
{
    bool awaits_timer = proxy->open && uv_is_active((const uv_handle_t *)&proxy->timer);

    return awaits_timer || proxy->planning.is_waiting || proxy->applying;
}

bool proxy_is_changing(const struct proxy *proxy)
{
    return is_outdated(proxy) || proxy->draining_count > 0 || proxy->awaits_requests;
}

bool proxy_serve_certificates(void *context, uint64_t digest)
{
    struct proxy *proxy = context;

    if (proxy->open && digest != proxy->entries_digest)
        uv_timer_start(&proxy->timer, on_timer, 0, 0);
    proxy->entries_digest = digest;
    return proxy->open && !is_outdated(proxy);
}

int proxy_guard_ports(void *proxy, const struct desired_workload *workload,
                      const struct value_port *ports, struct err *err)
{
    return locker_guard(&((struct proxy *)proxy)->locker, workload, ports, err);
}

void proxy_close(struct proxy *proxy)
{
    if (proxy->open) {
        uv_close((uv_handle_t *)&proxy->timer, NULL);
        uv_close((uv_handle_t *)&proxy->watch, NULL);
        uv_close((uv_handle_t *)&proxy->hold, NULL);
    }
    uv_changes_close(&proxy->changes);
    locker_close(&proxy->locker);
    proxy->open = false;
    uv_haproxy_close(proxy->haproxy);
    proxy->haproxy = NULL;
    proxy_slots_free(&proxy->slots);
    proxy_stats_free(&proxy->stats);
    policies_free(&proxy->policies);
}
