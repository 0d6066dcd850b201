/* The spread of addresses (agent/core/address/balance.c): when one is handed over unasked. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"
#include "agent/desired/kinds.h"
#include "proto/record/value_codec.h"

#define START 100000
#define STEADY 30000
#define LOOK 1000 /* between two looks */
#define STEP 50   /* the lease is renewed meanwhile */

static const node_id self = {11};
static const node_id voters[MSG_VOTERS_MAX] = {{11}};
static struct node *node;
static struct held_vip *vip;
static node_id best; /* preferred for the address, and not this node */

static mono_t at(int64_t ms)
{
    return (mono_t){ms};
}

/* A node whom the address prefers to this one, for this one has the lower rank. */
static node_id find_better(uint64_t lease)
{
    for (uint64_t id = 100;; id++) {
        struct place_node two[] = {{.id = self, .usable = true}, {.id = {id}, .usable = true}};
        if (place_rank(lease, two, 2, 1) == 0)
            return two[1].id;
    }
}

static struct peer *peer(void)
{
    return flock_find(&node->flock, best);
}

/* The kernel does at once what is asked of it. */
static void answer_fences(void)
{
    struct node_event_fence answers[8];
    size_t count = 0;

    for (size_t i = 0; i < node->outbox.count && count < 8; i++) {
        const struct effect *e = &node->outbox.effects[i];
        if (e->type == EFFECT_FENCE_OPEN || e->type == EFFECT_FENCE_CLOSE)
            answers[count++] = (struct node_event_fence){.lease = e->fence.lease,
                                                         .number = e->fence.number,
                                                         .open = e->type == EFFECT_FENCE_OPEN};
    }
    outbox_reset(&node->outbox);
    for (size_t i = 0; i < count; i++)
        lease_fence(&node->addresses, &answers[i]);
}

/* This node alone votes, so that it holds the address without asking anybody. */
static void hold(void)
{
    struct addr address = {.family = 4, .ip = {10, 77, 0, 210}};

    vip = vip_append(&node->addresses, &address);
    assert_non_null(vip);
    vip->desired = true;
    addresses_rank(&node->addresses);
    while (!vip->value.holding) {
        answer_fences();
        node->core.now = mono_max(node->core.now, leases_deadline(node->addresses.leases));
        addresses_tick(&node->addresses);
        assert_true(mono_before(node->core.now, at(START + 5000)));
    }
}

static int set_up(void **state)
{
    struct node_config config = {.self = self,
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = at(START),
                                 .first_since_boot = true,
                                 .adopted = {.number = 1, .count = 1}};
    struct node_event_peer other = {.head = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 2}};
    struct err err;
    (void)state;

    memcpy(config.adopted.voters, voters, sizeof voters);
    assert_int_equal(node_create(&config, &node, &err), ERR_NONE);
    hold();
    best = find_better(vip->lease);
    other.id = best;
    flock_admit(&node->flock, &other);
    peer()->state = MEMBER_ALIVE;
    vip->steady = node->core.now;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

/* Lets @ms pass in looks. When the address was offered to the other node: milliseconds from the
 * beginning; -1: it was not. */
static int64_t offered_within(int64_t ms)
{
    mono_t from = node->core.now;

    for (int64_t passed = 0; passed <= ms; passed += STEP) {
        node->core.now = mono_add(from, passed);
        addresses_tick(&node->addresses);
        for (size_t i = 0; i < node->outbox.count; i++) {
            const struct effect *e = &node->outbox.effects[i];
            if (e->type == EFFECT_SEND && e->send->msg.type == MSG_LEASE_TRANSFER &&
                node_id_equal(e->send->to, best))
                return passed;
        }
        answer_fences();
    }
    return -1;
}

static void it_goes_to_the_preferred_node_after_half_a_minute(void **state)
{
    int64_t when;
    (void)state;

    when = offered_within(2 * STEADY);
    assert_in_range(when, STEADY, STEADY + 2 * LOOK);
}

static void who_was_away_meanwhile_waits_anew(void **state)
{
    int64_t when;
    (void)state;

    assert_int_equal(offered_within(STEADY - 5000), -1);
    peer()->state = MEMBER_DEAD;
    assert_int_equal(offered_within(2 * LOOK), -1);
    peer()->state = MEMBER_ALIVE;
    when = offered_within(2 * STEADY);
    assert_in_range(when, STEADY, STEADY + 2 * LOOK);
}

static void who_is_not_fit_gets_nothing(void **state)
{
    (void)state;
    peer()->facts.draining = true;
    assert_int_equal(offered_within(2 * STEADY), -1);
    peer()->facts.draining = false;
    peer()->head.role = VALUE_ROLE_WITNESS;
    assert_int_equal(offered_within(2 * STEADY), -1);
    peer()->head.role = VALUE_ROLE_AGENT;
    snprintf(peer()->commit.commit, sizeof peer()->commit.commit, "%s", "another");
    assert_int_equal(offered_within(2 * STEADY), -1);
}

