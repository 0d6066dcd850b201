/* Which answers keep the visitors of a Route out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/supervisor/instance/probe_http.h"

#define ORIGIN "https://a.lan"
#define MOVED "HTTP/1.1 302 Found\r\n"

static void refusals_are_told_from_pages(void **state)
{
    static const struct {
        const char *text;
        bool is_refusal;
    } cases[] = {
        {"HTTP/1.1 200", false},
        {"HTTP/1.1 400", true},
        {"HTTP/1.1 401", false},
        {"HTTP/1.1 404", false},
        {"HTTP/1.1 421", true},
        {"HTTP/1.0 500", true},
        {MOVED "Location: https://a.lan/\r\n\r\n", true},
        {MOVED "location:/\n\n", true},
        {MOVED "Location: https://a.lan/login\r\n\r\n", false},
        {MOVED "Location: https://a.lan.example/\r\n\r\n", false},
        {MOVED "Location: /\r\nSet-Cookie: seen=1\r\n\r\n", false},
        {MOVED "\r\nLocation: /\r\n", false},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(probe_http_is_complete(ORIGIN, cases[i].text));
        assert_int_equal(probe_http_read_answer(ORIGIN, "/", cases[i].text).is_refusal,
                         cases[i].is_refusal);
        assert_false(probe_http_read_answer(NULL, "/", cases[i].text).is_refusal);
    }
    assert_false(probe_http_is_complete(ORIGIN, MOVED "Location: /"));
    assert_false(probe_http_read_answer(ORIGIN, "/", MOVED "Location: /").is_refusal);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(refusals_are_told_from_pages)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
