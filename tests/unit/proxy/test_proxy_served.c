/* Which of several certificates each host gets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/network/certificates/wanted.h"
#include "agent/network/proxy/plan/served.h"
#include "tests/lib/fake_certificate.h"

#define NOW INT64_C(1800000000)
#define ROUTES 2

struct sample {
    const char *host;
    const char *name; /* in its sealed certificate; NULL: the cluster CA is its issuer */
    int from, expires;
};

/* @issued is the host of a valid certificate of an earlier issuer, or NULL. @expected has "|"
 * before each Route, and the names of each certificate after "s" for sealed or "i" for issued. */
static void expect(const struct sample samples[ROUTES], const char *issued, const char *expected)
{
    struct proxy_policy *policies = calloc(ROUTES, sizeof *policies);
    struct desired_route routes[ROUTES];
    const struct desired desired = {.routes = routes, .route_count = ROUTES};
    const char *hosts[ROUTES][2] = {{samples[0].host}, {samples[1].host}};
    struct entries entries = {0};
    struct text found = {0};

    assert_non_null(policies);
    for (size_t i = 0; i < ROUTES; i++) {
        struct text pem = {0};

        routes[i] = (struct desired_route){.hosts = hosts[i], .certificate = samples[i].name};
        policies[i].route = &routes[i];
        if (samples[i].name == NULL) {
            routes[i].issuer = DESIRED_ISSUER_CLUSTER;
            continue;
        }
        fake_certificate(NOW + samples[i].from, NOW + samples[i].expires, samples[i].name, &pem);
        policies[i].certificate = text_take(&pem);
    }
    if (issued != NULL)
        entries_merge(&entries, &(struct entry){ENTRY_CERTIFICATE, .source = 7, .expires = NOW + 99,
                                                .names = issued, .body = "x"});
    assert_int_equal(proxy_served_choose(policies, ROUTES, &entries, &desired, NOW), ERR_NONE);
    for (size_t i = 0; i < ROUTES; i++) {
        text_put(&found, "|%s", policies[i].waiting != 0 ? "waits" : "");
        for (size_t k = 0; k < policies[i].served_count; k++)
            text_put(&found, "%c%s;", "si"[policies[i].served[k].issued],
                     policies[i].served[k].names.data);
    }
    assert_string_equal(found.data, expected);
    text_free(&found);
    entries_free(&entries);
    proxy_policies_free(policies, ROUTES);
}

#define SAMPLES(...) ((const struct sample[]){__VA_ARGS__})

static void a_valid_certificate_comes_first(void **state)
{
    const char *second = "|s unused.invalid;|s a.lan;";
    const struct sample valid = {"a.lan", "a.lan", -1, 1};

    (void)state;
    expect(SAMPLES({"a.lan", "a.lan", -9, -1}, valid), NULL, second);
    expect(SAMPLES({"a.lan", "a.lan", 1, 9}, valid), NULL, second);
    expect(SAMPLES({"a.lan", "b.lan", -9, 9}, valid), NULL, "|s b.lan;|s a.lan;");
    expect(SAMPLES({"a.b.lan", "a.b.lan", -9, -1}, {"*.b.lan", "*.b.lan", -1, 1}), NULL,
           "|s unused.invalid;|s a.b.lan *.b.lan;");
    expect(SAMPLES({"a.b.lan", "a.b.lan", -1, 1}, {"*.b.lan", "*.b.lan", -9, -1}), NULL,
           "|s a.b.lan;|s !a.b.lan *.b.lan;");
}

static void an_earlier_one_serves_until_its_successor_is_valid(void **state)
{
    const struct sample other = {.host = "b.lan"};

    (void)state;
    expect(SAMPLES({.host = "a.lan"}, other), "a.lan ", "|i a.lan;|waits");
    expect(SAMPLES({"a.lan", "a.lan", 1, 9}, other), "a.lan ", "|s unused.invalid;i a.lan;|waits");
    expect(SAMPLES({"a.lan", "a.lan", 0, 9}, other), "a.lan ", "|s a.lan;|waits");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_valid_certificate_comes_first),
        cmocka_unit_test(an_earlier_one_serves_until_its_successor_is_valid),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
