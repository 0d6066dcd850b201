/* The recovery sheet, and the edits of a lost cluster's manifests. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/data/offsite/sheet.h"
#include "tools/agentctl/generate/yaml_replace.h"

static void a_sheet_is_read_as_it_was_written(void **state)
{
    static const char *const passwords[] = {"a", " a ", "'a'", "\"a", "$a #b \\n=", "Zwölf"};

    (void)state;
    for (size_t i = 0; i < sizeof passwords / sizeof passwords[0]; i++) {
        json_t *sheet = json_pack("{s:{s:s}}", "secret", "password", passwords[i]);
        json_t *again = json_pack("{s:{}}", "secret");
        struct text text = {0};

        assert_int_equal(sheet_set_destination(sheet, "usb:My Disk ", NULL), ERR_NONE);
        text_put(&text, "covey: committed as 0123456789\n");
        sheet_write(sheet, &text);
        assert_int_equal(sheet_parse(text.data, again, NULL), ERR_NONE);
        assert_true(json_equal(sheet, again));
        text_free(&text);
        json_decref(sheet);
        json_decref(again);
    }
}

static void a_wrong_sheet_is_refused(void **state)
{
    static const char *const texts[] = {"DESTINATION=usb:",    "DESTINATION=usb:..",
                                        "DESTINATION=usb:a/b", "DESTINATION=sftp:-o",
                                        "DESTINATION=E:/",     "-----BEGIN KEY-----\nAAAA"};
    json_t *sheet = json_pack("{s:{}}", "secret");

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_int_equal(sheet_parse(texts[i], sheet, NULL), ERR_INVALID);
    json_decref(sheet);
}

static void only_the_value_in_its_place_is_replaced(void **state)
{
    struct text file = {0};

    (void)state;
    text_put(&file, "{name: pi1, nodes: [{name: pi10}, {zone: pi1, name: pi1}]} # pi1\n");
    assert_true(
        yaml_replace_values(&file, &(struct yaml_replacement){"nodes", "name", "pi1", "a, b"}));
    assert_string_equal(file.data,
                        "{name: pi1, nodes: [{name: pi10}, {zone: pi1, name: 'a, b'}]} # pi1\n");
    text_free(&file);
}

static void the_other_documents_stay(void **state)
{
    struct text file = {0};

    (void)state;
    text_put(&file, "kind: A\nmetadata: {name: x}\n--- {kind: B, metadata: {name: x}}\n---\nc: 1");
    assert_false(yaml_replace_document(&file, "B", "y", "b: 1\n"));
    assert_true(yaml_replace_document(&file, "B", "x", "# new\nb: 1\n"));
    assert_true(yaml_replace_document(&file, "A", "x", "a: 1\n"));
    assert_string_equal(file.data, "a: 1\n---\nb: 1\n---\nc: 1");
    text_free(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_sheet_is_read_as_it_was_written),
                                       cmocka_unit_test(a_wrong_sheet_is_refused),
                                       cmocka_unit_test(only_the_value_in_its_place_is_replaced),
                                       cmocka_unit_test(the_other_documents_stay)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
