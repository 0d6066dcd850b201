/* The codes of a commit's trial, and the sentences that earlier releases have in their place. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/earlier.h"
#include "proto/record/value_trial.h"

#define COMMIT "0123456789abcdef0123456789abcdef01234567"

static uint8_t bytes[1024];
static size_t len;

static void a_holdup_has_a_known_code(void **state)
{
    struct value_holdup holdup = {VALUE_HOLDUP_BUILDING, COMMIT, "building web"}, back;

    (void)state;
    assert_int_equal(value_holdup_encode(&holdup, bytes, sizeof bytes, &len), ERR_NONE);
    assert_int_equal(value_holdup_decode(bytes, len, &back), ERR_NONE);
    assert_memory_equal(&back, &holdup, sizeof back);
    for (size_t shorter = 0; shorter < len; shorter++)
        assert_int_equal(value_holdup_decode(bytes, shorter, &back), ERR_INVALID);
    bytes[1] = VALUE_HOLDUP_CANARY_AWAY + 1;
    assert_int_equal(value_holdup_decode(bytes, len, &back), ERR_INVALID);
    bytes[1] = VALUE_HOLDUP_NONE;
    assert_int_equal(value_holdup_decode(bytes, len, &back), ERR_INVALID);
}

static void a_culprit_has_a_commit_and_a_known_stage(void **state)
{
    struct value_culprit culprit = {COMMIT, "web", VALUE_CULPRIT_START, true, COMMIT}, back;

    (void)state;
    assert_int_equal(value_culprit_encode(&culprit, bytes, sizeof bytes, &len), ERR_NONE);
    assert_int_equal(value_culprit_decode(bytes, len, &back), ERR_NONE);
    assert_memory_equal(&back, &culprit, sizeof back);
    culprit.stage++;
    assert_int_equal(value_culprit_encode(&culprit, bytes, sizeof bytes, &len), ERR_INVALID);
    culprit = (struct value_culprit){.workload = "web"};
    assert_int_equal(value_culprit_encode(&culprit, bytes, sizeof bytes, &len), ERR_INVALID);
}

static void stored_sentences_are_understood(void **state)
{
    (void)state;
    assert_true(earlier_has_failed_to_build("web failed to build on pi1: make ended with 2"));
    assert_false(earlier_has_failed_to_build("web.0 on pi1 failed 3 times (exited with code 1)"));
    assert_true(earlier_has_failed_to_start("web.0 on pi1 failed (could not be started: no x)"));
    assert_int_equal(earlier_read_ready_time("ready at 4000000000"), INT64_C(4000000000));
    assert_int_equal(earlier_read_ready_time("replaced before it became ready"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_holdup_has_a_known_code),
        cmocka_unit_test(a_culprit_has_a_commit_and_a_known_stage),
        cmocka_unit_test(stored_sentences_are_understood),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
