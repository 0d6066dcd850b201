/* Advice for a reader who has only the ssh login. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include "proto/base/advice.h"
#include "proto/base/quote.h"
#include "tools/agentctl/shell/access.h"

#include <cmocka.h> /* last, because its macro fail hides the function of agentctl */

#define OWN_LOGIN " For that, log in to the Pi with your own user."

static void the_login_offers_each_listed_command(void **state)
{
    (void)state;
    for (const char *const *name = advice_ssh_commands; *name != NULL; name++)
        if (access_first_row(*name) == NULL)
            fail_msg("the login does not offer %s", *name);
}

static void commands_are_written_for_ssh(void **state)
{
    static const char *const cases[][2] = {
        {"", ""},
        {"Check the power.", "Check the power."},
        {"Run: agentctl logs -p web.0", "Run: ssh covey@pi2.local logs -p web.0"},
        {"Run agentctl data, then agentctl apps.",
         "Run ssh covey@pi2.local data, then ssh covey@pi2.local apps."},
        {"Run: ssh covey@pi1.local run web ls", "Run: ssh covey@pi1.local run web ls"},
        {"Run agentctl vip to see why.", "Run agentctl vip to see why." OWN_LOGIN},
        {"Run: sudo agentctl data export", "Run: sudo agentctl data export." OWN_LOGIN},
        {"agentctl to it", "agentctl to it." OWN_LOGIN},
    };
    char out[ADVICE_MAX];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        advice_for_ssh(cases[i][0], "pi2", out);
        assert_string_equal(out, cases[i][1]);
    }
}

static void a_command_ends_before_the_prose(void **state)
{
    const char *text = "db.0 waits. Run agentctl logs db.0 to see why. Push a fix.";
    size_t length = 0;

    (void)state;
    assert_ptr_equal(advice_find_command(text, &length), strstr(text, "agentctl"));
    assert_int_equal(length, strlen("agentctl logs db.0"));
    assert_ptr_equal(advice_find_sentence(text), strstr(text, "Run"));
    assert_null(advice_find_sentence("It waits. Push a fix."));
}

static void a_quote_is_never_split(void **state)
{
    const char *text = "It said " QUOTE_BEGIN "no. Secret" QUOTE_END "; see agentctl history";

    (void)state;
    assert_ptr_equal(advice_find_sentence(text), text);
    assert_null(advice_find_sentence("It said " QUOTE_BEGIN "no. Run agentctl data new db"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_login_offers_each_listed_command),
        cmocka_unit_test(commands_are_written_for_ssh),
        cmocka_unit_test(a_command_ends_before_the_prose),
        cmocka_unit_test(a_quote_is_never_split),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
