/* How the voter set changes (rule 11 of docs/design/leases.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proto/lease/lease.h"

#define B LEASE_SILENCE_BOOT
#define NODES_MAX 8

static struct voters v;
static struct voters_state next;
static struct voters_node nodes[NODES_MAX];
static unsigned count;

static void admit(uint64_t id)
{
    nodes[count++] = (struct voters_node){.id = {id}};
}

static void revoke(uint64_t id)
{
    unsigned kept = 0;
    for (unsigned i = 0; i < count; i++)
        if (nodes[i].id.v != id)
            nodes[kept++] = nodes[i];
    count = kept;
}

static void adopt(uint64_t id, uint32_t number)
{
    for (unsigned i = 0; i < count; i++)
        if (nodes[i].id.v == id)
            nodes[i].adopted = number;
}

static bool decide(int64_t now)
{
    if (!voters_next(&v, (mono_t){now}, nodes, count, &next))
        return false;
    assert_true(voter_set_valid(&next.current));
    assert_int_equal(next.current.number, v.state.current.number + 1);
    assert_int_equal(next.previous.number, v.state.current.number);
    voters_init(&v, &next);
    return true;
}

/* Everybody adopts; the time runs on until no step is left. Returns the steps. */
static int settle(int64_t *now)
{
    int steps = 0;

    for (int i = 0; i < 20; i++) {
        for (unsigned n = 0; n < count; n++)
            nodes[n].adopted = v.state.current.number;
        steps += decide(*now);
        *now += B;
    }
    return steps;
}

static int setup(void **state)
{
    (void)state;
    memset(&next, 0, sizeof next);
    memset(nodes, 0, sizeof nodes);
    voters_init(&v, &next);
    count = 0;
    return 0;
}

static void the_founder_is_the_first_set(void **state)
{
    (void)state;
    assert_false(decide(0));
    admit(1);
    assert_true(decide(0));
    assert_int_equal(v.state.current.count, 1);
    assert_false(decide(100000));
    assert_true(mono_is_never(voters_deadline(&v)));
}

static void one_voter_at_a_time_up_to_five_and_odd(void **state)
{
    static const int sizes[] = {0, 1, 2, 3, 3, 5, 5, 5};
    int64_t now = 0;
    (void)state;

    for (unsigned n = 1; n < 8; n++) {
        admit(n);
        settle(&now);
        assert_int_equal(v.state.current.count, sizes[n]);
    }
    for (uint64_t id = 1; id <= 5; id++)
        assert_true(voter_set_has(&v.state.current, (node_id){id}));
}

static void a_step_waits_for_the_majority_of_the_set_before_and_then_b(void **state)
{
    int64_t now = 0;
    (void)state;

    for (uint64_t id = 1; id <= 3; id++)
        admit(id);
    settle(&now);
    assert_int_equal(v.state.current.number, 3);
    admit(4);
    admit(5);
    assert_true(decide(now)); /* set 4: {1,2,3,4} */
    assert_false(decide(now + 10 * B));
    adopt(4, 4);
    adopt(5, 4);
    assert_false(decide(now + 20 * B)); /* not voters of set 3 */
    adopt(1, 4);
    assert_false(decide(now + 20 * B));
    adopt(2, 4);
    assert_false(decide(now + 30 * B));
    assert_int_equal(voters_deadline(&v).ms, now + 31 * B);
    assert_false(decide(now + 31 * B - 1));
    assert_true(decide(now + 31 * B));
    assert_int_equal(v.state.current.count, 5);
}

static void a_restart_of_the_coordinator_waits_again(void **state)
{
    struct voters_state stored;
    int64_t now = 0;
    (void)state;

    for (uint64_t id = 1; id <= 3; id++)
        admit(id);
    settle(&now);
    stored = v.state;
    voters_init(&v, &stored);
    admit(4);
    admit(5);
    assert_false(decide(now));
    assert_true(decide(now + B));
}

static void a_revoked_voter_is_replaced_without_a_set_of_two(void **state)
{
    int64_t now = 0;
    (void)state;

    for (uint64_t id = 1; id <= 4; id++)
        admit(id);
    settle(&now);
    revoke(2);
    assert_true(decide(now)); /* the new one first */
    assert_int_equal(v.state.current.count, 4);
    adopt(1, v.state.current.number);
    adopt(3, v.state.current.number);
    assert_false(decide(now + 1));
    assert_true(decide(now + 1 + B));
    assert_int_equal(v.state.current.count, 3);
    assert_false(voter_set_has(&v.state.current, (node_id){2}));
    assert_true(voter_set_has(&v.state.current, (node_id){4}));
}

/* The founder's card has died, and another node got the cluster key: it knows the present set, not
 * the one before. */
static void who_takes_over_begins_when_all_members_have_the_set(void **state)
{
    struct voters_state adopted = {.current = {.number = 9, .count = 3, .voters = {{1}, {2}, {3}}}};
    (void)state;

    voters_init(&v, &adopted);
    for (uint64_t id = 2; id <= 5; id++)
        admit(id);
    adopt(2, 9);
    adopt(3, 9);
    adopt(4, 9);
    assert_false(decide(0));
    adopt(5, 9);
    nodes[3].silent = true; /* that was long ago */
    assert_false(decide(0));
    nodes[3].silent = false;
    adopt(3, 10); /* the dead founder went on, and only 3 has heard it */
    assert_false(decide(0));
    adopt(3, 9);
    assert_false(decide(0)); /* from now on B */
    assert_true(decide(B));
    assert_true(voter_set_has(&v.state.current, (node_id){4}));
}

