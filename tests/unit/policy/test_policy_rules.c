/* Random clusters go from YAML to rules, and each connection is compared with a plain model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/network/policy/endpoints.h"
#include "agent/network/policy/rules.h"
#include "proto/base/rng.h"
#include "tests/unit/policy/evaluate.h"

#define SEEDS 300
#define APPS 4
#define WORKLOADS 6 /* workload N belongs to the app N % APPS */
#define FIRST_UID 2000000000U
#define NOBODY (-1)
#define EVERYBODY APPS
#define HERE "10.0.0.11"
#define THERE "10.0.0.12"
#define VIP "10.0.0.240"

struct model_workload {
    int needs;    /* a workload, or NOBODY */
    int from, to; /* an app, NOBODY or EVERYBODY */
    bool has_ingress, is_protected, is_tunnel, home, internet, has_block, udp;
    bool is_here, is_announced;
    uint32_t uid;
    uint16_t declared, port;
};

struct world {
    unsigned seed;
    bool is_isolated;
    struct model_workload workloads[WORKLOADS];
    struct desired *desired;
    struct policy_memory memory;
    struct policy_elements elements;
    struct text script;
};

/* ---- the model ---- */

static bool names(int entry, int workload)
{
    return entry == EVERYBODY || entry == workload % APPS;
}

static bool may_connect(const struct world *world, int caller, int target)
{
    const struct model_workload *t = &world->workloads[target];

    if (!world->is_isolated && !t->has_ingress && !t->is_protected)
        return true;
    if (caller % APPS == target % APPS || (t->has_ingress && names(t->from, caller)))
        return true;
    for (int i = caller % APPS; i < WORKLOADS; i += APPS)
        if (world->workloads[i].needs == target || names(world->workloads[i].to, target))
            return true;
    return false;
}

static bool has_tunnel(const struct world *world, int caller)
{
    for (int i = caller % APPS; i < WORKLOADS; i += APPS)
        if (world->workloads[i].is_tunnel)
            return true;
    return false;
}

/* ---- the cluster ---- */

static bool one_in(struct rng *rng, uint64_t n)
{
    return rng_below(rng, n) == 0;
}

static void choose_workload(struct rng *rng, int i, struct model_workload *w)
{
    w->needs = i > 0 && one_in(rng, 2) ? (int)rng_range(rng, 0, i - 1) : NOBODY;
    w->from = (int)rng_range(rng, NOBODY, EVERYBODY);
    w->to = one_in(rng, 4) ? (int)rng_range(rng, 0, EVERYBODY) : NOBODY;
    w->has_ingress = one_in(rng, 3);
    w->udp = one_in(rng, 3);
    w->is_protected = !w->udp && one_in(rng, 3);
    w->is_tunnel = one_in(rng, 6);
    w->home = !one_in(rng, 3);
    w->internet = !one_in(rng, 3);
    w->has_block = one_in(rng, 3);
    w->is_here = one_in(rng, 2);
    w->is_announced = w->is_here || !one_in(rng, 3);
    w->uid = (one_in(rng, 4) ? 100 : FIRST_UID) + (uint32_t)i;
    w->declared = (uint16_t)(8000 + i);
    w->port = one_in(rng, 2) ? w->declared : (uint16_t)(21000 + i);
}

static const char *write_flag(bool flag)
{
    return flag ? "true" : "false";
}

static void write_workload(struct rng *rng, int i, const struct model_workload *w, struct text *out)
{
    static const char *const apps[] = {"", "a0", "a1", "a2", "a3", "'*'"};

    text_put(out,
             "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: w%d}\nspec:\n"
             "  command: [x]\n  listen: all\n  ports: [{name: p, port: %d, protocol: %s}]\n"
             "  networkPolicy:\n"
             "    egress: {to: [%s], homeNetwork: %s, internet: %s, tunnel: %s, ipBlocks: [%s]}\n",
             i, w->declared, w->udp ? "UDP" : "TCP", apps[w->to + 1], write_flag(w->home),
             write_flag(w->internet), write_flag(w->is_tunnel),
             w->has_block ? "10.0.0.0/25, 203.0.113.7" : "");
    if (w->has_ingress)
        text_put(out, "    ingress: {from: [%s]}\n", apps[w->from + 1]);
    if (w->needs != NOBODY && one_in(rng, 3))
        text_put(out, "  dependsOn: [w%d]\n", w->needs);
    else if (w->needs != NOBODY && one_in(rng, 2))
        text_put(out, "  env: [{name: A, value: '${service:w%d/p}'}]\n", w->needs);
    else if (w->needs != NOBODY)
        text_put(out, "  args: ['http://localhost:%d/']\n", 8000 + w->needs);
    if (w->is_protected)
        text_put(out,
                 "---\napiVersion: covey.dev/v1\nkind: Route\nmetadata: {name: w%d}\n"
                 "spec: {hosts: [w%d.lan], service: {name: w%d}, allow: [10.0.0.100]}\n",
                 i, i, i);
}

