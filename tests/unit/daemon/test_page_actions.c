/* A form becomes exactly the words of its row, and each row is a command of the ssh login. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/daemon/web/actions.h"
#include "agent/daemon/web/form.h"
#include "proto/base/text.h"

/* @expected is the words as JSON, or a part of the refusal. */
static void check_form(const char *body, enum action_step step, const char *expected)
{
    json_t *form = form_parse(body, strlen(body));
    struct action_call call;
    struct err err;

    assert_non_null(form);
    if (action_prepare(form, &call, &err) == ERR_NONE) {
        char *words = json_dumps(call.words, JSON_COMPACT);

        assert_string_equal(words, expected);
        assert_int_equal(call.step, step);
        free(words);
    } else {
        assert_non_null(strstr(err.text, expected));
    }
    action_call_free(&call);
    json_decref(form);
}

static void a_value_stays_one_word(void **state)
{
    (void)state;
    check_form("action=set&app=shop&name=A+&value=+--plain+%7Bapp%7D+", ACTION_RUN,
               "[\"config\",\"shop\",\"set\",\"A= --plain {app} \"]");
    check_form("action=add-domain&app=shop&host=a.local&email=", ACTION_RUN,
               "[\"domain\",\"shop\",\"add\",\"a.local\"]");
    check_form("action=restart&app=+--host", ACTION_RUN, "cannot begin with a hyphen");
    check_form("action=unset&app=shop&name=+", ACTION_RUN, "\"Name\" is empty");
    check_form("action=nothing", ACTION_RUN, "no such action");
}

static void what_destroys_asks_first(void **state)
{
    (void)state;
    check_form("line=destroy+shop", ACTION_ASK, "[\"destroy\",\"shop\"]");
    check_form("action=destroy&app=shop&confirmed=yes", ACTION_RUN,
               "[\"destroy\",\"shop\",\"--yes\"]");
    check_form("line=restore+--all", ACTION_PREVIEW, "[\"restore\",\"--all\",\"--dry-run\"]");
    check_form("line=disk+remove+media", ACTION_ASK, "[\"disk\",\"remove\",\"media\"]");
    assert_non_null(strstr(action_match("offsite remove damaged", NULL)->question, "snapshots"));
    check_form("line=releases+shop", ACTION_RUN, "[\"releases\",\"shop\"]");
    check_form("line=exec+shop", ACTION_RUN, "no such command");
}

static void a_command_that_needs_consent_gets_it(void **state)
{
    static const char *const lines[] = {"data remove a.0",
                                        "data remove a.0 folder-on-pi1",
                                        "data remove a.0 --yes",
                                        "db remove a",
                                        "protect",
                                        "protect a",
                                        "destroy a"};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        assert_true(text_equals(action_match(lines[i], NULL)->consent, "--yes"));
    check_form("line=data+remove+a.0+--yes", ACTION_ASK, "[\"data\",\"remove\",\"a.0\"]");
    check_form("line=protect&confirmed=yes", ACTION_RUN, "[\"protect\",\"--yes\"]");
}

static void a_refusal_can_be_overridden(void **state)
{
    (void)state;
    assert_string_equal(action_find_override("restore a --accept-loss", "Add --force to"), "force");
    assert_string_equal(action_find_override("restore a --at 9", "restore a --at 9:00 --yes"),
                        "yes");
    assert_null(action_find_override("restore a", "Or first run: data remove a.0 b --yes"));
    assert_null(action_find_override("restore a --force", "add --force"));
    assert_null(action_find_override("restart a", "add --force"));
    check_form("action=undo&app=a&force=yes", ACTION_PREVIEW,
               "[\"restore\",\"a\",\"--undo\",\"--force\",\"--dry-run\"]");
}

static void a_form_is_text(void **state)
{
    static const char *const refused[] = {"a", "a=%", "a=%4", "a=%00", "a=%ff", "a=1&a=2", "a=1&"};
    static const char body[] = "a=1%0D%0A2%0D3&b=%C3%A9+%2B&c=";
    json_t *form = form_parse(body, strlen(body));

    (void)state;
    assert_string_equal(form_get(form, "a"), "1\n2\r3");
    assert_string_equal(form_get(form, "b"), "é +");
    json_decref(form);
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        assert_null(form_parse(refused[i], strlen(refused[i])));
}

static void check_login(const struct action *action, const char *option)
{
    char line[ACTION_LINE_MAX];

    action_fill(action->words, NULL, line, sizeof line);
    if (option != NULL)
        text_join(line, sizeof line, " ", "%s", option);
    /* The login's run is agentctl's one-off. */
    if (!text_starts_with(line, "run ") && access_find_login(line) != LOGIN_COVEY)
        fail_msg("the login lacks: %s", line);
}

static void each_row_is_a_command_of_the_login(void **state)
{
    const struct action *action;

    (void)state;
    for (size_t i = 1; (action = action_at(i)) != NULL; i++) {
        assert_ptr_equal(action_find(action->id), action);
        assert_true(action_is_offered(&(struct access_key){0}, action->words));
        check_login(action, action->preview);
        check_login(action, action->consent);
        if (action->question == NULL)
            assert_true(action->preview == NULL && action->consent == NULL);
        else
            assert_null(action->input);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_value_stays_one_word),
        cmocka_unit_test(what_destroys_asks_first),
        cmocka_unit_test(a_command_that_needs_consent_gets_it),
        cmocka_unit_test(a_refusal_can_be_overridden),
        cmocka_unit_test(a_form_is_text),
        cmocka_unit_test(each_row_is_a_command_of_the_login),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
