/* Writing advice for a login, and reading the sentences of an older member. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/earlier.h"
#include "proto/base/quote.h"
#include "proto/record/record.h"
#include "proto/record/value_finding.h"

#define OWN_LOGIN " For that, log in to the Pi with your own user."

static void commands_are_written_for_ssh(void **state)
{
    static const struct {
        struct advice advice;
        const char *text;
    } cases[] = {
        {{"", {""}}, ""},
        {{"Words about agentctl apps stay.", {""}}, "Words about agentctl apps stay."},
        {{"Run: {}", {"agentctl logs -p on"}}, "Run: ssh covey@pi2.local logs -p on"},
        {{"Run {}, then {}.", {"agentctl data", "agentctl apps"}},
         "Run ssh covey@pi2.local data, then ssh covey@pi2.local apps."},
        {{"{}", {"ssh covey@pi1.local run web ls"}}, "ssh covey@pi1.local run web ls"},
        {{"{}", {"agentctl one-off web du -a"}}, "ssh covey@pi2.local one-off web du -a"},
        {{"{}", {"agentctl run web -- ls"}}, "agentctl run web -- ls." OWN_LOGIN},
        {{"{}", {"agentctl rollback a --key b"}}, "agentctl rollback a --key b." OWN_LOGIN},
        {{"Run {} to see why.", {"agentctl vip"}}, "Run agentctl vip to see why." OWN_LOGIN},
        {{"Run: {}", {"sudo agentctl data export"}}, "Run: sudo agentctl data export." OWN_LOGIN},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[ADVICE_MAX] = "";

        advice_append(&cases[i].advice, "pi2", "", text, sizeof text);
        assert_string_equal(text, cases[i].text);
    }
}

static void the_commands_of_a_stored_sentence_are_found(void **state)
{
    static const struct {
        const char *text, *command;
    } cases[] = {
        {"Make room.", ""},
        {"Run agentctl logs db.0 to see why. Push a fix.", "agentctl logs db.0"},
        {"It said " QUOTE_BEGIN "no. Run agentctl restore db --empty", ""},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct advice advice;
        char text[ADVICE_MAX] = "";

        assert_true(earlier_read_advice(cases[i].text, &advice));
        assert_string_equal(advice.commands[0], cases[i].command);
        advice_append(&advice, NULL, "", text, sizeof text);
        assert_string_equal(text, cases[i].text);
    }
}

static void the_longest_finding_with_an_unknown_code_is_passed_on(void **state)
{
    const struct fields fields = value_finding_codec.fields;
    struct problem sent = {.code = UINT8_MAX}, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(sent.what, 'a', sizeof sent.what - 1);
    memset(sent.next.words, 'b', ADVICE_PART_MAX - 1);
    memset(sent.next.commands[0], 'c', ADVICE_PART_MAX - 1);
    assert_int_equal(fields_encode(fields, NULL, &sent, bytes, sizeof bytes, &len), ERR_NONE);
    assert_int_equal(fields_decode(fields, NULL, bytes, len, &back, sizeof back), ERR_NONE);
    assert_memory_equal(&back, &sent, sizeof back);
    assert_null(problem_code_name(back.code));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commands_are_written_for_ssh),
        cmocka_unit_test(the_commands_of_a_stored_sentence_are_found),
        cmocka_unit_test(the_longest_finding_with_an_unknown_code_is_passed_on),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
