/* One list has the holds of operations, which expire, and those of restores, which do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "agent/data/machine/inside.h"

struct bench {
    struct data_machine machine;
    struct node_event_hold last;
    int64_t now_ms;
};

static mono_t read_now(void *context)
{
    return (mono_t){((const struct bench *)context)->now_ms};
}

static void submit(void *context, const struct node_event *event)
{
    ((struct bench *)context)->last = event->hold;
}

static void report(void *context, enum effect_severity severity, const char *subject,
                   const char *text)
{
    (void)context, (void)severity, (void)subject, (void)text;
}

static const struct data_io io = {.now = read_now, .submit = submit, .report = report};

static void test_only_a_hold_that_is_not_stored_expires(void **state)
{
    struct bench bench = {.machine = {.io = &io, .context = &bench, .name = "pi1"}};
    struct data_machine *machine = &bench.machine;

    (void)state;
    hold_add(machine, &(struct data_hold){.name = "shop", .id = "1", .is_stored = true}, NULL);
    assert_true(bench.last.on && bench.last.is_stored);
    hold_add(machine, &(struct data_hold){.name = "shop.0", .id = "2"}, NULL);
    assert_null(hold_find(machine, "shop", false)); /* so no operation can release it */

    bench.now_ms = DATA_HOLD_MS;
    assert_true(data_holds_expire(machine));
    assert_true(!bench.last.on && !bench.last.is_stored);
    assert_null(hold_find(machine, "shop.0", false));
    assert_false(data_holds_expire(machine));
    assert_non_null(hold_find(machine, "shop", true));
    holds_free(machine);
}

static void test_the_limit_of_restores_refuses_no_operation(void **state)
{
    struct bench bench = {.machine = {.io = &io, .context = &bench}};
    struct data_hold wanted = {.is_stored = true};
    struct err err;

    (void)state;
    for (unsigned i = 0; i <= NODE_HELD_APPS_MAX; i++) {
        snprintf(wanted.name, sizeof wanted.name, "app%u", i);
        assert_true((hold_add(&bench.machine, &wanted, &err) != NULL) == (i < NODE_HELD_APPS_MAX));
    }
    assert_int_equal(err.code, ERR_LIMIT);
    assert_non_null(hold_add(&bench.machine, &(struct data_hold){.name = "shop.0"}, &err));
    holds_free(&bench.machine);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_a_hold_that_is_not_stored_expires),
        cmocka_unit_test(test_the_limit_of_restores_refuses_no_operation)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
