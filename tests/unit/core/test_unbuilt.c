/* A commit that waits for its builds (agent/core/commit/gates, agent/core/work). */
#include <stdio.h>

#include "agent/core/commit/failure.h"
#include "agent/core/commit/gates/gates.h"
#include "agent/core/node_parts.h"
#include "tests/unit/desired_fixture.h"
#include "tests/unit/mixing.h"
#include "tests/unit/peer_revisions.h"

#define WEB(more)                                                                                  \
    WORKLOAD_HEAD("web")                                                                           \
    "  data: scratch\n  command: [x]\n  nodeSelector: {covey.dev/node: pi1}\n"                     \
    "  build: {command: [make]" more "}\n"

static const node_id pi2 = {12};
static struct node *node;
static struct mixing mixing;
static struct rollout_marks marks; /* as the store has them */
static struct {
    unsigned starts, stops;
    size_t count;     /* of the last EFFECT_BUILDS */
    uint64_t key;     /* of its last item */
    uint64_t package; /* the key of the last list of packages */
    bool may_start, may_prune;
    char load[COMMIT_TEXT], store[COMMIT_TEXT];
} seen;

static void note_effect(const struct effect *e)
{
    mixing_note_effect(&mixing, e);
    seen.starts += e->type == EFFECT_START;
    seen.stops += e->type == EFFECT_STOP;
    if (e->type == EFFECT_MARKS)
        marks = e->marks->marks;
    if (e->type == EFFECT_LOAD)
        memcpy(seen.load, e->load.commit, COMMIT_TEXT);
    if (e->type == EFFECT_STORE)
        memcpy(seen.store, e->store.desired->commit, COMMIT_TEXT);
    for (size_t i = 0; e->type == EFFECT_PREREQUISITES && i < e->prerequisites.count; i++)
        if (e->prerequisites.items[i].packages != NULL)
            seen.package = e->prerequisites.items[i].key;
    if (e->type != EFFECT_BUILDS)
        return;
    seen.count = e->builds.count;
    seen.may_prune = e->builds.may_prune;
    for (size_t i = 0; i < seen.count; i++) {
        seen.key = e->builds.items[i].result->key;
        seen.may_start = e->builds.items[i].may_start;
    }
}

static void step_once(struct node_event event, int64_t ms)
{
    struct node_out out;

    mixing_note_event(&mixing, &event);
    event.wall = 1700000000 + node->core.now.ms / 1000;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), &event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++)
        note_effect(&out.effects[i]);
}

static void step(struct node_event event, int64_t ms)
{
    step_once(event, ms);
    while (mixing_take_answer(&mixing, &event))
        step_once(event, 0);
}

static void wait_s(int seconds)
{
    for (int i = 0; i < seconds; i++)
        step((struct node_event){.type = NODE_TIMER}, 1000);
}

static const char *id_of(unsigned number)
{
    static char id[COMMIT_TEXT];

    snprintf(id, sizeof id, "%040u", number);
    return id;
}

static struct desired *make_commit(unsigned commit, unsigned sources, const char *document)
{
    struct desired *desired = accepted(
        FILES(FILE_OF("apps/a/a.yaml", document), FILE_OF("apps/a//apps/a/src/", id_of(sources))));

    memcpy(desired->commit, id_of(commit), COMMIT_TEXT);
    return desired;
}

static void load(unsigned commit, unsigned sources, const char *document, bool is_older)
{
    struct node_event event = {.type = NODE_DESIRED,
                               .desired = {.place = commit, .is_older = is_older}};

    event.desired.desired = make_commit(commit, sources, document);
    step(event, 0);
}

static void push(unsigned commit, unsigned sources, const char *document)
{
    load(commit, sources, document, false);
}

static void report(uint64_t key, enum prerequisite_state state)
{
    step((struct node_event){.type = NODE_PREREQUISITE,
                             .prerequisite = {key, state, .reason = "why"}},
         0);
}

static void tell(enum node_event_type type)
{
    step((struct node_event){.type = type,
                             .instance = {"web.0", .pid = 9, .exit = {SUPERVISE_EXIT_CODE, 1}}},
         0);
}

static bool runs(unsigned commit)
{
    return node->desired != NULL && strcmp(node->desired->commit, id_of(commit)) == 0;
}

static bool is_bad(unsigned commit)
{
    return commits_is_bad(&node->commits, id_of(commit));
}

static void create(void)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {100000},
                                 .marks = &marks,
                                 .revisions = &mixing.stored};

    memset(&seen, 0, sizeof seen);
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
}

