/* The order of builds and downloads, their retries and their messages. */
#include "agent/deploy/builds/plan.h"
#include "tests/unit/desired_fixture.h"

#define NOW ((mono_t){1000000})

static const struct platform platform = {"armhf", .release = "bookworm"};
static const char *const make[] = {"make", NULL};
static const struct result_file file = {"arm64", "https://example.org/tool", "ab"};
static const struct desired_result
    first = {.inputs = 1, .key = 1, .app = "a", .tree = "a", .command = make, .timeout_s = 9},
    second = {.inputs = 2, .key = 2, .app = "b", .tree = "b", .command = make, .timeout_s = 9},
    download = {.key = 3, .name = "tool", .format = "file", .files = &file, .file_count = 1};
static struct job_queue queue;
static struct plan plan;
static mono_t deadline;

static bool is_on_disk(void *context, const char *id)
{
    (void)context;
    (void)id;
    return false;
}

/* The build that starts after the survey, if one is due. Pruning takes no time. */
static struct plan_item *start_next(mono_t now)
{
    struct queued_job *job;

    while ((job = job_queue_next(&queue, now, &deadline)) != NULL && job->kind != JOB_BUILD)
        if (job == &plan.survey)
            plan_survey(&plan, is_on_disk, NULL);
        else
            job->is_pending = plan.untidy = false;
    if (job != NULL) {
        plan_start(&plan, (struct plan_item *)job);
        job_queue_start(&queue, job, now);
    }
    return (struct plan_item *)job;
}

static void finish(mono_t now, const char *line)
{
    const struct job_report report = job_queue_take_line(&queue, JOB_BUILD, now, line);

    if (report.job != NULL)
        plan_take_report(&plan, &report);
    queue.has_process[JOB_BUILD] = false;
}

/* Needs these results, of which none is on the disk. @other may be NULL. */
static void need(const struct desired_result *one, const struct desired_result *other)
{
    const struct effect_result items[] = {{one, "web", true, NULL}, {other, "api", true, NULL}};

    assert_int_equal(plan_set(&plan, &(struct effect_builds){items, other != NULL ? 2 : 1, true}),
                     ERR_NONE);
    assert_ptr_equal(job_queue_next(&queue, NOW, &deadline), &plan.survey);
    plan_survey(&plan, is_on_disk, NULL);
}

static int set_up(void **state)
{
    (void)state;
    queue = (struct job_queue){0};
    plan = (struct plan){.queue = &queue, .platform = &platform, .node = "pi1"};
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    plan_free(&plan);
    assert_null(queue.first);
    return 0;
}

static void a_job_outlives_a_push_only_if_it_is_still_needed(void **state)
{
    (void)state;
    need(&first, NULL);
    start_next(NOW);
    need(&second, &first);
    assert_ptr_equal(job_queue_find_running(&queue, JOB_BUILD), &plan.items[1]);
    assert_string_equal(plan.items[0].shown.reason,
                        "the build of web is queued until there is room beside that of api");
    need(&second, NULL);
    assert_null(job_queue_find_running(&queue, JOB_BUILD));
    finish(NOW, "ready"); /* of the cancelled job */
    assert_int_equal(plan.items[0].shown.state, PREREQUISITE_INSTALLING);
    assert_true(plan.prune.is_pending);
}

static void a_blocked_job_is_retried_after_the_others(void **state)
{
    mono_t now = NOW;

    (void)state;
    need(&first, &second);
    start_next(now);
    finish(now, "blocked no network");
    now = mono_add(now, JOB_RETRY_MS);
    assert_ptr_equal(start_next(now), &plan.items[1]);
    finish(now, "ready");
    for (int i = 0; i < 20; i++) {
        now = i > 0 ? deadline : now;
        start_next(now);
        assert_string_equal(plan.items[0].shown.reason, "cannot build web: no network");
        finish(now, "blocked no network");
        assert_null(start_next(now));
    }
    assert_int_equal(mono_diff(deadline, now), JOB_BLOCKED_MAX_MS);
}

