/* The life of one instance, step by step, and every cell of its table by a random walk. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/machine/supervise.h"

struct world {
    struct supervise m;
    struct rng rng;
    mono_t now;
    struct supervise_out out;
};

static void begin(struct world *w)
{
    memset(w, 0, sizeof *w);
    w->now = (mono_t){1000000};
    rng_seed(&w->rng, 1);
    supervise_init(&w->m, w->now);
}

static void feed(struct world *w, struct supervise_event event)
{
    supervise_step(&w->m, w->now, &event, &w->rng, &w->out);
    assert_false(w->out.illegal);
}

static void happen(struct world *w, enum supervise_event_type type)
{
    feed(w, (struct supervise_event){.type = type, .pid = 77});
}

static void want(struct world *w, uint64_t generation, struct supervise_policy policy)
{
    feed(w, (struct supervise_event){
                .type = SUPERVISE_WANT_RUN, .generation = generation, .policy = policy});
}

static void exits(struct world *w, enum supervise_exit_kind kind, int value)
{
    feed(w, (struct supervise_event){.type = SUPERVISE_EXITED,
                                     .exit = {.kind = kind, .value = value}});
}

static void find(struct world *w, uint64_t generation, mono_t started_at)
{
    feed(w, (struct supervise_event){.type = SUPERVISE_FOUND,
                                     .generation = generation,
                                     .pid = 4242,
                                     .started_at = started_at});
}

/* The state after the last step, and its effects in order, as text. */
static void check(const struct world *w, const char *expected)
{
    char text[256];
    size_t used;

    used = (size_t)snprintf(text, sizeof text, "%s", supervise_state_name(w->m.state));
    for (size_t i = 0; i < w->out.effects; i++) {
        const struct supervise_effect *e = &w->out.effect[i];
        size_t room = sizeof text - used;
        char *at = text + used;
        int n = 0;
        switch (e->type) {
        case SUPERVISE_DO_START:
            n = snprintf(at, room, " start(%d)", (int)e->generation);
            break;
        case SUPERVISE_DO_STOP:
            n = snprintf(at, room, " stop(%d,%d)", e->signal, (int)e->timeout_ms);
            break;
        case SUPERVISE_DO_KILL:
            n = snprintf(at, room, " kill");
            break;
        case SUPERVISE_DO_PROBE_BEGIN:
            n = snprintf(at, room, " probe");
            break;
        case SUPERVISE_DO_PROBE_END:
            n = snprintf(at, room, " unprobe");
            break;
        }
        used += (size_t)n;
    }
    assert_string_equal(text, expected);
}

static void run(struct world *w, struct supervise_policy policy)
{
    want(w, 1, policy);
    check(w, "starting start(1)");
    happen(w, SUPERVISE_STARTED);
}

static void wants_starts_probes_and_stops(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    policy.probed = true;
    policy.stop_signal = SIGINT;
    policy.stop_timeout_ms = 500;
    run(&w, policy);
    check(&w, "running probe");
    happen(&w, SUPERVISE_PROBE_READY);
    check(&w, "ready");
    happen(&w, SUPERVISE_PROBE_UNREADY);
    check(&w, "running");
    want(&w, 1, policy);
    check(&w, "running");
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "stopping unprobe stop(2,500)");
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGINT);
    check(&w, "stopped");
    assert_int_equal(w.m.last_exit.kind, SUPERVISE_EXIT_SIGNAL);
}

static void a_process_that_does_not_stop_is_killed_again_and_again(void **state)
{
    struct world w;
    (void)state;

    begin(&w);
    run(&w, supervise_policy_default());
    check(&w, "ready probe");
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "stopping unprobe stop(15,30000)");
    w.now = mono_add(w.now, 34999);
    happen(&w, SUPERVISE_TICK);
    check(&w, "stopping");
    for (int i = 0; i < 3; i++) {
        w.now = supervise_deadline(&w.m);
        happen(&w, SUPERVISE_TICK);
        check(&w, "stopping kill");
    }
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGKILL);
    check(&w, "stopped");
}

