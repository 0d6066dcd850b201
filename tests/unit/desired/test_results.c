/* spec.build and spec.downloads: source folders, identities and placeholders. */
#include <stdio.h>

#include "agent/desired/parse/sources.h"
#include "agent/desired/placeholder.h"
#include "proto/base/rng.h"
#include "tests/unit/desired_fixture.h"

#define MANIFEST "apps/a/a.yaml"
#define TREE_1 "1111111111111111111111111111111111111111"
#define TREE_2 "2222222222222222222222222222222222222222"
#define SUM_1 TREE_1 "111111111111111111111111"
#define SUM_2 TREE_2 "2222222222222222222222AB"
#define WEB WORKLOAD_HEAD("web") "  command: [x]\n"
#define MAKE(more) WEB "  build: {command: [make]" more "}\n"
#define COMMIT_OF(document, tree)                                                                  \
    FILES(FILE_OF(MANIFEST, document), FILE_OF("apps/a//apps/a/src/", tree))
#define FROM(url, sum) "url: \"https://example.org/" url "\", sha256: \"" sum "\""

static const struct platform pi32 = {"armhf", .release = "bookworm"},
                             pi64 = {"arm64", .release = "bookworm"},
                             upgraded = {"armhf", .release = "trixie"};

static void a_source_folder_is_resolved_or_refused(void **state)
{
    static const struct {
        const char *written, *folder; /* NULL: refused */
    } cases[] = {{"src", "apps/a/src"},
                 {"./src/", "apps/a/src"},
                 {"../b/code", "apps/b/code"},
                 {"../../services/x", "services/x"},
                 {"/services//x/", "services/x"},
                 {"/apps-old", "apps-old"},
                 {"files2", "apps/a/files2"},
                 {".", NULL},
                 {"..", NULL},
                 {"/", NULL},
                 {"../b", NULL},
                 {"../../..", NULL},
                 {"files/x", NULL},
                 {"src\\x", NULL},
                 {"src\nx", NULL}};
    char folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *objection = sources_resolve(MANIFEST, cases[i].written, folder, marker);

        assert_int_equal(objection == NULL, cases[i].folder != NULL);
        if (objection != NULL)
            continue;
        assert_string_equal(folder, cases[i].folder);
        assert_true(sources_is_marker(marker) && desired_wants(marker));
    }
}

static void no_accepted_folder_leaves_the_repository_or_hides_an_app(void **state)
{
    static const char *const parts[] = {"/", "/", "..", ".", "apps", "a", "b", "src"};
    char folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX], written[128];
    struct rng rng;

    (void)state;
    rng_seed(&rng, 44);
    for (int round = 0; round < 20000; round++) {
        struct source source = {.folder = folder};
        size_t used = 0;

        for (int64_t n = rng_range(&rng, 1, 12); n > 0; n--)
            used += (size_t)snprintf(written + used, sizeof written - used, "%s",
                                     parts[rng_range(&rng, 0, 7)]);
        if (sources_resolve(MANIFEST, written, folder, marker) != NULL)
            continue;
        assert_null(strstr(marker, "/../"));
        assert_false(sources_contain(&(struct sources){&source, .count = 1}, "apps/b/b.yaml"));
        assert_false(sources_contain(&(struct sources){&source, .count = 1}, MANIFEST));
    }
}

static void a_manifest_among_sources_names_no_source(void **state)
{
    const struct desired_file *files =
        FILES(FILE_OF(MANIFEST, MAKE("")), FILE_OF("apps/a/src/x.yaml", MAKE(", source: /other")));
    struct sources sources = {0};

    (void)state;
    assert_int_equal(sources_scan(&sources, &files[0], NULL), ERR_NONE);
    assert_int_equal(sources_scan(&sources, &files[1], NULL), ERR_NONE);
    assert_int_equal(sources.count, 1);
    assert_true(sources_contain(&sources, "apps/a/src/kustomization.yaml"));
    assert_false(sources_contain(&sources, "apps/a/src.yaml"));
    sources_free(&sources);
}

/* Whether @files restart web, and whether they are built or fetched anew, after @before. */
static void expect_change(const struct desired_file *before, const struct desired_file *files,
                          bool restarts, bool is_new)
{
    struct desired *a = accepted(before), *b = accepted(files);

    assert_int_equal(
        desired_workload(a, "web")->generation != desired_workload(b, "web")->generation, restarts);
    assert_int_equal(results_any_new(a, b), is_new);
    desired_free(a);
    desired_free(b);
}