static void the_survivor_of_two_replaces_the_founder(void **state)
{
    struct voters_state adopted = {.current = {.number = 2, .count = 2, .voters = {{1}, {2}}}};
    int64_t now = 0;
    (void)state;

    voters_init(&v, &adopted);
    admit(2);
    settle(&now);
    assert_int_equal(v.state.current.count, 1);
    admit(3);
    settle(&now);
    assert_int_equal(v.state.current.count, 2);
    assert_false(voter_set_has(&v.state.current, (node_id){1}));
    assert_true(voter_set_has(&v.state.current, (node_id){3}));
}

static void two_of_three_are_replaced_at_once(void **state)
{
    int64_t now = 0;
    (void)state;

    for (uint64_t id = 1; id <= 3; id++)
        admit(id);
    settle(&now);
    revoke(2);
    revoke(3);
    settle(&now);
    admit(4);
    admit(5);
    settle(&now);
    assert_int_equal(v.state.current.count, 3);
    assert_false(voter_set_has(&v.state.current, (node_id){2}));
    assert_false(voter_set_has(&v.state.current, (node_id){3}));
}

/* A member that is behind may hold with one that was revoked and runs on somewhere. */
static void a_member_that_is_behind_counts_beside_the_revoked(void **state)
{
    int64_t now = 0;
    (void)state;

    for (uint64_t id = 1; id <= 4; id++)
        admit(id);
    settle(&now);
    revoke(2);
    assert_true(decide(now)); /* {1,2,3,4} */
    now += B;
    adopt(1, v.state.current.number);
    assert_false(decide(now));
    assert_false(decide(now + 10 * B)); /* 3 is behind, and 2 is out there */
    adopt(3, v.state.current.number);
    assert_false(decide(now + 10 * B));
    assert_true(decide(now + 11 * B));
}

/* Its numbers were given before: it would be a second set of one number. */
static void a_founder_without_a_memory_asks_first(void **state)
{
    (void)state;
    admit(1);
    admit(2);
    nodes[1].silent = true;
    assert_false(decide(0));
    nodes[1].silent = false;
    adopt(2, 7);
    assert_false(decide(B));
}

static void a_node_adopts_only_what_is_newer_and_sound(void **state)
{
    struct voter_set mine = {.number = 3, .count = 1, .voters = {{1}}};
    struct voter_set seen = {.number = 7, .count = 2, .voters = {{1}, {2}}};
    (void)state;

    assert_true(voters_adopt(&mine, &seen));
    seen.number = 3;
    assert_false(voters_adopt(&mine, &seen));
    seen.number = 4;
    seen.voters[1].v = 1;
    assert_false(voters_adopt(&mine, &seen));
    seen.voters[1].v = 0;
    assert_false(voters_adopt(&mine, &seen));
    seen.count = MSG_VOTERS_MAX + 1;
    assert_false(voters_adopt(&mine, &seen));
    seen.count = 0;
    assert_false(voters_adopt(&mine, &seen));
}

static bool enters_joint_stage(struct voter_set mine, uint32_t number)
{
    struct voters_state three = {
        .current = {.number = number, .count = 3, .voters = {{1}, {2}, {3}}},
        .previous = {.number = number - 1}};

    voters_enter(&mine, &three);
    return voters_joint(&three);
}

static void three_voters_that_may_have_been_two_begin_a_joint_stage(void **state)
{
    const struct voter_set none = {0};
    const struct voter_set two = {.number = 2, .count = 2, .voters = {{1}, {2}}};
    const struct voter_set four = {.number = 4, .count = 4, .voters = {{1}, {2}, {3}, {4}}};
    (void)state;

    assert_true(enters_joint_stage(two, 3));
    assert_true(enters_joint_stage(none, 3)); /* the new node itself */
    assert_true(enters_joint_stage(four, 7)); /* it has missed the sets between */
    assert_false(enters_joint_stage(four, 5));
    assert_false(enters_joint_stage(none, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_founder_is_the_first_set, setup),
        cmocka_unit_test_setup(one_voter_at_a_time_up_to_five_and_odd, setup),
        cmocka_unit_test_setup(a_step_waits_for_the_majority_of_the_set_before_and_then_b, setup),
        cmocka_unit_test_setup(a_restart_of_the_coordinator_waits_again, setup),
        cmocka_unit_test_setup(a_revoked_voter_is_replaced_without_a_set_of_two, setup),
        cmocka_unit_test_setup(who_takes_over_begins_when_all_members_have_the_set, setup),
        cmocka_unit_test_setup(the_survivor_of_two_replaces_the_founder, setup),
        cmocka_unit_test_setup(two_of_three_are_replaced_at_once, setup),
        cmocka_unit_test_setup(a_member_that_is_behind_counts_beside_the_revoked, setup),
        cmocka_unit_test_setup(a_founder_without_a_memory_asks_first, setup),
        cmocka_unit_test_setup(a_node_adopts_only_what_is_newer_and_sound, setup),
        cmocka_unit_test(three_voters_that_may_have_been_two_begin_a_joint_stage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
