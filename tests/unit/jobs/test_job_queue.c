/* The order of background jobs, what may run at once, and the delays of retries. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/runtime/jobs/job_queue.h"
#include "proto/base/rng.h"

#define NOW ((mono_t){1000000})
#define SEEDS 300
#define STEPS 400
#define JOBS 12
#define LONGEST_MS 600000 /* of a process */

static bool is_k3s(enum job_kind kind)
{
    return kind == JOB_K3S_NOW || kind == JOB_K3S_COPY;
}

/* What docs/design/builds.md says; each pair is listed once. The jobs are of one app. */
static bool excludes(enum job_kind a, enum job_kind b)
{
    enum job_kind low = a < b ? a : b, high = a < b ? b : a;

    if (high == JOB_PRUNE)
        return low >= JOB_SURVEY && low != JOB_CHECK && low != JOB_INSTALL;
    if (a == b)
        return a != JOB_TRANSFER && a != JOB_COPY_NOW && a != JOB_COPY;
    return (low == JOB_CHECK && high == JOB_INSTALL) || (is_k3s(a) && is_k3s(b));
}

/* For how long a job of @kind waits for one of the kind @running that has just begun. */
static int64_t expected_wait_ms(enum job_kind kind, enum job_kind running)
{
    if (excludes(kind, running) || (kind == JOB_VERIFY && running == JOB_TRANSFER))
        return INT64_MAX;
    if ((kind == JOB_COPY || kind == JOB_K3S_COPY || kind == JOB_OFFSITE) &&
        (running == JOB_COPY || running == JOB_K3S_COPY || running == JOB_COPY_NOW))
        return 600000;
    return 0;
}

static struct queued_job *start_next(struct job_queue *queue, mono_t now)
{
    mono_t deadline;
    struct queued_job *job = job_queue_next(queue, now, &deadline);

    if (job != NULL)
        job_queue_start(queue, job, now);
    return job;
}

static void finish(struct job_queue *queue, enum job_kind kind, mono_t now, const char *line)
{
    (void)job_queue_take_line(queue, kind, now, line);
    queue->has_process[kind] = false;
}

static void a_stuck_download_delays_no_build(void **state)
{
    struct queued_job jobs[] = {{.kind = JOB_PRUNE, .is_pending = true},
                                {.kind = JOB_DOWNLOAD, .is_pending = true},
                                {.kind = JOB_DOWNLOAD, .is_pending = true},
                                {.kind = JOB_BUILD, .is_pending = true}};
    struct job_queue queue = {0};

    (void)state;
    for (size_t i = 0; i < 3; i++)
        job_queue_add(&queue, &jobs[i]);
    assert_ptr_equal(start_next(&queue, NOW), &jobs[1]);
    assert_null(start_next(&queue, NOW));
    job_queue_add(&queue, &jobs[3]);
    assert_ptr_equal(start_next(&queue, NOW), &jobs[3]);
}

static void a_cancelled_job_keeps_its_place_until_its_process_exits(void **state)
{
    struct queued_job old = {.kind = JOB_BUILD, .is_pending = true}, next = old;
    struct job_queue queue = {0};

    (void)state;
    job_queue_add(&queue, &old);
    assert_ptr_equal(start_next(&queue, NOW), &old);
    job_queue_remove(&queue, &old);
    job_queue_add(&queue, &next);
    assert_null(job_queue_find_running(&queue, JOB_BUILD));
    assert_null(start_next(&queue, NOW));
    finish(&queue, JOB_BUILD, NOW, "ready");
    assert_ptr_equal(start_next(&queue, NOW), &next);
}