static void a_failure_names_the_workload_and_the_node(void **state)
{
    (void)state;
    need(&first, &download);
    start_next(NOW);
    finish(NOW, "failed a.c:3: \xe2\x80");
    assert_string_equal(plan.items[0].shown.reason, "web failed to build on pi1: a.c:3: ??");
    assert_int_equal(plan.items[1].shown.state, PREREQUISITE_FAILED);
    assert_string_equal(plan.items[1].shown.reason,
                        "api has no download tool for armhf, which pi1 is: add one, or a "
                        "nodeSelector");
    assert_null(start_next(NOW));
}

static void a_cut_message_says_so(void **state)
{
    char line[2 * VALUE_REASON_MAX];

    (void)state;
    need(&first, NULL);
    start_next(NOW);
    snprintf(line, sizeof line, "failed %0*d", VALUE_REASON_MAX, 7);
    finish(NOW, line);
    assert_string_equal(plan.items[0].shown.reason + VALUE_REASON_MAX - sizeof "07", "07");
    assert_non_null(strstr(plan.items[0].shown.reason, "0...0"));
}

static void a_failed_job_that_had_to_wait_starts_at_once(void **state)
{
    const struct effect_result waiting = {&first, "web", false, NULL};

    (void)state;
    need(&first, NULL);
    start_next(NOW);
    finish(NOW, "failed no index");
    assert_int_equal(plan_set(&plan, &(struct effect_builds){&waiting, 1, true}), ERR_NONE);
    need(&first, NULL);
    assert_non_null(start_next(NOW));
}

static void a_retry_that_runs_outlives_a_new_commit(void **state)
{
    const struct effect_result waiting = {&first, "web", false, NULL};

    (void)state;
    need(&first, NULL);
    start_next(NOW);
    finish(NOW, "failed no index");
    assert_non_null(start_next(mono_add(NOW, JOB_RETRY_BUILD_MS)));
    assert_int_equal(plan_set(&plan, &(struct effect_builds){&waiting, 1, true}), ERR_NONE);
    finish(NOW, "ready");
    assert_int_equal(plan.items[0].shown.state, PREREQUISITE_MET);
}

static void a_push_cancels_the_pruning(void **state)
{
    const struct effect_result items[] = {{&first, "web", true, NULL}};

    (void)state;
    assert_int_equal(plan_set(&plan, &(struct effect_builds){items, 0, true}), ERR_NONE);
    assert_null(start_next(NOW));
    job_queue_start(&queue, &plan.prune, NOW);
    assert_int_equal(plan_set(&plan, &(struct effect_builds){items, 1, true}), ERR_NONE);
    assert_null(job_queue_find_running(&queue, JOB_PRUNE)); /* so its process is killed */
    assert_null(start_next(NOW));
    queue.has_process[JOB_PRUNE] = false;
    assert_ptr_equal(start_next(NOW), &plan.items[0]);
    assert_true(plan.prune.is_pending);
}

static void a_queued_build_says_what_it_lacks(void **state)
{
    const struct effect_result waiting = {&first, "web", false, NULL};

    (void)state;
    assert_int_equal(plan_set(&plan, &(struct effect_builds){&waiting, 1, true}), ERR_NONE);
    assert_null(start_next(NOW));
    assert_non_null(strstr(plan.items[0].shown.reason, "until its packages and downloads"));
    need(&first, NULL);
    assert_string_equal(plan.items[0].shown.reason, "the build of web is queued");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_job_outlives_a_push_only_if_it_is_still_needed),
        TEST(a_blocked_job_is_retried_after_the_others),
        TEST(a_failed_job_that_had_to_wait_starts_at_once),
        TEST(a_retry_that_runs_outlives_a_new_commit),
        TEST(a_push_cancels_the_pruning),
        TEST(a_queued_build_says_what_it_lacks),
        TEST(a_cut_message_says_so),
        TEST(a_failure_names_the_workload_and_the_node),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
