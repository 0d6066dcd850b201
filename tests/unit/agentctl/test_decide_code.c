/* Which release runs on restored data. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/data/points/decide_code.h"

static const struct answer_release one = {.code = "1"}, two = {.code = "2"};
static const struct answer_release failed = {.code = "3", .outcome = ANSWER_RELEASE_FAILED};

static struct code_choice decide(struct code_facts facts)
{
    return code_decide(&facts);
}

static void test_the_code_follows_the_data(void **state)
{
    (void)state;
    assert_int_equal(decide((struct code_facts){&one, .now = &two}).kind, CODE_GOES_BACK);
    assert_int_equal(decide((struct code_facts){&one, .now = &one}).kind, CODE_SAME);
    assert_int_equal(decide((struct code_facts){.now = &two}).kind, CODE_UNKNOWN);
    assert_int_equal(decide((struct code_facts){&one, &two, .keeps_code = true}).kind, CODE_STAYS);
    assert_int_equal(decide((struct code_facts){&one, &two, .is_left_out = true}).kind, CODE_STAYS);
    assert_int_equal(
        decide((struct code_facts){&one, &two, .has_step = true, .is_left_out = true}).kind,
        CODE_REFUSED);
}

/* A former name runs nothing now, but its releases are known. */
static void test_a_removed_app_has_its_release(void **state)
{
    (void)state;
    assert_int_equal(decide((struct code_facts){&one, .fills_other = true}).kind,
                     CODE_OF_OTHER_APP);
}

static void test_a_failed_push_leaves_the_branch(void **state)
{
    (void)state;
    assert_true(decide((struct code_facts){&one, &one, .head = &failed}).withdraws);
    assert_false(decide((struct code_facts){&one, &one, &failed, .keeps_code = true}).withdraws);
    assert_true(decide((struct code_facts){&one, &two, .head = &failed}).retries);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_code_follows_the_data),
                                       cmocka_unit_test(test_a_removed_app_has_its_release),
                                       cmocka_unit_test(test_a_failed_push_leaves_the_branch)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
