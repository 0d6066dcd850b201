/* System updates (agent/core/system/update.c) on simulated Pis whose records arrive late. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/status.h"
#include "agent/core/system/update.h"
#include "proto/base/rng.h"

#define PIS_MAX 100
#define SEEDS 60
#define EPOCH 1800000000
#define DAY_S 86400
#define STEP_S 2

struct pi {
    char name[8];
    struct system_update update;
    struct value_system stored; /* and published */
    enum system_action helper;  /* that is running */
    int64_t helper_ends, off_until;
    uint64_t boot;
    bool is_drained, has_packages, needs_reboot, needs_restart;
    bool never_returns, breaks_apps, fails_to_install, is_broken, has_failed_agent;
    bool is_broken_for_others; /* the workloads of a drained Pi fail on it */
    unsigned kills;            /* of agent-system, that are still to come */
    unsigned installs, reboots;
    struct value_system known[PIS_MAX];
};

static struct {
    struct pi pis[PIS_MAX];
    struct system_member members[PIS_MAX];
    size_t count;
    struct rng rng;
    uint64_t seed;
    int64_t time, window;
} world;

static mono_t now(void)
{
    return (mono_t){world.time * 1000};
}

static bool is_on(const struct pi *pi)
{
    return world.time >= pi->off_until;
}

static bool happens(uint64_t one_in)
{
    return rng_below(&world.rng, one_in) == 0;
}

static void make_world(size_t count, uint64_t seed)
{
    memset(&world, 0, sizeof world);
    world.count = count;
    world.seed = seed;
    rng_seed(&world.rng, seed);
    for (size_t i = 0; i < count; i++) {
        snprintf(world.pis[i].name, sizeof world.pis[i].name, "pi%03u", (unsigned)(uint8_t)i);
        world.pis[i].has_packages = true;
    }
}

static struct system_view make_view(const struct pi *pi)
{
    struct system_view view = {
        .members = world.members,
        .count = world.count,
        .now = now(),
        .wall = EPOCH + world.time,
        .boot = pi->boot,
        .is_drained = pi->is_drained,
        .is_helper_busy = pi->helper != SYSTEM_DO_NOTHING,
        .agent = pi->has_failed_agent ? SYSTEM_AGENT_FAILED : SYSTEM_AGENT_RUNS,
        .needs = {.checked_at = now(), .reboot = pi->needs_reboot, .programs = pi->needs_restart}};

    if (world.window != 0 && view.wall >= world.window && view.wall < world.window + 3600) {
        view.window = world.window;
        view.window_end = world.window + 3600;
    }
    for (size_t i = 0; i < world.count; i++) {
        const struct pi *other = &world.pis[i];

        world.members[i] = (struct system_member){.id = {i + 1},
                                                  .name = other->name,
                                                  .self = other == pi,
                                                  .is_present = is_on(other),
                                                  .is_draining = other->is_drained,
                                                  .record = pi->known[i]};
        view.health.failing += other->is_broken_for_others && pi->is_drained;
        if (!is_on(other) || other->is_broken)
            view.health.level = STATUS_DEGRADED;
    }
    return view;
}

static void cut_power(struct pi *pi, int64_t seconds)
{
    pi->off_until = world.time + seconds;
    pi->boot++;
    pi->helper = SYSTEM_DO_NOTHING;
    pi->is_drained = pi->needs_reboot = pi->needs_restart = false;
    memset(pi->known, 0, sizeof pi->known);
    system_init(&pi->update, &pi->stored, (mono_t){pi->off_until * 1000});
}

static void finish_helper(struct pi *pi)
{
    enum system_action action = pi->helper;
    bool fails = action == SYSTEM_DO_INSTALL && pi->fails_to_install;

    pi->helper = SYSTEM_DO_NOTHING;
    if (action == SYSTEM_DO_INSTALL && pi->kills > 0) {
        pi->kills--;
        system_take_silence(&pi->update, now(), pi->name);
        return;
    }
    system_take_result(&pi->update, now(), pi->name, pi->has_packages, fails ? "fails" : NULL);
    if (action == SYSTEM_DO_INSTALL && !fails) {
        pi->installs++;
        pi->has_packages = false;
        pi->needs_restart = true;
        pi->needs_reboot = pi->never_returns || happens(world.count);
        pi->is_broken = pi->breaks_apps;
    } else if (action == SYSTEM_DO_REBOOT) {
        pi->reboots++;
        cut_power(pi, pi->never_returns ? DAY_S : rng_range(&world.rng, 20, 90));
    }
}

