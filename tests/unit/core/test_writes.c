/* What follows when the writeProbe of a ready server fails. */
#include "proto/base/trouble_subjects.h"
#include "tests/unit/core/serving_node.h"

#define SERVER PROBED("two") "  writeProbe: {exec: {command: [check]}, failureThreshold: 2}\n"
#define FINDING "web takes no writes"

static void start_and_refuse(void)
{
    push(EARLY, SERVER);
    serve(15, 0, 0, 0);
    seen.stop_count = 0;
    seen.probes[HEALTH_WRITE].fails = true;
    serve(10, 0, 0, 0);
    assert_true(says("All good")); /* one failure is below the threshold */
    serve(10, 0, 0, 0);
    assert_true(says(FINDING));
}

static void it_is_reported_until_it_passes_and_restarts_nothing(void **state)
{
    (void)state;
    start_and_refuse();
    serve(600, 0, 0, 0);
    assert_true(says(FINDING));
    seen.probes[HEALTH_WRITE].fails = false;
    serve(10, 0, 0, 0);
    assert_true(says("All good"));
    assert_int_equal(seen.stop_count, 0);
}

static void the_report_ends_with_the_probe(void **state)
{
    (void)state;
    start_and_refuse();
    push(EARLY, PROBED("two"));
    serve(15, 0, 0, 0);
    assert_true(says("All good"));
}

static void the_report_ends_with_the_workload(void **state)
{
    (void)state;
    start_and_refuse();
    push(EARLY, SERVER "  replicas: 0\n");
    serve(15, 0, 0, 0);
    assert_false(says(FINDING));
}

static void a_server_that_is_not_ready_is_not_asked(void **state)
{
    (void)state;
    seen.probes[HEALTH_READINESS].fails = seen.probes[HEALTH_WRITE].fails = true;
    push(EARLY, SERVER);
    serve(60, 0, 0, 0);
    assert_int_equal(node->work.instances[0]->process->health.probe[HEALTH_WRITE].ticket, 0);
    assert_false(flock_troubled(&node->flock, flock_self(&node->flock), TROUBLE_WRITES "web.0"));
}

static void it_fails_no_push(void **state)
{
    (void)state;
    seen.probes[HEALTH_WRITE].fails = true;
    push(EARLY, SERVER);
    serve(200, 0, 0, 0);
    assert_false(has_failed(""));
    assert_true(says(FINDING));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_is_reported_until_it_passes_and_restarts_nothing),
        TEST(the_report_ends_with_the_probe),
        TEST(the_report_ends_with_the_workload),
        TEST(a_server_that_is_not_ready_is_not_asked),
        TEST(it_fails_no_push),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
