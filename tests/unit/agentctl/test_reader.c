/* The commands in a message, for somebody who has come through the ssh login. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>

#include "proto/base/quote.h"
#include "tools/agentctl/lib/quotes.h"
#include "tools/agentctl/login/reader.h"

#include <cmocka.h> /* last, because its macro fail has the name of a function of agentctl */

#define SSH "ssh covey@pi2.local "
#define ASK(name) "\nThis key may not run that " name " command, so ask the cluster's owner."
#define LOG_IN(name) "\nFor that " name " command, log in to the Pi with your own user."

static const struct reader owner = {.node = "pi2"};
static const struct reader viewer = {"pi2", {"shop", RIGHT_VIEW}, .needs_signatures = false};
static const struct reader with_signatures = {"pi2", {"", RIGHT_DATA}, .needs_signatures = true};

/* @expected is NULL if the line stays as it is. */
static void expect(const struct reader *reader, const char *line, const char *expected)
{
    struct text out = {0};

    reader_put_line(&out, reader, line);
    assert_string_equal(out.data, expected != NULL ? expected : line);
    text_free(&out);
}

static void test_a_command_is_written_for_ssh(void **state)
{
    (void)state;
    expect(&owner, "Wait, or: agentctl restore notes.0 --cancel. See agentctl data",
           "Wait, or: " SSH "restore notes.0 --cancel. See " SSH "data");
    expect(&owner, "agentctl data shows it (agentctl apps too)",
           SSH "data shows it (" SSH "apps too)");
    expect(&owner, "agentctl restore: needs an app. See agentctl help restore",
           "agentctl restore: needs an app. See " SSH "help restore");
    expect(&viewer, "see agentctl restore APP --list, or agentctl data list shop.0",
           "see " SSH "restore APP --list, or " SSH "data list shop.0");
}

static void test_a_missing_right_is_named(void **state)
{
    (void)state;
    expect(&viewer, "To go back: agentctl restore shop 1",
           "To go back: " SSH "restore shop 1" ASK("restore"));
    expect(&viewer, "To go back: " SSH "restore shop 1",
           "To go back: " SSH "restore shop 1" ASK("restore"));
    expect(&viewer, "agentctl data list shopping", SSH "data list shopping" ASK("data"));
    expect(&with_signatures, "agentctl restore db", SSH "restore db");
    expect(&with_signatures, "agentctl restore db --accept-loss",
           SSH "restore db --accept-loss" ASK("restore"));
}

static void test_another_login_is_named(void **state)
{
    (void)state;
    expect(&owner, "run agentctl node revoke pi1", "run agentctl node revoke pi1" LOG_IN("node"));
    expect(&owner, "agentctl data export shop", "agentctl data export shop" LOG_IN("data"));
    expect(&owner, "sudo agentctl restore shop", "sudo agentctl restore shop" LOG_IN("restore"));
    expect(&with_signatures, "agentctl restore --offsite",
           "agentctl restore --offsite" LOG_IN("restore"));
    expect(&owner, "Run agentctl drain. For that, log in to the Pi with your own user.", NULL);
}

static void test_other_text_stays(void **state)
{
    (void)state;
    expect(&viewer, "agentctl: no such app", NULL);
    expect(&viewer, "agentctl talks to agentd, as /usr/bin/agentctl status does", NULL);
    expect(&viewer, "ssh pi@pi2.local sudo agentctl join -", NULL);
    expect(&viewer, "ssh covey@pi2.local", NULL);
    expect(&viewer, "agentctl ", NULL);
    expect(&viewer, "covey:   | error: run agentctl status", NULL);
    expect(&viewer, "also undone: 0123abc456 (say agentctl status (twice) and agentctl data)",
           NULL);
    expect(&owner, "0123abc (see agentctl apps) has failed: see agentctl status",
           "0123abc (see agentctl apps) has failed: see " SSH "status");
}

static void test_a_programs_output_in_a_reason_stays(void **state)
{
    const char *answer =
        "{\"reason\":\"exited: " QUOTE_BEGIN "no \\\"key\\\": run agentctl status" QUOTE_END
        "\",\"cut\":\"" QUOTE_BEGIN "first run agentctl apps, and then start this program again\"}";
    const char *error = "failed: " QUOTE_BEGIN "try agentctl data" QUOTE_END;
    struct reader reader = owner;

    (void)state;
    quotes_note(answer, strlen(answer), true);
    quotes_note(error, strlen(error), false);
    reader.quotes = quotes_get();
    expect(&reader, "exited: no \"key\": run agentctl status. See: agentctl status",
           "exited: no \"key\": run agentctl status. See: " SSH "status");
    expect(&reader, "first run agentctl apps, and then start this pr...", NULL);
    expect(&reader, "failed: try agentctl data", NULL);
    expect(&reader, "first run agentctl apps", "first run " SSH "apps");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_a_command_is_written_for_ssh),
                                       cmocka_unit_test(test_a_missing_right_is_named),
                                       cmocka_unit_test(test_another_login_is_named),
                                       cmocka_unit_test(test_a_programs_output_in_a_reason_stays),
                                       cmocka_unit_test(test_other_text_stays)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
