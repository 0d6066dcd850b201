/* The messages that wait for a later turn. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "agent/cluster/link/backlog.h"

static void it_keeps_copies_in_order_up_to_its_limit(void **state)
{
    struct backlog backlog = {0};
    uint8_t body = 0;
    const struct channel_in in = {.from = {7}, .body = &body, .len = sizeof body};

    (void)state;
    assert_true(backlog_add(&backlog, &in));
    backlog_clear(&backlog);
    for (body = 0; body < BACKLOG_MAX; body++)
        assert_true(backlog_add(&backlog, &in));
    assert_false(backlog_add(&backlog, &in));
    for (size_t i = 0; i < BACKLOG_MAX; i++) {
        struct backlog_entry *entry = backlog_take(&backlog);

        assert_true(node_id_equal(entry->in.from, in.from));
        assert_int_equal(entry->in.body[0], i);
        free(entry);
    }
    assert_null(backlog_take(&backlog));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_keeps_copies_in_order_up_to_its_limit)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