static void only_inputs_restart_a_workload(void **state)
{
    const struct desired_file *base = COMMIT_OF(MAKE(", packages: [gcc, make]"), TREE_1);

    (void)state;
    expect_change(base, COMMIT_OF(MAKE(", packages: [make, gcc], source: ./src"), TREE_1), false,
                  false);
    expect_change(base, COMMIT_OF(MAKE(", packages: [gcc, make]") "  replicas: 2\n", TREE_1), false,
                  false);
    expect_change(base, COMMIT_OF(MAKE(", packages: [gcc, make], memory: 1Gi"), TREE_1), false,
                  true);
    expect_change(base, COMMIT_OF(MAKE(", packages: [gcc, make]"), TREE_2), true, true);
    expect_change(base, COMMIT_OF(MAKE(", packages: [gcc]"), TREE_1), true, true);
    expect_change(base, COMMIT_OF(MAKE(", packages: [gcc, make], env: [{name: A}]"), TREE_1), true,
                  true);
}

static void a_new_release_step_holds_the_commit_and_restarts_nothing(void **state)
{
#define STEP(command) "  lifecycle: {preUpdate: {exec: {command: [" command "]}}}\n"
    (void)state;
    expect_change(COMMIT_OF(MAKE(""), TREE_1), COMMIT_OF(MAKE("") STEP("a"), TREE_1), false, true);
    expect_change(COMMIT_OF(WEB STEP("a"), TREE_1), COMMIT_OF(WEB STEP("b"), TREE_1), false, true);
    expect_change(COMMIT_OF(WEB STEP("a"), TREE_1),
                  COMMIT_OF(WEB STEP("a") "  replicas: 2\n", TREE_1), false, false);
}

static void those_who_share_the_build_wait_for_a_step_unless_it_needs_them(void **state)
{
#define OTHER(name, more) "---\n" WORKLOAD_HEAD(name) "  command: [x]\n" more
    /* clang-format off */
    struct desired *desired = accepted(COMMIT_OF(MAKE("") STEP("a") "  dependsOn: [db]\n"
        OTHER("db", "  dependsOn: [queue]\n")
        OTHER("queue", "  buildFrom: web\n")
        OTHER("worker", "  buildFrom: web\n"), TREE_1));
    /* clang-format on */

    (void)state;
    assert_string_equal(desired_workload(desired, "web")->needs[0], "db");
    assert_null(desired_workload(desired, "web")->needs[1]);
    assert_string_equal(desired_workload(desired, "worker")->release.owner, "web");
    assert_null(desired_workload(desired, "queue")->release.owner);
    assert_null(desired_workload(desired, "db")->release.owner);
    desired_free(desired);
}

static void a_shared_build_restarts_those_who_share_it(void **state)
{
#define SHARED                                                                                     \
    WEB "  buildFrom: api\n---\n" WORKLOAD_HEAD("api") "  command: [x]\n"                          \
                                                       "  build: {command: [make]}\n"
    (void)state;
    expect_change(COMMIT_OF(SHARED, TREE_1), COMMIT_OF(SHARED, TREE_2), true, true);
}

#define TOOLS(go, theme)                                                                           \
    "  build: {command: [make], env: [{name: GO, value: \"${download:go}/bin/go\"}]}\n"            \
    "  downloads: [{name: go, " go "}, {name: theme, " theme "}]\n"

static uint64_t inputs_of_build(const char *document)
{
    struct desired *desired = accepted(
        FILES({MANIFEST, document, strlen(document)}, FILE_OF("apps/a//apps/a/src/", TREE_1)));
    uint64_t inputs = result_find(&desired->workloads[0], NULL)->inputs;

    desired_free(desired);
    return inputs;
}

static void only_the_checksum_of_a_named_download_is_an_input_of_a_build(void **state)
{
    uint64_t inputs = inputs_of_build(WEB TOOLS(FROM("1.tgz", SUM_1), FROM("t", SUM_1)));

    (void)state;
    assert_true(inputs != inputs_of_build(WEB TOOLS(FROM("1.tgz", SUM_2), FROM("t", SUM_1))));
    assert_true(inputs == inputs_of_build(WEB TOOLS(FROM("2.tgz", SUM_1), FROM("t", SUM_2))));
}

static void a_shared_build_brings_its_downloads(void **state)
{
#define API                                                                                        \
    "---\n" WORKLOAD_HEAD("api") "  command: [x]\n" TOOLS(FROM("1.tgz", SUM_1), FROM("t", SUM_1))
    struct desired *desired = accepted(COMMIT_OF(WEB "  buildFrom: api\n" API, TREE_1));

    (void)state;
    assert_non_null(result_find(desired_workload(desired, "web"), "go"));
    assert_null(result_find(desired_workload(desired, "web"), "theme"));
    desired_free(desired);
    refused(
        COMMIT_OF(WEB "  buildFrom: api\n  downloads: [{name: go, " FROM("1.tgz", SUM_2) "}]\n" API,
                  TREE_1),
        MANIFEST ":6: spec.buildFrom: the build of api uses another download named go; remove or "
                 "rename this workload's",
        NULL);
}

