/* How agentctl pool rewrites a file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/desired/yaml/formats.h"
#include "tools/agentctl/repository/files/pool_text.h"

static struct pool_move make_move(const char *from, const char *to)
{
    struct pool_move move = {0};

    assert_true(format_read_pool(from, &move.old_first, &move.old_last));
    assert_true(format_read_pool(to, &move.first, &move.last));
    return move;
}

/* @expected NULL: the text stays. */
static void check(struct pool_move move, const char *text, const char *expected, const char *said)
{
    struct text out = {0}, notes = {0};

    assert_int_equal(pool_text_rewrite(&move, "f", text, &out, &notes), expected != NULL);
    if (expected != NULL)
        assert_string_equal(out.data, expected);
    if (said != NULL)
        assert_string_equal(notes.data != NULL ? notes.data : "", said);
    text_free(&out);
    text_free(&notes);
}

static void addresses_of_the_pool_keep_their_position(void **state)
{
    struct pool_move move = make_move("10.0.0.210-10.0.0.230", "192.168.5.50-192.168.5.60");

    (void)state;
    check(move, "pool: \"10.0.0.210-10.0.0.230\" # x\r\n",
          "pool: \"192.168.5.50-192.168.5.60\" # x\r\n", NULL);
    check(move, "a: 10.0.0.210\nb: http://10.0.0.215:80/",
          "a: 192.168.5.50\nb: http://192.168.5.55:80/",
          "f:1: 10.0.0.210 is now 192.168.5.50\nf:2: 10.0.0.215 is now 192.168.5.55\n");
    check(move, "110.0.0.210 10.0.0.2100 1.10.0.0.210 v10.0.0.210 10.0.0.210.5 10.0.", NULL, "");
    check(move, "10.0.0.0/24\n10.0.0.229", NULL,
          "f:1: 10.0.0.0 is in the old network, and was not changed\n"
          "f:2: 10.0.0.229 is in the old network, and was not changed\n");
}

static void an_address_that_stays_in_the_pool_is_kept(void **state)
{
    (void)state;
    check(make_move("10.0.0.210-10.0.0.230", "10.0.0.200-10.0.0.240"), "10.0.0.215 10.0.0.1", NULL,
          "");
    check(make_move("10.0.0.210-10.0.0.230", "10.0.0.210-10.0.0.230"), "10.0.0.210-10.0.0.230",
          NULL, "");
    check(make_move("10.0.0.9", "10.1.0.9-10.1.0.12"), "pool: 10.0.0.9\naddress: 10.0.0.9",
          "pool: 10.1.0.9-10.1.0.12\naddress: 10.1.0.9", NULL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(addresses_of_the_pool_keep_their_position),
        cmocka_unit_test(an_address_that_stays_in_the_pool_is_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
