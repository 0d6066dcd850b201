/* The line of a push that shows the installation of packages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/repository/progress/package_line.h"

static void expect_drawn(struct package_line *line, const char *expected)
{
    struct text out = {0};

    package_line_draw(line, &out);
    assert_string_equal(out.size > 0 ? out.data : "", expected);
    text_free(&out);
}

static bool take(struct package_line *line, const char *node, const char *step)
{
    json_t *item = json_pack("{s:s, s:s*}", "node", node, "packageStep", step);
    bool is_taken = package_line_take(line, item);

    json_decref(item);
    return is_taken;
}

static void test_all_nodes_share_one_line(void **state)
{
    struct package_line line = {0};

    (void)state;
    assert_false(take(&line, "pi1", NULL));
    expect_drawn(&line, "");
    assert_true(take(&line, "pi1", "10%"));
    assert_true(take(&line, "pi2", "\033"));
    expect_drawn(&line, "covey:   installing Debian packages\ncovey:   pi1: 10%, pi2: ?\r");
    take(&line, "pi1", "20%");
    expect_drawn(&line, "covey:   pi1: 20%        \r");
    take(&line, "pi1", "20%");
    expect_drawn(&line, "");
    expect_drawn(&line, "covey:           \r");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_nodes_share_one_line)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
