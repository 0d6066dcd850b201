/* Which links a push advises. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tools/agentctl/generate/recipes/link_advice.h"

static void expect(const char *settings, const char *wanted)
{
    struct text out = {0};

    link_advice_fill("note\nadd redis --for APP\nadd postgres --for APP --scheme pg\n", "shop",
                     settings, &out);
    assert_string_equal(out.data, wanted);
    text_free(&out);
}

static void a_link_that_the_app_has_is_not_advised(void **state)
{
    (void)state;
    expect("${secret:redis-shop2/password}",
           "note\nadd redis --for shop\nadd postgres --for shop --scheme pg\n");
    expect("${secret:redis-shop/password} postgresql://${secret:postgres-for-shop/password}",
           "note\nadd postgres --for shop --scheme pg\n");
    expect("pg://${secret:postgres-for-shop/password}", "note\nadd redis --for shop\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_link_that_the_app_has_is_not_advised),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
