/* Which apps the commits of a range change, with real git. */
#include "tests/unit/git/git_bench.h"

#include "agent/deploy/git/os_git_changes.h"
#include "proto/base/text.h"

#define SAVE                                                                                       \
    "save() { for f; do mkdir -p \"$(dirname \"$f\")\"; date +%N >>\"$f\"; done; git add -A; git " \
    "commit -qm x; }; "

/* Pushes the commits of @script. @wanted has their apps, each list ending with ";". */
static void expect(const struct bench *bench, const char *script, const char *wanted)
{
    static const struct desired_folder folders[] = {{"a", "src/lib"}, {"b", "src/lib"}};
    struct desired head = {.folders = folders, .folder_count = 2};
    char since[COMMIT_TEXT], text[256] = "";
    struct changes *changes;
    struct err err = {0};
    int64_t place;

    OK(git_head(&bench->one, since, &err));
    person(bench, script, NULL);
    person(bench, "git push -q one main", NULL);
    OK(git_head(&bench->one, head.commit, &err));
    OK(git_count(&bench->one, head.commit, &place, &err));
    OK(git_list_changes(&bench->one, since, &head, (uint32_t)place, &changes, &err));
    for (const struct change *c = changes->items; c < changes->items + changes->count; c++) {
        OK(git_count(&bench->one, c->commit, &place, &err));
        assert_int_equal(c->place, place);
        for (size_t i = 0; i < c->apps.count; i++)
            text_join(text, sizeof text, "", "%s", c->apps.names[i]);
        text_join(text, sizeof text, "", "%s;", c->is_empty ? "empty" : "");
    }
    assert_string_equal(text, wanted);
    changes_free(changes);
    memset(since, 'e', COMMIT_TEXT - 1);
    assert_int_equal(git_list_changes(&bench->one, since, &head, 9, &changes, &err), ERR_NOTFOUND);
}

static void commits_name_their_apps(void **state)
{
    const struct bench *bench = *state;

    push_first(bench);
    expect(bench, SAVE "save 'apps/a/x y' apps/c/x; save README; save src/lib/x; save src/libs/x",
           "ac;;ab;;");
    expect(bench, SAVE "git mv apps/c apps/d; save; save cluster.yaml", "cd;cluster.yaml;");
    expect(bench,
           "git commit -q --allow-empty -m x; git commit -q --allow-empty -m x -m 'Retry: b, d'",
           "empty;bd;");
    expect(bench, SAVE "git branch side; save apps/a/x", "a;");
    expect(bench,
           SAVE
           "git checkout -q side; save apps/b/x; git checkout -q main; git merge -q --no-edit side",
           "b;;");
    expect(bench,
           SAVE "git checkout -q side; save apps/d/x; git checkout -q main; git merge -q --no-edit "
                "-s ours side",
           "d;d;");
    /* Two merges of the same commits have chosen differently, and a third takes the second. */
    expect(bench, SAVE "git branch y; save apps/a/x; git branch x", "a;");
    expect(bench,
           SAVE "git checkout -q y; save apps/a/y; git checkout -q main; git merge -q --no-edit "
                "-s ours y",
           "a;a;");
    expect(bench,
           "git checkout -q y; git merge -q --no-edit -s ours x; git merge -q --no-edit -s ours "
           "main; git checkout -q main; git merge -q y",
           "a;a;");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(commits_name_their_apps, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
