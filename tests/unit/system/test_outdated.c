/* What needs a restart (agent/daemon/system/outdated.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "agent/daemon/system/outdated.h"

static void test_mappings(void **state)
{
    char replaced[] = "7f00-7f10 r-xp 00002000 b3:02 12    /opt/my app/libz.so.1 (deleted)\n";
    char current[] = "7f00-7f10 r-xp 00002000 b3:02 12    /usr/bin/sleep\n";
    char data[] = "7f00-7f10 r--p 00000000 b3:02 12    /usr/lib/locale/locale-archive (deleted)\n";
    char anonymous[] = "7f00-7f10 r-xp 00000000 00:00 0    [vdso]\n";
    char cut[] = "a /";
    bool is_deleted = false;

    (void)state;
    assert_string_equal(outdated_read_mapping(replaced, &is_deleted), "/opt/my app/libz.so.1");
    assert_true(is_deleted);
    assert_string_equal(outdated_read_mapping(current, &is_deleted), "/usr/bin/sleep");
    assert_false(is_deleted);
    assert_null(outdated_read_mapping(data, &is_deleted));
    assert_null(outdated_read_mapping(anonymous, &is_deleted));
    assert_null(outdated_read_mapping(cut, &is_deleted));
}

static void test_kernels(void **state)
{
    (void)state;
    assert_true(outdated_is_successor("6.12.25+rpt-rpi-v8", "6.6.51+rpt-rpi-v8"));
    assert_true(outdated_is_successor("6.12.25+rpt-rpi-2712", "6.6.51+rpt-rpi-2712"));
    assert_true(outdated_is_successor("6.1.0-18-arm64", "6.1.0-9-arm64"));
    assert_true(outdated_is_successor("6.1.0-18-arm64", "6.1.0-18-arm64"));
    assert_false(outdated_is_successor("6.1.0-9-arm64", "6.1.0-18-arm64"));
    assert_false(outdated_is_successor("6.12.25+rpt-rpi-2712", "6.6.51+rpt-rpi-v8"));
    assert_false(outdated_is_successor("6.1.0-18-rt-arm64", "6.1.0-9-arm64"));
}

static void test_firmware(void **state)
{
    static const char *const names[] = {"raspi-firmware", "firmware-brcm80211", "bluez-firmware",
                                        "rpi-eeprom",     "amd64-microcode",    "wireless-regdb"};

    (void)state;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_true(outdated_is_firmware(names[i]));
    assert_false(outdated_is_firmware("libssl3"));
    assert_false(outdated_is_firmware("python3-firmware-tools"));
}

static void expect_text(const struct outdated *outdated, const char *expected)
{
    char text[160];

    outdated_describe(outdated, text, sizeof text);
    assert_string_equal(text, expected);
}

static void test_sentences(void **state)
{
    static const char *const names[] = {"a", "b", "a", "c", "d", "e"};
    struct outdated outdated = {.file = "libssl.so.3"};

    (void)state;
    expect_text(&outdated, "");
    outdated.proxy = true;
    expect_text(&outdated, "HAProxy needs a restart, because libssl.so.3 was replaced");
    outdated.agent = true;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        outdated_add_workload(&outdated, names[i]);
    expect_text(&outdated, "a, b, c, 2 more, HAProxy and agentd need a restart, because "
                           "libssl.so.3 was replaced");
    assert_false(outdated_needs_reboot(&outdated));
    strcpy(outdated.other, "sshd");
    expect_text(&outdated, "it needs a reboot, because sshd still runs a replaced libssl.so.3");
    assert_true(outdated_needs_reboot(&outdated));
    strcpy(outdated.reboot_for, "dbus");
    expect_text(&outdated, "it needs a reboot for dbus");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_mappings),
        cmocka_unit_test(test_kernels),
        cmocka_unit_test(test_firmware),
        cmocka_unit_test(test_sentences),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