static void peer_shows(unsigned good, unsigned head, uint8_t state)
{
    struct value_revisions summary = {.head_place = head, .passed_place = good};

    memcpy(summary.head, id_of(head), COMMIT_TEXT);
    memcpy(summary.passed, id_of(good), COMMIT_TEXT);
    peer_revisions_set(node, pi2, summary, state);
    step((struct node_event){.type = NODE_TIMER}, 1);
}

/* Adds a present peer that runs the good commit 1. */
static struct peer *add_peer(void)
{
    struct peer *peer;

    step(
        (struct node_event){
            .type = NODE_ADMIT,
            .peer = {.id = pi2, .head = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 2}}},
        0);
    peer = flock_find(&node->flock, pi2);
    peer->state = MEMBER_ALIVE;
    memcpy(peer->commit.commit, id_of(1), COMMIT_TEXT);
    peer_shows(1, 1, CANDIDATE_NONE);
    return peer;
}

/* Commit 1 is good. It was built during its probation, which took longer than the timeout. */
static int set_up(void **state)
{
    (void)state;
    marks = (struct rollout_marks){0};
    revisions_free(&mixing.stored);
    create();
    push(1, 1, WEB(""));
    report(seen.key, PREREQUISITE_INSTALLING);
    wait_s(2 * DESIRED_HEALTH_TIMEOUT_S);
    assert_int_equal(seen.starts, 0);
    assert_true(commits_awaits_verdict(&node->commits));
    report(seen.key, PREREQUISITE_MET);
    tell(NODE_STARTED);
    wait_s(30);
    assert_int_equal(seen.starts, 1);
    assert_false(commits_on_trial(&node->commits));
    assert_true(seen.may_prune);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    mixing_free(&mixing);
    return 0;
}

static void the_old_version_runs_and_restarts_during_a_build(void **state)
{
    (void)state;
    push(2, 2, WEB(", packages: [gcc]"));
    assert_int_equal(seen.count, 2);
    report(seen.key, PREREQUISITE_INSTALLING);
    assert_false(seen.may_start);
    report(seen.package, PREREQUISITE_MET);
    assert_true(seen.may_start);
    report(seen.key, PREREQUISITE_BLOCKED);
    tell(NODE_EXITED);
    wait_s(2 * DESIRED_HEALTH_TIMEOUT_S);
    assert_true(runs(1) && seen.starts >= 2 && !is_bad(2));
    assert_string_equal(node->commits.own.reason, "0000000000 is not applied yet: retrying: why");
    report(seen.key, PREREQUISITE_MET);
    assert_true(runs(2));
    assert_int_equal(seen.count, 1);
    assert_false(seen.may_prune); /* a rollback would need the old result */
}

static bool lets_peers_go_on(unsigned commit)
{
    const struct group *next = commits_next(&node->commits);

    return next != NULL && next->state == CANDIDATE_BUILT &&
           strcmp(next->commit, id_of(commit)) == 0;
}

static void a_blocked_build_fails_the_commit_after_its_last_try(void **state)
{
    (void)state;
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_BLOCKED);
    wait_s(UNBUILT_RETRY_MINUTES * 60 - 1);
    report(seen.key, PREREQUISITE_BLOCKED);
    wait_s(600); /* a retry runs */
    assert_false(is_bad(2) || lets_peers_go_on(2));
    report(seen.key, PREREQUISITE_BLOCKED);
    assert_true(runs(1) && is_bad(2));
    assert_string_equal(marks.failure.cause, "pi1 gave up after 30 minutes: why");
}

static void a_drained_node_that_cannot_build_holds_nobody(void **state)
{
    (void)state;
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_BLOCKED);
    step((struct node_event){.type = NODE_DRAIN, .drain = true}, 0);
    assert_true(lets_peers_go_on(2));
    wait_s(UNBUILT_RETRY_MINUTES * 60);
    report(seen.key, PREREQUISITE_BLOCKED);
    assert_true(runs(1) && !is_bad(2));
    report(seen.key, PREREQUISITE_MET);
    assert_true(runs(2));
}

static void a_node_that_is_behind_fails_no_later_commit(void **state)
{
    (void)state;
    (void)add_peer();
    peer_shows(2, 2, CANDIDATE_NONE);
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_FAILED);
    peer_shows(2, 3, CANDIDATE_TRYING);
    push(3, 2, WEB("") "  restartPolicy: OnFailure\n");
    report(seen.key, PREREQUISITE_FAILED);
    assert_true(runs(1) && !is_bad(2) && !is_bad(3) && lets_peers_go_on(3));
}

