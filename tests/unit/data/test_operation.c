#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/data/machine/operation.h"
#include "proto/base/text.h"

#define NEVER OPERATION_DONE

/* Checks the steps of an operation in which @fails fails and a cancellation comes during @cancels.
 */
static void expect(enum operation_type type, enum operation_step fails, enum operation_step cancels,
                   const char *steps)
{
    struct operation operation = operation_begin(type);
    struct text taken = {0};

    while (operation.step != OPERATION_DONE) {
        text_put(&taken, "%s ", operation_step_name(operation.step));
        if (operation.step == cancels)
            operation_cancel(&operation);
        operation_advance(&operation, operation.step != fails);
    }
    text_put(&taken, "%s", operation.failed ? "failed" : "ok");
    assert_string_equal(taken.data, steps);
    text_free(&taken);
}

static void test_order(void **state)
{
    (void)state;
    expect(OPERATION_MOVE, NEVER, NEVER,
           "prepare await copy stop copy-again install switch release clean ok");
    expect(OPERATION_RESTORE, NEVER, NEVER,
           "prepare copy await stop install switch release retire clean ok");
    expect(OPERATION_RESTORE_DUMP, NEVER, NEVER,
           "prepare copy await load-dump stop install switch release clean ok");
    expect(OPERATION_NEW, NEVER, NEVER, "prepare await stop install switch release clean ok");
    expect(OPERATION_EXPORT, NEVER, NEVER, "prepare copy offer clean ok");
    expect(OPERATION_IMPORT, NEVER, NEVER, "store clean ok");
    expect(OPERATION_REMOVE, NEVER, NEVER, "prepare confirm delete retire clean ok");
    expect(OPERATION_BACKUP, NEVER, NEVER, "send ok");
    expect(OPERATION_UPGRADE, NEVER, NEVER,
           "prepare await initialize unpair stop dump copy-again load-dump install switch release "
           "clean ok");
}

static void test_bad_copy_never_stops_the_instance(void **state)
{
    (void)state;
    expect(OPERATION_MOVE, OPERATION_AWAIT, NEVER, "prepare await clean failed");
    expect(OPERATION_MOVE, OPERATION_COPY, NEVER, "prepare await copy clean failed");
    expect(OPERATION_RESTORE, OPERATION_COPY, NEVER, "prepare copy clean failed");
    expect(OPERATION_RESTORE_DUMP, OPERATION_LOAD_DUMP, NEVER,
           "prepare copy await load-dump clean failed");
}

static void test_failure_releases_the_instance(void **state)
{
    (void)state;
    expect(OPERATION_MOVE, OPERATION_STOP, NEVER, "prepare await copy stop release clean failed");
    expect(OPERATION_MOVE, OPERATION_COPY_AGAIN, NEVER,
           "prepare await copy stop copy-again release clean failed");
    expect(OPERATION_RESTORE, OPERATION_INSTALL, NEVER,
           "prepare copy await stop install release clean failed");
    expect(OPERATION_UPGRADE, OPERATION_LOAD_DUMP, NEVER,
           "prepare await initialize unpair stop dump copy-again load-dump release clean failed");
    expect(OPERATION_NEW, OPERATION_SWITCH, NEVER,
           "prepare await stop install switch release clean failed");
}

static void test_failed_cleanup_keeps_the_outcome(void **state)
{
    (void)state;
    expect(OPERATION_RESTORE, OPERATION_RELEASE, NEVER,
           "prepare copy await stop install switch release retire clean ok");
    expect(OPERATION_EXPORT, OPERATION_CLEAN, NEVER, "prepare copy offer clean ok");
}

static void test_cancel_works_until_the_install(void **state)
{
    (void)state;
    expect(OPERATION_MOVE, NEVER, OPERATION_COPY, "prepare await copy clean failed");
    expect(OPERATION_MOVE, NEVER, OPERATION_COPY_AGAIN,
           "prepare await copy stop copy-again release clean failed");
    for (enum operation_step step = OPERATION_INSTALL; step < OPERATION_DONE; step++)
        expect(OPERATION_MOVE, NEVER, step,
               "prepare await copy stop copy-again install switch release clean ok");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_order),
        cmocka_unit_test(test_bad_copy_never_stops_the_instance),
        cmocka_unit_test(test_failure_releases_the_instance),
        cmocka_unit_test(test_failed_cleanup_keeps_the_outcome),
        cmocka_unit_test(test_cancel_works_until_the_install),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