static void a_notice_comes_before_the_signal(void **state)
{
    const struct supervise_event notice = {.type = SUPERVISE_WANT_STOP, .notice_ms = 200};
    struct world w;
    (void)state;

    begin(&w);
    run(&w, supervise_policy_default());
    feed(&w, notice);
    check(&w, "stopping unprobe");
    w.now = mono_add(w.now, 199);
    happen(&w, SUPERVISE_TICK);
    check(&w, "stopping");
    w.now = supervise_deadline(&w.m);
    happen(&w, SUPERVISE_TICK);
    check(&w, "stopping stop(15,30000)"); /* with all of its grace */
    w.now = supervise_deadline(&w.m);
    happen(&w, SUPERVISE_TICK);
    check(&w, "stopping kill");

    begin(&w); /* it ends by itself meanwhile: the next one inherits nothing */
    run(&w, supervise_policy_default());
    feed(&w, notice);
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "stopped");
    run(&w, supervise_policy_default());
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "stopping unprobe stop(15,30000)");
}

static void a_notice_ends_when_the_process_is_wanted_again(void **state)
{
    const struct supervise_event notice = {.type = SUPERVISE_WANT_STOP, .notice_ms = 30000};
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    run(&w, policy);
    feed(&w, notice);
    want(&w, 1, policy);
    check(&w, "ready probe");

    feed(&w, notice);
    want(&w, 2, policy);
    happen(&w, SUPERVISE_TICK);
    check(&w, "stopping stop(15,30000)");
    happen(&w, SUPERVISE_WANT_STOP);
    want(&w, 1, policy); /* it has its signal */
    check(&w, "stopping");
}

static void a_new_generation_replaces(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    run(&w, policy);
    want(&w, 2, policy);
    check(&w, "stopping unprobe stop(15,30000)");
    want(&w, 3, policy);
    check(&w, "stopping");
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "starting start(3)");
    /* A wish that comes while the start is on its way. */
    want(&w, 4, policy);
    check(&w, "starting");
    happen(&w, SUPERVISE_STARTED);
    check(&w, "stopping stop(15,30000)");
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    check(&w, "starting start(4)");
    /* And one that is taken back. */
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "starting stop(15,30000)");
    happen(&w, SUPERVISE_STARTED);
    check(&w, "stopping stop(15,30000)");
    want(&w, 4, policy);
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    check(&w, "starting start(4)");
    assert_int_equal(w.m.restarts, 3);
}

static void a_new_generation_ends_backoff_failure_and_completion(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    policy.start_limit = 2;
    run(&w, policy);
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "backoff unprobe");
    want(&w, 1, policy);
    check(&w, "backoff");
    want(&w, 2, policy);
    check(&w, "starting start(2)");
    for (int i = 0; i < 2; i++) {
        exits(&w, SUPERVISE_EXIT_CODE, 1);
        w.now = mono_add(w.now, 1000);
        happen(&w, SUPERVISE_TICK);
    }
    check(&w, "failed");
    want(&w, 2, policy);
    check(&w, "failed");
    policy.restart = SUPERVISE_NEVER;
    want(&w, 3, policy);
    check(&w, "starting start(3)");
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "completed");
    want(&w, 3, policy);
    check(&w, "completed");
    happen(&w, SUPERVISE_TICK);
    check(&w, "completed");
    want(&w, 4, policy);
    check(&w, "starting start(4)");
}

static void waits_for_dependencies(void **state)
{
    struct world w;
    (void)state;

    begin(&w);
    happen(&w, SUPERVISE_FORBID);
    want(&w, 1, supervise_policy_default());
    check(&w, "waiting");
    happen(&w, SUPERVISE_PERMIT);
    check(&w, "starting start(1)");
    happen(&w, SUPERVISE_STARTED);
    happen(&w, SUPERVISE_FORBID); /* stops nothing */
    check(&w, "ready");
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "backoff unprobe");
    w.now = supervise_deadline(&w.m);
    happen(&w, SUPERVISE_TICK);
    check(&w, "waiting");
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "stopped");
    happen(&w, SUPERVISE_PERMIT);
    check(&w, "stopped");
}

static void a_singleton_lives_by_its_lease(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    policy.needs_lease = true;
    want(&w, 1, policy);
    check(&w, "waiting");
    happen(&w, SUPERVISE_LEASE_GAINED);
    check(&w, "starting start(1)");
    happen(&w, SUPERVISE_LEASE_LOST);
    happen(&w, SUPERVISE_STARTED);
    check(&w, "stopping kill");
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGKILL);
    check(&w, "waiting");
    happen(&w, SUPERVISE_LEASE_GAINED);
    happen(&w, SUPERVISE_STARTED);
    check(&w, "ready probe");
    happen(&w, SUPERVISE_LEASE_LOST);
    check(&w, "stopping unprobe kill");
    happen(&w, SUPERVISE_LEASE_GAINED);
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGKILL);
    check(&w, "starting start(1)");
    happen(&w, SUPERVISE_STARTED);
    /* The shim's deadline may come first: no failure, no back-off, whatever the policy. */
    exits(&w, SUPERVISE_EXIT_LEASE, SIGKILL);
    check(&w, "starting unprobe start(1)");
    assert_int_equal(w.m.failures, 0);
}