static void hanging_jobs_delay_only_their_own_app(void **state)
{
    (void)state;
    for (enum job_kind kind = JOB_DOWNLOAD; kind <= JOB_BUILD; kind++) {
        struct queued_job jobs[JOB_PARALLEL_MAX + 1][2];
        struct job_queue queue = {0};
        size_t slot;

        for (size_t app = 0; app <= JOB_PARALLEL_MAX; app++) {
            jobs[app][0] = (struct queued_job){.kind = kind, .is_pending = true, .app = app};
            jobs[app][1] = jobs[app][0];
            job_queue_add(&queue, &jobs[app][0]);
            job_queue_add(&queue, &jobs[app][1]);
        }
        for (size_t app = 0; app < JOB_PARALLEL_MAX; app++)
            assert_ptr_equal(start_next(&queue, NOW), &jobs[app][0]);
        assert_null(start_next(&queue, NOW));
        slot = jobs[2][0].slot;
        assert_ptr_equal(job_queue_take_line(&queue, slot, NOW, "ready").job, &jobs[2][0]);
        queue.has_process[slot] = false;
        assert_ptr_equal(start_next(&queue, NOW), &jobs[2][1]);
    }
}

static void builds_share_the_memory_and_the_first_goes_on(void **state)
{
    struct job_queue queue = {.memory = {.total = 800, .available = 199}};
    mono_t later = mono_add(NOW, 1);
    struct queued_job jobs[3];

    (void)state;
    for (size_t app = 0; app < 3; app++) {
        jobs[app] = (struct queued_job){.kind = JOB_BUILD, .is_pending = true, .app = app};
        job_queue_add(&queue, &jobs[app]);
    }
    assert_ptr_equal(start_next(&queue, NOW), &jobs[0]);
    assert_true(job_queue_has_rival_builds(&queue));
    assert_null(start_next(&queue, NOW));
    queue.memory.available = 200;
    assert_ptr_equal(start_next(&queue, later), &jobs[1]);
    assert_ptr_equal(start_next(&queue, later), &jobs[2]);
    job_queue_add(&queue, &jobs[0]); /* a new commit changes the order */
    queue.memory.available = 100;
    assert_null(job_queue_relieve_memory(&queue, later));
    queue.memory.available = 99;
    for (size_t app = 2; app > 0; app--) {
        assert_ptr_equal(job_queue_relieve_memory(&queue, later), &jobs[app]);
        assert_null(job_queue_relieve_memory(&queue, later));
        assert_null(job_queue_take_line(&queue, jobs[app].slot, later, "failed killed").job);
        queue.has_process[jobs[app].slot] = false;
    }
    assert_null(job_queue_relieve_memory(&queue, later));
    queue.memory.available = 400;
    assert_null(start_next(&queue, later));
    assert_ptr_equal(start_next(&queue, mono_add(later, JOB_RETRY_BUILD_MS)), &jobs[1]);
}

static void the_first_result_counts(void **state)
{
    struct queued_job job = {.kind = JOB_INSTALL, .is_pending = true};
    struct job_queue queue = {0};

    (void)state;
    job_queue_add(&queue, &job);
    start_next(&queue, NOW);
    assert_null(job_queue_take_line(&queue, JOB_INSTALL, NOW, "noise").job);
    assert_string_equal(job_queue_take_line(&queue, JOB_INSTALL, NOW, "progress 10%").text, "10%");
    assert_int_equal(job_queue_take_line(&queue, JOB_INSTALL, NOW, "ready").word, JOB_READY);
    assert_null(job_queue_take_line(&queue, JOB_INSTALL, NOW, "blocked it was killed").job);
    assert_false(job.is_pending);
}

static void delays_double_up_to_their_limit(void **state)
{
    static const struct {
        enum job_kind kind;
        const char *line;
        int64_t first_ms, longest_ms;
    } cases[] = {{JOB_INSTALL, "blocked a", 5000, 300000},
                 {JOB_INSTALL, "failed a", 5000, 3600000},
                 {JOB_DOWNLOAD, "blocked a", 5000, 300000},
                 {JOB_DOWNLOAD, "failed a", 60000, 3600000},
                 {JOB_BUILD, "failed a", 60000, 3600000}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct queued_job job = {.kind = cases[i].kind, .is_pending = true};
        struct job_queue queue = {0};
        mono_t now = NOW, deadline;

        job_queue_add(&queue, &job);
        for (int tries = 0; tries < 20; tries++, now = deadline) {
            int64_t doubled = cases[i].first_ms << tries;

            assert_non_null(start_next(&queue, now));
            finish(&queue, job.kind, now, cases[i].line);
            assert_null(job_queue_next(&queue, now, &deadline));
            assert_int_equal(mono_diff(deadline, now),
                             doubled < cases[i].longest_ms ? doubled : cases[i].longest_ms);
        }
    }
}

