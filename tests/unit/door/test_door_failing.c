/* A ready workload whose requests fail (agent/door/plan/failing.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/door/plan/failing.h"

static struct desired_workload web = {.name = "web", .replicas = 1, .digest = 1};
static struct door_stat last = {.name = "web.http"};

/* Makes @count readings, each with so many new @requests and @errors. */
static bool fails_after(unsigned count, unsigned requests, unsigned errors)
{
    const struct desired desired = {.workloads = &web, .workload_count = 1};
    char what[VALUE_REASON_MAX] = "";

    for (unsigned i = 0; i < count; i++) {
        struct door_stat next = {.name = "web.http",
                                 .requests = last.requests + requests,
                                 .errors = last.errors + errors};

        door_failing_update(&(struct door_stats){.list = &last, .count = 1},
                            &(struct door_stats){.list = &next, .count = 1}, &desired, what);
        last = next;
    }
    return what[0] != '\0';
}

static void most_requests_must_fail_for_a_while(void **state)
{
    (void)state;
    assert_false(fails_after(100, 10, 5));
    assert_false(fails_after(DOOR_FAILING_READINGS - 1, 10, 6));
    assert_true(fails_after(1, 10, 6));
    assert_false(fails_after(1, 10, 0));
}

static void silence_or_a_new_version_ends_it(void **state)
{
    (void)state;
    assert_true(fails_after(DOOR_FAILING_READINGS + 1, 1, 1));
    assert_true(fails_after(DOOR_FAILING_IDLE - 1, 0, 0));
    assert_false(fails_after(1, 0, 0));
    assert_true(fails_after(DOOR_FAILING_READINGS, 1, 1));
    web.digest++;
    assert_false(fails_after(1, 1, 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(most_requests_must_fail_for_a_while),
        cmocka_unit_test(silence_or_a_new_version_ends_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
