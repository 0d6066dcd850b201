/* Merges of real histories, and the versions that they set aside. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/os_git_merge.h"

static struct err err;

/* Merges two branches in both orders, and makes the result the branch main. */
static int merge(const struct bench *bench, const char *one, const char *other)
{
    const struct git_failed_versions none = {0};
    char ids[2][COMMIT_TEXT], merged[2][COMMIT_TEXT], target[COMMIT_TEXT + 16];
    int rc;

    OK(git_resolve(&repo, one, ids[0], &err));
    OK(git_resolve(&repo, other, ids[1], &err));
    rc = git_merge(&repo, ids[0], ids[1], none, merged[0], &err);
    assert_int_equal(git_merge(&repo, ids[1], ids[0], none, merged[1], &err), rc);
    if (rc != ERR_NONE)
        return rc;
    assert_string_equal(merged[0], merged[1]);
    snprintf(target, sizeof target, "-B main %s", merged[0]);
    on(bench, target, "git fsck --strict --no-dangling");
    return ERR_NONE;
}

static int merge_changes(const struct bench *bench, const char *left, const char *right)
{
    on(bench, "-B left base", left);
    on(bench, "-B right base", right);
    return merge(bench, "left", "right");
}

static void parts_are_taken_or_combined(void **state)
{
    static const struct {
        const char *left, *right, *check;
        bool has_conflict;
    } cases[] = {
        {"app shop v2; at 1", "app blog v3; app new v1; at 2",
         "has shop v2; has blog v3; has new v1", false},
        {"rm -r apps/shop; app new v1; at 1", "app blog v3; at 2",
         "test ! -e apps/shop; has blog v3", false},
        {"mkdir -p src/a; touch src/a/x '*'; chmod +x '*'; at 1",
         "mkdir -p src/b; touch src/b/x; ln -s src ':a b'; at 2",
         "test -x '*'; test -L ':a b'; ls src/a/x src/b/x", false},
        {"app shop v2; at 1", "app shop v2; at 2", "has shop v2", false},
        {"app shop v2; touch apps/shop/x; app blog v2; at 1", "app shop v3; at 2",
         "has shop v3; test ! -e apps/shop/x; has blog v2", true},
        {"app shop v2; at 1", "rm -r apps/shop; at 2", "has shop v2", true},
        {"limit shop 10.0.0.0/8; at 1", "app shop v3; at 2", "ls apps/shop/r.yaml; has shop v3",
         false},
        {"limit shop 10.0.0.0/8; app shop v2; at 1", "app shop v3; at 2", "ls apps/shop/r.yaml",
         true},
        {"code a; at 1 'Source-Commit: 1'", "code b; at 2", "ls apps/shop/src/a apps/shop/src/b",
         false},
        {"code a; at 1 'Source-Commit: 1'", "code b; at 2 'Source-Commit: 2'",
         "test ! -e apps/shop/src/a", true},
        /* The two Routes have one name, so they are not valid together. */
        {"limit shop 10.0.0.0/8; at 1",
         "limit shop 10.0.0.0/8; mv apps/shop/r.yaml apps/shop/s.yaml; at 2",
         "test ! -e apps/shop/r.yaml", true},
        {"mkdir apps/shop/files; touch apps/shop/files/covey-release-steps; at 1",
         "app shop v3; at 2", "test ! -e apps/shop/files", true},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        OK(merge_changes(*state, cases[i].left, cases[i].right));
        on(*state, "main", cases[i].check);
        assert_int_equal(git_has_conflict(&repo, "shop"), cases[i].has_conflict);
        assert_false(git_has_conflict(&repo, "blog"));
    }
}

