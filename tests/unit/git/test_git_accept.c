/* How the commit of a command reaches the branch, with real git. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/branch/os_git_accept.h"
#include "agent/deploy/git/branch/turns.h"

/* Offers the commit of the branch @offered, after which main must stand at @head. */
static void offer(const char *offered, int result, const char *head)
{
    static const struct outdated_members none;
    char commit[COMMIT_TEXT], found[COMMIT_TEXT];
    bool is_durable = false;
    struct err err = {0};

    OK(git_resolve(&repo, offered, commit, &err));
    assert_int_equal(git_accept(&repo, commit, &none, &is_durable, &err), result);
    assert_int_equal(is_durable, result == ERR_NONE);
    OK(git_resolve(&repo, head, commit, &err));
    OK(git_head(&repo, found, &err));
    assert_string_equal(found, commit);
}

static void only_a_valid_successor_moves_the_branch(void **state)
{
    on(*state, "-b invalid base", "app shop v2 blog; at 1");
    on(*state, "-b first base", "app shop v2; at 1");
    on(*state, "-b second base", "app blog v2; at 1");
    on(*state, "-b again first", "app blog v2; at 2");
    offer("base", ERR_NONE, "base");
    offer("invalid", ERR_INVALID, "base");
    offer("first", ERR_NONE, "first");
    offer("second", ERR_CONFLICT, "first");
    on(*state, "base", "touch .git/refs/heads/main.lock");
    offer("again", ERR_IO, "first");
    on(*state, "base", "rm .git/refs/heads/main.lock");
    offer("again", ERR_NONE, "again");
    offer("first", ERR_NONE, "again");
}

static void a_turn_lasts_until_it_is_given_back_or_expires(void **state)
{
    const mono_t now = {0}, late = mono_add(now, TURN_MS);
    struct turns turns = {0};

    (void)state;
    turns_take(&turns, "a", now);
    turns_take(&turns, "a", now);
    turns_give_back(&turns, "a");
    assert_true(turns_is_taken(&turns, "a", now, false));
    assert_false(turns_is_taken(&turns, "", now, true));
    assert_false(turns_is_taken(&turns, "a", late, false));
    assert_true(turns_is_taken(&turns, "a", late, true));
    for (size_t i = 0; i < TURNS_MAX; i++)
        turns_take(&turns, "b", now);
    assert_false(turns_is_taken(&turns, "a", now, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_valid_successor_moves_the_branch, set_up_base,
                                        tear_down),
        cmocka_unit_test(a_turn_lasts_until_it_is_given_back_or_expires),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
