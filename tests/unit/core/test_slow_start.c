/* How long a first start may take, with the health timeout of 120 s. */
#include "tests/unit/core/serving_node.h"

static void start_and_compute(int seconds)
{
    seen.probes[HEALTH_READINESS].fails = seen.probes[HEALTH_READINESS].is_computing = true;
    push(EARLY, PROBED("two"));
    serve(seconds, 0, 0, 0);
}

static void a_start_that_computes_gets_more_time(void **state)
{
    (void)state;
    start_and_compute(400);
    seen.probes[HEALTH_READINESS].fails = false;
    serve(20, 0, 0, 0);
    assert_false(has_failed(""));
    assert_true(says("All good"));
}

static void computing_at_the_beginning_gains_nothing(void **state)
{
    (void)state;
    start_and_compute(45);
    seen.probes[HEALTH_READINESS].is_computing = false;
    serve(80, 0, 0, 0);
    assert_true(has_failed("not ready after 120 s"));
}

static void a_start_fails_one_timeout_after_it_has_computed(void **state)
{
    (void)state;
    start_and_compute(200);
    seen.probes[HEALTH_READINESS].is_computing = false;
    serve(105, 0, 0, 0);
    assert_false(has_failed(""));
    serve(30, 0, 0, 0);
    assert_true(has_failed("not ready after 3"));
}

static void an_endless_loop_fails_after_five_timeouts(void **state)
{
    (void)state;
    start_and_compute(580);
    assert_false(has_failed(""));
    serve(25, 0, 0, 0);
    assert_true(has_failed("web.0 on pi1 is not ready after"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_start_that_computes_gets_more_time),
        TEST(computing_at_the_beginning_gains_nothing),
        TEST(a_start_fails_one_timeout_after_it_has_computed),
        TEST(an_endless_loop_fails_after_five_timeouts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
