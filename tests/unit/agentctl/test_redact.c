/* The redactor ends on every value, and leaves no part of a secret. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tools/agentctl/status/doctor/redact.h"

static void expect(const char *first, const char *second, const char *line, const char *expected)
{
    struct redactor *redactor = redactor_new();
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);

    assert_non_null(out);
    redactor_learn(redactor, first);
    redactor_learn(redactor, second);
    redact(redactor, line, out);
    assert_int_equal(fclose(out), 0);
    assert_string_equal(text, expected);
    free(text);
    redactor_free(redactor);
}

static void a_value_is_not_found_in_its_replacement(void **state)
{
    (void)state;
    expect("hidden", "", "keep it hidden, well hidden\n", "keep it (hidden), well (hidden)\n");
    expect("sesame", "(hidden)", "open sesame\n", "open (hidden)\n");
}

static void overlapping_values_are_hidden_completely(void **state)
{
    (void)state;
    expect("sesame", "sesame-street", "a sesame-street b", "a (hidden) b");
    expect("abcdef", "defghi", "1 abcdefghi 2", "1 (hidden) 2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_is_not_found_in_its_replacement),
        cmocka_unit_test(overlapping_values_are_hidden_completely),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
