/* The log lines of a program that has crashed several times are shown once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tools/agentctl/lib/repeats.h"

static void expect(const char *given, const char *wanted)
{
    json_t *lines = json_loads(given, 0, NULL);
    char *text;

    assert_non_null(lines);
    repeats_remove(lines);
    text = json_dumps(lines, JSON_COMPACT);
    assert_string_equal(text, wanted);
    free(text);
    json_decref(lines);
}

static void only_the_last_copy_stays(void **state)
{
    (void)state;
    expect("[\"gone\",\"gone\",\"gone\"]", "[\"gone\"]");
    expect("[\"old\",\"a\",\"b\",\"b\",\"a\",\"b\",\"b\"]", "[\"old\",\"a\",\"b\",\"b\"]");
    expect("[\"out\",\"err\",\"err\",\"out\",\"out\",\"err\"]", "[\"out\",\"err\"]");
    expect("[\"9:59 up\",\"pid 7\",\"10:00 up\",\"pid 12\"]", "[\"10:00 up\",\"pid 12\"]");
}

static void different_lines_stay(void **state)
{
    (void)state;
    expect("[]", "[]");
    expect("[\"\"]", "[\"\"]");
    expect("[\"a\",\"a\",\"b\"]", "[\"a\",\"a\",\"b\"]");
    expect("[\"line 3: no key\",\"line 7: no key\"]", "[\"line 3: no key\",\"line 7: no key\"]");
}

static void a_stack_trace_keeps_its_first_frame(void **state)
{
    json_t *lines = json_pack("[s, s, s, s, s]", "Error", "  at a", "  at b", "\tat c", "at last");
    json_t *wanted = json_pack("[s, s, s]", "Error", "  at a", "at last");

    (void)state;
    repeats_remove_frames(lines);
    assert_true(json_equal(lines, wanted));
    json_decref(lines);
    json_decref(wanted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_last_copy_stays),
        cmocka_unit_test(different_lines_stay),
        cmocka_unit_test(a_stack_trace_keeps_its_first_frame),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