static void step_pi(struct pi *pi)
{
    struct system_view view;
    enum system_action action;

    for (size_t i = 0; i < world.count; i++)
        if (is_on(&world.pis[i]) && happens(3))
            pi->known[i] = world.pis[i].stored;
    pi->stored = pi->update.value;
    view = make_view(pi);
    action = system_step(&pi->update, &view);
    pi->is_drained = system_wants_drain(&pi->update, &view);
    if (action != SYSTEM_DO_NOTHING) /* it acts only in a stored phase */
        assert_int_equal(pi->stored.phase, pi->update.value.phase);
    pi->stored = pi->update.value;
    if (action == SYSTEM_DO_RESTART_PROGRAMS) {
        pi->needs_restart = false;
    } else if (action != SYSTEM_DO_NOTHING && action != SYSTEM_DO_RESTART_AGENT) {
        pi->helper = action;
        pi->helper_ends = world.time + rng_range(&world.rng, 1, 6);
    }
    if (pi->helper != SYSTEM_DO_NOTHING && world.time >= pi->helper_ends)
        finish_helper(pi);
}

/* Returns whether an update is in progress on a Pi that is on. */
static bool step_world(void)
{
    size_t in_turn = 0;
    bool is_active = false;

    world.time += STEP_S;
    for (size_t i = 0; i < world.count; i++) {
        struct pi *pi = &world.pis[i];

        if (is_on(pi))
            step_pi(pi);
        in_turn += system_is_in_turn(&pi->stored) || pi->is_drained;
        is_active = is_active || (is_on(pi) && system_is_active(&pi->update.value));
    }
    if (in_turn > 1)
        fail_msg("seed %llu: two turns overlap", (unsigned long long)world.seed);
    return is_active;
}

static void run_to_end(void)
{
    int64_t end = world.time + DAY_S / 2;

    for (int calm = 0; calm < 100; calm = step_world() ? 0 : calm + 1)
        if (world.time > end)
            fail_msg("seed %llu: the update does not end", (unsigned long long)world.seed);
    for (size_t i = 0; i < world.count; i++)
        assert_false(world.pis[i].is_drained);
}

static int begin(struct pi *pi)
{
    const struct system_view view = make_view(pi);

    return system_begin(&pi->update, &view, SYSTEM_LIMIT_S, NULL);
}

static void expect_installs(const char *counts)
{
    for (size_t i = 0; i < world.count; i++)
        assert_int_equal(world.pis[i].installs, counts[i] - '0');
}

/* The first Pi is the one that was asked, so it is the last in turn. */
static void expect_stop(const char *reason, const char *installs)
{
    assert_int_equal(begin(&world.pis[0]), ERR_NONE);
    run_to_end();
    assert_int_equal(world.pis[0].stored.outcome, SYSTEM_STOPPED);
    assert_string_equal(world.pis[0].stored.reason, reason);
    expect_installs(installs);
}

static void test_each_pi_is_updated_once(void **state)
{
    static const size_t sizes[] = {1, 2, 3, PIS_MAX};

    (void)state;
    for (size_t k = 0; k < sizeof sizes / sizeof sizes[0]; k++) {
        make_world(sizes[k], k);
        world.pis[0].kills = SYSTEM_TRIES - 1;
        assert_int_equal(begin(&world.pis[0]), ERR_NONE);
        assert_int_equal(begin(&world.pis[0]), ERR_BUSY);
        run_to_end();
        for (size_t i = 0; i < world.count; i++) {
            assert_int_equal(world.pis[i].stored.outcome, SYSTEM_FINISHED);
            assert_int_equal(world.pis[i].installs, 1);
            assert_false(world.pis[i].needs_reboot || world.pis[i].needs_restart);
        }
    }
}

static void test_it_stops_at_the_first_failure(void **state)
{
    (void)state;
    make_world(3, 1);
    world.pis[1].never_returns = true;
    expect_stop("pi001 did not come back from its reboot", "010");
    assert_int_equal(begin(&world.pis[0]), ERR_UNREACHABLE);
    world.pis[1].off_until = world.time; /* its return does not revive the update */
    run_to_end();
    expect_installs("010");

    make_world(3, 2);
    world.pis[1].fails_to_install = true;
    expect_stop("pi001 fails", "000");

    make_world(2, 2);
    world.pis[0].is_broken_for_others = true;
    expect_stop("the work of pi001 did not move to the other Pis", "00");

    make_world(2, 2);
    world.pis[1].kills = SYSTEM_TRIES;
    expect_stop("agent-system ended without a result on pi001: see its journal", "00");

    make_world(3, 3);
    world.pis[1].has_failed_agent = true;
    expect_stop("the installed agentd does not start on pi001", "010");
    assert_int_equal(world.pis[1].reboots, 0);
}

