/* The line of a push that shows the installation of packages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/deploy/progress/package_line.h"

static void expect_drawn(struct package_line *line, const char *expected)
{
    struct text out = {0};

    package_line_draw(line, &out);
    assert_string_equal(out.size > 0 ? out.data : "", expected);
    text_free(&out);
}

static void test_all_nodes_share_one_line(void **state)
{
    struct package_line line = {0};

    (void)state;
    assert_false(package_line_take(&line, "pi1", "building shop"));
    expect_drawn(&line, "");
    assert_true(package_line_take(&line, "pi1", "installing packages: 10%"));
    assert_true(package_line_take(&line, "pi1", "installing packages: queued"));
    assert_true(package_line_take(&line, "pi2", "shop: installing packages: \033"));
    expect_drawn(&line, "covey:   installing Debian packages\ncovey:   pi1: 10%, pi2: ?\r");
    package_line_take(&line, "pi1", "installing packages: 20%");
    expect_drawn(&line, "covey:   pi1: 20%        \r");
    package_line_take(&line, "pi1", "installing packages: 20%");
    expect_drawn(&line, "");
    expect_drawn(&line, "covey:           \r");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_all_nodes_share_one_line)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