static void expect_path(const struct desired *desired, const struct platform *platform,
                        const char *text, const char *expected)
{
    const struct placeholder_values values = {
        .workload = desired_workload(desired, "web"), .results = "/r", .platform = platform};
    char *expanded;

    assert_int_equal(placeholder_expand(text, &values, &expanded), ERR_NONE);
    assert_string_equal(expanded, expected);
    free(expanded);
}

static void a_path_depends_on_the_kind_of_node(void **state)
{
    /* clang-format off */
    struct desired *desired = accepted(COMMIT_OF(MAKE("") "  downloads:\n"
        "  - {name: tool, armhf: {" FROM("32", SUM_1) "}, arm64: {" FROM("64", SUM_2) "}}\n"
        "  - {name: theme, " FROM("t.TAR.gz?raw=1", SUM_1) "}\n", TREE_1));
    /* clang-format on */

    (void)state;
    /* These names are stored, so they must not change between releases. */
    expect_path(desired, &pi32, "${self:buildDir}/x", "/r/fb9f0380bd991e5f-armhf-bookworm/x");
    expect_path(desired, &pi64, "${self:buildDir}", "/r/fb9f0380bd991e5f-arm64-bookworm");
    expect_path(desired, &upgraded, "${self:buildDir}", "/r/fb9f0380bd991e5f-armhf-trixie");
    expect_path(desired, &upgraded, "${download:tool}", "/r/1111111111111111-program-tool/tool");
    expect_path(desired, &pi64, "${download:tool}", "/r/2222222222222222-program-tool/tool");
    expect_path(desired, &pi64, "${download:theme} ${download:x}",
                "/r/1111111111111111-tar-theme ${download:x}");
    assert_string_equal(desired->workloads[0].results[1].files[1].sha256 + 62, "ab");
    desired_free(desired);
}

static void mistakes_are_refused_with_their_line(void **state)
{
    (void)state;
    refused(COMMIT_OF(MAKE(", source: code"), TREE_1),
            MANIFEST ":6: spec.build.source: the repository has no folder apps/a/code: put the "
                     "sources there and add them to Git, or name their folder here",
            NULL);
    refused(COMMIT_OF(MAKE(", env: [{name: A, value: \"${node:name}\"}]"), TREE_1),
            MANIFEST ":6: spec.build.env[0].value: \"${node:name}\" is not available to a build, "
                     "which gets only ${var:NAME}, ${download:NAME} and ${secret:NAME/KEY}",
            NULL);
    refused(COMMIT_OF(WEB "  build: {command: [make, \"${secret:a/b}\"]}\n", TREE_1),
            MANIFEST
            ":6: spec.build.command[1]: every user on the node can read arguments: put the "
            "secret in build.env",
            NULL);
    refused(COMMIT_OF(MAKE(", env: [{name: A, value: \"${secret:a/b}\"}]"), TREE_1),
            MANIFEST
            ":6: spec.build.env[0].value: there is no SealedSecret \"a\" in this repository",
            NULL);
    refused(COMMIT_OF(WEB "  buildFrom: web\n", TREE_1),
            MANIFEST ":6: spec.buildFrom: there is no workload web with a spec.build", NULL);
    refused(COMMIT_OF(WEB "  workingDir: ${self:buildDir}\n", TREE_1),
            MANIFEST ":6: spec.workingDir: the workload has no spec.build", NULL);
    refused(COMMIT_OF(WEB "  downloads: [{name: a, url: \"https://example.org/a\"}]\n", TREE_1),
            MANIFEST ":6: spec.downloads[0]: expected either url and sha256, or both of them below "
                     "armhf, arm64 or amd64",
            NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_source_folder_is_resolved_or_refused),
        cmocka_unit_test(no_accepted_folder_leaves_the_repository_or_hides_an_app),
        cmocka_unit_test(a_manifest_among_sources_names_no_source),
        cmocka_unit_test(only_inputs_restart_a_workload),
        cmocka_unit_test(a_new_release_step_holds_the_commit_and_restarts_nothing),
        cmocka_unit_test(those_who_share_the_build_wait_for_a_step_unless_it_needs_them),
        cmocka_unit_test(a_shared_build_restarts_those_who_share_it),
        cmocka_unit_test(only_the_checksum_of_a_named_download_is_an_input_of_a_build),
        cmocka_unit_test(a_shared_build_brings_its_downloads),
        cmocka_unit_test(a_path_depends_on_the_kind_of_node),
        cmocka_unit_test(mistakes_are_refused_with_their_line),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
