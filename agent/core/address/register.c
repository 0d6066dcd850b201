/* Tests whether the gateway's ARP cache works as a register (docs/design/leases.md, rule 18). A
 * node that holds an undisputed VIP runs the test and publishes the result, because both nodes of
 * the pair must follow the same rule. Three voters test it too, so that they know the result before
 * one of them is removed. */
#include <assert.h>
#include <string.h>

#include "agent/core/address/addresses.h"
#include "proto/base/shorten.h"
#include "proto/record/value_codec.h"

#define TEST_AFTER_MS 2000            /* the VIP has been announced to the gateway by then */
#define TEST_KEPT_MS (3600 * 1000)    /* retest after a pass: the gateway may be replaced */
#define TEST_LOST_MS (10 * 60 * 1000) /* retest after a failure: frames may have been lost */
#define TEST_LAST_MS 10000            /* between the second and the third failed test */
#define TEST_CANCELLED_MS 10000       /* retest if no result arrives; no test takes this long */
#define MISSING_MS 8000               /* a gateway that is silent this long counts as missing */

/* Whether this node is one of @low to @high voters. */
static bool votes_among(const struct addresses *addresses, unsigned low, unsigned high)
{
    const struct voter_set *set = &addresses->adopted;

    return set->count >= low && set->count <= high &&
           voter_set_has(set, addresses->core->config.self);
}

static bool is_one_of_two(const struct addresses *addresses)
{
    return votes_among(addresses, 2, 2);
}

static enum gateway_register read_peer_result(const struct addresses *addresses, node_id peer)
{
    struct value_register value;
    const struct peer *author = flock_find(addresses->flock, peer);
    enum router_match match = router_compare(addresses, peer);

    /* The record of an absent node may be older than its change to another router. */
    if (match == ROUTER_OTHER ||
        (addresses->router_is_new &&
         (match != ROUTER_SAME || author == NULL || !flock_present(author))))
        return REGISTER_UNTESTED;
    if (!flock_read(addresses->flock, peer, "register", &value_register_codec, &value))
        return REGISTER_UNTESTED;
    return value.kept ? REGISTER_KEPT : REGISTER_LOST;
}

static void use_result(struct addresses *addresses, enum gateway_register result)
{
    struct leases_event step = {.type = LEASES_REGISTER, .on = result == REGISTER_KEPT};

    assert(result != REGISTER_UNTESTED); /* only register_forget returns to untested */
    if (result == addresses->register_used)
        return;
    addresses->register_used = result;
    addresses->router_is_new = false;
    lease_run(addresses, &step);
    outbox_add(addresses->outbox, EFFECT_GATEWAY_KEEP)->gateway.kept = step.on;
    if (!is_one_of_two(addresses))
        return;
    if (step.on)
        outbox_event(addresses->outbox, EFFECT_INFO, "gateway",
                     "the router can act as tie-breaker if the two Pis lose contact");
    else
        outbox_event(addresses->outbox, EFFECT_WARNING, "gateway",
                     "the router cannot act as tie-breaker: if the two Pis lose contact, both may "
                     "hold the same virtual IP. Add a witness to prevent that");
}

/* Says why there is no tie-breaker after a change of the router, or with two routers. */
static void report_router(struct addresses *addresses)
{
    const struct peer *other = router_find_dissent(addresses);
    struct node_event_trouble trouble = {.subject = "router"};
    bool concerned = false;
    char text[VALUE_REASON_MAX];

    for (size_t i = 0; i < addresses->vip_count; i++)
        concerned = concerned || addresses->vips[i].desired;
    if (other != NULL && flock_present(other))
        shorten_format(
            text, sizeof text,
            "its router is not that of %s, so neither is a tie-breaker. Connect both Pis "
            "to the same router",
            other->head.name);
    else
        shorten_format(text, sizeof text,
                       "its router is new. It becomes the tie-breaker by itself once both Pis are "
                       "on and reach it, and the pool is in its network");
    if (concerned && is_one_of_two(addresses) && addresses->register_used == REGISTER_UNTESTED &&
        (addresses->router_is_new || other != NULL))
        trouble.what = text;
    flock_trouble(addresses->flock, &trouble);
}

void register_forget(struct addresses *addresses)
{
    addresses->register_tested = addresses->register_used = REGISTER_UNTESTED;
    addresses->router_is_new = true;
    lease_run(addresses, &(struct leases_event){.type = LEASES_REGISTER, .on = false});
    outbox_add(addresses->outbox, EFFECT_GATEWAY_KEEP)->gateway.kept = false;
    flock_unpublish(addresses->flock, "register");
    register_acquired(addresses);
}

/* Any voter's result applies to all, and a failure overrides a pass. */
void register_seen(struct addresses *addresses)
{
    const struct voter_set *set = &addresses->adopted;
    enum gateway_register result = addresses->register_tested;
    bool counts = votes_among(addresses, 2, 3) && router_find_dissent(addresses) == NULL;

    for (int i = 0; counts && i < set->count && result != REGISTER_LOST; i++) {
        enum gateway_register theirs = read_peer_result(addresses, set->voters[i]);

        if (theirs != REGISTER_UNTESTED &&
            !node_id_equal(set->voters[i], addresses->core->config.self))
            result = theirs;
    }
    if (counts && result != REGISTER_UNTESTED)
        use_result(addresses, result);
    report_router(addresses);
}