/* ---- priorities ---- */

static void each_kind_waits_only_for_what_the_manual_says(void **state)
{
    (void)state;
    for (enum job_kind running = 0; running < JOB_KINDS; running++)
        for (enum job_kind kind = 0; kind < JOB_KINDS; kind++) {
            struct queued_job first = {0}, second = {0};
            struct job_queue queue = {0};
            mono_t at;

            first.kind = running;
            job_queue_start(&queue, &first, NOW);
            job_queue_set_due(&queue, &second, kind, true, NOW);
            if (job_queue_next(&queue, NOW, &at) == &second)
                at = NOW;
            if (mono_diff(at, NOW) != expected_wait_ms(kind, running))
                fail_msg("kind %d waits %lld ms for kind %d", (int)kind,
                         (long long)mono_diff(at, NOW), (int)running);
            job_queue_end(&queue, &first);
            queue.has_process[running] = false;
            assert_ptr_equal(job_queue_next(&queue, NOW, &at), &second);
        }
}

static void a_renewal_goes_before_all_that_have_waited(void **state)
{
    struct queued_job build = {.kind = JOB_BUILD, .is_pending = true}, copy = {0}, renewal = {0};
    struct job_queue queue = {0};
    mono_t later = mono_add(NOW, 1);

    (void)state;
    job_queue_add(&queue, &build);
    job_queue_set_due(&queue, &copy, JOB_COPY, true, NOW);
    job_queue_set_due(&queue, &renewal, JOB_RENEWAL, true, later);
    assert_ptr_equal(start_next(&queue, later), &renewal);
    assert_ptr_equal(start_next(&queue, later), &build);
    assert_ptr_equal(start_next(&queue, later), &copy);
}

static void backups_take_turns_in_the_order_in_which_they_became_due(void **state)
{
    struct queued_job stuck = {0}, offsite = {0}, copy = {0}, asked = {0};
    mono_t turn_ends = mono_add(NOW, JOB_TURN_MS), deadline;
    struct job_queue queue = {0};

    (void)state;
    job_queue_begin(&queue, &stuck, JOB_COPY, NOW);
    job_queue_set_due(&queue, &offsite, JOB_OFFSITE, true, NOW);
    job_queue_set_due(&queue, &copy, JOB_COPY, true, mono_add(NOW, 1));
    job_queue_set_due(&queue, &offsite, JOB_OFFSITE, true, mono_add(NOW, 2)); /* keeps its place */
    job_queue_begin(&queue, &asked, JOB_COPY_NOW, mono_add(NOW, 3));
    job_queue_end(&queue, &asked);
    assert_null(job_queue_next(&queue, mono_add(turn_ends, -1), &deadline));
    assert_int_equal(deadline.ms, turn_ends.ms);
    assert_ptr_equal(start_next(&queue, turn_ends), &offsite);
    assert_ptr_equal(start_next(&queue, turn_ends), &copy);
}

static void a_job_that_is_no_longer_due_leaves_unless_it_runs(void **state)
{
    struct queued_job job = {0};
    struct job_queue queue = {0};

    (void)state;
    job_queue_set_due(&queue, &job, JOB_OFFSITE, true, NOW);
    job_queue_set_due(&queue, &job, JOB_OFFSITE, false, NOW);
    assert_null(queue.first);
    job_queue_set_due(&queue, &job, JOB_OFFSITE, true, NOW);
    assert_ptr_equal(start_next(&queue, NOW), &job);
    job_queue_set_due(&queue, &job, JOB_OFFSITE, false, NOW);
    assert_ptr_equal(job_queue_find_running(&queue, JOB_OFFSITE), &job);
}

