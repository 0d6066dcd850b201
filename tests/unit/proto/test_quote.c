/* Quoted output stays hidden, however its message is wrapped and cut. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/quote.h"
#include "proto/base/rng.h"
#include "proto/base/shorten.h"

static void expect(const char *text, enum quote_view view, const char *expected)
{
    struct text out = {0};

    quote_filter(text, strlen(text), view, &out);
    assert_string_equal(out.data, expected);
    text_free(&out);
}

static void each_reader_gets_its_view(void **state)
{
    (void)state;
    expect("a: " QUOTE_BEGIN "\"x" QUOTE_END ". b", QUOTE_SHOW, "a: \"x. b");
    expect("a: " QUOTE_BEGIN "\"x" QUOTE_END ". b", QUOTE_HIDE, "a: " QUOTE_HIDDEN ". b");
    expect("[\"" QUOTE_BEGIN "x\\\"x\\\\\",\"b\"]", QUOTE_HIDE_IN_JSON,
           "[\"" QUOTE_HIDDEN "\",\"b\"]");
}

static void no_cut_reveals_output(void **state)
{
    static const char *const pieces[] = {"X",    "XXXXXXXX",  "\xe2\x81",
                                         "\xab", QUOTE_BEGIN, QUOTE_END};
    struct rng rng;

    (void)state;
    rng_seed(&rng, 1);
    for (int round = 0; round < 20000; round++) {
        char inner[200] = "", message[200];
        struct text out = {0};

        for (int64_t count = rng_range(&rng, 0, 40); count > 0; count--)
            text_join(inner, sizeof inner, "", "%s", pieces[rng_range(&rng, 0, 5)]);
        quote_format(message, (size_t)rng_range(&rng, 16, sizeof message), inner);
        for (int64_t wraps = rng_range(&rng, 0, 4); wraps > 0; wraps--) {
            int before = (int)rng_range(&rng, 0, 120);
            int kept = (int)rng_range(&rng, 0, 300);

            memcpy(inner, message, sizeof inner);
            shorten_format(message, (size_t)rng_range(&rng, 8, sizeof message), "%*s%.*s. More",
                           before, "", kept, inner);
        }
        quote_filter(message, strlen(message), QUOTE_HIDE, &out);
        assert_true(out.size == 0 || strchr(out.data, 'X') == NULL);
        text_free(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_reader_gets_its_view),
                                       cmocka_unit_test(no_cut_reveals_output)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
