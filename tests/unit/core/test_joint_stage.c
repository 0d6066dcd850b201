/* The joint stage of a node that has restarted (rule 20 of docs/design/leases.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"
#include "proto/record/value_codec.h"

#define LEASE 77

enum { FIRST, SECOND, THIRD };

static const struct voter_set three = {.number = 3, .count = 3, .voters = {{11}, {12}, {13}}};
static struct node *node;

static int tear_down(void **state)
{
    (void)state;
    if (node != NULL)
        node_free(node);
    node = NULL;
    return 0;
}

/* Starts voter @self with the set of three on its disk. It has heard nothing of the others. */
static void start(int self, bool joint)
{
    const struct node_config config = {
        .self = three.voters[self],
        .head = {.name = "self", .role = VALUE_ROLE_AGENT, .serial = (uint32_t)self + 1},
        .boot = 1,
        .now = {100000},
        .first_since_boot = true,
        .voters = {.current = three, .previous.number = joint ? 3 : 2},
        .adopted = three};

    tear_down(NULL);
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    for (int i = FIRST; i <= THIRD; i++) {
        const struct node_event_peer peer = {.id = three.voters[i],
                                             .head = {.name = {'p', 'i', (char)('1' + i)},
                                                      .role = VALUE_ROLE_AGENT,
                                                      .serial = (uint32_t)i + 1,
                                                      .version = "0.7.0"}};

        flock_admit(&node->flock, &peer);
    }
}

static bool grants(int voter)
{
    const node_id from = three.voters[voter];
    const struct msg request = {
        .type = MSG_LEASE_REQUEST,
        .lease = {.set = three.number,
                  .lease_ms = 500,
                  .fence_ms = 50,
                  .item_count = 1,
                  .items = {{.lease = LEASE, .session = 1, .verdict = MSG_ASK}}}};

    lease_message(&node->addresses, &(struct node_event_message){.from = from, .msg = &request});
    return node_id_equal(leases_promised_to(node->addresses.leases, node->core.now, LEASE, NULL),
                         from);
}

static void every_voter_gets_a_vote(void **state)
{
    (void)state;
    for (int self = FIRST; self <= THIRD; self++)
        for (int other = 1; other <= 2; other++) {
            start(self, true);
            assert_true(grants((self + other) % 3));
        }
}

static void the_stage_is_published_for_covey_0_7(void **state)
{
    struct value_stage stage;

    (void)state;
    start(THIRD, true);
    assert_true(flock_read(&node->flock, three.voters[THIRD], "stage", &value_stage_codec, &stage));
    assert_int_equal(stage.number, three.number);
    assert_true(stage.joint);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(every_voter_gets_a_vote),
        TEST(the_stage_is_published_for_covey_0_7),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