static void some_merges_need_a_person(void **state)
{
    static const struct {
        const char *left, *right, *why;
    } cases[] = {
        {"echo '#1' >>cluster.yaml; at 1", "echo '#2' >>cluster.yaml; at 2",
         "both change cluster.yaml"},
        {"app one v1 web; at 1", "app two v1 web; at 2", "not valid"},
        {"rm -r apps/shop; at 1", "rm -r apps/blog; at 2", ""},
        {"limit shop 10.1.0.0/16; at 1", "limit shop 10.2.0.0/16; at 2", "who may use shop"},
        {"app shop v2; at 1 'Canary: pi1'", "app blog v2; at 2", "canary"},
        {"git commit -q --amend -m other", "app blog v2; at 2", "no commit in common"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        FAILS(merge_changes(*state, cases[i].left, cases[i].right), ERR_CONFLICT, cases[i].why);
}

static size_t count_conflicts(struct git_conflicts *conflicts)
{
    char head[COMMIT_TEXT];

    OK(git_head(&repo, head, &err));
    OK(git_update_conflicts(&repo, head, conflicts, &err));
    assert_int_equal(git_has_conflict(&repo, "shop"), conflicts->count > 0);
    return conflicts->count;
}

static void only_an_answer_on_top_of_both_versions_settles(void **state)
{
    static const struct {
        const char *left, *later;
        bool settles;
    } cases[] = {
        {"code a", "code z; at 5", true},
        {"code a", "at 5 'Retry: shop'", true},
        {"code a", "app shop v9; at 5", false},
        {"code a", "at 5 'Dismisses: shop'", true},
        {"code a; app shop v2", "code z; app shop v9; at 5 'Retry: shop'", false},
        {"code a; app shop v2", "at 5 'Dismisses: blog'", false},
        {"code a; app shop v2", "at 5 'Dismisses: shop'", true},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct git_conflicts conflicts = {0};
        char id[COMMIT_TEXT], left[128];

        snprintf(left, sizeof left, "%s; at 1 'Source-Commit: 1'", cases[i].left);
        OK(merge_changes(*state, left, "code b; at 2 'Source-Commit: 2'"));
        assert_int_equal(count_conflicts(&conflicts), 1);
        on(*state, "main", "app blog v2; at 3 'Retry: blog'");
        on(*state, "right", "code c; at 4");
        OK(merge(*state, "main", "right"));
        assert_int_equal(count_conflicts(&conflicts), 1);
        OK(git_resolve(&repo, "left", id, &err));
        assert_string_equal(conflicts.items[0].set_aside, id);
        OK(git_resolve(&repo, "right", id, &err));
        assert_string_equal(conflicts.items[0].taken, id);
        on(*state, "main", cases[i].later);
        assert_int_equal(count_conflicts(&conflicts), cases[i].settles ? 0 : 1);
    }
}

static void any_change_settles_a_conflict_of_0_6(void **state)
{
    on(*state, "-B left base", "app shop v2; at 1");
    on(*state, "-B main base",
       "app shop v3; at 2; git merge -q -s ours left -m merge -m \"Set-Aside: shop $(git rev-parse "
       "left)\"");
    assert_true(git_has_conflict(&repo, "shop"));
    on(*state, "main", "app shop v4; at 3");
    assert_false(git_has_conflict(&repo, "shop"));
}

/* Git follows the merge's first parent, and so names the base as the version of shop. */
static void a_third_pi_does_not_revive_an_undone_change(void **state)
{
    on(*state, "-B third base", "app shop v2; at 1; git branch undone; app new v1; at 2");
    on(*state, "undone", "app shop v1; at 3");
    on(*state, "-B main base", "app blog v2; at 4; git merge -q --no-edit undone");
    OK(merge(*state, "main", "third"));
    on(*state, "main", "has shop v1; has blog v2; has new v1");
    assert_false(git_has_conflict(&repo, "shop"));
}

static void a_change_that_was_undone_sets_nothing_aside(void **state)
{
    on(*state, "-B main base", "app shop v2; at 1");
    on(*state, "-B reverted base", "app shop v3; at 2; app shop v1; at 3");
    OK(merge(*state, "main", "reverted"));
    on(*state, "main", "has shop v2");
    assert_false(git_has_conflict(&repo, "shop"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(parts_are_taken_or_combined, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(some_merges_need_a_person, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(any_change_settles_a_conflict_of_0_6, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_an_answer_on_top_of_both_versions_settles, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_third_pi_does_not_revive_an_undone_change, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_change_that_was_undone_sets_nothing_aside, set_up_base,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
