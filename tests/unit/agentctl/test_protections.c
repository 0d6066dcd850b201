/* What agentctl protect commits, and what it leaves out. */
#include "agent/desired/parse/sources.h"
#include "agent/desired/policy/recommended.h"
#include "tools/agentctl/apps/catalog/add_for.h"
#include "tools/agentctl/repository/protections.h"

#include "tests/unit/desired_fixture.h" /* last, because cmocka's macro fail hides a function */

#define HEAD "apiVersion: covey.dev/v1\nkind: Cluster\nmetadata: {name: home}\n"
#define WIKI WORKLOAD_HEAD("wiki") "  command: [x]\n  ports: [{name: http, port: 9510}]\n"
#define WIKI_FILE "apps/wiki/wiki.yaml"

struct scene {
    const char *cluster, *wiki, *bot; /* files; each may be NULL */
    const char *answers;              /* JSON with the members of the status and of the usage */
    const char *only;
    bool has_old_pi;
};

/* An app with the command "open" has an opening. */
static int close_openings(const struct context *context, const json_t *before, const char *app,
                          struct closing *closing, struct err *err)
{
    (void)context;
    (void)err;
    if (strstr(member_string(json_object_get(before, "files"), WIKI_FILE), "[open]") == NULL)
        return ERR_NONE;
    text_put(&closing->lines, "its page is open\n");
    text_put(&closing->notice, "log in to %s\n", app);
    return json_object_set_new(closing->files, WIKI_FILE, json_string(WIKI));
}

