/* A node does not write to its disk in a loop while its peer is absent or runs another commit. */
#include <stdio.h>

#include "agent/core/node_parts.h"
#include "agent/core/work/jobs.h"
#include "tests/unit/desired_fixture.h"

#define OWN_COMMIT "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define OTHER_COMMIT "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define MIDNIGHT INT64_C(1767225600)
#define WRITES_MAX 10
#define NO_MAJORITY "waits for a majority of the nodes, because pi2 is not responding"
#define HERE "  nodeSelector: {covey.dev/node: pi1}\n"
#define JOB(more)                                                                                  \
    "apiVersion: covey.dev/v1\nkind: CronWorkload\nmetadata: {name: job}\nspec:\n" HERE            \
    "  command: [x]\n  schedule: '0 0 * * *'\n  retryLost: true\n" more

static const node_id pi1 = {11}, pi2 = {12};
static struct node *node;
static struct peer *peer;
static unsigned writes, starts;

/* Runs one step, and completes each write at once. */
static void step(struct node_event event, int64_t ms)
{
    for (bool again = true; again; ms = 1) {
        struct node_out out;

        event.wall = MIDNIGHT + 7200 + node->core.now.ms / 1000;
        assert_int_equal(node_step(node, mono_add(node->core.now, ms), &event, &out), ERR_NONE);
        again = false;
        for (const struct effect *e = out.effects; e < out.effects + out.count; e++) {
            starts += e->type == EFFECT_START;
            if (e->type == EFFECT_CRON)
                event =
                    (struct node_event){.type = NODE_CRON, .cron = {"job", e->cron->number, false}};
            else if (e->type == EFFECT_CLAIMS)
                event = (struct node_event){.type = NODE_CLAIMS, .claims = e->claims.result};
            else
                continue;
            again = true;
            assert_in_range(++writes, 1, WRITES_MAX);
        }
    }
}

/* The peer sends nothing, but keeps @state. */
static void wait_s(int seconds, uint8_t state)
{
    for (int i = 0; i < seconds; i++) {
        peer->state = state;
        node->flock.records_changed = node->flock.records_changed || i == 0;
        step((struct node_event){.type = NODE_TIMER}, 1000);
    }
}

/* Starts pi1 with @document. @voters 2: pi2 votes too. */
static void boot(struct node_config config, uint8_t voters, const char *document)
{
    struct node_event loaded = {.type = NODE_DESIRED};

    config.self = pi1;
    config.head = (struct value_head){.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1};
    config.boot = 2;
    config.now = (mono_t){100000};
    config.adopted = (struct voter_set){.number = 1, .count = voters, .voters = {pi1, pi2}};
    writes = starts = 0;
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    step(
        (struct node_event){
            .type = NODE_ADMIT,
            .peer = {.id = pi2, .head = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 2}}},
        0);
    peer = flock_find(&node->flock, pi2);
    memcpy(peer->commit.commit, OTHER_COMMIT, COMMIT_TEXT);
    loaded.desired.desired = accepted(FILES(FILE_OF("apps/a/a.yaml", document)));
    memcpy(loaded.desired.desired->commit, OWN_COMMIT, COMMIT_TEXT);
    step(loaded, 0);
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

/* The run of midnight was lost in a power cut, and its starting deadline has passed. */
static void boot_with_lost_run(uint8_t voters, const char *document)
{
    struct node_cron stored = {.workload = "job",
                               .value = {.accepted = {MIDNIGHT, pi1, 1, 1}, .count = 1}};

    stored.value.runs[0] = (struct value_run){
        .tick = MIDNIGHT, .number = 1, .state = VALUE_RUN_RUNNING, .attempt = 1, .exit_code = -1};
    boot((struct node_config){.crons = &stored, .cron_count = 1}, voters, document);
}

static const struct value_run *newest_run(void)
{
    return &job_find(&node->work, "job")->own.runs[0];
}

static void a_lost_run_waits_for_a_majority_and_its_answer(void **state)
{
    (void)state;
    boot_with_lost_run(2, JOB(""));
    wait_s(30, MEMBER_DEAD);
    assert_int_equal(newest_run()->state, VALUE_RUN_UNKNOWN);
    wait_s(30, MEMBER_ALIVE); /* its commit lacks the job, so it acknowledges nothing */
    assert_int_equal(newest_run()->attempt, 2);
    assert_int_equal(newest_run()->state, VALUE_RUN_CLAIMED);
    assert_int_equal(starts, 0);
}

