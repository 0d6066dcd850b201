/* Edits of settings.yaml, as the parser of a commit sees them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/desired/versions.h"
#include "tools/agentctl/generate/settings_file.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define HEAD "apiVersion: covey.dev/v1\nkind: "
#define SETTINGS "# mine\n" HEAD "Settings\n"
#define MANIFEST                                                                                   \
    HEAD "Workload\nmetadata: {name: a}\nspec:\n  command: [a]\n  env: [{name: A, value: x}]\n"

static const char *const layouts[] = {
    SETTINGS,
    SETTINGS "spec:",
    SETTINGS "spec: {workloads: {a: {env: [{name: A, value: x}]}}}\n",
    SETTINGS "spec:\n  workloads: {a: {env: [{name: A, value: x}]}}\n",
    SETTINGS "spec:\n  env: [{name: C, remove: true}]\n  workloads:\n    a:\n      # none\n",
    "\xef\xbb\xbf" SETTINGS "spec:\r\n    workloads:\r\n        a:\r\n            env:\r\n"
    "            - name: A\r\n              value: x\r\n",
};
static const char *const names[] = {"A", "B", "C"};
static const char *const values[] = {
    NULL, NULL, "", "null", "a: \"b\" #c\n", "\xc2\x85\x7f \xe2\x80\xa8 \xc3\xa4"};

static struct desired *parse(const struct text *generated, const struct text *settings)
{
    const struct desired_file files[] = {{"apps/a/a.yaml", generated->data, generated->size},
                                         {"apps/a/settings.yaml", settings->data, settings->size}};
    struct desired *desired = NULL;
    struct err err;

    if (desired_parse("", files, COUNT(files), &desired, NULL, &err) != ERR_NONE)
        fail_msg("%s\n%s", err.text, settings->data);
    return desired;
}

static void check_edits(uint64_t seed, const struct text *generated)
{
    static const char *const replicas[] = {"spec", "workloads", "a", "replicas", NULL};
    const char *expected[COUNT(names)] = {"x"};
    struct text file = {0};
    struct desired *desired;
    struct err err;

    text_put(&file, "%s", layouts[seed % COUNT(layouts)]);
    for (uint64_t step = 0; step < 5; step++) {
        size_t random = (size_t)(hash64_mix(seed, step) & 0xffff), name = random % COUNT(names);

        if (step == seed % 5)
            assert_int_equal(settings_file_set(&file, "f", replicas, "3", NULL), ERR_NONE);
        expected[name] = values[random / COUNT(names) % COUNT(values)];
        if (settings_file_set_variable(&file, "f", MANIFEST, names[name], expected[name], &err) !=
            0)
            fail_msg("seed %u: %s\n%s", (unsigned)seed, err.text, file.data);
    }
    desired = parse(generated, &file);
    for (size_t i = 0; i < COUNT(names); i++) {
        const char *value = desired_map_get(&desired->workloads->env, names[i]);

        if (value != expected[i] && (!value || !expected[i] || strcmp(value, expected[i]) != 0))
            fail_msg("seed %u: %s is wrong in\n%s", (unsigned)seed, names[i], file.data);
    }
    assert_int_equal(desired->workloads->replicas, 3);
    assert_int_equal(desired->schema, SCHEMA_0_5);
    assert_non_null(strstr(file.data, "# mine\n"));
    desired_free(desired);
    text_free(&file);
}

static void test_the_last_edit_of_each_variable_holds(void **state)
{
    struct text generated = {0};

    (void)state;
    generated_write(MANIFEST, &generated);
    for (uint64_t seed = 0; seed < 600; seed++)
        check_edits(seed, &generated);
    text_free(&generated);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_last_edit_of_each_variable_holds)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