/* Replaces the cluster, and keeps what the kernel has. */
static void choose_cluster(struct world *world, unsigned seed)
{
    static const char *const paths[] = {"apps/a0/a.yaml", "apps/a1/a.yaml", "apps/a2/a.yaml",
                                        "apps/a3/a.yaml", "cluster.yaml"};
    struct desired_file files[APPS + 1];
    struct text texts[APPS + 1] = {0};
    struct rng rng;
    struct err err;

    rng_seed(&rng, seed);
    world->seed = seed;
    world->is_isolated = one_in(&rng, 2);
    text_put(&texts[APPS],
             "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: c}\n"
             "spec: {pool: " VIP ", defaults: {networkPolicy: %s}}\n",
             world->is_isolated ? "Isolated" : "Open");
    text_put(texts, "apiVersion: covey.dev/v1\nkind: VirtualIP\nmetadata: {name: v}\nspec: {}\n");
    for (int i = 0; i < WORKLOADS; i++) {
        choose_workload(&rng, i, &world->workloads[i]);
        write_workload(&rng, i, &world->workloads[i], &texts[i % APPS]);
    }
    for (int i = 0; i <= APPS; i++)
        files[i] = (struct desired_file){paths[i], texts[i].data, texts[i].size};
    desired_free(world->desired);
    if (desired_parse("c", files, APPS + 1, &world->desired, NULL, &err) != ERR_NONE)
        fail_msg("seed %u: %s", seed, err.text);
    for (int i = 0; i <= APPS; i++)
        text_free(&texts[i]);
}

static struct addr parse(const char *host, uint16_t port)
{
    struct addr address;

    assert_int_equal(addr_parse(host, port, &address, NULL), ERR_NONE);
    return address;
}

enum situation { NORMAL, RESTARTED, REMOVED /* w0 is no longer desired, and still runs */ };

static void make_rules(struct world *world, enum situation situation, int64_t now_ms)
{
    const struct addr vip = parse(VIP, 0), here = parse(HERE, 0), there = parse(THERE, 0);
    struct policy_view view = {world->desired,
                               .networks = {"", ", 2001:db8:1::/64"},
                               .home = home_make(world->desired, &here, 24, &(struct addr){0}),
                               .first_uid = FIRST_UID,
                               .last_uid = FIRST_UID + 100,
                               .first_port = 20000,
                               .last_port = 29999,
                               .is_learning = situation == RESTARTED};
    struct policy_lister lister = {.view = &view};
    struct policy_elements before = world->elements;
    struct proxy_plan plan;

    policy_list_machine(&lister, &here);
    policy_list_machine(&lister, &there);
    for (int i = 0; i < WORKLOADS; i++) {
        const struct model_workload *m = &world->workloads[i];
        const struct desired_workload *w =
            situation == REMOVED && i == 0 ? NULL : &world->desired->workloads[i];
        const struct replica process = {w,
                                        .address = there,
                                        .here = m->is_here,
                                        .running = true,
                                        .port_count = 1,
                                        .ports = {{.name = "p", .port = m->port}}};

        if (w != NULL)
            policy_list_caller(&lister, (struct policy_caller){m->uid, false, world->desired, w});
        if (m->is_here || (m->is_announced && situation != RESTARTED))
            policy_list_process(&lister, &process);
    }
    policy_list_remembered(&lister, &world->memory, (mono_t){now_ms});
    assert_int_equal(proxy_plan_make(&(struct proxy_view){world->desired, .vips = &vip}, &plan),
                     ERR_NONE);
    policy_list_declared(&lister, &plan);
    world->elements = (struct policy_elements){0};
    policy_elements_make(&view, &before, &world->elements);
    text_free(&world->script);
    policy_rules(&view, &world->script);
    policy_elements_free(&before);
    proxy_plan_free(&plan);
    policy_view_free(&view);
}

/* ---- the comparison ---- */

static void expect(const struct world *world, bool passes, uint32_t uid, const char *host,
                   uint16_t port, bool udp)
{
    static const char *const local[] = {HERE, "127.0.0.1", "127.0.0.2", "[::1]", NULL};
    bool holds_vip = world->seed % 2 == 0;
    const struct packet packet = {uid, parse(host, port), udp,
                                  .is_local = text_list_has(local, host) ||
                                              (holds_vip && strcmp(host, VIP) == 0),
                                  .is_broadcast = text_ends_with(host, ".255")};

    if (evaluate_passes(world->script.data, &world->elements, &packet) != passes)
        fail_msg("seed %u: user %u to %s:%d%s must %s", world->seed, (unsigned)uid, host, port,
                 udp ? "/udp" : "", passes ? "pass" : "be refused");
}

