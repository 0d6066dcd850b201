/* What becomes of an applied commit: good, given up, or ill with nothing to go back to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/machine/rollout.h"

#define TIMEOUT 20000

static const struct rollout_view well = {.ready = true, .peers_ready = true};
static const struct rollout_view alone_ready = {.ready = true};
static const struct rollout_view ill = {.ready = false};

static mono_t at(int64_t ms)
{
    return (mono_t){ms};
}

static bool has_way_back;

static struct rollout after_a_good_one(void)
{
    has_way_back = true;
    return (struct rollout){0};
}

static enum rollout_verdict look(struct rollout *r, mono_t now, const struct rollout_view *view)
{
    struct rollout_view seen = *view;

    seen.has_way_back = has_way_back;
    return rollout_look(r, now, &seen);
}

static void a_commit_is_good_when_it_was_ready_everywhere_for_a_while(void **state)
{
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(10000), TIMEOUT, true);
    assert_int_equal(rollout_health(&r, at(10000)), VALUE_HEALTH_TRYING);
    look(&r, at(11000), &well);
    look(&r, at(12000), &ill); /* a break: the while begins anew */
    look(&r, at(12500), &well);
    assert_int_equal(look(&r, at(14400), &well), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_deadline(&r, at(14400)).ms, 14500);
    assert_int_equal(look(&r, at(14500), &alone_ready), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_health(&r, at(14500)), VALUE_HEALTH_READY);
    assert_int_equal(look(&r, at(15000), &well), ROLLOUT_BECOMES_GOOD);
    assert_int_equal(rollout_deadline(&r, at(15000)).ms, INT64_MAX);
}

static void a_commit_that_fails_is_given_up_at_its_deadline(void **state)
{
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(10000), TIMEOUT, true);
    assert_int_equal(look(&r, at(10000 + TIMEOUT - 1), &ill), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_deadline(&r, at(10001)).ms, 10000 + TIMEOUT);
    assert_int_equal(look(&r, at(10000 + TIMEOUT), &ill), ROLLOUT_BECOMES_BAD);
    rollout_begin(&r, at(40000), TIMEOUT, true);
    assert_int_equal(rollout_health(&r, at(40000)), VALUE_HEALTH_TRYING);
}

static void a_change_that_only_an_absent_node_can_try_waits_for_it(void **state)
{
    const struct rollout_view away = {
        .ready = true, .peers_ready = true, .peers_missed = true, .untried = true};
    struct rollout_view proven = away;
    struct rollout r = after_a_good_one();
    int64_t now = 10000;
    (void)state;

    rollout_begin(&r, at(now), TIMEOUT, true);
    for (int i = 0; i < 100; i++) {
        now = rollout_deadline(&r, at(now)).ms;
        assert_int_not_equal(look(&r, at(now), &away), ROLLOUT_BECOMES_GOOD);
    }
    assert_int_equal(rollout_health(&r, at(now)), VALUE_HEALTH_READY);
    /* The node is back and has yet to fetch the commit. */
    assert_int_equal(look(&r, at(now + 1), &alone_ready), ROLLOUT_NO_CHANGE);
    proven.peers_good = true;
    assert_int_equal(look(&r, at(now + 2), &proven), ROLLOUT_BECOMES_GOOD);
}

static void a_drain_does_not_make_a_first_commit_good(void **state)
{
    const struct rollout_view drained = {
        .ready = true, .peers_ready = true, .peers_missed = true, .drained = true, .untried = true};
    struct rollout r;
    (void)state;

    has_way_back = false;
    rollout_begin(&r, at(0), TIMEOUT, true);
    assert_int_equal(look(&r, at(0), &drained), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(TIMEOUT), &drained), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(2 * TIMEOUT), &ill), ROLLOUT_BECOMES_UNHEALTHY);
    assert_int_equal(look(&r, at(3 * TIMEOUT), &drained), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(4 * TIMEOUT), &drained), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(5 * TIMEOUT), &alone_ready), ROLLOUT_BECOMES_GOOD);
}

static void nothing_to_go_back_to(void **state)
{
    struct rollout r;
    (void)state;

    has_way_back = false;
    rollout_begin(&r, at(0), TIMEOUT, true);
    assert_int_equal(look(&r, at(TIMEOUT), &ill), ROLLOUT_BECOMES_UNHEALTHY);
    /* It may still recover. */
    look(&r, at(TIMEOUT + 1000), &well);
    assert_int_equal(look(&r, at(TIMEOUT + 1000 + ROLLOUT_STABLE_MS), &well), ROLLOUT_BECOMES_GOOD);
    r = after_a_good_one();
    rollout_begin(&r, at(0), TIMEOUT, false); /* rollback: false */
    assert_int_equal(look(&r, at(TIMEOUT), &ill), ROLLOUT_BECOMES_UNHEALTHY);
}

