/* Whether a later commit takes a release back, with real git. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/releases/os_git_undone.h"

#define PUT "put() { printf 'a=%s\\nb=%s\\n' $1 $2 >apps/shop/values; at 1; }; "
/* Another branch gets the source file @name. The merge takes all of its code from there. */
#define BESIDE(name) "git checkout -qB side; code " name "; at 2; git checkout -q -; "
#define MERGE                                                                                      \
    "git merge -q --no-commit --no-ff side; rm -r apps/shop/src; "                                 \
    "git checkout -q side -- apps/shop/src; at 4"

static bool undoes_previous(const struct bench *bench, const char *script)
{
    char revision[COMMIT_TEXT], later[COMMIT_TEXT];
    struct err err = {0};
    bool is_undone;

    on(bench, "base", script);
    OK(git_resolve(&repo, "base~1", revision, &err));
    OK(git_resolve(&repo, "base", later, &err));
    OK(git_is_undone(&repo, "shop", revision, later, &is_undone, &err));
    return is_undone;
}

static void earlier_files_may_still_contain_a_change(void **state)
{
    assert_false(undoes_previous(*state, PUT "put 1 1; put 0 0; put 1 0; put 1 1"));
    assert_true(undoes_previous(*state, PUT "put 2 1; put 1 1"));
    assert_true(undoes_previous(*state, PUT "put 3 1; put 0 0"));
    assert_true(undoes_previous(*state, PUT "put 4 0; rm -r apps/shop; at 2"));
}

static void a_merge_with_new_code_keeps_a_setting_but_not_other_code(void **state)
{
    assert_false(undoes_previous(*state, PUT "code a; put 5 5; " BESIDE("b") "put 6 5; " MERGE));
    assert_true(undoes_previous(*state, BESIDE("c") "code d; at 3; " MERGE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(earlier_files_may_still_contain_a_change, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_merge_with_new_code_keeps_a_setting_but_not_other_code,
                                        set_up_base, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
