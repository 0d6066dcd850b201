/* Which objects must be visible when a tree is changed. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/os_git_run.h"

static struct err err;

static void a_given_object_must_exist(void **state)
{
    const struct git_change change = {.path = "apps/shop/src", .tree = HUGE_COMMIT};
    char tree[COMMIT_TEXT];

    (void)state;
    assert_int_equal(git_change_tree(&repo, "", &change, 1, tree, &err), ERR_IO);
    assert_non_null(strstr(err.text, "lacks its object"));
}

/* To git mktree, an object that git gc has just packed looks like one that is missing. */
static void an_entry_of_the_base_is_not_looked_up(void **state)
{
    static const char entry[] = "040000 tree " HUGE_COMMIT "\tother\n";
    const struct git_call call = {
        .args = {"mktree", "--missing"}, .input = entry, .input_size = sizeof entry - 1};
    const struct git_change change = {.path = "README", .content = "text\n"};
    char base[COMMIT_TEXT], tree[COMMIT_TEXT];

    (void)state;
    OK(git_do_for_id(&repo, &call, base, ERR_IO, &err, "write the base"));
    OK(git_change_tree(&repo, base, &change, 1, tree, &err));
    assert_string_not_equal(tree, base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_given_object_must_exist, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(an_entry_of_the_base_is_not_looked_up, set_up_base,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
