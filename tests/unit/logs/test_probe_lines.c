/* Which lines of an access log are about a probe that has passed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/supervisor/logs/probe_lines.h"

static void expect(const char *const *texts, bool is_probe)
{
    struct log_probes probes = {0};

    log_probes_add(&probes, "/", true);
    log_probes_add(&probes, "/health", false);
    for (; *texts != NULL; texts++) {
        struct log_line line = {.text = *texts, .len = strlen(*texts)};

        line.level = log_level_of(line.text, line.len);
        if (log_probes_match(&probes, &line) != is_probe)
            fail_msg("%s", *texts);
    }
}

static void the_lines_of_common_servers_are_recognised(void **state)
{
    static const char *const texts[] = {
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"GET / HTTP/1.0\" 404 -",
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"\033[33mGET / HTTP/1.0\033[0m\" 404 -",
        "INFO:     10.0.0.1:51234 - \"GET /health HTTP/1.0\" 200 OK",
        "10.0.0.1 - - [04/Jan/2027:01:30:55 +0000] \"GET / HTTP/1.0\" 302 9 \"-\" \"covey-probe\"",
        "{\"req\":{\"url\":\"/\",\"user-agent\":\"covey-probe\"},\"res\":{\"statusCode\":200}}",
        "level=info method=GET path=/health status=204 agent=covey-probe",
        NULL};

    (void)state;
    expect(texts, true);
}

static void visitors_and_failed_probes_stay(void **state)
{
    static const char *const texts[] = {
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"GET / HTTP/1.1\" 200 -",
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"GET /cart HTTP/1.0\" 200 -",
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"POST / HTTP/1.0\" 200 -",
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"GET / HTTP/1.0\" 500 -",
        "10.0.0.1 - - [04/Jan/2027 01:30:55] \"GET /health HTTP/1.0\" 404 -",
        "10.0.0.1 - - [04/Jan/2027:01:30:55 +0000] \"GET / HTTP/1.0\" 200 9 \"-\" \"Mozilla/5.0\"",
        "10.0.0.1 - - [04/Jan/2027:01:30:55] \"GET /admin HTTP/1.0\" 200 9 \"-\" \"covey-probe\"",
        "10.0.0.1 - - [04/Jan/2027:01:30:55] \"GET / HTTP/1.0\" 503 9 \"-\" \"covey-probe\"",
        "{\"req\":{\"url\":\"/\",\"user-agent\":\"covey-probe\"},\"res\":{\"statusCode\":503}}",
        "level=error path=/health agent=covey-probe",
        "cannot answer GET / HTTP/1.0",
        "",
        NULL};

    (void)state;
    expect(texts, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_lines_of_common_servers_are_recognised),
        cmocka_unit_test(visitors_and_failed_probes_stay),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
