/* Source folders in a commit, with real git. */
#include "tests/unit/git/git_bench.h"

#include "agent/deploy/git/branch/os_git_accept.h"
#include "proto/base/text.h"

static void expect_sources(const struct bench *bench, const char *script)
{
    char head[COMMIT_TEXT], said[CHILD_ERRORS_MAX];
    const struct desired_file *files;
    struct git_tree *tree = NULL;
    struct err err = {0};
    size_t count;

    assert_int_equal(person(bench, script, NULL), 0);
    assert_int_equal(person(bench,
                            "git add .; git commit -qm sources; git push -q one main;"
                            " git rev-parse HEAD:apps/a/src >&2",
                            said),
                     0);
    OK(git_head(&bench->one, head, &err));
    OK(git_read_tree(&bench->one, head, &tree, &err));
    files = git_tree_files(tree, &count);
    assert_int_equal(count, 3);
    assert_string_equal(files[0].path, "apps/a//apps/a/src/");
    assert_memory_equal(files[0].data, said, COMMIT_TEXT - 1);
    git_tree_free(tree);
}

static void a_source_folder_is_read_as_its_id(void **state)
{
    const struct bench *bench = *state;

    push_first(bench);
    expect_sources(bench, "printf 'apiVersion: covey.dev/v1\\nspec: {build: {}}' >apps/a/a.yaml;"
                          " mkdir apps/a/src; echo '{{' >apps/a/src/kustomization.yaml");
    expect_sources(bench, "ln -s kustomization.yaml apps/a/src/link");
    expect_sources(bench, "cd apps/a/src; seq -f %g.yaml 5000 | xargs touch");
    expect_sources(bench, "head -c 5000000 /dev/zero >apps/a/src/big.yaml;"
                          " iconv -t UTF-16 apps/a/a.yaml >a; mv a apps/a/a.yaml");
}

/* Commits what @script leaves, and writes "PATH PATH" for the files that are read. */
static void list_commit(const struct bench *bench, const char *script, char commit[COMMIT_TEXT],
                        char paths[PATH_ROOM])
{
    const struct desired_file *files;
    struct git_tree *tree = NULL;
    struct err err = {0};
    size_t count;

    assert_int_equal(person(bench, script, NULL), 0);
    assert_int_equal(person(bench, "git add .; git commit -qm more; git push -q one main", NULL),
                     0);
    OK(git_head(&bench->one, commit, &err));
    OK(git_read_tree(&bench->one, commit, &tree, &err));
    paths[0] = '\0';
    files = git_tree_files(tree, &count);
    for (size_t i = 0; i < count; i++)
        text_join(paths, PATH_ROOM, " ", "%s", files[i].path);
    git_tree_free(tree);
}

#define BUILD(source) "printf 'apiVersion: covey.dev/v1\\nspec: {build: {source: " source "}}'"

static void a_manifest_names_a_folder_anywhere(void **state)
{
    char commit[COMMIT_TEXT], paths[PATH_ROOM];

    push_first(*state);
    list_commit(*state,
                "git rm -rq .; mkdir -p apps/a/code apps/a/deep/er shared/c; touch shared/c/x;"
                " echo '{{' >apps/a/code/x.yaml; ln -s x.yaml apps/a/code/link;" BUILD(
                    "../../code") ">apps/a/deep/er/w.yaml;" BUILD("/shared/c") ">apps/a/s.yaml",
                commit, paths);
    assert_string_equal(paths, "apps/a//apps/a/code/ apps/a//shared/c/ apps/a/deep/er/w.yaml "
                               "apps/a/s.yaml");
}

static void a_pushed_folder_has_no_manifests(void **state)
{
    char commit[COMMIT_TEXT], paths[PATH_ROOM];

    push_first(*state);
    list_commit(*state,
                "git rm -rq .; mkdir -p apps/a/src apps/b/src; touch apps/a/src/x.yaml;"
                " git add .; git commit -qm push -m 'Source-Commit: 1'; touch apps/b/src/x.yaml",
                commit, paths);
    assert_string_equal(paths, "apps/a//apps/a/src/ apps/b/src/x.yaml");
}

static void a_submodule_in_a_source_folder_is_not_admitted(void **state)
{
    const struct bench *bench = *state;
    static const struct outdated_members none;
    char before[COMMIT_TEXT], commit[COMMIT_TEXT], paths[PATH_ROOM], *warnings = NULL;
    struct desired *desired = NULL;
    bool is_durable = false;
    struct err err = {0};

    push_first(bench);
    list_commit(bench,
                "git rm -rq .; mkdir -p apps/a/src/lib; touch apps/a/src/x; printf 'apiVersion: "
                "covey.dev/v1\\nkind: Workload\\nmetadata: {name: a}\\nspec: {command: [x], "
                "build: {command: [make]}}' >apps/a/a.yaml",
                before, paths);
    list_commit(bench, "cd apps/a/src/lib; git init -q; git commit -q --allow-empty -m lib", commit,
                paths);
    OK(git_parse_commit(&bench->one, commit, &desired, &err));
    for (size_t i = 0; i < 2; i++) {
        FAILS(git_admit(&bench->one, i == 0 ? before : "", commit, desired, NULL, &none, &warnings,
                        NULL, &err),
              ERR_INVALID, "apps/a/src/lib: a submodule");
        free(warnings);
    }
    desired_free(desired);
    OK(git_advance(&bench->one, commit, before, &err));
    FAILS(git_accept(&bench->one, commit, &none, &is_durable, &err), ERR_INVALID, "a submodule");
}

/* The objects of a source folder are not even opened. */
static void only_a_lost_manifest_is_damage(void **state)
{
    const struct bench *bench = *state;
    char commit[COMMIT_TEXT], paths[PATH_ROOM], own[PATH_ROOM + 8];
    const struct git_repo repo = {.path = own, .branch = "main"};
    struct git_tree *tree = NULL;
    struct err err = {0};

    push_first(bench);
    list_commit(bench,
                "mkdir -p apps/a/src/lib; echo 1 >apps/a/src/lib/x;" BUILD("src") ">apps/a/a.yaml",
                commit, paths);
    snprintf(own, sizeof own, "%s/.git", bench->work);
    person(bench, "rm .git/objects/$(git rev-parse HEAD:apps/a/src | sed 's,..,&/,')", NULL);
    OK(git_read_tree(&repo, commit, &tree, &err));
    git_tree_free(tree);
    person(bench, "rm .git/objects/$(git rev-parse HEAD:apps/a/a.yaml | sed 's,..,&/,')", NULL);
    FAILS(git_read_tree(&repo, commit, &tree, &err), ERR_IO, "apps/a/a.yaml: its content cannot");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_source_folder_is_read_as_its_id, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_manifest_names_a_folder_anywhere, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_pushed_folder_has_no_manifests, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_submodule_in_a_source_folder_is_not_admitted, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(only_a_lost_manifest_is_damage, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