static void test_a_repeated_command_does_not_accept_the_damage(void **state)
{
    (void)state;
    make_world(3, 4);
    world.pis[1].breaks_apps = true;
    expect_stop("the cluster was not healthy after the turn of pi001", "010");
    expect_stop("the cluster was not healthy before the turn of pi001", "010");
    assert_true(system_cancel(&world.pis[0].update));
    run_to_end();
    assert_int_equal(begin(&world.pis[0]), ERR_NONE);
    run_to_end();
    expect_installs("111");
}

static void test_a_drain_ends_when_the_other_pi_fails(void **state)
{
    (void)state;
    make_world(2, 6);
    assert_int_equal(begin(&world.pis[0]), ERR_NONE);
    while (world.pis[1].helper != SYSTEM_DO_INSTALL)
        step_world();
    world.pis[1].helper_ends = world.time + 600;
    cut_power(&world.pis[0], DAY_S);
    for (int i = 0; i <= SYSTEM_ALONE_MS / 1000 / STEP_S; i++)
        step_world();
    assert_false(world.pis[1].is_drained);
    run_to_end();
    assert_int_equal(world.pis[1].reboots, 0);
}

static void test_a_new_pi_takes_no_turn_in_an_old_update(void **state)
{
    (void)state;
    make_world(3, 7);
    world.count = 2;
    assert_int_equal(begin(&world.pis[0]), ERR_NONE);
    run_to_end();
    world.count = 3;
    run_to_end();
    expect_installs("110");
}

static void test_a_window_has_one_update(void **state)
{
    (void)state;
    make_world(3, 8);
    world.window = EPOCH + 100;
    world.pis[2].is_broken = true;
    run_to_end();
    expect_installs("000");
    world.pis[2].is_broken = false;
    run_to_end();
    expect_installs("111");
    world.pis[0].has_packages = true;
    run_to_end();
    expect_installs("111");

    world.pis[1].has_packages = true;
    world.window = EPOCH + world.time - 3590; /* it closes during the preparation or first turn */
    run_to_end();
    assert_non_null(strstr(world.pis[2].stored.reason, "the window closed"));
}

static void disturb(struct pi *pi)
{
    if (happens(60))
        (void)begin(pi);
    if (happens(200))
        (void)system_cancel(&pi->update);
    if (happens(20))
        pi->has_packages = true;
    if (happens(300))
        system_init(&pi->update, &pi->stored, now()); /* agentd restarts */
    if (happens(300))
        cut_power(pi, rng_range(&world.rng, 10, happens(10) ? 1200 : 100));
}

/* step_world checks that no turns overlap. Afterwards, a new update must work. */
static void test_any_order_of_commands_and_power_cuts(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        make_world(2 + seed % 4, seed);
        world.window = EPOCH + rng_range(&world.rng, 1, 2000);
        while (world.time < 6000) {
            struct pi *pi = &world.pis[rng_index(&world.rng, world.count)];

            if (is_on(pi) && world.time < 4500)
                disturb(pi);
            step_world();
        }
        run_to_end();
        assert_int_equal(begin(&world.pis[0]), ERR_NONE);
        run_to_end();
        for (size_t i = 0; i < world.count; i++)
            if (world.pis[i].has_packages || world.pis[i].stored.outcome != SYSTEM_FINISHED)
                fail_msg("seed %llu: %s", (unsigned long long)seed, world.pis[i].stored.reason);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_pi_is_updated_once),
        cmocka_unit_test(test_it_stops_at_the_first_failure),
        cmocka_unit_test(test_a_repeated_command_does_not_accept_the_damage),
        cmocka_unit_test(test_a_drain_ends_when_the_other_pi_fails),
        cmocka_unit_test(test_a_new_pi_takes_no_turn_in_an_old_update),
        cmocka_unit_test(test_a_window_has_one_update),
        cmocka_unit_test(test_any_order_of_commands_and_power_cuts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
