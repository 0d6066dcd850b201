/* Which commit a node chooses: canaries, the store, rollbacks and late answers (agent/core/commit).
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"
#include "tests/unit/mixing.h"
#include "tests/unit/peer_revisions.h"

#define A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
#define C "cccccccccccccccccccccccccccccccccccccccc"
#define D "dddddddddddddddddddddddddddddddddddddddd"
#define START 100000

static const node_id self = {11};
static const node_id pi1 = {12};
static const node_id pi3 = {13};
static struct node *node;
static struct mixing mixing;
static struct rollout_marks marks; /* as the store has them */
static char stored[COMMIT_TEXT];   /* of the latest EFFECT_STORE */
static char loaded[COMMIT_TEXT];   /* of the latest EFFECT_LOAD */
static unsigned warnings;

static void step_once(struct node_event *event, int64_t ms)
{
    struct node_out out;

    mixing_note_event(&mixing, event);
    event->wall = 1700000000;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++) {
        const struct effect *e = &out.effects[i];
        mixing_note_effect(&mixing, e);
        if (e->type == EFFECT_STORE)
            snprintf(stored, sizeof stored, "%s", e->store.desired->commit);
        else if (e->type == EFFECT_LOAD)
            snprintf(loaded, sizeof loaded, "%s", e->load.commit);
        else if (e->type == EFFECT_MARKS)
            marks = e->marks->marks;
        else if (e->type == EFFECT_EVENT && e->event->severity == EFFECT_WARNING &&
                 strcmp(e->event->subject, "commit") == 0)
            warnings++;
    }
}

static void step(struct node_event *event, int64_t ms)
{
    struct node_event answer;

    step_once(event, ms);
    while (mixing_take_answer(&mixing, &answer))
        step_once(&answer, 0);
}

static void wait_ms(int64_t ms)
{
    struct node_event timer = {.type = NODE_TIMER};

    step(&timer, ms);
}

static void admit(node_id id, const char *name)
{
    struct node_event event = {.type = NODE_ADMIT, .peer = {.id = id}};

    event.peer.head = (struct value_head){.role = VALUE_ROLE_AGENT, .serial = (uint32_t)id.v};
    snprintf(event.peer.head.name, sizeof event.peer.head.name, "%s", name);
    snprintf(event.peer.head.version, sizeof event.peer.head.version, COVEY_VERSION);
    step(&event, 0);
}

/* What the executor does with a commit that it has read. */
static void deliver(const char *commit, const char *canary, const char *in_cluster_yaml,
                    struct node_event_desired facts)
{
    char text[512];
    struct desired_file file = {.path = "cluster.yaml", .data = text};
    struct node_event event = {.type = NODE_DESIRED, .desired = facts};
    struct err err;

    snprintf(text, sizeof text,
             "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: test}\nspec:\n"
             "  pool: 10.77.0.210-10.77.0.230\n  sync: {healthTimeoutSeconds: 20%s%s}\n",
             in_cluster_yaml != NULL ? ", canary: " : "",
             in_cluster_yaml != NULL ? in_cluster_yaml : "");
    file.size = strlen(text);
    event.desired.canary = canary;
    if (facts.place == 0)
        event.desired.place = commit[0] - 'a' + 1;
    assert_int_equal(desired_parse(commit, &file, 1, &event.desired.desired, NULL, &err), ERR_NONE);
    step(&event, 0);
}

static void push(const char *commit, const char *canary, const char *in_cluster_yaml)
{
    deliver(commit, canary, in_cluster_yaml, (struct node_event_desired){0});
}

static void load_older(const char *commit)
{
    deliver(commit, NULL, NULL, (struct node_event_desired){.is_older = true});
}