static void restart_policies(void **state)
{
    static const struct {
        enum supervise_restart restart;
        int code;
        const char *expected;
    } rows[] = {
        {SUPERVISE_ALWAYS, 0, "backoff unprobe"},
        {SUPERVISE_ALWAYS, 1, "backoff unprobe"},
        {SUPERVISE_ON_FAILURE, 0, "completed unprobe"},
        {SUPERVISE_ON_FAILURE, 1, "backoff unprobe"},
        {SUPERVISE_NEVER, 0, "completed unprobe"},
        {SUPERVISE_NEVER, 1, "completed unprobe"},
    };
    struct world w;
    (void)state;

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct supervise_policy policy = supervise_policy_default();
        policy.restart = rows[i].restart;
        begin(&w);
        run(&w, policy);
        exits(&w, SUPERVISE_EXIT_CODE, rows[i].code);
        check(&w, rows[i].expected);
    }
    begin(&w);
    want(&w, 1, supervise_policy_default());
    feed(&w, (struct supervise_event){.type = SUPERVISE_START_FAILED,
                                      .exit = {SUPERVISE_EXIT_FAILED, 2}});
    check(&w, "backoff");
    assert_int_equal(w.m.last_exit.value, 2);
}

static void a_dead_probe_restarts_as_a_failure(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    policy.restart = SUPERVISE_ON_FAILURE;
    run(&w, policy);
    happen(&w, SUPERVISE_PROBE_DEAD);
    check(&w, "stopping unprobe stop(15,30000)");
    /* It obeyed and ended with 0, and is a failure all the same. */
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    check(&w, "backoff");
    w.now = supervise_deadline(&w.m);
    happen(&w, SUPERVISE_TICK);
    happen(&w, SUPERVISE_STARTED);
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    check(&w, "completed unprobe");
}

static void the_first_restart_after_a_stable_run_is_at_once(void **state)
{
    struct world w;
    (void)state;

    begin(&w);
    run(&w, supervise_policy_default());
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "backoff unprobe");
    w.now = supervise_deadline(&w.m);
    happen(&w, SUPERVISE_TICK);
    happen(&w, SUPERVISE_STARTED);
    assert_int_equal(w.m.failures, 1);
    w.now = supervise_deadline(&w.m);
    assert_int_equal(mono_diff(w.now, w.m.started_at), SUPERVISE_STABLE_MS);
    happen(&w, SUPERVISE_TICK);
    assert_int_equal(w.m.failures, 0);
    assert_true(mono_is_never(supervise_deadline(&w.m)));
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGSEGV);
    check(&w, "starting unprobe start(1)");
}

/* Over many seeds: each delay stays in its bound, the largest come near to it, none is preferred.
 */
static void backoff_is_bounded_and_uses_its_whole_range(void **state)
{
    int64_t longest[SUPERVISE_START_LIMIT] = {0};
    int64_t sum[SUPERVISE_START_LIMIT] = {0};
    enum { SEEDS = 400 };
    (void)state;

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w;
        begin(&w);
        rng_seed(&w.rng, seed);
        want(&w, 1, supervise_policy_default());
        for (int i = 1; i < SUPERVISE_START_LIMIT; i++) {
            int64_t delay;
            happen(&w, SUPERVISE_STARTED);
            exits(&w, SUPERVISE_EXIT_CODE, 1);
            check(&w, "backoff unprobe");
            delay = mono_diff(supervise_deadline(&w.m), w.now);
            assert_in_range(delay, 0, SUPERVISE_BACKOFF_MAX_MS);
            longest[i] = delay > longest[i] ? delay : longest[i];
            sum[i] += delay;
            w.now = supervise_deadline(&w.m);
            happen(&w, SUPERVISE_TICK);
            check(&w, "starting start(1)");
        }
    }
    for (int i = 1; i < SUPERVISE_START_LIMIT; i++) {
        int64_t bound = INT64_C(1000) << (i - 1);
        if (bound > SUPERVISE_BACKOFF_MAX_MS)
            bound = SUPERVISE_BACKOFF_MAX_MS;
        assert_in_range(longest[i], bound * 9 / 10, bound);
        assert_in_range(sum[i] / SEEDS, bound * 4 / 10, bound * 6 / 10);
    }
}

