/* An extensible value, as two releases would define it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "proto/record/record.h"
#include "proto/record/value_codec.h"

struct fan {
    uint8_t speed, blade_count, mark_count;
    struct {
        uint8_t length, angle;
        char color[8];
    } blades[2];
    char name[300];
    uint64_t turns;
    int32_t offset;
    bool is_on;
    uint8_t serial[4], marks[20];
};

static const struct field older[] = {
    {FIELD(fan, speed), .min = 1, .extensible = true},
    {FIELD_ARRAY(fan, blades, blade_count), .kind = FIELD_LIST},
    {FIELD(fan, blades[0].length)},
    {FIELD(fan, blades[0].angle)},
};

static const struct field newer[] = {
    {FIELD(fan, speed), .min = 1, .extensible = true},
    {FIELD_ARRAY(fan, blades, blade_count), .kind = FIELD_LIST},
    {FIELD(fan, blades[0].length)},
    {FIELD(fan, blades[0].angle)},
    {FIELD(fan, blades[0].color)},
    {FIELD(fan, name)},
    {FIELD(fan, turns)},
    {FIELD(fan, offset), .min = INT32_MIN},
    {FIELD(fan, is_on)},
    {FIELD(fan, serial)},
    {FIELD_ARRAY(fan, marks, mark_count), .kind = FIELD_LIST},
    {FIELD(fan, marks[0])},
};

static int decode(const uint8_t *bytes, size_t len)
{
    struct fan fan;

    return fields_decode(FIELDS(older), NULL, bytes, len, &fan, sizeof fan);
}

static void expect_common_fields(struct fields sender, struct fields receiver)
{
    static const struct fan common = {3, 2, .blades = {{1, 2, ""}, {3, 4, ""}}};
    struct fan sent = {3, 2, 20, {{1, 2, "red"}, {3, 4, "blue"}}, .turns = UINT64_MAX}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    sent.offset = INT32_MIN;
    memset(sent.name, 'n', sizeof sent.name - 1);
    assert_int_equal(fields_encode(sender, NULL, &sent, bytes, sizeof bytes, &len), ERR_NONE);
    assert_int_equal(fields_decode(receiver, NULL, bytes, len, &back, sizeof back), ERR_NONE);
    assert_memory_equal(&back, &common, sizeof back);
    while (len-- > 0)
        assert_int_equal(decode(bytes, len), ERR_INVALID);
}

static void unknown_fields_are_skipped(void **state)
{
    (void)state;
    expect_common_fields(FIELDS(newer), FIELDS(older));
}

static void missing_fields_are_zero(void **state)
{
    (void)state;
    expect_common_fields(FIELDS(older), FIELDS(newer));
}

static void malformed_values_are_refused(void **state)
{
    static const uint8_t no_speed[] = {0x90}, map[] = {0x93, 1, 0x90, 0x80};
    static const uint8_t endless[] = {0x93, 1, 0x90, 0xdc, 0xff, 0xff, 0};
    static const uint8_t trailing[] = {0x93, 1, 0x90, 0, 0};

    (void)state;
    assert_int_equal(decode(no_speed, sizeof no_speed), ERR_INVALID);
    assert_int_equal(decode(map, sizeof map), ERR_INVALID);
    assert_int_equal(decode(endless, sizeof endless), ERR_INVALID);
    assert_int_equal(decode(trailing, sizeof trailing), ERR_INVALID);
    assert_int_equal(decode(trailing, sizeof trailing - 1), ERR_NONE);
}

static void released_records_stay_strict(void **state)
{
    static const uint8_t longer[] = {0x93, 1, 0xc3, 0}, shorter[] = {0x91, 1};
    struct value_keys keys;

    (void)state;
    assert_int_equal(value_keys_decode(longer, sizeof longer, &keys), ERR_INVALID);
    assert_int_equal(value_keys_decode(shorter, sizeof shorter, &keys), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unknown_fields_are_skipped),
        cmocka_unit_test(missing_fields_are_zero),
        cmocka_unit_test(malformed_values_are_refused),
        cmocka_unit_test(released_records_stay_strict),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
