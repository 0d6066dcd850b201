/* What the rollback of an app changes if its manifest is the owner's. lab.releases has a generated
 * one. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/releases/os_git_releases.h"

static struct err err;

/* "built NAME FOLDER VERSION" gives an app a build, and that its sources. */
#define BUILT                                                                                      \
    "built() { mkdir -p apps/$1/$2; echo $3 >apps/$1/$2/x; doc Workload $1-job"                    \
    " \"command: [x], build: {source: $2, command: [make]}\" >apps/$1/b.yaml; }\n"
#define PUSHED " 'Source-Commit: " HUGE_COMMIT "'"

/* Runs @script, and rolls shop back by one release. */
static int roll_back(const struct bench *bench, const char *script)
{
    static struct git_releases releases;
    const struct git_rollback rollback = {.to = &releases.items[1], .now = 1700000009};
    char text[1024], commit[COMMIT_TEXT];
    int rc;

    on(bench, "-B main base", script);
    releases = (struct git_releases){0};
    OK(git_list_releases(&repo, "shop", &releases, &err));
    rc = git_rollback_text(&repo, &releases, &rollback, text, sizeof text, &err);
    if (rc != ERR_NONE)
        return rc;
    OK(git_write_commit(&repo, text, strlen(text), commit, &err));
    on(bench, commit, "");
    return ERR_NONE;
}

static void only_that_app_goes_back(void **state)
{
    static const struct {
        const char *script, *check;
    } cases[] = {
        {"app shop v2; app blog v2; at 1; app blog v3; at 2", "has shop v1; has blog v3"},
        {"app shop v2; at 5; app shop v3; at 1", "has shop v2"}, /* a clock was wrong */
        {"rm -r apps/shop; at 1", "has shop v1"},
        {BUILT "built shop ../../src/s v1; at 1; echo v2 >src/s/x; at 2", "grep v1 src/s/x"},
        {BUILT "built shop src v1; at 1" PUSHED "; built shop src v2; app shop mine; at 2",
         "grep v1 apps/shop/src/x; has shop mine"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        OK(roll_back(*state, cases[i].script));
        on(*state, "HEAD", cases[i].check);
    }
}

/* The next push tells by the trailer whether it has the history of the files that it replaces. */
static void a_rollback_to_a_setting_names_the_push_of_its_code(void **state)
{
    OK(roll_back(*state, BUILT "built shop src v1; at 1" PUSHED "; app shop mine; at 2; "
                               "built shop src v2; at 3"));
    on(*state, "HEAD", "git log -1 | grep" PUSHED);
}

static void a_rollback_that_does_more_is_refused(void **state)
{
    FAILS(roll_back(*state, "limit shop 10.0.0.0/8; at 1"), ERR_CONFLICT, "more clients");
    FAILS(
        roll_back(*state, BUILT "built shop ../../src/s v1; at 1; built blog ../../src/s v2; at 2"),
        ERR_CONFLICT, "shares the sources");
    FAILS(roll_back(*state, "app shop v2 other; app blog v2 shop; at 1"), ERR_INVALID, "not fit");
    FAILS(roll_back(*state, "rm -r apps/shop; at 1; app shop v2; at 2"), ERR_INVALID, "no code");
}

/* The subjects of shop's releases, with a star behind the one that the head has. */
static void expect_releases(const struct bench *bench, const char *script, const char *expected)
{
    static struct git_releases releases;
    const struct git_release *in_head;
    char subjects[256] = "";

    on(bench, "-B main base", script);
    for (int is_indexed = 0; is_indexed <= 1; is_indexed++) {
        releases = (struct git_releases){0};
        subjects[0] = '\0';
        OK(git_list_releases(&repo, "shop", &releases, &err));
        OK(git_find_release(&repo, &releases, releases.head, &in_head, &err));
        for (size_t i = 0; i + 1 < releases.count; i++)
            text_join(subjects, sizeof subjects, " ", "%s%s", releases.items[i].subject,
                      &releases.items[i] == in_head ? "*" : "");
        assert_string_equal(subjects, expected);
        OK(git_tidy(&repo, &err));
    }
}

#define SAY "say() { git add -A; git commit -q --allow-empty -m $1 -m \"${2-}\"; }\n"

static void a_release_changes_or_retries_the_app(void **state)
{
    expect_releases(*state, SAY "app shop v2; say a; app blog v2; say b", "a*");
    expect_releases(*state, SAY "app shop v2; say a; say b 'Retry: shop'; say c 'Retry: shop2'",
                    "b* a");
    expect_releases(*state,
                    SAY "app shop v2; say a; say b 'Retry: shop'; git checkout -qB side;"
                        " app blog v2; say c; git checkout -q main; git merge -q --no-ff side -m d",
                    "b* a");
    expect_releases(*state,
                    SAY "app shop v2; say a; git checkout -qB side; app shop v3; say b;"
                        " git checkout -q main; git merge -q --no-ff -s ours side -m c",
                    "b a*");
    expect_releases(*state,
                    SAY "git checkout -qB side; app shop v2; say a; git checkout -q main;"
                        " git merge -q --no-ff --no-commit side; app shop v3; say b; say c",
                    "b* a");
}

static void folders_of_an_earlier_head_are_not_taken(void **state)
{
    static struct git_releases releases;
    struct desired *earlier = NULL;
    char head[COMMIT_TEXT];

    on(*state, "-B main base", BUILT "built shop ../../src/s v1; at 1");
    OK(git_head(&repo, head, &err));
    OK(git_parse_commit(&repo, head, &earlier, &err));
    for (int has_moved = 0; has_moved <= 1; has_moved++) {
        releases = (struct git_releases){0};
        git_expect_releases(head, earlier, "shop", &releases);
        OK(git_list_releases(&repo, "shop", &releases, &err));
        assert_int_equal(releases.folder_count, 2);
        assert_string_equal(releases.folders[1], has_moved ? "src/t" : "src/s");
        if (!has_moved)
            on(*state, "main", BUILT "built shop ../../src/t v1; at 2");
    }
    desired_free(earlier);
}

static void a_damaged_index_of_the_history_is_dropped(void **state)
{
    on(*state, "-B main base", "");
    OK(git_tidy(&repo, &err));
    on(*state, "main",
       "for f in .git/objects/info/commit-graphs/*.graph; do"
       " dd if=/dev/zero of=$f bs=1 seek=1120 count=40 conv=notrunc; done; ! git fsck");
    OK(git_repair(&repo, NULL, "", &err));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_release_changes_or_retries_the_app, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_damaged_index_of_the_history_is_dropped, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(folders_of_an_earlier_head_are_not_taken, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_that_app_goes_back, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(a_rollback_to_a_setting_names_the_push_of_its_code,
                                        set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(a_rollback_that_does_more_is_refused, set_up_base,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