static void the_start_limit_reports_once_and_recovers(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    int reports = 0;
    (void)state;

    begin(&w);
    policy.start_limit = 3;
    want(&w, 1, policy);
    for (int i = 0; i < 6; i++) {
        happen(&w, SUPERVISE_STARTED);
        exits(&w, SUPERVISE_EXIT_CODE, 1);
        reports += w.out.start_limit ? 1 : 0;
        if (i >= 2) {
            int64_t pause = mono_diff(supervise_deadline(&w.m), w.now);
            check(&w, "failed unprobe");
            assert_in_range(pause, SUPERVISE_BACKOFF_MAX_MS, SUPERVISE_BACKOFF_MAX_MS * 11 / 10);
        }
        w.now = supervise_deadline(&w.m);
        happen(&w, SUPERVISE_TICK);
        check(&w, "starting start(1)");
    }
    assert_int_equal(reports, 1);
    happen(&w, SUPERVISE_STARTED);
    w.now = mono_add(w.now, SUPERVISE_STABLE_MS);
    happen(&w, SUPERVISE_TICK);
    assert_int_equal(w.m.failures, 0);
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "starting unprobe start(1)");
}

static void a_restarted_agent_adopts(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    mono_t long_ago;
    struct world w;
    (void)state;

    begin(&w);
    long_ago = mono_add(w.now, -600000);
    policy.probed = true;
    find(&w, 1, long_ago);
    check(&w, "running");
    happen(&w, SUPERVISE_TICK);
    check(&w, "running");
    want(&w, 1, policy);
    check(&w, "running probe");
    assert_int_equal(w.out.effect[0].started_at.ms, long_ago.ms);
    assert_int_equal(w.m.pid, 4242);
    assert_int_equal(w.m.restarts, 0);

    begin(&w); /* another generation than the wish: replaced */
    find(&w, 1, long_ago);
    want(&w, 2, policy);
    check(&w, "stopping stop(15,30000)");

    begin(&w); /* no longer wished for */
    find(&w, 1, long_ago);
    happen(&w, SUPERVISE_WANT_STOP);
    check(&w, "stopping stop(15,30000)");

    begin(&w); /* the start was refused because it runs already */
    want(&w, 1, policy);
    find(&w, 1, long_ago);
    check(&w, "running probe");

    begin(&w); /* and meanwhile it is unwanted */
    want(&w, 1, policy);
    happen(&w, SUPERVISE_WANT_STOP);
    find(&w, 1, long_ago);
    check(&w, "stopping stop(15,30000)");

    begin(&w); /* a singleton keeps what its shim still grants it */
    policy.needs_lease = true;
    find(&w, 1, long_ago);
    want(&w, 1, policy);
    check(&w, "running probe");
}

static void an_exit_that_nobody_watched_meets_its_policy(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    begin(&w);
    policy.restart = SUPERVISE_ON_FAILURE;
    find(&w, 1, mono_add(w.now, -1000));
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    check(&w, "stopped");
    want(&w, 1, policy);
    check(&w, "completed");

    begin(&w);
    find(&w, 1, mono_add(w.now, -1000));
    exits(&w, SUPERVISE_EXIT_CODE, 3);
    want(&w, 1, policy);
    check(&w, "backoff");

    begin(&w);
    find(&w, 1, mono_add(w.now, -1000));
    exits(&w, SUPERVISE_EXIT_CODE, 0);
    want(&w, 2, policy);
    check(&w, "starting start(2)");
}

static void an_exit_before_another_was_found_is_judged_no_more(void **state)
{
    struct supervise_policy policy = supervise_policy_default();
    struct world w;
    (void)state;

    policy.restart = SUPERVISE_NEVER;
    begin(&w);
    find(&w, 1, mono_add(w.now, -1000));
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    find(&w, 1, w.now);
    happen(&w, SUPERVISE_FORBID);
    want(&w, 2, policy);
    exits(&w, SUPERVISE_EXIT_SIGNAL, 15);
    check(&w, "waiting");
    want(&w, 1, policy);
    check(&w, "waiting");
}