static void where_the_others_call_it_good_this_node_is_ill(void **state)
{
    static const struct rollout_view alone_ill = {.peers_good = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    assert_int_equal(look(&r, at(TIMEOUT), &alone_ill), ROLLOUT_BECOMES_UNHEALTHY);
}

static void who_is_ready_waits_for_those_who_try(void **state)
{
    static const struct rollout_view others_try = {.ready = true, .peers_trying = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    look(&r, at(0), &others_try);
    assert_int_equal(look(&r, at(TIMEOUT), &others_try), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(TIMEOUT + 10), &alone_ready), ROLLOUT_BECOMES_GOOD);
    r = after_a_good_one();
    rollout_begin(&r, at(0), TIMEOUT, true);
    look(&r, at(0), &others_try);
    assert_int_equal(look(&r, at(2 * TIMEOUT), &others_try), ROLLOUT_BECOMES_GOOD);
}

static void who_is_ready_waits_for_the_turns_of_others(void **state)
{
    static const struct rollout_view others_wait = {
        .ready = true, .peers_trying = true, .peers_wait = true};
    static const struct rollout_view last_tries = {.ready = true, .peers_trying = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    for (int64_t ms = 0; ms <= 5 * TIMEOUT; ms += 1000)
        assert_int_not_equal(look(&r, at(ms), &others_wait), ROLLOUT_BECOMES_GOOD);
    assert_int_equal(look(&r, at(7 * TIMEOUT - 10), &last_tries), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(7 * TIMEOUT), &last_tries), ROLLOUT_BECOMES_GOOD);
    /* One that fails here fails here, whoever waits. */
    r = after_a_good_one();
    rollout_begin(&r, at(0), TIMEOUT, true);
    assert_int_equal(look(&r, at(TIMEOUT), &(struct rollout_view){.peers_wait = true}),
                     ROLLOUT_BECOMES_BAD);
}

static void what_moves_here_late_has_its_time(void **state)
{
    static const struct rollout_view others_try = {.ready = true, .peers_trying = true};
    static const struct rollout_view late = {.since = {TIMEOUT + 2000}};
    static const struct rollout_view crashes = {.since = {0}};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    look(&r, at(0), &others_try);
    /* Past the deadline the node that tried it dies, and its replica is placed here. */
    assert_int_equal(look(&r, at(TIMEOUT + 1000), &others_try), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(TIMEOUT + 2000), &late), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(2 * TIMEOUT - 10), &late), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_deadline(&r, at(2 * TIMEOUT - 10)).ms, 2 * TIMEOUT);
    assert_int_equal(look(&r, at(2 * TIMEOUT), &late), ROLLOUT_BECOMES_BAD);
    /* What was here and falls, however often it got up before, has no more time than others. */
    r = after_a_good_one();
    rollout_begin(&r, at(0), TIMEOUT, true);
    look(&r, at(TIMEOUT - 5000), &well);
    look(&r, at(TIMEOUT - 4000), &crashes);
    assert_int_equal(look(&r, at(TIMEOUT), &crashes), ROLLOUT_BECOMES_BAD);
}

/* Cut off at the deadline: what the others had comes here after their hold-down, and may fail. */
static void who_is_left_alone_does_not_call_good_what_others_were_trying(void **state)
{
    struct rollout_view alone = {.ready = true, .peers_away = true, .peers_left = at(19000)};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    look(&r, at(1000), &alone_ready);
    assert_int_equal(look(&r, at(2 * TIMEOUT), &alone), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_deadline(&r, at(2 * TIMEOUT)).ms, 19000 + 2 * TIMEOUT);
    assert_int_equal(look(&r, at(19000 + 2 * TIMEOUT), &alone), ROLLOUT_BECOMES_GOOD);
}

static void what_waits_for_a_node_that_is_away_gets_more_time(void **state)
{
    static const struct rollout_view away = {.blocked = true, .peers_away = true};
    static const struct rollout_view back = {.blocked = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    for (int i = 1; i <= ROLLOUT_EXTENSIONS; i++)
        assert_int_equal(look(&r, at(i * TIMEOUT), &away), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at((ROLLOUT_EXTENSIONS + 1) * TIMEOUT), &away), ROLLOUT_BECOMES_BAD);

    /* The node returns just before the deadline. */
    rollout_begin(&r, at(0), TIMEOUT, true);
    assert_int_equal(look(&r, at(TIMEOUT - 1), &away), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(TIMEOUT), &back), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(2 * TIMEOUT), &back), ROLLOUT_BECOMES_BAD);
}

