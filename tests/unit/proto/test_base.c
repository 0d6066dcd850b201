/* Errors, time, random numbers and value types. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/backoff.h"
#include "proto/base/err.h"
#include "proto/base/id.h"
#include "proto/base/mono.h"
#include "proto/base/rng.h"

static void error_is_wrapped_from_the_outside_in(void **state)
{
    struct err e;
    (void)state;

    assert_int_equal(err_errno(&e, ERR_IO, ENOENT, "open /x"), ERR_IO);
    assert_string_equal(e.text, "open /x: No such file or directory");
    assert_int_equal(err_wrap(&e, "read the key of %s", "pi1"), ERR_IO);
    assert_string_equal(e.text, "read the key of pi1: open /x: No such file or directory");
    assert_int_equal(err_errno(&e, ERR_IO, ENOSPC, "write"), ERR_NOSPACE);
    assert_int_equal(err_set(NULL, ERR_AUTH, "nobody listens"), ERR_AUTH);
    assert_string_equal(err_text(ERR_AUTH), "authentication failed");
    assert_string_equal(err_text(-5), err_text(ERR_INTERNAL));
    assert_int_equal(err_exit_status(ERR_UNREACHABLE), 4);
}

static void long_error_text_is_cut_not_overrun(void **state)
{
    struct err e;
    char big[2 * ERR_TEXT_MAX];
    (void)state;

    memset(big, 'x', sizeof big - 1);
    big[sizeof big - 1] = '\0';
    err_set(&e, ERR_INVALID, "%s", big);
    assert_int_equal(strlen(e.text), ERR_TEXT_MAX - 1);
    err_wrap(&e, "%s", big);
    assert_int_equal(strlen(e.text), ERR_TEXT_MAX - 1);
    err_errno(&e, ERR_IO, ENOSPC, "write %s", big);
    err_wrap(&e, "the backup failed");
    assert_non_null(strstr(e.text, "the backup failed: write xx"));
    assert_non_null(strstr(e.text, "xx: No space left on device"));
}

static void time_saturates(void **state)
{
    (void)state;
    assert_true(mono_is_never(mono_add(MONO_NEVER, 1)));
    assert_true(mono_is_never(mono_add((mono_t){INT64_MAX - 5}, 100)));
    assert_int_equal(mono_diff(MONO_NEVER, (mono_t){-5}), INT64_MAX);
    assert_int_equal(mono_diff((mono_t){7}, (mono_t){10}), -3);
    assert_true(mono_reached((mono_t){5}, (mono_t){5}));
    assert_false(mono_before((mono_t){5}, (mono_t){5}));
}

static void random_numbers_replay_and_stay_in_range(void **state)
{
    struct rng a;
    struct rng b;
    (void)state;

    rng_seed(&a, 42);
    rng_seed(&b, 42);
    for (int i = 0; i < 1000; i++) {
        int64_t x = rng_range(&a, -3, 3);
        assert_int_equal(x, rng_range(&b, -3, 3));
        assert_in_range(x + 3, 0, 6);
    }
    rng_seed(&b, 43);
    assert_int_not_equal(rng_next(&a), rng_next(&b));
    assert_int_equal(rng_below(&a, 1), 0);
}

static void addresses_are_read_and_written(void **state)
{
    static const char *const good[][2] = {
        {"10.0.0.1", "10.0.0.1:8801"},
        {"10.0.0.1:99", "10.0.0.1:99"},
        {"fe80::1", "[fe80::1]:8801"},
        {"[fe80::1]:65535", "[fe80::1]:65535"},
    };
    static const char *const bad[] = {
        "",         "10.0.0",     "10.0.0.1:",      "10.0.0.1:0", "pi1:8801",
        "[fe80::1", "[fe80::1]x", "10.0.0.1:65536", "10.0.0.1:-1"};
    char text[ADDR_TEXT];
    struct addr a;
    struct err e;
    (void)state;

    for (size_t i = 0; i < sizeof good / sizeof good[0]; i++) {
        assert_int_equal(addr_parse(good[i][0], 8801, &a, &e), ERR_NONE);
        addr_format(&a, text);
        assert_string_equal(text, good[i][1]);
    }
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++)
        assert_int_equal(addr_parse(bad[i], 8801, &a, &e), ERR_INVALID);
}

static void node_ids_and_names(void **state)
{
    char text[NODE_ID_TEXT];
    node_id id;
    (void)state;

    node_id_format((node_id){0xabcdef}, text);
    assert_string_equal(text, "0000000000abcdef");
    assert_int_equal(node_id_parse(text, &id), ERR_NONE);
    assert_true(node_id_equal(id, (node_id){0xabcdef}));
    assert_int_equal(node_id_parse("0000000000ABCDEF", &id), ERR_INVALID);
    assert_int_equal(node_id_parse("12", &id), ERR_INVALID);
    assert_true(name_valid("pi-1"));
    assert_false(name_valid("-pi"));
    assert_false(name_valid("Pi"));
    assert_false(name_valid(""));
}

static void hashes_are_the_same_on_every_machine(void **state)
{
    (void)state;
    /* Placement and lease ids depend on these: a change here splits a flock during an upgrade. */
    assert_true(hash64_string("pi1") == hash64("pi1", 3));
    assert_true(hash64_mix(1, 2) != hash64_mix(2, 1));
    assert_true(hash64_string("") == 0xf52a15e9a9b5e89bu);
}

static void backoff_doubles_between_its_bounds(void **state)
{
    int64_t delay = 0;
    (void)state;

    for (unsigned i = 0; i < 100; i++) {
        delay = backoff_next(delay, 300, 8000);
        assert_int_equal(delay, i < 5 ? 300 << i : 8000);
        assert_int_equal(backoff_after(300, i, 8000), delay);
        assert_int_equal(backoff_after(0, i, 8000), 0);
    }
    assert_int_equal(backoff_next(100, 300, 8000), 300);
    assert_int_equal(backoff_next(0, 300, 200), 200);
    assert_true(backoff_next(INT64_MAX, 1, INT64_MAX) == INT64_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(error_is_wrapped_from_the_outside_in),
        cmocka_unit_test(long_error_text_is_cut_not_overrun),
        cmocka_unit_test(time_saturates),
        cmocka_unit_test(backoff_doubles_between_its_bounds),
        cmocka_unit_test(random_numbers_replay_and_stay_in_range),
        cmocka_unit_test(addresses_are_read_and_written),
        cmocka_unit_test(node_ids_and_names),
        cmocka_unit_test(hashes_are_the_same_on_every_machine),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
