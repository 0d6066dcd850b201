/* What the status says while a peer is away, and just after it is back. */
#include "agent/core/node_parts.h"
#include "agent/core/status_parts.h"
#include "proto/record/value_codec.h"
#include "tests/unit/desired_fixture.h"

static const node_id pi1 = {11}, pi2 = {12};

static void step(struct node *node, struct node_event event, int64_t ms)
{
    struct node_out out;

    assert_int_equal(node_step(node, mono_add(node->core.now, ms), &event, &out), ERR_NONE);
}

static int set_up(void **state)
{
    const struct node_config config = {
        .self = pi1,
        .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
        .boot = 1,
        .now = {100000}};
    const struct value_head head = {.name = "pi2",
                                    .role = VALUE_ROLE_AGENT,
                                    .serial = 2,
                                    .addr = {.family = 4, .ip = {10, 0, 0, 2}}};
    struct node *node;

    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    step(node, (struct node_event){.type = NODE_ADMIT, .peer = {.id = pi2, .head = head}}, 0);
    *state = node;
    return 0;
}

static int tear_down(void **state)
{
    node_free(*state);
    return 0;
}

/* Delivers pi2's first record. */
static void receive(struct node *node, const char *key, const uint8_t *value, size_t len)
{
    struct msg msg = {.type = MSG_DELTA, .delta = {.author = pi2, .to = 1, .count = 1}};

    msg.delta.records[0] = (struct msg_record){.key = key,
                                               .key_len = (uint8_t)strlen(key),
                                               .value = value,
                                               .value_len = (uint16_t)len,
                                               .version = 1};
    step(node, (struct node_event){.type = NODE_MESSAGE, .message = {.from = pi2, .msg = &msg}}, 0);
    flock_find(&node->flock, pi2)->state = MEMBER_ALIVE;
}

static bool advises(const struct node *node, const struct data_claim *claim, const char *words)
{
    char text[VALUE_REASON_MAX];

    return data_describe_wait(&node->data, claim, text, sizeof text) && strstr(text, words) != NULL;
}

static void no_loss_is_advised_while_another_folder_may_exist(void **state)
{
    struct node *node = *state;
    struct data_claim claim = {"db.0", "pi2", .node = pi2, .folder = 7, .state = DATA_KEPT};

    assert_true(advises(node, &claim, "begin empty: agentctl restore"));
    claim.epoch = 1; /* it was moved */
    assert_true(advises(node, &claim, "To look for an older folder, run: agentctl data"));
    claim.epoch = 0; /* the move was interrupted */
    data_folder_seen(&node->data, &(struct data_folder){.instance = "db.0", .has_files = true});
    assert_true(advises(node, &claim, "To look for an older folder, run: agentctl data"));
}

static void no_loss_is_advised_while_the_node_with_the_copies_is_off(void **state)
{
    struct node *node = *state;
    const struct data_claim claim = {"db.0", "pi1", .node = {10}, .folder = 7, .state = DATA_KEPT};

    assert_true(advises(node, &claim, "pi2 may have a copy, but is not responding"));
    flock_find(&node->flock, pi2)->state = MEMBER_ALIVE;
    assert_true(advises(node, &claim, "no copy is known"));
}

static void a_long_reason_is_not_cut_within_its_advice(void **state)
{
    const struct data_claim claim = {"a-workload-with-a-name-that-is-too-long-for-one-record.0",
                                     "pi2", .node = pi2, .folder = 7, .state = DATA_KEPT};

    assert_true(advises(*state, &claim, ". See agentctl status"));
    assert_false(advises(*state, &claim, "..."));
}

static bool shows_cut(const struct node *node)
{
    struct status *status;
    bool is_cut = false;

    assert_int_equal(status_make(&node->work, node->core.now, 0, &status), ERR_NONE);
    for (size_t i = 0; i < status->path_count; i++)
        is_cut = is_cut || !status->paths[i].hears;
    status_free(status);
    return is_cut;
}

static void a_cut_counts_once_the_peer_could_have_withdrawn_it(void **state)
{
    const struct value_paths paths = {.count = 1, .paths = {{.from = pi1, .hears = false}}};
    struct node *node = *state;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    assert_int_equal(value_paths_encode(&paths, bytes, sizeof bytes, &len), ERR_NONE);
    receive(node, "paths", bytes, len);
    node->core.now.ms += FLOCK_PATHS_MS;
    assert_false(shows_cut(node));
    node->core.now.ms += FLOCK_PATHS_MS;
    assert_true(shows_cut(node));
}

static void a_commit_that_was_never_good_is_awaited_too(void **state)
{
    struct node *node = *state;
    struct status *status;

    node->core.config.has_applied = true;
    flock_find(&node->flock, pi2)->state = MEMBER_ALIVE;
    assert_int_equal(status_make(&node->work, node->core.now, 0, &status), ERR_NONE);
    assert_string_equal(status->headline, "pi1 has not loaded its commit yet");
    status_free(status);
}

static void no_restore_is_advised_before_the_peer_is_heard(void **state)
{
    struct node *node = *state;
    struct problem why;

    node->addresses.adopted = (struct voter_set){.number = 1, .count = 2, .voters = {pi1, pi2}};
    flock_find(&node->flock, pi2)->state = MEMBER_ALIVE;
    assert_true(voting_waits(&node->addresses, &why));
    assert_string_equal(why.what, "held by nobody until pi2 has sent its records");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(no_loss_is_advised_while_another_folder_may_exist),
        TEST(no_loss_is_advised_while_the_node_with_the_copies_is_off),
        TEST(a_long_reason_is_not_cut_within_its_advice),
        TEST(a_cut_counts_once_the_peer_could_have_withdrawn_it),
        TEST(a_commit_that_was_never_good_is_awaited_too),
        TEST(no_restore_is_advised_before_the_peer_is_heard),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