/* Jobs of all other kinds become due, start and end at random. */
static void a_renewal_never_waits_for_another_kind(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct queued_job jobs[2 * JOB_KINDS] = {0}, renewal = {0};
        struct job_queue queue = {0};
        mono_t now = NOW, deadline;
        struct rng rng;

        rng_seed(&rng, seed);
        for (int step = 0; step < STEPS; step++) {
            struct queued_job *job = &jobs[rng_index(&rng, sizeof jobs / sizeof jobs[0])];
            enum job_kind kind = (enum job_kind)(JOB_RENEWAL + 1 + rng_index(&rng, JOB_KINDS - 1));

            now = mono_add(now, rng_range(&rng, 0, JOB_TURN_MS / 10));
            job_queue_end(&queue, job);
            job_queue_set_due(&queue, job, kind, true, rng_below(&rng, 2) ? now : MONO_ZERO);
            while (rng_below(&rng, 2) && (job = job_queue_next(&queue, now, &deadline)) != NULL)
                job_queue_begin(&queue, job, job->kind, now);
            job_queue_set_due(&queue, &renewal, JOB_RENEWAL, true, now);
            if (job_queue_next(&queue, now, &deadline) != &renewal)
                fail_msg("seed %u: a renewal waits", (unsigned)seed);
            job_queue_end(&queue, &renewal);
        }
    }
}

/* ---- random histories of the jobs that the queue retries ---- */

struct world {
    uint64_t seed;
    struct rng rng;
    struct job_queue queue;
    struct queued_job jobs[JOBS];
    bool has_passed[JOBS][JOBS]; /* [a][b]: a has started while b, which it excludes, was due */
    mono_t now, deadline;
    mono_t exits[JOB_KINDS]; /* of the processes; MONO_ZERO: there is none */
};

static void require(const struct world *w, bool holds, const char *rule)
{
    if (!holds)
        fail_msg("seed %u: %s", (unsigned)w->seed, rule);
}

static bool is_excluded(const struct world *w, enum job_kind kind)
{
    for (enum job_kind other = 0; other < JOB_KINDS; other++)
        if (!mono_is_zero(w->exits[other]) && excludes(kind, other))
            return true;
    return false;
}

static bool is_due(const struct world *w, const struct queued_job *job)
{
    return job->is_pending && !job->is_running && mono_reached(w->now, job->due);
}

static void forget_passes(struct world *w, size_t index)
{
    for (size_t i = 0; i < JOBS; i++)
        w->has_passed[i][index] = false;
}

/* A commit replaces a job, which may be running. */
static void replace_job(struct world *w)
{
    size_t index = rng_index(&w->rng, JOBS);
    struct queued_job *job = &w->jobs[index];
    enum job_kind kind = (enum job_kind)rng_range(&w->rng, JOB_SURVEY, JOB_PRUNE);

    job_queue_remove(&w->queue, job);
    *job = (struct queued_job){.kind = kind, .is_pending = true};
    job_queue_add(&w->queue, job);
    forget_passes(w, index);
    for (size_t i = 0; i < JOBS; i++)
        w->has_passed[index][i] = false;
}

static void check_start(struct world *w, const struct queued_job *job)
{
    size_t index = (size_t)(job - w->jobs);

    require(w, is_due(w, job), "a job starts before it is due");
    require(w, !is_excluded(w, job->kind), "two jobs that exclude each other run at once");
    for (size_t i = 0; i < JOBS; i++) {
        const struct queued_job *other = &w->jobs[i];

        if (other == job || !is_due(w, other) || !excludes(job->kind, other->kind) ||
            is_excluded(w, other->kind))
            continue;
        require(w, other->retry_ms > 0 || (job->retry_ms == 0 && job->kind <= other->kind),
                "a first try waits behind a retry, or behind a less urgent job");
        require(w, !w->has_passed[index][i], "one job passes another twice, so that may starve");
        w->has_passed[index][i] = true;
    }
    forget_passes(w, index);
}

