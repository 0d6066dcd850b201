/* Which links unlock the logs on the status page. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/daemon/api/page/page_keys.h"

#define FIRST "ab000000000000000000000000000000"
#define HOUR_MS INT64_C(3600000)

static const uint8_t first[PAGE_KEY_BYTES] = {0xab}, other[PAGE_KEY_BYTES] = {0xcd};
static const mono_t start = {1000};

static void only_the_whole_key_is_accepted(void **state)
{
    struct page_keys keys = {0};

    (void)state;
    assert_false(page_keys_accept(&keys, start, FIRST));
    assert_string_equal(page_keys_add(&keys, start, first), FIRST);
    assert_true(page_keys_accept(&keys, start, FIRST));
    assert_false(page_keys_accept(&keys, start, FIRST "0"));
    assert_false(page_keys_accept(&keys, start, "ab"));
    assert_false(page_keys_accept(&keys, start, ""));
    assert_false(page_keys_accept(&keys, start, NULL));
}

static void a_key_ends_by_its_age_or_by_too_many_newer_ones(void **state)
{
    struct page_keys keys = {0};

    (void)state;
    (void)page_keys_add(&keys, start, first);
    for (size_t i = 1; i < PAGE_KEYS_MAX; i++)
        (void)page_keys_add(&keys, mono_add(start, HOUR_MS), other);
    assert_true(page_keys_accept(&keys, mono_add(start, 12 * HOUR_MS - 1), FIRST));
    assert_false(page_keys_accept(&keys, mono_add(start, 12 * HOUR_MS), FIRST));
    (void)page_keys_add(&keys, start, other);
    assert_false(page_keys_accept(&keys, start, FIRST));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_whole_key_is_accepted),
        cmocka_unit_test(a_key_ends_by_its_age_or_by_too_many_newer_ones),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
