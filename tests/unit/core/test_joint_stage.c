/* The joint stage beside a node of release 0.2, which does not know it (docs/design/last-pi.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"

#define LEASE 77

static const struct voter_set three = {.number = 3, .count = 3, .voters = {{11}, {12}, {13}}};

/* Whether the first of three voters gives its vote to another one, which runs @version. */
static bool grants(int voter, const char *version, bool joint)
{
    const struct node_config config = {
        .self = three.voters[0],
        .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
        .boot = 1,
        .now = {100000},
        .first_since_boot = true,
        .voters = {.current = three, .previous.number = joint ? 3 : 2},
        .adopted = three};
    const struct msg request = {
        .type = MSG_LEASE_REQUEST,
        .lease = {.set = three.number,
                  .lease_ms = 500,
                  .fence_ms = 50,
                  .item_count = 1,
                  .items = {{.lease = LEASE, .session = 1, .verdict = MSG_ASK}}}};
    struct node_event_peer peer = {
        .id = three.voters[voter],
        .head = {.name = "other", .role = VALUE_ROLE_AGENT, .serial = 2}};
    struct node *node;
    node_id promised;

    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    snprintf(peer.head.version, sizeof peer.head.version, "%s", version);
    flock_admit(&node->flock, &peer);
    lease_message(&node->addresses, &(struct node_event_message){.from = peer.id, .msg = &request});
    promised = leases_promised_to(node->addresses.leases, config.now, LEASE, NULL);
    node_free(node);
    return node_id_equal(promised, peer.id);
}

static void an_older_third_node_gets_no_vote_until_the_stage_ends(void **state)
{
    (void)state;
    assert_false(grants(2, "0.2.0", true));
    assert_true(grants(2, "0.2.0", false));
    assert_true(grants(2, "0.3.0", true));
    assert_true(grants(1, "0.2.0", true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_older_third_node_gets_no_vote_until_the_stage_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