static void start_jobs(struct world *w)
{
    for (struct queued_job *job; (job = job_queue_next(&w->queue, w->now, &w->deadline)) != NULL;) {
        check_start(w, job);
        job_queue_start(&w->queue, job, w->now);
        w->exits[job->kind] = mono_add(w->now, rng_range(&w->rng, 1, LONGEST_MS));
    }
    for (const struct queued_job *job = w->jobs; job < w->jobs + JOBS; job++)
        require(w,
                !job->is_pending || is_excluded(w, job->kind) ||
                    (!is_due(w, job) && mono_reached(job->due, w->deadline)),
                "a job waits without a reason");
}

/* Goes to the next exit or deadline. False: there is none. */
static bool advance(struct world *w, bool may_fail)
{
    static const char *const lines[] = {"ready", "blocked a", "blocked a", "failed a"};
    mono_t next = w->deadline;

    for (size_t kind = 0; kind < JOB_KINDS; kind++)
        if (!mono_is_zero(w->exits[kind]))
            next = mono_min(next, w->exits[kind]);
    if (mono_is_never(next))
        return false;
    w->now = next;
    for (enum job_kind kind = 0; kind < JOB_KINDS; kind++)
        if (w->exits[kind].ms == next.ms) {
            finish(&w->queue, kind, next, lines[may_fail ? rng_index(&w->rng, 4) : 0]);
            w->exits[kind] = MONO_ZERO;
        }
    return true;
}

static void the_rules_hold_in_random_histories(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w = {.seed = seed, .now = NOW};

        rng_seed(&w.rng, seed);
        for (int step = 0; step < STEPS; step++) {
            while (rng_below(&w.rng, 4) == 0)
                replace_job(&w);
            start_jobs(&w);
            (void)advance(&w, true);
        }
        do
            start_jobs(&w);
        while (advance(&w, false));
        for (size_t i = 0; i < JOBS; i++)
            require(&w, !w.jobs[i].is_pending, "a job is never done");
    }
}

static void a_failed_job_is_repeated_once_for_each_lower_level_of_obstacles(void **state)
{
    struct queued_job job = {.kind = JOB_BUILD, .is_pending = true};
    struct job_queue queue = {0};

    (void)state;
    job_queue_add(&queue, &job);
    for (unsigned level = 90; level > 87; level--) {
        job_queue_set_obstacles(&queue, level, NOW);
        assert_ptr_equal(start_next(&queue, NOW), &job);
        job_queue_set_obstacles(&queue, 200, NOW); /* the build itself fills the disk */
        finish(&queue, JOB_BUILD, NOW, "blocked the disk is full");
        job_queue_set_obstacles(&queue, level, NOW);
        assert_null(start_next(&queue, NOW));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stuck_download_delays_no_build),
        cmocka_unit_test(a_cancelled_job_keeps_its_place_until_its_process_exits),
        cmocka_unit_test(hanging_jobs_delay_only_their_own_app),
        cmocka_unit_test(builds_share_the_memory_and_the_first_goes_on),
        cmocka_unit_test(the_first_result_counts),
        cmocka_unit_test(delays_double_up_to_their_limit),
        cmocka_unit_test(a_failed_job_is_repeated_once_for_each_lower_level_of_obstacles),
        cmocka_unit_test(each_kind_waits_only_for_what_the_manual_says),
        cmocka_unit_test(a_renewal_goes_before_all_that_have_waited),
        cmocka_unit_test(backups_take_turns_in_the_order_in_which_they_became_due),
        cmocka_unit_test(a_job_that_is_no_longer_due_leaves_unless_it_runs),
        cmocka_unit_test(a_renewal_never_waits_for_another_kind),
        cmocka_unit_test(the_rules_hold_in_random_histories),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
