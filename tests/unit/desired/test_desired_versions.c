/* Which uses of newer fields are found, and which members refuse them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/versions.h"
#include "agent/desired/yaml/schema.h"
#include "proto/base/text.h"
#include "tests/unit/desired_fixture.h"

#define ALL(text) FILES(FILE_OF("cluster.yaml", CLUSTER), FILE_OF("apps/x/all.yaml", text))
#define PLAIN WORKLOAD_HEAD("db") "  command: [x]\n"
#define BACKED_UP PLAIN "  backup: {exec: {command: [y]}}\n"

struct sample {
    const struct sample *inner;
    uint32_t mode;
    const char *name;
    const char *const *tags;
};

static unsigned turbo_is_new(const char *text)
{
    return strcmp(text, "turbo") == 0 ? 7 : 0;
}

static const char *const modes[] = {"slow", "turbo", NULL};
static const char *const kind_names[] = {"Sample", NULL};
static const struct schema_table sample_table;
static const struct schema_field sample_fields[] = {
    {.name = "kind", .type = SCHEMA_CONSTANT, .choices = kind_names, .since = 9},
    {.name = "inner", .type = SCHEMA_OBJECT, .table = &sample_table, .since = 6},
    {.name = "mode",
     .type = SCHEMA_CHOICE,
     .choices = modes,
     .offset = offsetof(struct sample, mode),
     .value_since = turbo_is_new},
    {.name = "name",
     .type = SCHEMA_TEXT,
     .offset = offsetof(struct sample, name),
     .optional_since = 5},
    {.name = "tags",
     .type = SCHEMA_TEXTS,
     .high = 4,
     .offset = offsetof(struct sample, tags),
     .value_since = turbo_is_new},
    {.name = NULL},
};
static const struct schema_table sample_table = {.size = sizeof(struct sample),
                                                 .fields = sample_fields};

static int collect(void *context, int line, const char *what, unsigned since)
{
    text_put(context, "%d %s %u;", line, what, since);
    return 0;
}

static void assert_uses(const char *yaml, const char *expected)
{
    struct arena arena = {0};
    struct report report = {0};
    struct text uses = {0};
    struct schema_reader reader = {
        .arena = &arena, .report = &report, .file = "f", .use = collect, .context = &uses};
    const struct tree_document *document;
    struct sample sample = {0};

    assert_int_equal(tree_parse(&arena, "f", yaml, strlen(yaml), &document, NULL), 0);
    assert_int_equal(schema_read(&reader, document->root, &sample_table, &sample), 0);
    assert_string_equal(uses.data != NULL ? uses.data : "", expected);
    text_free(&uses);
    arena_free(&arena);
}

static void every_kind_of_mark_is_found(void **state)
{
    (void)state;
    assert_uses("name: a\nmode: slow\ntags: [slow]", "");
    assert_uses("name: a\nkind: Sample", "2 kind: Sample 9;");
    assert_uses("name: a\ninner:", "2 inner 6;");
    assert_uses("name: a\nmode: turbo", "2 mode: turbo 7;");
    assert_uses("name: a\ntags:\n- slow\n- turbo", "4 tags: turbo 7;");
    assert_uses("mode: slow", "1 a document without name 5;");
    /* Below a new field, only what is newer still counts. */
    assert_uses("name: a\ninner: {mode: turbo}", "2 inner 6;2 inner.mode: turbo 7;");
}

static void versions_map_to_schemas(void **state)
{
    (void)state;
    assert_int_equal(versions_schema(COVEY_VERSION), SCHEMA_CURRENT);
    assert_int_equal(versions_schema("0.1.0.700~deb12u1"), SCHEMA_0_1);
    assert_int_equal(versions_schema("1.12.3"), 112);
    assert_int_equal(versions_schema(""), SCHEMA_0_1);
    assert_int_equal(versions_schema("7"), SCHEMA_0_1);
    assert_int_equal(versions_schema("99999999999.0"), SCHEMA_0_1);
}