/* The reason that agentctl shows for the job. NULL: it has no record. */
static void expect_reason(const char *reason)
{
    struct value_instance value;
    bool published = instance_read(&node->work, pi1, "job.0", &value);

    assert_int_equal(published, reason != NULL);
    if (published && reason != NULL)
        assert_string_equal(value.reason, reason);
}

static void a_lost_run_says_which_node_it_waits_for(void **state)
{
    (void)state;
    boot_with_lost_run(2, JOB(""));
    wait_s(30, MEMBER_DEAD);
    expect_reason(NO_MAJORITY);
    wait_s(30, MEMBER_ALIVE);
    expect_reason(NULL);
}

static void a_lost_run_does_not_wait_after_a_newer_claim(void **state)
{
    (void)state;
    boot_with_lost_run(2, JOB("  startingDeadlineSeconds: 20\n"));
    wait_s(30, MEMBER_DEAD);
    step((struct node_event){.type = NODE_RUN, .cron.workload = "job"}, 0);
    wait_s(30, MEMBER_DEAD);
    assert_int_equal(newest_run()->state, VALUE_RUN_WITHDRAWN);
    expect_reason(NULL);
    wait_s(30, MEMBER_ALIVE);
    assert_int_equal(newest_run()->attempt, 1);
}

static void a_requested_run_says_at_once_which_node_it_waits_for(void **state)
{
    (void)state;
    boot((struct node_config){0}, 2, JOB("  suspend: true\n  startingDeadlineSeconds: 20\n"));
    wait_s(30, MEMBER_DEAD);
    expect_reason(NULL);
    step((struct node_event){.type = NODE_RUN, .cron.workload = "job"}, 0);
    expect_reason(NO_MAJORITY);
    wait_s(30, MEMBER_DEAD);
    assert_int_equal(newest_run()->state, VALUE_RUN_WITHDRAWN);
    expect_reason(NULL);
}

static void a_lost_run_that_cannot_start_is_tried_once(void **state)
{
    (void)state;
    boot_with_lost_run(1,
                       JOB("  env: [{name: DB, value: '${service:db/sql}'}]\n---\n" WORKLOAD_HEAD(
                           "db") "  command: [x]\n  ports: [{name: sql}]\n"
                                 "  nodeSelector: {covey.dev/node: pi2}\n"));
    wait_s(30, MEMBER_ALIVE);
    assert_int_equal(newest_run()->attempt, 2);
    assert_int_equal(newest_run()->state, VALUE_RUN_WITHDRAWN);
}

/* "old" was renamed to "new". The peer's commit has both names, so it releases that claim. */
static void a_released_rename_is_offered_again_only_on_the_same_commit(void **state)
{
    struct data_claim old = {.instance = "old.0",
                             .node = pi2,
                             .node_name = "pi2",
                             .folder = 5,
                             .state = DATA_KEPT,
                             .app = (uint32_t)hash64_string("a")};
    const struct data_claim *claim;

    (void)state;
    boot((struct node_config){.claims = &(struct claims){&old, 1}}, 2,
         WORKLOAD_HEAD("new") HERE "  command: [x]\n  data: keep\n");
    wait_s(40, MEMBER_ALIVE);
    claim = data_find(&node->data, "new.0");
    assert_true(claim != NULL && claim->state == DATA_RENAMED);
    data_release(&node->data, claim);
    wait_s(5, MEMBER_ALIVE);
    assert_null(data_find(&node->data, "new.0"));

    memcpy(peer->commit.commit, OWN_COMMIT, COMMIT_TEXT);
    step((struct node_event){.type = NODE_TIMER}, 2000);
    claim = data_find(&node->data, "new.0");
    assert_true(claim != NULL && claim->state == DATA_RENAMED);
    assert_int_equal(starts, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_lost_run_waits_for_a_majority_and_its_answer, tear_down),
        cmocka_unit_test_teardown(a_lost_run_says_which_node_it_waits_for, tear_down),
        cmocka_unit_test_teardown(a_lost_run_does_not_wait_after_a_newer_claim, tear_down),
        cmocka_unit_test_teardown(a_requested_run_says_at_once_which_node_it_waits_for, tear_down),
        cmocka_unit_test_teardown(a_lost_run_that_cannot_start_is_tried_once, tear_down),
        cmocka_unit_test_teardown(a_released_rename_is_offered_again_only_on_the_same_commit,
                                  tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
