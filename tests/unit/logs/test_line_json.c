/* Log lines as JSON: the hand-written form must be what a JSON library writes and reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/supervisor/logs/line_json.h"

/* The JSON of a line, without its line end. */
static char *write_line(const char *text, size_t len)
{
    const struct log_line line = {.time_ms = 1500, .level = LOG_ERROR, .text = text, .len = len};
    struct text out = {0};

    log_json_write(&out, "pi1", "api.0", &line);
    assert_true(text_ends_with(out.data, "}\n"));
    text_truncate(&out, out.size - 1);
    return text_take(&out);
}

static void every_byte_is_written_as_jansson_does(void **state)
{
    (void)state;
    for (int c = 0; c < 256; c++) {
        const char text[] = {'a', (char)c, '\xc3', '\xa4'};
        char *json = write_line(text, sizeof text);
        json_t *object = json_loads(json, JSON_ALLOW_NUL, NULL);
        char *again = json_dumps(object, JSON_COMPACT);
        const char *back = json_string_value(json_object_get(object, "text"));

        assert_non_null(again);
        assert_string_equal(json, again);
        if (c < 0x80)
            assert_memory_equal(back, text, sizeof text);
        else
            assert_string_equal(back, "a\xef\xbf\xbd\xc3\xa4");
        free(again);
        json_decref(object);
        free(json);
    }
}

static void a_line_of_json_is_made_readable(void **state)
{
    static const char *const cases[][2] = {
        {"{\"time\":1,\"level\":50,\"sum\":179.98,\"msg\":\"<b>\",\"who\":\"A B\",\"ids\":[1]}",
         "error   <b> sum=179.98 who=\"A B\" ids=[1]"},
        {"{\"msg\":\"a\\u0000b\"}", "{\"msg\":\"a\\u0000b\"}"},
        {"{not JSON}", "{not JSON}"},
        {"plain", "plain"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct log_line line = {
            .level = LOG_ERROR, .text = cases[i][0], .len = strlen(cases[i][0])};
        struct text out = {0};
        json_t *object;

        log_json_write_readable(&out, "pi1", "api.0", &line);
        object = json_loads(out.data, JSON_ALLOW_NUL, NULL);
        assert_string_equal(json_string_value(json_object_get(object, "text")), cases[i][1]);
        json_decref(object);
        text_free(&out);
    }
}

static void a_plain_line_is_split(void **state)
{
    char *json = write_line("hello, {world}", 14);
    struct log_json_line line;

    (void)state;
    assert_true(log_json_split(json, &line));
    assert_string_equal(line.time, "1970-01-01T00:00:01.500Z");
    assert_string_equal(line.node, "pi1");
    assert_string_equal(line.instance, "api.0");
    assert_string_equal(line.stream, "stdout");
    assert_string_equal(line.level, "error");
    assert_string_equal(line.text, "hello, {world}");
    assert_int_equal(line.len, 14);
    free(json);
}

static void other_lines_are_left_to_a_parser(void **state)
{
    static const char *const texts[] = {"a\"}", "a\\", "a\tb", "{}"};
    struct log_json_line line;

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        char *json = write_line(texts[i], strlen(texts[i]));
        size_t len = strlen(json);

        assert_int_equal(strstr(json, ",\"fields\":{}}") != NULL, texts[i][0] == '{');
        assert_false(log_json_split(json, &line));
        assert_int_equal(strlen(json), len);
        free(json);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_byte_is_written_as_jansson_does),
        cmocka_unit_test(a_line_of_json_is_made_readable),
        cmocka_unit_test(a_plain_line_is_split),
        cmocka_unit_test(other_lines_are_left_to_a_parser),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