static void what_somebody_killed_stays_so_if_its_policy_says(void **state)
{
    static const int by_somebody[] = {SIGHUP, SIGINT, SIGQUIT, SIGKILL, SIGTERM};
    struct supervise_policy policy = supervise_policy_default();
    struct supervise_policy correct = policy;
    struct world w;
    (void)state;

    policy.leave_killed = true;
    for (size_t i = 0; i < sizeof by_somebody / sizeof by_somebody[0]; i++) {
        begin(&w);
        run(&w, policy);
        exits(&w, SUPERVISE_EXIT_SIGNAL, by_somebody[i]);
        check(&w, "completed unprobe");
        assert_true(supervise_left(&w.m));
        want(&w, 1, policy);
        check(&w, "completed");
    }
    want(&w, 1, correct); /* drift is corrected from now on */
    check(&w, "starting start(1)");
    assert_false(supervise_left(&w.m));
    happen(&w, SUPERVISE_STARTED);
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGKILL);
    check(&w, "backoff unprobe");
    /* Faults of its own are met by its restart policy, */
    begin(&w);
    run(&w, policy);
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGSEGV);
    check(&w, "backoff unprobe");
    begin(&w);
    run(&w, policy);
    exits(&w, SUPERVISE_EXIT_CODE, 1);
    check(&w, "backoff unprobe");
    begin(&w);
    run(&w, policy); /* and so is a want of memory, for which the kernel kills */
    feed(&w, (struct supervise_event){.type = SUPERVISE_EXITED,
                                      .exit = {SUPERVISE_EXIT_SIGNAL, SIGKILL},
                                      .starved = true});
    check(&w, "backoff unprobe");
    /* Killed while no agent lived. */
    begin(&w);
    find(&w, 1, w.now);
    exits(&w, SUPERVISE_EXIT_SIGNAL, SIGTERM);
    want(&w, 1, policy);
    check(&w, "completed");
    assert_true(supervise_left(&w.m));
    want(&w, 2, policy); /* another document starts it */
    check(&w, "starting start(2)");
}

static void what_was_told_to_end_is_not_taken_for_running(void **state)
{
    struct world w;
    (void)state;

    begin(&w);
    feed(&w, (struct supervise_event){.type = SUPERVISE_FOUND,
                                      .generation = 1,
                                      .pid = 4242,
                                      .started_at = mono_add(w.now, -1000),
                                      .stopping = true});
    check(&w, "stopping stop(15,30000)");
    want(&w, 1, supervise_policy_default());
    check(&w, "stopping");
    exits(&w, SUPERVISE_EXIT_SIGNAL, 15);
    check(&w, "starting start(1)");
}

static void an_illegal_event_changes_nothing_and_is_counted(void **state)
{
    static const enum supervise_event_type illegal[] = {
        SUPERVISE_STARTED,     SUPERVISE_START_FAILED,  SUPERVISE_EXITED,
        SUPERVISE_PROBE_READY, SUPERVISE_PROBE_UNREADY, SUPERVISE_PROBE_DEAD,
    };
    struct world w;
    (void)state;

    begin(&w);
    for (size_t i = 0; i < sizeof illegal / sizeof illegal[0]; i++) {
        struct supervise before = w.m;
        struct supervise_event event = {.type = illegal[i], .pid = 1};
        supervise_step(&w.m, w.now, &event, &w.rng, &w.out);
        assert_true(w.out.illegal);
        assert_int_equal(w.out.effects, 0);
        before.illegal++;
        assert_memory_equal(&before, &w.m, sizeof before);
    }
}

/* What the world knows of a machine's process, kept apart from the machine. */
struct process {
    bool starting;
    bool alive;
};

static void carry_out(const struct supervise_out *out, struct process *p)
{
    for (size_t i = 0; i < out->effects; i++) {
        switch (out->effect[i].type) {
        case SUPERVISE_DO_START:
            assert_false(p->starting || p->alive); /* no process started twice */
            p->starting = true;
            break;
        case SUPERVISE_DO_STOP:
        case SUPERVISE_DO_KILL:
            assert_true(p->alive || p->starting);
            break;
        default:
            break;
        }
    }
}

