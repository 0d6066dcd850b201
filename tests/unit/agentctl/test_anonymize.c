/* A report for an issue names no home, and keeps what helps to find a fault. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/status/doctor/anonymize.h"

static void expect(const char *text, const char *expected)
{
    struct text out = {0};

    anonymize(text, &out);
    assert_string_equal(out.data, expected);
    text_free(&out);
}

static void what_identifies_a_home_is_hidden(void **state)
{
    (void)state;
    expect("shop.example.org:443 (shop), *.Ann.DE.", "(a name):443 (shop), *(a name).");
    expect("bücher.example, 1.2.example, spec.pool.example", "(a name), (a name), (a name)");
    expect("at https://ann:pw@ntfy.example/topic?a=b now", "at (a URL) now");
    expect("git@example.org:home", "(a user)@(a name):home");
    expect("203.0.113.7:80, 172.32.0.1", "(an address):80, (an address)");
    expect("10.0.0.1-198.51.100.2.", "10.0.0.1-(an address).");
    expect("[2001:db8::1]:443, ::1", "[(an address)]:443, (an address)");
    expect("MAC dc:a6:32:00:11:22: it answers", "MAC (an address): it answers");
}

static void the_rest_stays(void **state)
{
    static const char *const texts[] = {
        "", "ssh covey@pi1.local status. Then see cluster.yaml and /boot/firmware/cmdline.txt.",
        "192.168.1.210-192.168.1.230, 172.16.0.1:80",
        "Linux 6.12.34+rpt-rpi-v8 at 2027-01-09 14:00:01 UTC; web.0 takes 1.5 ms",
        "sysctl -w net.ipv4.conf.wlan0.rp_filter=2; docker.io/library/busybox"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        expect(texts[i], texts[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_identifies_a_home_is_hidden),
        cmocka_unit_test(the_rest_stays),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
