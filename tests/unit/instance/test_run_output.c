/* Which line of a failed run the status shows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/supervisor/instance/run_output.h"

#define ERR "2026-01-01T00:00:00Z stderr F "
#define OUT "2026-01-01T00:00:00Z stdout F "
#define END "2026-01-01T00:00:00Z run F exited with code 1\n"

static void expect(const char *tail, size_t size, const char *wanted)
{
    char text[100];

    assert_int_equal(run_output_error(tail, text, size), wanted[0] != '\0');
    assert_string_equal(text, wanted);
}

static void test_an_error_counts_more_than_its_details(void **state)
{
    (void)state;
    expect(ERR "pg_dump: error: query failed: ERROR:  permission denied\n" ERR
               "pg_dump: detail: Query was: LOCK TABLE notes\n" END,
           100, "ERROR:  permission denied");
    expect(OUT "12:00 [7] FATAL:  recovery aborted\n" OUT "12:00 [6] LOG:  shut down\n" END, 100,
           "FATAL:  recovery aborted");
    expect(ERR "db.DataError: division by zero\n" OUT "  Applying notes.0002...\n" END, 100,
           "db.DataError: division by zero");
}

static void test_an_old_error_is_not_the_cause(void **state)
{
    (void)state;
    expect(ERR "ERROR: earlier run\n" END ERR "disk full\n" END, 100, "disk full");
    expect(ERR "ERROR: earlier run\n" END END, 100, "");
    expect(ERR "ERROR: long ago\n" OUT "1\n" OUT "2\n" OUT "3\n" OUT "4\n" OUT "5\n" OUT "6\n" OUT
               "7\n" OUT "8\n" END,
           100, "8");
}

static void test_cut_lines(void **state)
{
    (void)state;
    expect("", 100, "");
    expect("rest of a line\n" ERR "\n" END, 100, "");
    expect(ERR "gr\xc3\xbcn\n" END, 4, "gr");
    expect(ERR "write /a/long/name: disk full\n" END, 24, "write /a/l... disk full");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_error_counts_more_than_its_details),
        cmocka_unit_test(test_an_old_error_is_not_the_cause),
        cmocka_unit_test(test_cut_lines),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
