/* Steps that only renew the lease of a virtual IP leave the work alone (node_rest.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"

#define START 100000
#define MARK INT64_C(9000000000)

static struct node *node;
static int64_t wall = 1700000000;

/* Takes a step, and opens the fences that it asks for. Returns whether the node stayed at rest:
 * otherwise it has computed anew when a suspension ends. */
static bool step(mono_t now, struct node_event event)
{
    struct node_out out;
    bool rested;

    event.wall = wall;
    node->commits.suspend_at.ms = MARK;
    assert_int_equal(node_step(node, now, &event, &out), ERR_NONE);
    rested = node->commits.suspend_at.ms == MARK;
    for (size_t i = 0; i < out.count; i++) {
        const struct effect_fence *fence = &out.effects[i].fence;

        if (out.effects[i].type != EFFECT_FENCE_OPEN && out.effects[i].type != EFFECT_FENCE_CLOSE)
            continue;
        event = (struct node_event){.type = NODE_FENCE,
                                    .fence = {.lease = fence->lease,
                                              .number = fence->number,
                                              .open = out.effects[i].type == EFFECT_FENCE_OPEN}};
        return step(now, event) && rested;
    }
    return rested;
}

static bool renew(void)
{
    mono_t due = mono_max(node->core.now, leases_deadline(node->addresses.leases));

    return step(due, (struct node_event){.type = NODE_TIMER});
}

static void come_to_rest(void)
{
    for (int i = 0; i < 5; i++)
        (void)renew();
    assert_true(renew());
}

/* This node alone votes, so that it holds the address without asking anybody. */
static int set_up(void **state)
{
    const struct node_config config = {
        .self = {11},
        .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
        .boot = 1,
        .now = {START},
        .first_since_boot = true,
        .adopted = {.number = 1, .count = 1, .voters = {{11}}}};
    struct held_vip *vip;

    (void)state;
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    vip = vip_append(&node->addresses, &(struct addr){.family = 4, .ip = {10, 77, 0, 210}});
    vip->desired = true;
    addresses_rank(&node->addresses);
    for (int i = 0; i < 100 && !vip->value.holding; i++)
        (void)renew();
    assert_true(vip->value.holding);
    /* Without a desired state, nothing clears these. */
    node->work.dirty = node->work.place_dirty = false;
    node->addresses.register_at = MONO_NEVER;
    come_to_rest();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void each_second_ends_the_rest(void **state)
{
    (void)state;
    wall++;
    assert_false(renew());
    assert_true(renew());
}

/* Only a timer's step checks the times that have no deadline. */
static void another_event_does_not_replace_that_step(void **state)
{
    (void)state;
    wall++;
    (void)step(node->core.now, (struct node_event){.type = NODE_HOST});
    assert_false(renew());
}

static void another_event_ends_it(void **state)
{
    (void)state;
    assert_false(step(node->core.now, (struct node_event){.type = NODE_HOST}));
}

static void a_deadline_ends_it(void **state)
{
    mono_t due = mono_add(node->core.now, 1);

    (void)state;
    node->data.retry_at = due;
    (void)step(node->core.now, (struct node_event){.type = NODE_HOST});
    assert_int_equal(node_deadline(node).ms, due.ms);
    assert_false(step(due, (struct node_event){.type = NODE_TIMER}));
    assert_true(mono_is_never(node->data.retry_at));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(each_second_ends_the_rest),
        TEST(another_event_does_not_replace_that_step),
        TEST(another_event_ends_it),
        TEST(a_deadline_ends_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