void register_tested(struct addresses *addresses, bool kept)
{
    struct value_register value = {.kept = kept};

    /* Lost frames also fail a test, so a gateway that passed before, or is new, is tested twice
     * more. An outage that lasts until the last test is longer than any lease, and the count begins
     * anew. */
    if (!kept && (addresses->register_used == REGISTER_KEPT || addresses->router_is_new) &&
        addresses->register_failures < 2) {
        addresses->register_at =
            mono_add(addresses->core->now,
                     addresses->register_failures++ == 0 ? TEST_AFTER_MS : TEST_LAST_MS);
        return;
    }
    addresses->register_failures = 0;
    addresses->register_tested = kept ? REGISTER_KEPT : REGISTER_LOST;
    addresses->register_at = mono_add(addresses->core->now, kept ? TEST_KEPT_MS : TEST_LOST_MS);
    flock_publish_value(addresses->flock, "register", &value_register_codec, &value);
    register_seen(addresses);
}

static void test_soon(struct addresses *addresses)
{
    addresses->register_at =
        mono_min(addresses->register_at, mono_add(addresses->core->now, TEST_AFTER_MS));
}

void register_acquired(struct addresses *addresses)
{
    addresses->register_failures = 0;
    test_soon(addresses);
}

/* Finds a VIP that the other node has granted to this one, so that nobody else can hold it. */
static const struct held_vip *find_undisputed_vip(const struct addresses *addresses, bool *held)
{
    *held = false;
    for (size_t i = 0; i < addresses->vip_count; i++) {
        const struct held_vip *vip = &addresses->vips[i];
        struct lease_view view;
        if (!leases_get(addresses->leases, addresses->core->now,
                        vip->singleton != 0 ? vip->singleton : vip->lease, &view) ||
            view.state != LEASE_HELD)
            continue;
        *held = true;
        if (!view.solo && !network_excludes(addresses, &vip->address) &&
            (vip->singleton == 0 || tie_breaker_of(addresses, vip->singleton) == vip))
            return vip;
    }
    return NULL;
}

void register_gateway(struct addresses *addresses, bool answers)
{
    bool has_returned = answers && !mono_is_never(addresses->gateway_missing);

    /* A test fails during an outage too, and that says nothing about the router's ARP cache. */
    if (has_returned && addresses->register_tested == REGISTER_LOST)
        test_soon(addresses);
    if (answers)
        addresses->gateway_missing = MONO_NEVER;
    else if (mono_is_never(addresses->gateway_missing))
        addresses->gateway_missing = addresses->core->now;
}

/* A node of a pair needs an answer from the gateway to take over (docs/design/leases.md, rule
 * 15). */
static bool is_gateway_missing(const struct addresses *addresses)
{
    return !mono_is_never(addresses->gateway_missing) &&
           mono_diff(addresses->core->now, addresses->gateway_missing) >= MISSING_MS;
}

static void report_missing_gateway(struct addresses *addresses)
{
    struct node_event_trouble trouble = {.subject = "tie-breaker"};
    bool concerned = false, is_problem;

    for (size_t i = 0; i < addresses->vip_count; i++)
        concerned = concerned || addresses->vips[i].desired;
    is_problem = concerned && is_gateway_missing(addresses) && is_one_of_two(addresses);
    if (is_problem == addresses->gateway_reported)
        return;
    addresses->gateway_reported = is_problem;
    if (is_problem)
        trouble.what = "no router responds, so it has no tie-breaker and cannot take over from the "
                       "other Pi. Check the router and the default route, or add a witness";
    flock_trouble(addresses->flock, &trouble);
}

/* A restarted agent resumes a lease before it knows which router the other voter has. */
static bool knows_peers_router(const struct addresses *addresses)
{
    static const uint8_t unknown[VALUE_MAC];
    const node_id *voters = addresses->adopted.voters;

    return !is_one_of_two(addresses) || memcmp(addresses->router, unknown, VALUE_MAC) == 0 ||
           records_agreed(addresses->flock->records,
                          voters[node_id_equal(voters[0], addresses->core->config.self)]);
}

void register_tick(struct addresses *addresses)
{
    const struct held_vip *vip;
    struct effect *effect;
    bool held;

    report_missing_gateway(addresses);
    if (!mono_reached(addresses->core->now, addresses->register_at))
        return;
    vip = find_undisputed_vip(addresses, &held);
    addresses->register_at = held ? mono_add(addresses->core->now, TEST_AFTER_MS) : MONO_NEVER;
    if (vip == NULL || !votes_among(addresses, 2, 3) || !knows_peers_router(addresses) ||
        router_find_dissent(addresses) != NULL)
        return;
    /* A test is cancelled without a result if the gateway's route or MAC is unknown just then. A
     * pair has no tie-breaker until a test passes, so the next one must come soon. */
    addresses->register_at = mono_add(addresses->core->now, TEST_CANCELLED_MS);
    effect = outbox_add(addresses->outbox, EFFECT_GATEWAY_TEST);
    effect->gateway.lease = vip->singleton != 0 ? vip->singleton : vip->lease;
    effect->gateway.unheld = vip->singleton != 0;
    effect->gateway.address = vip->address;
}

const char *register_text(const struct addresses *addresses)
{
    static const char *const names[] = {
        [REGISTER_UNTESTED] = "untested", [REGISTER_KEPT] = "kept", [REGISTER_LOST] = "lost"};

    if (!is_one_of_two(addresses))
        return "";
    return is_gateway_missing(addresses) ? "none" : names[addresses->register_used];
}

void register_create(struct addresses *addresses)
{
    const struct node_saved *saved = addresses->core->config.saved;
    struct leases_event step = {.type = LEASES_REGISTER, .on = true};

    addresses->register_at = MONO_NEVER;
    addresses->gateway_missing = MONO_NEVER;
    memcpy(addresses->router, addresses->core->config.router, sizeof addresses->router);
    if (saved != NULL ? !saved->leases.register_kept : !addresses->core->config.register_kept)
        return;
    addresses->register_used = REGISTER_KEPT;
    if (saved == NULL) /* otherwise the saved leases carry this setting */
        lease_run(addresses, &step);
}
