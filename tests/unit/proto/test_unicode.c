#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/encoding.h"
#include "proto/base/err.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define DECODE(bytes, big_endian) decode(bytes, sizeof(bytes) - 1, big_endian)

/* Returns the text, followed by "!" if the input is invalid. */
static const char *decode(const char *bytes, size_t len, bool big_endian)
{
    static char text[64];
    size_t size;
    bool valid = utf16_decode(bytes, len, big_endian, text, &size);

    assert_true(size <= UTF16_DECODED(len));
    text[size] = valid ? '\0' : '!';
    text[size + 1] = '\0';
    return text;
}

static void utf16_in_both_byte_orders(void **state)
{
    (void)state;
    assert_string_equal(DECODE("\xff\xfex\0\xe4\0\xac\x20\x3c\xd8\x70\xdf", true), "xä€🍰");
    assert_string_equal(DECODE("\xfe\xff\0x\xd8\x3c\xdf\x70", false), "x🍰");
    assert_string_equal(DECODE("\0x", true), "x");
    assert_string_equal(DECODE("x\0y", false), "x!");
    assert_string_equal(DECODE("x\0\x3c\xd8", false), "x!");
    assert_string_equal(DECODE("x\0\x70\xdf\x70\xdf", false), "x!");
}

static void a_file_gives_the_same_text_in_each_encoding(void **state)
{
    static const struct {
        const char *bytes;
        size_t size;
        const char *encoding;
        bool has_mark;
    } files[] = {{"aä\r\n", 5, "UTF-8", false},
                 {UTF8_BOM "aä\r\n", 8, "UTF-8", true},
                 {"\xff\xfe\x61\0\xe4\0\r\0\n\0", 10, "UTF-16LE", true},
                 {"\xfe\xff\0a\0\xe4\0\r\0\n", 10, "UTF-16BE", true},
                 {"a\0\xe4\0\r\0\n\0", 8, "UTF-16LE", false},
                 {"\0a\0\xe4\0\r\0\n", 8, "UTF-16BE", false}};

    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        struct unicode_text text;
        struct text plain = {0};

        assert_int_equal(unicode_decode(files[i].bytes, files[i].size, &text), ERR_NONE);
        assert_string_equal(text.encoding, files[i].encoding);
        assert_int_equal(text.has_mark, files[i].has_mark);
        assert_int_equal(text.size, 5);
        assert_true(unicode_make_plain(files[i].bytes, files[i].size, &plain));
        assert_string_equal(plain.data, "aä\n");
        unicode_text_free(&text);
        text_free(&plain);
    }
}

static void other_bytes_with_a_zero_are_no_text(void **state)
{
    struct text plain = {0};

    (void)state;
    assert_false(unicode_make_plain("a\0bcdefg", 8, &plain));
    assert_false(unicode_make_plain("\xff\xfe\0\0a\0\0\0", 8, &plain)); /* UTF-32 */
    assert_false(unicode_make_plain("\xff\xfe\x61\0\x3c\xd8", 6, &plain));
    assert_true(unicode_make_plain(NULL, 0, &plain));
    assert_string_equal(plain.data, "");
    text_free(&plain);
}

static void every_code_point_is_valid_utf8(void **state)
{
    char text[4];

    (void)state;
    for (uint32_t c = 0; c <= 0x10ffff; c = c == 0xd7ff ? 0xe000 : c + 1) {
        size_t len = utf8_encode(c, text);

        assert_int_equal(utf8_sequence(text, len), len);
    }
}

static void a_prefix_ends_between_characters(void **state)
{
    static const size_t expected[] = {1, 5, 5, 7, 7};

    (void)state;
    for (size_t max = 4; max <= 8; max++)
        assert_int_equal(utf8_prefix("x🍰ä", 7, max), expected[max - 4]);
}

static void a_long_message_loses_whole_characters_in_its_middle(void **state)
{
    char out[16];

    (void)state;
    shorten_format(out, sizeof out, "%s: %s", "write", "is whole");
    assert_string_equal(out, "write: is whole");
    shorten_format(out, sizeof out, "%s: %s", "write a long name", "full");
    assert_string_equal(out, "write ...: full");
    utf8_shorten(out, sizeof out, "🍰🍰🍰🍰🍰x");
    assert_string_equal(out, "🍰...🍰x");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(utf16_in_both_byte_orders),
        cmocka_unit_test(a_file_gives_the_same_text_in_each_encoding),
        cmocka_unit_test(other_bytes_with_a_zero_are_no_text),
        cmocka_unit_test(every_code_point_is_valid_utf8),
        cmocka_unit_test(a_prefix_ends_between_characters),
        cmocka_unit_test(a_long_message_loses_whole_characters_in_its_middle)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
