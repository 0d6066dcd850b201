/* What a key may do over ssh. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/login/access.h"
#include "tools/agentctl/login/words.h"

#include <cmocka.h> /* last, because its macro fail has the name of a function of agentctl */

#define WORDS_MAX 16

/* "yes", "no", or the workload on whose app the answer depends. */
static const char *decide(const char *forced, bool needs_signatures, const char *command)
{
    static char copy[256];
    char *words[WORDS_MAX];
    struct command_line line;
    struct access_key key;
    const char *workload;
    struct err err;
    int rc;

    snprintf(copy, sizeof copy, "%s", command);
    assert_int_not_equal(access_parse_forced(forced, &key, &err), ERR_INVALID);
    assert_true(command_line_parse(&line, apps_split_words(copy, words, WORDS_MAX), words));
    rc = access_check(&(struct access_request){&key, needs_signatures, words[0], &line}, &workload,
                      &err);
    command_line_free(&line);
    if (rc != ERR_NONE)
        return "no";
    return workload != NULL ? workload : "yes";
}

static void test_decisions(void **state)
{
    static const struct {
        const char *forced;
        bool needs_signatures;
        const char *command, *answer;
    } cases[] = {
        {"", false, "logs shop -f -n 5 -o json", "yes"},
        {"", false, "data", "yes"},
        {"", false, "protect shop --yes", "yes"},
        {"", false, "protect --key file", "no"},
        {"allow all push-only shop", false, "protect shop", "no"},
        {"", false, "data --all move pi2", "yes"},
        {"", false, "token create", "no"},
        {"", false, "data export shop", "no"},
        {"", false, "restore shop --from=file", "no"},
        {"", false, "status --socket other", "no"},
        {"", false, "status --host=pi2", "no"},
        {"", false, "rollback shop --key file", "no"},
        {"", true, "status", "no"},
        {"", true, "releases shop", "yes"},
        {"allow view", true, "cron nightly", "yes"},
        {"allow view", true, "cron -q -- run nightly", "no"},
        {"allow view", true, "logs shop", "no"},
        {"allow logs push-only shop", false, "logs --node shop blog", "blog"},
        {"allow logs push-only shop", false, "restart shop", "no"},
        {"allow all push-only shop", false, "status", "no"},
        {"allow all push-only shop", false, "apps", "no"},
        {"allow all push-only shop", false, "data list", "no"},
        {"allow all push-only shop", false, "restore shop blog", "no"},
        {"allow all push-only shop", false, "config shop2", "no"},
        {"allow all push-only shop", false, "config shop seal A", "yes"},
        {"allow config push-only shop", false, "config shop import", "yes"},
        {"allow config push-only shop", false, "settings blog", "no"},
        {"allow config push-only shop", false, "files shop get a", "no"},
        {"allow run push-only shop", false, "files blog get a", "blog"},
        {"allow all push-only shop", false, "doctor", "no"},
        {"allow data", true, "restore --app db", "yes"},
        {"allow data", true, "restore --app db --verify", "yes"},
        {"allow data", true, "restore --app db --accept-loss", "no"},
        {"allow admin", true, "restore --app db --accept-loss", "yes"},
        {"allow all", true, "restore --app --sheet", "no"},
        {"allow all", true, "restore --app --offsite", "no"},
        {"allow all", true, "restore --app db --snapshot 1", "no"},
        {"", false, "restore --app --sheet --dry-run", "yes"},
        {"", false, "restore --app --offsite --from /etc", "no"},
        {"allow data push-only shop", false, "data backup shop --with-db", "yes"},
        {"allow data push-only shop", false, "data backup blog --with-db", "no"},
        {"allow view push-only shop", false, "restore --app shop --list --all", "yes"},
        {"allow view push-only shop", false, "restore --app blog --list", "no"},
        {"allow view push-only shop", false, "restore --app shop --list --undo", "no"},
        {"", false, "data list shop --file note", "no"},
        {"allow data", true, "db remove shop --yes", "no"},
        {"allow logs push-only shop", false, "page shop", "yes"},
        {"allow all push-only shop", false, "page shop --lock", "no"},
        {"allow logs", true, "page --end 1a2b3c4d", "no"},
        {"", false, "doctor", "yes"},
        {"", false, "doctor --report", "no"},
        {"", false, "doctor --try --yes", "yes"},
        {"allow logs", true, "doctor --try", "no"},
        {"allow all push-only shop", false, "config shop set A=${secret:b/c}", "no"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (strcmp(decide(cases[i].forced, cases[i].needs_signatures, cases[i].command),
                   cases[i].answer) != 0)
            fail_msg("\"%s\" with the key \"%s\"", cases[i].command, cases[i].forced);
}

static void test_a_refused_option_can_be_left_out(void **state)
{
    char command[] = "rollback shop --key=file", *words[WORDS_MAX];
    const struct access_key key = {0};
    struct command_line line;
    const char *workload;
    struct err err;

    (void)state;
    assert_true(command_line_parse(&line, apps_split_words(command, words, WORDS_MAX), words));
    assert_int_equal(
        access_check(&(struct access_request){&key, false, words[0], &line}, &workload, &err),
        ERR_DENIED);
    assert_non_null(strstr(err.text, "Leave it out"));
    command_line_free(&line);
}

static void test_every_row_needs_its_grant(void **state)
{
    static const char *const like_git[] = {"config",   "settings", "stop", "start",
                                           "releases", "rollback", NULL};
    static const char *const of_offsite[] = {"--offsite", "--sheet", "--snapshot", NULL};
    const struct access_row *row;

    (void)state;
    for (size_t i = 0; (row = access_row_at(i)) != NULL; i++) {
        const struct access_key full = {.granted = ~(unsigned)row->right};
        const struct access_key limited = {.app = "shop", .granted = full.granted};
        const char *selector = row->selector != NULL ? row->selector : "";

        assert_non_null(command_named(row->command != NULL ? row->command : row->name));
        assert_int_equal(row->right == 0, row->is_like_root);
        assert_int_equal(row->is_like_root,
                         text_equals(row->name, "offsite") || text_list_has(of_offsite, selector) ||
                             text_equals(row->verb, "connect") ||
                             text_equals(row->verb, "disconnect") ||
                             (text_equals(row->name, "system") && row->verb[0] != '\0'));
        assert_true(row->summary == NULL || row->usage != NULL);
        assert_false(access_allows(&limited, false, row));
        assert_int_equal(access_allows(&full, true, row), text_list_has(like_git, row->name));
    }
}

static void test_forced_commands(void **state)
{
    static const char *const damaged[] = {"push-only ",  "push-only a b", "allow ",
                                          "allow logs,", "allow logs ",   "allow logs shop"};
    struct access_key key;
    struct err err;

    (void)state;
    for (size_t i = 0; i < sizeof damaged / sizeof damaged[0]; i++)
        assert_int_equal(access_parse_forced(damaged[i], &key, &err), ERR_INVALID);
    for (unsigned rights = 0; rights < 2 * RIGHT_ADMIN; rights++) {
        struct text text = {0};

        access_put_forced(&text, &(struct access_key){.app = "shop", .granted = rights});
        assert_int_equal(access_parse_forced(text.data, &key, &err), ERR_NONE);
        assert_string_equal(key.app, "shop");
        assert_int_equal(key.granted, rights);
        text_free(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_decisions), cmocka_unit_test(test_a_refused_option_can_be_left_out),
        cmocka_unit_test(test_every_row_needs_its_grant), cmocka_unit_test(test_forced_commands)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