static void create(void)
{
    struct node_config config = {.self = self,
                                 .head = {.name = "pi2", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {START},
                                 .marks = &marks,
                                 .revisions = &mixing.stored,
                                 .adopted = {.number = 1, .count = 1, .voters = {self}}};
    struct err err;

    snprintf(config.head.version, sizeof config.head.version, COVEY_VERSION);
    assert_int_equal(node_create(&config, &node, &err), ERR_NONE);
    admit(pi1, "pi1");
    admit(pi3, "pi3");
    warnings = 0;
}

static void restart(void)
{
    node_free(node);
    create();
}

static void is(node_id id, enum member_state state)
{
    flock_find(&node->flock, id)->state = (uint8_t)state;
}

static uint32_t place_of(const char *commit)
{
    const struct value_revisions *own = &node->commits.revisions.summary;

    return strcmp(commit, own->head) == 0 ? own->head_place : (uint32_t)(commit[0] - 'a' + 1);
}

static void shows_after(node_id id, const char *good, const char *commit, uint8_t state)
{
    struct value_revisions summary = {.head_place = place_of(commit),
                                      .passed_place = place_of(good)};

    memcpy(summary.head, commit, COMMIT_TEXT);
    memcpy(summary.passed, good, COMMIT_TEXT);
    peer_revisions_set(node, id, summary, state);
    loaded[0] = '\0';
    wait_ms(1);
}

static void has_passed(node_id id, const char *commit)
{
    shows_after(id, commit, commit, CANDIDATE_NONE);
}

static void shows(node_id id, const char *commit, uint8_t state)
{
    shows_after(id, A, commit, state);
}

static bool runs(const char *commit)
{
    return strcmp(node->commits.own.commit, commit) == 0 && node->desired != NULL &&
           strcmp(node->desired->commit, commit) == 0;
}

static bool holds(const char *commit)
{
    const char *held, *canary;

    return node_held(node, &held, &canary) && strcmp(held, commit) == 0 &&
           node->commits.own.health == VALUE_HEALTH_HELD &&
           strcmp(node->commits.own.next, commit) == 0;
}

/* A runs here and is good. */
static int set_up(void **state)
{
    (void)state;
    marks = (struct rollout_marks){.good = {A}};
    revisions_free(&mixing.stored);
    create();
    is(pi1, MEMBER_ALIVE);
    is(pi3, MEMBER_ALIVE);
    push(A, NULL, NULL);
    assert_true(runs(A));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    mixing_free(&mixing);
    return 0;
}

static void it_waits_until_the_canary_has_shown_it_ready(void **state)
{
    (void)state;
    push(B, "pi1", NULL);
    assert_true(holds(B) && runs(A));
    assert_string_equal(node->commits.own.reason,
                        "bbbbbbbbbb waits until it is ready on the canary pi1");
    has_passed(pi1, A);
    shows(pi1, B, CANDIDATE_TRYING);
    shows(pi3, B, CANDIDATE_READY); /* not the one that was named */
    wait_ms(600000);
    assert_true(holds(B) && runs(A));
    shows(pi1, B, CANDIDATE_READY);
    assert_true(runs(B));
    assert_string_equal(node->commits.own.reason, "");
    shows(pi1, B, CANDIDATE_TRYING); /* what was let go on goes on */
    assert_true(runs(B));
}

static void all_that_are_named_go_first(void **state)
{
    (void)state;
    push(B, "pi1, pi3", "pi9");
    shows(pi1, B, CANDIDATE_READY);
    assert_true(holds(B));
    assert_string_equal(node->commits.own.reason,
                        "bbbbbbbbbb waits until it is ready on the canary pi3");
    shows(pi3, B, CANDIDATE_READY);
    assert_true(runs(B));
    push(C, "pi1, pi2", NULL); /* this one, too */
    assert_true(runs(C));
}

static void a_canary_that_vanishes_has_shown_nothing(void **state)
{
    (void)state;
    push(B, NULL, "pi1");
    shows(pi1, B, CANDIDATE_TRYING);
    is(pi1, MEMBER_DEAD);
    wait_ms(1);
    assert_true(node_deadline(node).ms <= node->core.now.ms + 10000);
    for (int i = 0; i < 100; i++)
        wait_ms(10000);
    assert_true(holds(B) && runs(A));
    assert_int_equal(warnings, 1);
    assert_string_equal(
        node->commits.own.reason,
        "bbbbbbbbbb waits until it is ready on the canary pi1, which is unavailable");
    is(pi1, MEMBER_ALIVE);
    wait_ms(1);
    assert_string_equal(node->commits.own.reason,
                        "bbbbbbbbbb waits until it is ready on the canary pi1");
    shows(pi1, B, CANDIDATE_READY);
    assert_true(runs(B));
}

static void a_canary_that_is_away_from_the_beginning_is_waited_for(void **state)
{
    (void)state;
    is(pi1, MEMBER_DEAD);
    push(B, NULL, "pi1");
    wait_ms(600000);
    assert_true(holds(B));
    /* What says so: another commit with another canary, or without one; or that others, who did
     * not wait in vain, call it good. */
    push(C, "pi3", "pi1");
    assert_true(holds(C));
    shows(pi3, C, CANDIDATE_READY);
    assert_true(runs(C));
    push(D, NULL, "pi1");
    has_passed(pi3, D);
    assert_true(runs(D));
}

static void a_later_commit_takes_its_place(void **state)
{
    (void)state;
    push(B, "pi1", NULL);
    push(C, NULL, NULL);
    assert_true(runs(C));
    shows(pi1, B, CANDIDATE_READY);
    assert_true(runs(C));
}

static void what_the_canary_gives_up_is_never_applied(void **state)
{
    const char *commit, *name;
    (void)state;

    push(B, "pi1", NULL);
    shows(pi1, B, CANDIDATE_FAILED);
    assert_false(node_held(node, &commit, &name));
    assert_true(runs(A));
    push(B, NULL, NULL);
    assert_true(runs(A));
}

static void a_restart_while_it_waits_goes_on_with_what_ran(void **state)
{
    (void)state;
    push(B, NULL, NULL); /* not good yet: it is what runs that counts */
    push(C, "pi1", NULL);
    assert_true(holds(C) && runs(B));
    assert_string_equal(stored, B);
    restart();
    push(C, "pi1", NULL); /* the branch stands there */
    assert_true(runs(B) && holds(C));
    shows(pi1, C, CANDIDATE_READY);
    assert_true(runs(C));
    assert_string_equal(stored, C);
    restart();
    push(C, "pi1", NULL); /* it was let go on before */
    assert_true(runs(C));
}

static void a_commit_that_came_with_the_restart_waits_too(void **state)
{
    (void)state;
    restart();
    push(B, NULL, "pi1");
    assert_true(runs(A) && holds(B));
    /* A node without anything keeps it as well. */
    marks = (struct rollout_marks){.good = {""}};
    revisions_free(&mixing.stored);
    restart();
    push(B, NULL, "pi1");
    assert_null(node->desired);
    assert_string_equal(node->commits.own.next, B);
    shows(pi1, B, CANDIDATE_READY);
    assert_true(runs(B));
}

static void a_new_node_runs_what_the_canary_has_returned_to(void **state)
{
    (void)state;
    marks = (struct rollout_marks){.good = {""}};
    revisions_free(&mixing.stored);
    restart();
    push(B, NULL, "pi1");
    assert_true(holds(B));
    shows(pi1, B, CANDIDATE_FAILED);
    assert_true(runs(A));
}

static void names_that_the_flock_does_not_know(void **state)
{
    (void)state;
    push(B, NULL, "pi9");
    assert_true(runs(B));
    push(C, "pi9", NULL);
    wait_ms(1);
    wait_ms(20000);
    assert_true(holds(C) && runs(B));
    assert_int_equal(warnings, 1);
}

static void a_late_answer_does_not_undo_a_newer_commit(void **state)
{
    (void)state;
    push(B, NULL, NULL);
    push(C, NULL, NULL);
    load_older(B);
    load_older(A);
    assert_true(runs(C));
    assert_string_equal(stored, C);
}

static void a_new_commit_runs_only_once_it_is_stored(void **state)
{
    struct node_event answer = {.type = NODE_COMMIT,
                                .commit = {B, .result = NODE_COMMIT_NOT_STORED, .reason = "full"}};

    (void)state;
    mixing.store_is_manual = true;
    deliver(B, NULL, NULL, (struct node_event_desired){.must_store = true});
    assert_string_equal(stored, B);
    step(&answer, 0);
    assert_true(runs(A) && node->commits.own.state == VALUE_COMMIT_FAILED);
    answer.commit.result = NODE_COMMIT_STORED;
    step(&answer, 0);
    assert_true(runs(B) && node->commits.own.state == VALUE_COMMIT_APPLIED);
}

static void a_rollback_takes_one_step_and_loads_nothing(void **state)
{
    (void)state;
    push(B, NULL, NULL);
    push(C, NULL, NULL);
    shows(pi1, C, CANDIDATE_FAILED);
    assert_true(runs(A) && node->commits.own.health == VALUE_HEALTH_BACK);
    assert_string_equal(loaded, "");
    assert_string_equal(stored, A);
    assert_string_equal(marks.bad[0], C);
}

static void make_good(const char *commit)
{
    push(commit, NULL, NULL);
    shows(pi1, commit, CANDIDATE_READY);
    shows(pi3, commit, CANDIDATE_READY);
    wait_ms(ROLLOUT_STABLE_MS);
    wait_ms(1);
    assert_string_equal(marks.good[0], commit);
}

static void a_node_that_returns_does_not_undo_a_good_commit(void **state)
{
    (void)state;
    make_good(B);
    shows(pi1, B, CANDIDATE_FAILED);
    assert_true(runs(B) && node->commits.own.health == VALUE_HEALTH_GOOD);
    /* The same from the other side. */
    push(C, NULL, NULL);
    shows_after(pi1, B, C, CANDIDATE_FAILED);
    assert_true(runs(B));
    has_passed(pi3, C);
    assert_true(runs(C));
    assert_string_equal(marks.bad[0], "");
}

static void the_marks_are_bounded_and_bad_overrides_good(void **state)
{
    char commit[COMMIT_TEXT] = A;

    (void)state;
    for (unsigned i = 0; i < 2 * FETCHES_MAX; i++) {
        snprintf(commit, sizeof commit, "%040u", i);
        deliver(commit, NULL, NULL, (struct node_event_desired){.place = 2 + i});
        shows(pi1, commit, CANDIDATE_FAILED);
    }
    assert_string_equal(marks.bad[0], commit);
    assert_string_equal(marks.good[0], A);
    marks = (struct rollout_marks){.good = {B, A}, .bad = {C, B}};
    revisions_free(&mixing.stored);
    restart();
    assert_string_equal(node->commits.marks.good[0], A);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_waits_until_the_canary_has_shown_it_ready),
        TEST(all_that_are_named_go_first),
        TEST(a_canary_that_vanishes_has_shown_nothing),
        TEST(a_canary_that_is_away_from_the_beginning_is_waited_for),
        TEST(a_later_commit_takes_its_place),
        TEST(what_the_canary_gives_up_is_never_applied),
        TEST(a_restart_while_it_waits_goes_on_with_what_ran),
        TEST(a_commit_that_came_with_the_restart_waits_too),
        TEST(a_new_node_runs_what_the_canary_has_returned_to),
        TEST(a_late_answer_does_not_undo_a_newer_commit),
        TEST(a_new_commit_runs_only_once_it_is_stored),
        TEST(a_rollback_takes_one_step_and_loads_nothing),
        TEST(a_node_that_returns_does_not_undo_a_good_commit),
        TEST(the_marks_are_bounded_and_bad_overrides_good),
        TEST(names_that_the_flock_does_not_know),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