static void an_outdated_member_is_named(void **state)
{
    struct desired *plain = accepted(ALL(PLAIN)), *newer = accepted(ALL(BACKED_UP));
    struct outdated_members members = {0};
    struct err err;
    char *report;

    (void)state;
    versions_add_member(&members, "pi1", COVEY_VERSION, SCHEMA_CURRENT);
    versions_add_member(&members, "pi2", "0.1.0", SCHEMA_0_1);
    assert_int_equal(versions_check_members(plain, newer, &members, NULL, &err), ERR_NONE);
    versions_add_member(&members, "pi3", "0.1.0", 0);
    versions_add_member(&members, "pi4", "0.1.0", 0);
    assert_int_equal(versions_check_members(newer, plain, &members, NULL, &err), ERR_NONE);
    assert_int_equal(versions_check_members(newer, newer, &members, &report, &err), ERR_VERSION);
    assert_non_null(
        strstr(err.text, "pi3 runs an older Covey (0.1.0) that does not know spec.backup"));
    assert_non_null(strstr(report, "pi4 runs"));
    free(report);
    desired_free(plain);
    desired_free(newer);
}

static void an_unknown_version_blocks_only_what_is_new(void **state)
{
    struct desired *plain = accepted(ALL(PLAIN)), *newer = accepted(ALL(BACKED_UP));
    struct outdated_members members = {0};
    struct err err;

    (void)state;
    versions_add_member(&members, "pi2", "", 0);
    assert_int_equal(versions_check_members(plain, newer, &members, NULL, &err), ERR_VERSION);
    assert_non_null(strstr(err.text, "pi2 has not reported its version"));
    assert_int_equal(versions_check_members(newer, newer, &members, NULL, &err), ERR_NONE);
    desired_free(plain);
    desired_free(newer);
}

static void a_full_list_keeps_the_oldest_member(void **state)
{
    struct outdated_members members = {0};

    (void)state;
    for (int i = 0; i < VERSIONS_MEMBERS_MAX + 1; i++)
        versions_add_member(&members, "pi", "0.1.0", SCHEMA_0_1);
    versions_add_member(&members, "oldest", "0.1.0", 0);
    assert_int_equal(members.count, VERSIONS_MEMBERS_MAX);
    assert_string_equal(members.items[0].name, "oldest");
}

static void a_downgrade_skips_no_version_and_needs_the_fields_in_use(void **state)
{
    struct desired_use use = {.what = "spec.next", .file = "a.yaml", .since = SCHEMA_CURRENT};
    const struct desired newer = {.uses = &use};
    struct err err;

    (void)state;
    assert_int_equal(versions_check_downgrade(&newer, COVEY_VERSION, &err), ERR_NONE);
    assert_int_equal(versions_check_downgrade(NULL, "0.7.0", &err), ERR_NONE);
    assert_int_equal(versions_check_downgrade(&newer, "0.7.0", &err), ERR_VERSION);
    assert_non_null(strstr(err.text, "spec.next, which a.yaml:"));
    assert_int_equal(versions_check_downgrade(NULL, "0.6.0", &err), ERR_VERSION);
    assert_non_null(strstr(err.text, "Go back to Covey 0.7"));
}

static void a_member_that_is_too_old_gets_its_next_version(void **state)
{
    static const char *const cases[][2] = {{"0.1.0", "Install Covey 0.2 "},
                                           {"0.3.0+1234567", "Install Covey 0.4 "},
                                           {"0.4.0", "Install Covey 0.6 "},
                                           {"0.5.1", "Install Covey 0.6 "},
                                           {"0.6.0", "Install Covey 0.7 "}};
    struct outdated_members members = {0};
    struct err err;

    (void)state;
    assert_false(versions_is_too_old("9"));
    versions_add_member(&members, "pi1", "0.7.0", SCHEMA_0_7);
    versions_add_member(&members, "pi2", "", SCHEMA_0_1);
    assert_int_equal(versions_check_ages(&members, &err), ERR_NONE);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct outdated_members more = members;

        versions_add_member(&more, "pi3", cases[i][0], versions_schema(cases[i][0]));
        assert_int_equal(versions_check_ages(&more, &err), ERR_VERSION);
        assert_non_null(strstr(err.text, cases[i][1]));
        assert_non_null(strstr(err.text, "agentctl node revoke pi3"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_kind_of_mark_is_found),
        cmocka_unit_test(versions_map_to_schemas),
        cmocka_unit_test(an_outdated_member_is_named),
        cmocka_unit_test(an_unknown_version_blocks_only_what_is_new),
        cmocka_unit_test(a_full_list_keeps_the_oldest_member),
        cmocka_unit_test(a_downgrade_skips_no_version_and_needs_the_fields_in_use),
        cmocka_unit_test(a_member_that_is_too_old_gets_its_next_version),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