static void an_open_proxy_is_preferred_where_there_is_one(void **state)
{
    struct node_event_proxy proxy = {.needed = true, .open = true};
    (void)state;

    proxy_publish(&node->addresses, &proxy); /* the other node says nothing of one */
    assert_int_equal(offered_within(2 * STEADY), -1);
    proxy.open = false;
    proxy_publish(&node->addresses, &proxy);
    assert_in_range(offered_within(2 * STEADY), STEADY, STEADY + 2 * LOOK);
}

static void what_was_moved_by_hand_stays_until_the_preference_changes(void **state)
{
    (void)state;
    balance_acquired(&node->addresses, vip, true);
    assert_int_equal(offered_within(4 * STEADY), -1);
    peer()->state = MEMBER_DEAD;
    assert_int_equal(offered_within(2 * LOOK), -1);
    peer()->state = MEMBER_ALIVE;
    assert_in_range(offered_within(2 * STEADY), STEADY, STEADY + 2 * LOOK);
}

static void a_sticky_one_stays_while_its_holder_can_serve_it(void **state)
{
    static const struct kind_cluster spec = {.sticky_vips = true};
    static struct desired desired = {.spec = &spec};
    int64_t offered;
    node_id successor;
    (void)state;

    node->core.desired = &desired;
    offered = offered_within(4 * STEADY);
    flock_find(&node->flock, self)->facts.draining = true;
    balance_acquired(&node->addresses, vip, false);
    successor = vip->preferred;
    node->core.desired = NULL; /* the node would free it */
    assert_int_equal(offered, -1);
    assert_int_equal(successor.v, best.v);
}

static void nobody_looks_while_nothing_is_held(void **state)
{
    (void)state;
    vip->value.holding = false;
    assert_int_equal(offered_within(2 * STEADY), -1);
    assert_true(mono_is_never(node->addresses.balance_at));
    vip->value.holding = true;
    balance_acquired(&node->addresses, vip, false);
    assert_false(mono_is_never(node->addresses.balance_at));
}

/* It could not get the lease, and nobody would answer until this node has it again. */
static void none_goes_to_a_third_node_while_a_former_voter_is_absent(void **state)
{
    const struct node_event_peer absent = {.id = {12}, .head = {.name = "pi0", .serial = 3}};
    const struct voter_set three = {.number = 3, .count = 3, .voters = {self, absent.id, best}};
    node_id owner;
    (void)state;

    flock_admit(&node->flock, &absent);
    node->addresses.adopted = three;
    node->addresses.voters.state = (struct voters_state){.current = three, .previous.number = 3};
    assert_int_equal(offered_within(STEADY + 2 * LOOK), -1);
    assert_int_equal(node_may_move(node, node->core.now, &vip->address, best, &owner, NULL),
                     ERR_CONFLICT);
    node->addresses.voters.state.previous.number = 2; /* the joint stage has ended */
    assert_int_equal(node_may_move(node, node->core.now, &vip->address, best, &owner, NULL),
                     ERR_NONE);
    assert_true(offered_within(LOOK) >= 0);
}

static void a_move_finds_a_holder_whose_record_came_before_the_commit(void **state)
{
    static const char key[] = "vip/10.77.0.211";
    const struct addr address = {.family = 4, .ip = {10, 77, 0, 211}};
    const struct value_vip value = {.holding = true, .epoch = 1};
    struct msg msg = {.type = MSG_DELTA, .delta = {.author = best, .to = 1, .count = 1}};
    const struct node_event event = {.type = NODE_MESSAGE, .message = {.from = best, .msg = &msg}};
    uint8_t bytes[RECORD_VALUE_MAX];
    struct node_out out;
    node_id owner;
    size_t len;
    (void)state;

    assert_int_equal(value_vip_encode(&value, bytes, sizeof bytes, &len), ERR_NONE);
    msg.delta.records[0] = (struct msg_record){.key = key,
                                               .key_len = sizeof key - 1,
                                               .value = bytes,
                                               .value_len = (uint16_t)len,
                                               .version = 1};
    assert_int_equal(node_step(node, node->core.now, &event, &out), ERR_NONE);
    peer()->state = MEMBER_ALIVE;
    vip = vip_append(&node->addresses, &address);
    assert_non_null(vip);
    vip->desired = true;
    assert_int_equal(node_may_move(node, node->core.now, &address, self, &owner, NULL),
                     ERR_CONFLICT);
    assert_int_equal(owner.v, best.v);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_move_finds_a_holder_whose_record_came_before_the_commit,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(none_goes_to_a_third_node_while_a_former_voter_is_absent,
                                        set_up, tear_down),
        TEST(it_goes_to_the_preferred_node_after_half_a_minute),
        TEST(who_was_away_meanwhile_waits_anew),
        TEST(who_is_not_fit_gets_nothing),
        TEST(an_open_proxy_is_preferred_where_there_is_one),
        TEST(what_was_moved_by_hand_stays_until_the_preference_changes),
        TEST(a_sticky_one_stays_while_its_holder_can_serve_it),
        TEST(nobody_looks_while_nothing_is_held),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
