/* Whatever a program logs, the request is valid JSON, and valid text is unchanged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <jansson.h>

#include "agent/supervisor/logs/ship/batch.h"
#include "proto/base/rng.h"

static const struct batch_source source = {"web", "api", "api.0", "pi1"};

static json_t *parse_batch(struct batch *batch)
{
    json_t *document;
    json_error_t error;

    batch_end(batch);
    document = json_loadb(batch->body.data, batch->body.size, JSON_ALLOW_NUL, &error);
    if (document == NULL)
        fail_msg("%s: %.*s", error.text, (int)batch->body.size, batch->body.data);
    return document;
}

static void random_lines_stay_json(void **state)
{
    struct rng rng;

    (void)state;
    rng_seed(&rng, 20261223);
    for (int round = 0; round < 2000; round++) {
        struct batch batch = {0};
        json_t *document;
        char line[64];
        int64_t last = 0;
        for (int i = 0; i < 5; i++) {
            size_t len = (size_t)rng_range(&rng, 0, sizeof line);
            for (size_t k = 0; k < len; k++)
                line[k] = (char)(rng_range(&rng, 0, 3) == 0 ? rng_range(&rng, 0, 255)
                                                            : rng_range(&rng, 'a', 'f'));
            batch_add(&batch, &source, (enum log_level)rng_range(&rng, 0, LOG_FATAL),
                      batch_time(1000, &last), line, len);
        }
        document = parse_batch(&batch);
        json_decref(document);
        text_free(&batch.body);
    }
}

static void text_stays_as_it_was(void **state)
{
    static const char line[] = "Käse \"1\" \\ \t\xf0\x9f\xa7\x80";
    struct batch batch = {0};
    const char *stream, *time, *text;
    json_t *document;

    (void)state;
    batch_add(&batch, &source, LOG_ERROR, 5, line, strlen(line));
    document = parse_batch(&batch);
    assert_int_equal(json_unpack(document, "{s:[{s:{s:s}, s:[[s, s]]}]}", "streams", "stream",
                                 "level", &stream, "values", &time, &text),
                     0);
    assert_string_equal(stream, "error");
    assert_string_equal(time, "5");
    assert_string_equal(text, line);
    json_decref(document);
    text_free(&batch.body);
}

static void lines_of_one_millisecond_keep_their_order(void **state)
{
    int64_t last = 0;

    (void)state;
    assert_int_equal(batch_time(7000000, &last), 7000000);
    assert_int_equal(batch_time(7000000, &last), 7000001);
    assert_int_equal(batch_time(6000000, &last), 7000002); /* a clock that was set back */
    assert_int_equal(batch_time(8000000, &last), 8000000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_lines_stay_json),
        cmocka_unit_test(text_stays_as_it_was),
        cmocka_unit_test(lines_of_one_millisecond_keep_their_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
