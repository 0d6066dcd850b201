/* Which certificates are reported, and when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "agent/network/proxy/plan/certificates.h"

#define DAY INT64_C(86400)
#define JANUARY_4 INT64_C(1799020800) /* 2027 */
#define SHOWN(day, names)                                                                          \
    "Filename: x.pem\nnotBefore: Dec  1 00:00:00 2026 GMT\nnotAfter: " day " 00:00:00 2027 GMT\n"  \
    "Subject Alternative Name: " names "\nSubject: /CN=c.lan\n"

static void expect_problem(const struct proxy_certificates *all, int64_t now, const char *expected)
{
    struct problem problem;

    assert_int_equal(proxy_certificates_problem(all, now, &problem), expected != NULL);
    if (expected == NULL)
        return;
    assert_string_equal(problem.what, expected);
    /* Release 0.5 decides by these words. */
    assert_int_equal(problem.code == PROBLEM_CERTIFICATE_EXPIRES,
                     strstr(expected, " expires on ") != NULL);
}

static void the_earliest_expiry_is_reported_two_weeks_ahead(void **state)
{
    struct proxy_certificates all = {0};

    (void)state;
    expect_problem(&all, JANUARY_4, NULL);
    proxy_certificates_read(&all, "late", "a.lan ", SHOWN("Nov 24", "DNS:a.lan"));
    proxy_certificates_read(&all, "soon", "a.lan ", SHOWN("Jan  4", "DNS:a.lan"));
    proxy_certificates_read(&all, "none", "a.lan ", "Can't display the certificate\n");
    expect_problem(&all, JANUARY_4 - 35 * DAY,
                   "the certificate of the Route late is not valid before 2026-12-01: check the "
                   "clock, or seal another for a.lan");
    expect_problem(&all, JANUARY_4 - 14 * DAY - 1, NULL);
    expect_problem(
        &all, JANUARY_4 - 14 * DAY,
        "the certificate of the Route soon expires on 2027-01-04: seal a new one for a.lan");
    expect_problem(
        &all, JANUARY_4,
        "the certificate of the Route soon expired on 2027-01-04: seal a new one for a.lan");
}

static void every_host_must_be_in_the_certificate(void **state)
{
    static const struct {
        const char *hosts;
        bool covered;
    } cases[] = {{"a.lan x.b.lan *.b.lan ", true},
                 {"a.lan b.lan ", false},
                 {"y.x.b.lan ", false},
                 {"c.lan ", false},
                 {"a.la ", false},
                 {"*.lan ", false}};
    struct problem problem;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct proxy_certificates all = {0};
        proxy_certificates_read(&all, "r", cases[i].hosts,
                                SHOWN("Nov 24", "DNS:A.lan, DNS:*.b.lan"));
        assert_int_equal(proxy_certificates_problem(&all, JANUARY_4, &problem), !cases[i].covered);
    }
}

static void the_common_name_counts_without_alternative_names(void **state)
{
    struct proxy_certificates all = {0};

    (void)state;
    proxy_certificates_read(&all, "r", "c.lan ", SHOWN("Nov 24", ""));
    expect_problem(&all, JANUARY_4, NULL);
    proxy_certificates_read(&all, "r", "d.lan ", SHOWN("Nov 24", ""));
    expect_problem(&all, JANUARY_4,
                   "the certificate of the Route r lacks the host d.lan: seal one that has it");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_earliest_expiry_is_reported_two_weeks_ahead),
        cmocka_unit_test(the_common_name_counts_without_alternative_names),
        cmocka_unit_test(every_host_must_be_in_the_certificate),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
