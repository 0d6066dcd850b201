/* The edit of agentctl rebuild, in the layouts that people write. */
#include "tests/unit/desired_fixture.h"
#include "tools/agentctl/generate/recipes/manifest_build.h"

#define HEAD "metadata: {name: web}\nspec:\n"
#define OTHER "metadata: {name: api}\nspec:\n  build: {command: [make]}\n---\n"

static void only_the_field_changes(void **state)
{
    static const struct {
        const char *before, *after; /* NULL: refused */
    } cases[] = {
        {OTHER HEAD "  build:  # how\n    # source: x\n    source: src\n",
         OTHER HEAD "  build:  # how\n    # source: x\n    revision: \"T\"\n    source: src\n"},
        {HEAD "  build:\r\n    command: [make]\r\n",
         HEAD "  build:\r\n    revision: \"T\"\r\n    command: [make]\r\n"},
        {HEAD "  build:\n    revision: 7 # again\n",
         HEAD "  build:\n    revision: \"T\" # again\n"},
        {HEAD "  build: {cacheRevision: a, revision: 'b, c', x: y}\n",
         HEAD "  build: {cacheRevision: a, revision: \"T\", x: y}\n"},
        {"{metadata: {name: web}, spec: {command: [x], \"build\": {\"command\": [make]}}}",
         "{metadata: {name: web}, spec: {command: [x], \"build\": {\"revision\": \"T\", "
         "\"command\": [make]}}}"},
        {HEAD "  build:\n    revision: >\n      folded\n", NULL},
        {OTHER HEAD "  command: [x]\n", NULL},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct text out = {0};
        struct err err;

        assert_int_equal(
            manifest_set_build_field(cases[i].before, "a.yaml", "web", "revision", "T", &out, &err),
            cases[i].after != NULL ? ERR_NONE : ERR_INVALID);
        if (cases[i].after != NULL)
            assert_string_equal(out.data, cases[i].after);
        text_free(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_field_changes)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