static void check_port(const struct world *world, int caller, int target)
{
    const struct model_workload *t = &world->workloads[target];
    uint32_t uid = world->workloads[caller].uid;
    bool may = may_connect(world, caller, target);

    if (t->is_here) {
        expect(world, may, uid, HERE, t->port, t->udp);
        expect(world, may, uid, "127.0.0.2", t->port, t->udp);
        expect(world, may, uid, "[::1]", t->port, t->udp);
    } else if (t->is_announced || !may) { /* it is closed even before it is known */
        expect(world, may, uid, THERE, t->port, t->udp);
    }
    if (!t->is_protected) /* else the virtual IP does not serve it */
        expect(world, may, uid, VIP, t->declared, t->udp);
    if (!may && !t->is_here && !t->is_protected) /* else the lock refuses IPv6 */
        expect(world, false, uid, "[2001:db8:1::12]", t->port, t->udp);
    if (!may && t->udp)
        expect(world, false, uid, "10.0.0.255", t->port, true);
    expect(world, true, 0, t->is_here ? HERE : THERE, t->port, t->udp);
}

static void check_egress(const struct world *world, int caller)
{
    const struct model_workload *c = &world->workloads[caller];
    const struct packet posing = {c->uid, parse(VIP, 80), .is_local = true, .from_loopback = true};

    for (int udp = 0; udp <= 1; udp++) {
        expect(world, c->home, c->uid, "10.0.0.200", 8000, udp);
        expect(world, c->home, c->uid, "[2001:db8:1::200]", 80, udp);
        expect(world, c->home || c->has_block, c->uid, THERE, 22, udp);
        expect(world, c->home || c->internet, c->uid, "10.0.0.200", 53, udp);
        expect(world, c->internet, c->uid, "203.0.113.1", 21000, udp);
        expect(world, c->internet, c->uid, "[2001:db8:2::1]", 8000, udp);
        expect(world, c->internet || c->has_block, c->uid, "203.0.113.7", 443, udp);
        expect(world, true, c->uid, "127.0.0.1", 25672, udp);
    }
    expect(world, c->home, c->uid, VIP, 80, false);
    expect(world, has_tunnel(world, caller), c->uid, "127.0.0.1", 15000, false);
    assert_false(evaluate_passes(world->script.data, &world->elements, &posing));
}

static void check_all(const struct world *world)
{
    for (int caller = 0; caller < WORKLOADS; caller++) {
        check_egress(world, caller);
        for (int target = 0; target < WORKLOADS; target++)
            check_port(world, caller, target);
    }
    for (size_t i = 0; i < world->elements.count; i++) {
        const struct policy_element *element = &world->elements.items[i];
        struct policy_element decoded;
        uint8_t key[POLICY_KEY_MAX], value[POLICY_VALUE_BYTES];

        policy_element_encode(element, key);
        policy_element_encode_value(element, value);
        decoded = policy_element_decode(element->set, key, value);
        assert_memory_equal(element, &decoded, offsetof(struct policy_element, to_port));
        assert_true(decoded.to_port == element->to_port && decoded.to_ip == element->to_ip);
    }
}

/* A replaced process on the other node serves the same callers for a while. */
static void check_update(struct world *world)
{
    struct model_workload *first = &world->workloads[0];
    const struct policy_element old = {
        .ip = 0x0a00000c, .port = 21000, .udp = first->udp, .set = POLICY_SET_CLOSED + POLICY_AT};

    first->is_here = false;
    first->is_announced = true;
    first->port = old.port;
    make_rules(world, NORMAL, 0);
    first->port = 22000;
    make_rules(world, NORMAL, 0);
    for (int caller = 0; caller < WORKLOADS; caller++) {
        check_port(world, caller, 0);
        expect(world, may_connect(world, caller, 0), world->workloads[caller].uid, THERE, old.port,
               old.udp);
    }
    make_rules(world, NORMAL, POLICY_LINGER_MS);
    assert_false(policy_elements_has(&world->elements, old));
}

static void check_removal(struct world *world)
{
    struct model_workload *first = &world->workloads[0];

    first->is_here = true;
    make_rules(world, REMOVED, 0);
    expect(world, first->internet, first->uid, "203.0.113.1", 443, false);
    expect(world, false, world->workloads[1].uid, HERE, first->port, first->udp);
    for (int target = 1; target < WORKLOADS; target++)
        check_port(world, 0, target);
}

static void test_rules_agree_with_the_model(void **state)
{
    struct world world = {0};

    (void)state;
    for (unsigned seed = 1; seed <= SEEDS; seed++) {
        choose_cluster(&world, seed);
        make_rules(&world, NORMAL, 0);
        check_all(&world);
        world.memory.count = 0;
        make_rules(&world, RESTARTED, 0);
        check_all(&world);
        check_update(&world);
        check_removal(&world);
    }
    desired_free(world.desired);
    policy_elements_free(&world.elements);
    text_free(&world.script);
    free(world.memory.items);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rules_agree_with_the_model)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