/* Returns the "files" and "items" of the plan, after which a second one must change nothing. */
static json_t *plan_for(struct scene scene)
{
    json_t *answers = json_loads(scene.answers != NULL ? scene.answers : "{}", 0, NULL), *result;
    const char *const names[] = {scene.only, NULL};
    struct protections plan = {
        .status = answers, .usage = answers, .names = names, .close = close_openings};
    char folder[DESIRED_PATH_MAX], marker[DESIRED_PATH_MAX];
    struct err err;

    plan.before =
        json_pack("{s:s, s:{s:s*, s:s*, s:s*}}", "commit", COMMIT, "files", "cluster.yaml",
                  scene.cluster, WIKI_FILE, scene.wiki, "apps/bot/bot.yaml", scene.bot);
    assert_null(sources_resolve("apps/bot/bot.yaml", SOURCES_DEFAULT, folder, marker));
    json_object_set_new(json_object_get(plan.before, "files"), marker, json_string(COMMIT));
    if (scene.has_old_pi)
        versions_add_member(&plan.members, "pi2", "0.4.0", SCHEMA_0_4);
    if (protections_plan(&plan, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    result = json_pack("{s:O, s:O, s:s*}", "files", plan.files, "items", plan.items, "notice",
                       plan.notice.data);
    json_object_update(json_object_get(plan.before, "files"), plan.files);
    protections_free(&plan);
    assert_int_equal(protections_plan(&plan, &err), ERR_NONE);
    assert_int_equal(json_object_size(plan.files), 0);
    protections_free(&plan);
    json_decref(plan.before);
    json_decref(answers);
    return result;
}

static void expect_file(struct scene scene, const char *path, const char *words)
{
    json_t *result = plan_for(scene), *files = json_object_get(result, "files");

    if (json_object_size(files) != 1 || strstr(member_string(files, path), words) == NULL)
        fail_msg("expected %s in %s", words, json_dumps(result, 0));
    json_decref(result);
}

/* @words NULL: it is not even listed. */
static void expect_left_out(struct scene scene, const char *words)
{
    json_t *result = plan_for(scene), *item = json_array_get(json_object_get(result, "items"), 0);

    assert_int_equal(json_object_size(json_object_get(result, "files")), 0);
    if (words != NULL ? strstr(member_string(item, "obstacle"), words) == NULL : item != NULL)
        fail_msg("the plan is %s", json_dumps(result, 0));
    json_decref(result);
}

static void the_settings_are_those_of_bootstrap(void **state)
{
    const struct tree_document *document;
    const struct recommended_setting *setting;
    const struct tree_node *spec;
    const char *example = "";
    struct arena arena = {0};
    size_t count = 0;

    (void)state;
    for (int i = 0; i < first_file_count; i++)
        if (strcmp(first_files[i].name, "cluster.yaml") == 0)
            example = first_files[i].text;
    assert_int_equal(tree_parse(&arena, "", example, strlen(example), &document, NULL), ERR_NONE);
    spec = tree_get(document->root, "spec");
    for (; (setting = recommended_at(count)) != NULL; count++)
        assert_string_equal(tree_text(tree_get(spec, setting->section), setting->key),
                            setting->value);
    assert_int_equal(count, tree_get(spec, "defaults")->count + tree_get(spec, "sync")->count);
    expect_left_out((struct scene){.cluster = example}, NULL);
    expect_file((struct scene){.wiki = WIKI}, "cluster.yaml", "compareRequests: true");
    arena_free(&arena);
}

static void an_opening_is_closed_in_a_settled_app(void **state)
{
    struct scene scene = {.wiki = WORKLOAD_HEAD("wiki") "  command: [open]\n", .only = "wiki"};
    json_t *result = plan_for(scene);

    (void)state;
    assert_string_equal(member_string(json_object_get(result, "files"), WIKI_FILE), WIKI);
    assert_string_equal(member_string(result, "notice"), "log in to wiki\n");
    json_decref(result);
    scene.answers =
        "{\"revisions\": [{\"app\": \"wiki\", \"candidate\": {\"state\": \"failed\"}}]}";
    result = plan_for(scene);
    assert_int_equal(json_object_size(json_object_get(result, "files")), 0);
    assert_null(json_object_get(result, "notice"));
    json_decref(result);
}

static void only_text_is_inserted(void **state)
{
    static const char *const cases[][2] = {
        {HEAD "spec:\n  defaults: {data: keep} # mine\n",
         "  defaults: {memoryLimit: 1Gi, data: keep} # mine\n"},
        {HEAD "spec:\r\n   defaults: # {a}\r\n      # why\r\n      data: keep",
         "# {a}\r\n      memoryLimit: 1Gi\r\n      # why\r\n      data: keep"},
        {HEAD "spec:\n  defaults:", "  defaults:\n    memoryLimit: 1Gi\n"},
        {HEAD "spec: {}", "spec: {defaults: {memoryLimit: 1Gi}}"},
        {HEAD, "Cluster\nspec:\n  defaults:\n    memoryLimit: 1Gi\nmetadata"},
        {"{apiVersion: covey.dev/v1, kind: Cluster, metadata: {name: a}, spec: {defaults: {}}}",
         "{name: a}, spec: {defaults: {memoryLimit: 1Gi}}}"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        expect_file((struct scene){cases[i][0], .only = "memoryLimit"}, "cluster.yaml",
                    cases[i][1]);
}

static void choices_stay(void **state)
{
    static const char chosen[] =
        CLUSTER "  defaults: {data: scratch, updateOrder: StopFirst, singletonFailover: false,\n"
                "    networkPolicy: Open, serviceAddress: Replica, memoryLimit: null,\n"
                "    diskReserve: 2Gi}\n  sync: {compareRequests: false}\n";

    (void)state;
    expect_left_out((struct scene){chosen, .wiki = WIKI "  data: keep\n"}, NULL);
}

static void what_would_do_harm_is_left_out(void **state)
{
    static const char *const cases[][2] = {
        {"networkPolicy", "bot can no longer connect to wiki"},
        {"memoryLimit", "wiki.0 uses 572 MiB"},
        {"diskReserve", "pi1 has only 95 MiB free"},
    };
    struct scene scene = {
        CLUSTER, WIKI "  data: keep\n", WORKLOAD_HEAD("bot") "  command: [curl, 'pi1:9510']\n",
        .answers = "{\"nodes\": [{\"name\": \"pi1\"}],"
                   " \"items\": [{\"name\": \"pi1\", \"memoryBytes\": 1e9, \"diskBytes\": 3e10,"
                   " \"diskFreeBytes\": 1e8,"
                   " \"instances\": [{\"name\": \"wiki.0\", \"memoryBytes\": 6e8}]}]}"};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        scene.only = cases[i][0];
        expect_left_out(scene, cases[i][1]);
    }
    scene.answers =
        "{\"revisions\": [{\"app\": \"cluster.yaml\", \"candidate\": {\"state\": \"failed\"}}]}";
    expect_left_out(scene, "the last change of cluster.yaml has not passed");
    expect_left_out((struct scene){CLUSTER, .only = "memoryLimit", .has_old_pi = true}, "pi2");
}

static void a_sealed_address_needs_the_owners_word(void **state)
{
    struct scene scene = {
        CLUSTER, WIKI,
        .bot = WORKLOAD_HEAD(
            "bot") "  command: [x]\n  build: {command: [make]}\n"
                   "  env: [{name: URL, value: '${secret:db/url}'}]\n---\n"
                   "apiVersion: covey.dev/v1\nkind: SealedSecret\nmetadata: {name: db}\n"
                   "spec: {recipients: [{node: pi1, key: QUJD}], encryptedData: {url: QUJD}}"};
    json_t *result = plan_for(scene);
    const json_t *item = member_find(json_object_get(result, "items"), "name", "networkPolicy");

    (void)state;
    assert_non_null(strstr(member_string(item, "obstacle"), "wiki would be closed to bot"));
    scene.only = "networkPolicy";
    expect_file(scene, "cluster.yaml", "networkPolicy: Isolated");
    json_decref(result);
}

static void an_outdated_entry_is_found(void **state)
{
    struct text manifest = {0};
    struct desired *desired;
    json_t *before, *names;

    (void)state;
    generated_write("# entry: rabbitmq\n" WORKLOAD_HEAD("rabbitmq") "  command: [x]\n", &manifest);
    before = json_pack("{s:{s:s}}", "files", "apps/rabbitmq/rabbitmq.yaml", manifest.data);
    assert_int_equal(parse_commit_files(before, &desired, NULL), ERR_NONE);
    names = add_list_outdated(NULL, before, desired);
    assert_int_equal(json_array_size(names), 1);
    assert_string_equal(json_string_value(json_array_get(names, 0)), "rabbitmq");
    json_decref(names);
    json_decref(before);
    desired_free(desired);
    text_free(&manifest);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_settings_are_those_of_bootstrap),
        cmocka_unit_test(an_opening_is_closed_in_a_settled_app),
        cmocka_unit_test(only_text_is_inserted),
        cmocka_unit_test(choices_stay),
        cmocka_unit_test(what_would_do_harm_is_left_out),
        cmocka_unit_test(a_sealed_address_needs_the_owners_word),
        cmocka_unit_test(an_outdated_entry_is_found),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