static void a_commit_with_the_same_inputs_is_not_held(void **state)
{
    (void)state;
    push(2, 2, WEB(""));
    push(3, 1, WEB("") "  terminationGracePeriodSeconds: 1\n");
    assert_true(runs(3));
    assert_int_equal(seen.count, 1);
    assert_int_equal(seen.stops, 0);
}

static void a_failed_build_fails_the_commit_at_once(void **state)
{
    (void)state;
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_FAILED);
    assert_true(runs(1) && is_bad(2));
    assert_int_equal(seen.count, 1);
    assert_int_equal(seen.stops, 0);
}

static void a_failed_build_does_not_undo_the_push_before_it(void **state)
{
    (void)state;
    push(2, 1, WEB("") "  terminationGracePeriodSeconds: 1\n  restartPolicy: OnFailure\n");
    push(3, 2, WEB(""));
    report(seen.key, PREREQUISITE_FAILED);
    assert_true(runs(2) && is_bad(3));
    assert_non_null(commits_find_failed(&node->commits)); /* the push shows its cause */
    wait_s(30);
    assert_string_equal(marks.good[0], id_of(2));
}

static void a_peers_failed_build_does_not_end_the_probation_before_it(void **state)
{
    (void)state;
    (void)add_peer();
    push(2, 1, WEB("") "  restartPolicy: OnFailure\n");
    push(3, 2, WEB(""));
    peer_shows(1, 3, CANDIDATE_FAILED);
    assert_true(runs(2) && is_bad(3));
    assert_int_equal(node->commits.own.health, VALUE_HEALTH_TRYING);
}

static void a_commit_that_is_good_elsewhere_is_not_failed(void **state)
{
    (void)state;
    (void)add_peer();
    peer_shows(2, 2, CANDIDATE_NONE);
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_FAILED);
    assert_true(runs(1) && !is_bad(2));
    report(seen.key, PREREQUISITE_MET);
    assert_true(runs(2));
}

static void a_new_commit_tries_a_failed_build_again(void **state)
{
    (void)state;
    node_free(node);
    marks = (struct rollout_marks){0};
    revisions_free(&mixing.stored);
    create();
    push(1, 1, WEB(""));
    report(seen.key, PREREQUISITE_FAILED);
    assert_int_equal(node->commits.own.health, VALUE_HEALTH_UNHEALTHY);
    push(2, 1, WEB(""));
    assert_true(commits_awaits_verdict(&node->commits));
    assert_false(seen.may_start);
}

static void a_present_peer_is_awaited_while_it_builds(void **state)
{
    struct peer *peer = add_peer();

    (void)state;
    push(2, 2, WEB(""));
    report(seen.key, PREREQUISITE_MET);
    assert_true(runs(1));
    node->commits.groups->since = mono_add(node->core.now, -UNBUILT_FETCH_MS);
    peer_shows(1, 2, CANDIDATE_BUILDING);
    assert_true(runs(1));
    peer->state = MEMBER_DEAD;
    step((struct node_event){.type = NODE_TIMER}, 1);
    assert_true(runs(2));
}

static void a_restart_during_a_build_goes_back_to_the_old_commit(void **state)
{
    (void)state;
    push(2, 2, WEB(""));
    node_free(node);
    create();
    push(2, 2, WEB(""));
    assert_true(runs(1));
    report(seen.key, PREREQUISITE_MET);
    assert_true(runs(2));
    assert_string_equal(seen.store, id_of(2));
    push(3, 2, WEB(""));
    load(2, 2, WEB(""), true); /* it comes late */
    assert_true(runs(3));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_old_version_runs_and_restarts_during_a_build),
        TEST(a_blocked_build_fails_the_commit_after_its_last_try),
        TEST(a_drained_node_that_cannot_build_holds_nobody),
        TEST(a_node_that_is_behind_fails_no_later_commit),
        TEST(a_commit_with_the_same_inputs_is_not_held),
        TEST(a_failed_build_fails_the_commit_at_once),
        TEST(a_failed_build_does_not_undo_the_push_before_it),
        TEST(a_peers_failed_build_does_not_end_the_probation_before_it),
        TEST(a_commit_that_is_good_elsewhere_is_not_failed),
        TEST(a_new_commit_tries_a_failed_build_again),
        TEST(a_present_peer_is_awaited_while_it_builds),
        TEST(a_restart_during_a_build_goes_back_to_the_old_commit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