static void who_waits_for_its_turn_has_the_whole_time_from_then_on(void **state)
{
    static const struct rollout_view waits = {.blocked = true, .waits = true, .peers_trying = true};
    static const struct rollout_view begun = {.peers_trying = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(0), TIMEOUT, true);
    for (int i = 1; i <= 5; i++)
        assert_int_equal(look(&r, at(i * TIMEOUT), &waits), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(6 * TIMEOUT - 1), &begun), ROLLOUT_NO_CHANGE);
    assert_int_equal(look(&r, at(6 * TIMEOUT), &begun), ROLLOUT_BECOMES_BAD);
}

static void the_rollback_is_expected_when_the_running_timeout_ends(void **state)
{
    const struct rollout_view all_wait = {.waits = true};
    const struct rollout_view first_tries = {.waits = true, .peers_timed = 1};
    const struct rollout_view last_tries = {.ready = true, .peers_timed = 2};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(10000), TIMEOUT, true);
    look(&r, at(10000), &all_wait);
    assert_true(mono_is_never(rollout_estimate_rollback(&r, at(10000))));
    look(&r, at(11000), &first_tries);
    look(&r, at(15000), &first_tries);
    assert_int_equal(rollout_estimate_rollback(&r, at(15000)).ms, 11000 + TIMEOUT);
    look(&r, at(16000), &ill);
    assert_int_equal(rollout_estimate_rollback(&r, at(16000)).ms, 15000 + TIMEOUT);
    look(&r, at(20000), &last_tries);
    assert_int_equal(rollout_estimate_rollback(&r, at(25000)).ms, 20000 + TIMEOUT);
    rollout_begin(&r, at(26000), TIMEOUT, true);
    look(&r, at(26000), &first_tries);
    assert_int_equal(rollout_estimate_rollback(&r, at(26000)).ms, 26000 + TIMEOUT);
}

static void a_version_that_keeps_exiting_fails_before_the_deadline(void **state)
{
    const struct rollout_view exiting = {.fails_at = {15000}, .waits = true};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(10000), TIMEOUT, true);
    assert_int_equal(look(&r, at(14000), &exiting), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_deadline(&r, at(14000)).ms, 15000);
    assert_int_equal(look(&r, at(15000), &exiting), ROLLOUT_BECOMES_BAD);
}

static void a_version_without_a_probe_is_watched_for_longer(void **state)
{
    const struct rollout_view watched = {.ready = true, .peers_ready = true, .stable_at = {20000}};
    struct rollout r = after_a_good_one();
    (void)state;

    rollout_begin(&r, at(10000), TIMEOUT, true);
    look(&r, at(10000), &watched);
    assert_int_equal(look(&r, at(19000), &watched), ROLLOUT_NO_CHANGE);
    assert_int_equal(rollout_health(&r, at(19000)), VALUE_HEALTH_TRYING);
    assert_int_equal(rollout_deadline(&r, at(19000)).ms, 20000);
    assert_int_equal(look(&r, at(20000), &watched), ROLLOUT_BECOMES_GOOD);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_is_good_when_it_was_ready_everywhere_for_a_while),
        cmocka_unit_test(a_commit_that_fails_is_given_up_at_its_deadline),
        cmocka_unit_test(a_version_that_keeps_exiting_fails_before_the_deadline),
        cmocka_unit_test(a_version_without_a_probe_is_watched_for_longer),
        cmocka_unit_test(a_change_that_only_an_absent_node_can_try_waits_for_it),
        cmocka_unit_test(a_drain_does_not_make_a_first_commit_good),
        cmocka_unit_test(nothing_to_go_back_to),
        cmocka_unit_test(where_the_others_call_it_good_this_node_is_ill),
        cmocka_unit_test(who_is_ready_waits_for_those_who_try),
        cmocka_unit_test(who_is_ready_waits_for_the_turns_of_others),
        cmocka_unit_test(what_moves_here_late_has_its_time),
        cmocka_unit_test(who_is_left_alone_does_not_call_good_what_others_were_trying),
        cmocka_unit_test(what_waits_for_a_node_that_is_away_gets_more_time),
        cmocka_unit_test(who_waits_for_its_turn_has_the_whole_time_from_then_on),
        cmocka_unit_test(the_rollback_is_expected_when_the_running_timeout_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
