/* The joint stage beside a node of release 0.2, which does not know it (rule 21 of
 * docs/design/last-pi.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"
#include "proto/record/value_codec.h"

#define LEASE 77

enum { FIRST, SECOND, THIRD };

static const struct voter_set three = {.number = 3, .count = 3, .voters = {{11}, {12}, {13}}};
static struct node *node;
static uint64_t versions[3]; /* of each voter's last record */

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
    memset(versions, 0, sizeof versions);
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    for (int i = FIRST; i <= THIRD; i++) {
        const struct node_event_peer peer = {.id = three.voters[i],
                                             .head = {.name = {'p', 'i', (char)('1' + i)},
                                                      .role = VALUE_ROLE_AGENT,
                                                      .serial = (uint32_t)i + 1,
                                                      .version = "0.3.0"}};

        flock_admit(&node->flock, &peer);
    }
}

/* Delivers a record of @voter, and stores the voter set if the node asks for that. */
static void receive(int voter, const char *key, const uint8_t *value, size_t len)
{
    struct msg msg = {.type = MSG_DELTA,
                      .delta = {.author = three.voters[voter],
                                .from = versions[voter],
                                .to = versions[voter] + 1,
                                .count = 1}};
    const struct node_event event = {.type = NODE_MESSAGE,
                                     .message = {.from = three.voters[voter], .msg = &msg}};
    struct voters_state stored = {0};
    struct node_out out;

    msg.delta.records[0] = (struct msg_record){.key = key,
                                               .key_len = (uint8_t)strlen(key),
                                               .value = value,
                                               .value_len = (uint16_t)len,
                                               .version = ++versions[voter]};
    assert_int_equal(node_step(node, node->core.now, &event, &out), ERR_NONE);
    for (size_t i = 0; i < node->outbox.count; i++)
        if (node->outbox.effects[i].type == EFFECT_VOTERS)
            stored = node->outbox.effects[i].voters;
    if (stored.current.number != 0)
        voting_stored(&node->addresses, &stored);
}

static void receive_stage(int voter, uint32_t number, bool joint)
{
    const struct value_stage value = {.number = number, .joint = joint};
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    assert_int_equal(value_stage_encode(&value, bytes, sizeof bytes, &len), ERR_NONE);
    receive(voter, "stage", bytes, len);
}

static void receive_adoption(int voter)
{
    const struct value_adopted value = {.number = three.number};
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    assert_int_equal(value_adopted_encode(&value, bytes, sizeof bytes, &len), ERR_NONE);
    receive(voter, "adopted", bytes, len);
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

static void only_a_node_that_follows_the_stage_gets_a_vote(void **state)
{
    static const struct {
        int self, candidate;
    } cases[] = {{FIRST, THIRD}, {THIRD, FIRST}, {THIRD, SECOND}};
    (void)state;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(cases[i].self, true);
        assert_false(grants(cases[i].candidate));
        receive_stage(cases[i].candidate, three.number - 1, true);
        assert_false(grants(cases[i].candidate));
        receive_stage(cases[i].candidate, three.number, true);
        assert_true(grants(cases[i].candidate));
        start(cases[i].self, false);
        assert_true(grants(cases[i].candidate));
    }
}

static void the_former_voters_always_vote_for_each_other(void **state)
{
    (void)state;
    start(FIRST, true);
    assert_true(grants(SECOND));
}

static void an_upgraded_node_enters_a_stage_that_still_lasts(void **state)
{
    const struct value_voters two = {.number = 2, .count = 2, .voters = {{11}, {12}}};
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;
    (void)state;

    start(FIRST, false);
    receive_stage(THIRD, three.number, false);
    assert_false(voters_joint(&node->addresses.voters.state));
    receive_stage(THIRD, three.number, true);
    assert_true(voters_joint(&node->addresses.voters.state));

    start(FIRST, false);
    receive_adoption(SECOND);
    receive_stage(THIRD, three.number, true);
    assert_false(voters_joint(&node->addresses.voters.state));

    start(THIRD, false);
    assert_int_equal(value_voters_encode(&two, bytes, sizeof bytes, &len), ERR_NONE);
    receive(SECOND, "voters", bytes, len);
    assert_true(voters_joint(&node->addresses.voters.state));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(only_a_node_that_follows_the_stage_gets_a_vote),
        TEST(the_former_voters_always_vote_for_each_other),
        TEST(an_upgraded_node_enters_a_stage_that_still_lasts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
