#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/supervisor/image/version_tag.h"

static void a_higher_number_in_the_same_form_is_newer(void **state)
{
    static const char *const pairs[][2] = {
        {"1.10", "1.9"},
        {"10", "9"},
        {"v2.0.0", "v1.143.1"},
        {"17-alpine", "16-alpine"},
        {"16-alpine3.21", "16-alpine3.20"},
        {"4.0.9-ls10", "4.0.8-ls99"},
        {"2025.01.0", "2024.12.5"},
        {"1.99999999999999999999999", "1.99999999999999999999998"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
        assert_true(version_tag_is_newer(pairs[i][0], pairs[i][1]));
        assert_false(version_tag_is_newer(pairs[i][1], pairs[i][0]));
        assert_false(version_tag_is_newer(pairs[i][0], pairs[i][0]));
    }
}

static void other_forms_are_not_compared(void **state)
{
    static const char *const pairs[][2] = {
        {"1.28.1", "1.27"},
        {"2", "1.27"},
        {"1.28-rc1", "1.27"},
        {"17", "16-alpine"},
        {"v2", "1"},
        {"20240101", "3"},
        {"2021.12.16", "10.9.1"},
        {"latest", "1"},
        {"pr-2", "pr-1"},
        {"2\"", "1"},
        {"", "1"},
        {"1.02", "1.2"},
        {"2.", "1.5"},
        {"18-trixie", "17-bookworm"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++)
        assert_false(version_tag_is_newer(pairs[i][0], pairs[i][1]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_higher_number_in_the_same_form_is_newer),
        cmocka_unit_test(other_forms_are_not_compared),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
