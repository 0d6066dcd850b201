/* The string buffer, timestamps and encodings of proto/base, against libc and libsodium. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "proto/base/calendar.h"
#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "proto/base/rng.h"
#include "proto/base/text.h"

static void text_grows_across_every_boundary(void **state)
{
    struct text text = {0};
    char *taken;

    (void)state;
    for (int i = 1; i < 600; i++) {
        size_t before = text.size;

        text_put(&text, "%*d", i, 7);
        assert_true(text_append(&text, "x", 1));
        assert_int_equal(text.size, before + (size_t)i + 1);
        assert_string_equal(text.data + text.size - 2, "7x");
    }
    text_truncate(&text, 2);
    taken = text_take(&text);
    assert_string_equal(taken, "7x");
    free(taken);
    taken = text_take(&text);
    assert_string_equal(taken, "");
    free(taken);
}

static void failed_text_stays_failed(void **state)
{
    struct text text = {0};

    (void)state;
    text_put(&text, "a");
    assert_false(text_reserve(&text, SIZE_MAX));
    assert_false(text_append(&text, "b", 1));
    assert_null(text_take(&text));
}

static void timestamps_agree_with_libc(void **state)
{
    const int64_t last = sizeof(time_t) > 4 ? RFC3339_MAX : INT32_MAX * RFC3339_SECOND;
    struct rng rng;

    (void)state;
    rng_seed(&rng, 1);
    for (int i = 0; i < 20000; i++) {
        int64_t us = i == 0 ? last : (int64_t)(rng_next(&rng) % (uint64_t)last), parsed;
        time_t seconds = (time_t)(us / RFC3339_SECOND);
        char ours[RFC3339_TEXT], theirs[RFC3339_TEXT];
        struct tm tm;

        strftime(theirs, sizeof theirs, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&seconds, &tm));
        assert_int_equal(rfc3339_format(us, 0, ours), 20);
        assert_string_equal(ours, theirs);
        assert_true(rfc3339_parse(ours, rfc3339_format(us, 6, ours), &parsed));
        assert_true(parsed == us);
    }
}

static void the_calendar_reaches_beyond_32_bits(void **state)
{
    const struct calendar_time early = calendar_time(INT64_C(-2208988801));
    char text[RFC3339_TEXT];

    (void)state;
    assert_true(early.date.year == 1899 && early.date.month == 12 && early.date.day == 31);
    assert_true(early.hour == 23 && early.minute == 59 && early.second == 59);
    assert_true(calendar_seconds(early) == INT64_C(-2208988801));
    assert_int_equal(rfc3339_format(RFC3339_MAX, 0, text), 20);
    assert_string_equal(text, "9999-12-31T23:59:59Z");
}

static void timestamps_have_offsets_and_limits(void **state)
{
    static const char *const invalid[] = {
        "",
        "2026-02-29T00:00:00Z",
        "2026-01-01T00:00:00",
        "2026-01-01T00:00:00.Z",
        "2026-01-01T24:00:00Z",
        "1970-01-01T00:00:00+00:01",
        "2026-01-01T00:00:00Z ",
    };
    static const char berlin[] = "1970-01-02 01:00:00.123456789+01:00";
    char text[RFC3339_TEXT];
    int64_t us;

    (void)state;
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_false(rfc3339_parse(invalid[i], strlen(invalid[i]), &us));
    assert_true(rfc3339_parse(berlin, strlen(berlin), &us));
    rfc3339_format(us, 3, text);
    assert_string_equal(text, "1970-01-02T00:00:00.123Z");
    assert_int_equal(rfc3339_format(-1, 0, text), 0);
    assert_int_equal(rfc3339_read("1970-01-01T00:00:02Z"), 2 * RFC3339_SECOND);
    assert_int_equal(rfc3339_read("1970-01-01T00:00:02"), 0);
    assert_int_equal(rfc3339_read(NULL), 0);
}

static void a_joined_list_is_cut_at_its_size(void **state)
{
    char list[10] = "";

    (void)state;
    text_join(list, sizeof list, ", ", "pi%d", 1);
    text_join(list, sizeof list, ", ", "pi%d", 2);
    assert_string_equal(list, "pi1, pi2");
    text_join(list, sizeof list, ", ", "pi%d", 3);
    text_join(list, sizeof list, ", ", "pi%d", 4);
    assert_string_equal(list, "pi1, pi2,");
}

static void base64_agrees_with_libsodium(void **state)
{
    uint8_t bytes[40], decoded[sizeof bytes];
    char ours[BASE64_TEXT(sizeof bytes)], theirs[sizeof ours];
    size_t size;

    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)(255 - 37 * i);
    for (size_t i = 0; i <= 2 * sizeof bytes; i++) {
        enum base64_variant variant = i % 2 ? BASE64_URL : BASE64_STANDARD;
        size_t len = base64_encode(variant, bytes, i / 2, ours);

        sodium_bin2base64(theirs, sizeof theirs, bytes, i / 2,
                          i % 2 ? sodium_base64_VARIANT_URLSAFE_NO_PADDING
                                : sodium_base64_VARIANT_ORIGINAL);
        assert_string_equal(ours, theirs);
        assert_true(base64_decode(variant, ours, len, decoded, i / 2, &size));
        assert_int_equal(size, i / 2);
        assert_memory_equal(decoded, bytes, size);
    }
    assert_true(base64_decode(BASE64_STANDARD, "QQ\n==", 5, decoded, 1, &size));
    assert_false(base64_decode(BASE64_STANDARD, "QUI=", 4, decoded, 1, &size));
    assert_false(base64_decode(BASE64_STANDARD, "QQ=Q", 4, decoded, 9, &size));
    assert_false(base64_decode(BASE64_STANDARD, "QUJDR", 5, decoded, 9, &size));
    assert_false(base64_decode(BASE64_URL, "QQ==", 4, decoded, 9, &size));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_grows_across_every_boundary),
        cmocka_unit_test(failed_text_stays_failed),
        cmocka_unit_test(a_joined_list_is_cut_at_its_size),
        cmocka_unit_test(timestamps_agree_with_libc),
        cmocka_unit_test(the_calendar_reaches_beyond_32_bits),
        cmocka_unit_test(timestamps_have_offsets_and_limits),
        cmocka_unit_test(base64_agrees_with_libsodium),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