static struct supervise_event random_event(struct rng *rng)
{
    struct supervise_event event = {
        .type = (enum supervise_event_type)rng_below(rng, SUPERVISE_EVENTS),
        .generation = 1 + rng_below(rng, 3),
        .policy = supervise_policy_default(),
        .pid = 5,
        .exit = {(enum supervise_exit_kind)rng_range(rng, SUPERVISE_EXIT_CODE, SUPERVISE_EXIT_LOST),
                 (int)rng_below(rng, 2)},
    };

    event.policy.restart = (enum supervise_restart)rng_below(rng, 3);
    event.policy.probed = rng_below(rng, 2) == 0;
    event.policy.needs_lease = rng_below(rng, 3) == 0;
    event.policy.start_limit = 2;
    if (event.type == SUPERVISE_WANT_RUN || event.type == SUPERVISE_WANT_STOP)
        event.notice_ms = 200 * (int64_t)rng_below(rng, 2);
    return event;
}

/* An event that the world cannot bring about now is not fed: the rest must be legal. */
static bool possible(const struct supervise *m, const struct process *p,
                     enum supervise_event_type t)
{
    switch (t) {
    case SUPERVISE_STARTED:
    case SUPERVISE_START_FAILED:
        return p->starting;
    case SUPERVISE_EXITED:
        return p->alive;
    case SUPERVISE_FOUND:
        return !p->alive;
    case SUPERVISE_PROBE_READY:
    case SUPERVISE_PROBE_UNREADY:
    case SUPERVISE_PROBE_DEAD:
        return m->probing;
    default:
        return true;
    }
}

static void no_walk_starts_twice_or_gets_stuck(void **state)
{
    unsigned visited[SUPERVISE_STATES][SUPERVISE_EVENTS] = {{0}};
    unsigned cells = 0;
    (void)state;

    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct world w;
        struct process p = {false, false};
        begin(&w);
        rng_seed(&w.rng, seed);
        for (int i = 0; i < 500; i++) {
            struct supervise_event event = random_event(&w.rng);
            if (!possible(&w.m, &p, event.type))
                continue;
            w.now = mono_add(w.now, (int64_t)rng_below(&w.rng, 40000));
            event.started_at = w.now;
            visited[w.m.state][event.type]++;
            if (event.type == SUPERVISE_STARTED || event.type == SUPERVISE_FOUND)
                p = (struct process){.alive = true};
            else if (event.type == SUPERVISE_EXITED || event.type == SUPERVISE_START_FAILED)
                p = (struct process){.alive = false};
            feed(&w, event);
            carry_out(&w.out, &p);
            assert_int_equal(p.starting || p.alive, supervise_alive(&w.m));
        }
    }
    for (int s = 0; s < SUPERVISE_STATES; s++) {
        for (int e = 0; e < SUPERVISE_EVENTS; e++)
            cells += visited[s][e] > 0 ? 1 : 0;
    }
    /* Every cell of the table but EXITED while starting, which a world that reports STARTED first
     * cannot bring about; other tests feed it. */
    assert_int_equal(cells, 80);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(wants_starts_probes_and_stops),
        cmocka_unit_test(a_process_that_does_not_stop_is_killed_again_and_again),
        cmocka_unit_test(a_notice_comes_before_the_signal),
        cmocka_unit_test(a_notice_ends_when_the_process_is_wanted_again),
        cmocka_unit_test(a_new_generation_replaces),
        cmocka_unit_test(a_new_generation_ends_backoff_failure_and_completion),
        cmocka_unit_test(waits_for_dependencies),
        cmocka_unit_test(a_singleton_lives_by_its_lease),
        cmocka_unit_test(restart_policies),
        cmocka_unit_test(a_dead_probe_restarts_as_a_failure),
        cmocka_unit_test(the_first_restart_after_a_stable_run_is_at_once),
        cmocka_unit_test(backoff_is_bounded_and_uses_its_whole_range),
        cmocka_unit_test(the_start_limit_reports_once_and_recovers),
        cmocka_unit_test(a_restarted_agent_adopts),
        cmocka_unit_test(an_exit_that_nobody_watched_meets_its_policy),
        cmocka_unit_test(an_exit_before_another_was_found_is_judged_no_more),
        cmocka_unit_test(what_somebody_killed_stays_so_if_its_policy_says),
        cmocka_unit_test(what_was_told_to_end_is_not_taken_for_running),
        cmocka_unit_test(an_illegal_event_changes_nothing_and_is_counted),
        cmocka_unit_test(no_walk_starts_twice_or_gets_stuck),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
