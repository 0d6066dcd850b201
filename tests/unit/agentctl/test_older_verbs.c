/* Which released command a taught one stands for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include "proto/base/text.h"
#include "tools/agentctl/login/older_verbs.h"
#include "tools/agentctl/login/words.h"

#include <cmocka.h>

#define WORDS_MAX 16
#define LINE_MAX_BYTES 256

/* The arguments and then the options of the command that runs; "" if that is @command itself. */
static const char *translate(const char *command)
{
    static char result[LINE_MAX_BYTES];
    char copy[LINE_MAX_BYTES], *words[WORDS_MAX];
    struct command_line line, older;

    snprintf(copy, sizeof copy, "%s", command);
    assert_true(command_line_parse(&line, apps_split_words(copy, words, WORDS_MAX), words));
    result[0] = '\0';
    if (older_verbs_apply_to(&line)) {
        assert_true(older_verbs_translate(&line, &older));
        assert_null(older.unknown);
        snprintf(result, sizeof result, "%s", older.name);
        for (int i = 0; i < older.argc; i++)
            text_join(result, sizeof result, " ", "%s", older.argv[i]);
        for (const struct parsed_option *given = older.options; given->option != NULL; given++)
            text_join(result, sizeof result, " ", "%s%s%s", given->option->name,
                      given->value[0] != '\0' ? "=" : "", given->value);
        command_line_free(&older);
    }
    command_line_free(&line);
    return result;
}

static void test_each_form_runs_its_older_command(void **state)
{
    static const char *const cases[][2] = {
        {"restore --app db --accept-loss --node pi2", "data promote db --accept-loss --node=pi2"},
        {"-o json restore db --verify", "data verify db -o=json"},
        {"restore --sheet --snapshot 1a --dry-run", "offsite recover --snapshot=1a --dry-run"},
        {"restore --offsite", "offsite restore"},
        {"restore db --offsite --snapshot 1a", "offsite restore db --snapshot=1a"},
        {"restore db --snapshot 1a", "offsite restore db --snapshot=1a"},
        {"--host pi1 data backup shop --with-db", "points create shop --host=pi1"},
        {"data remove shop 1 --points --yes", "points remove shop 1 --yes"},
        {"db remove shop --in redis --yes", "db delete shop --in=redis --yes"},
        {"offsite backup --repair", "offsite repair"},
        {"offsite remove damaged", "offsite forget damaged"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_string_equal(translate(cases[i][0]), cases[i][1]);
}

static void test_other_lines_stay_as_they_are(void **state)
{
    static const char *const lines[] = {"restore shop",
                                        "data backup shop",
                                        "data remove shop --yes",
                                        "data remove shop --with-db",
                                        "restore db --verify --help",
                                        "restore db --accept-loss --node",
                                        "db",
                                        "-q"};

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++)
        assert_string_equal(translate(lines[i]), "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_form_runs_its_older_command),
                                       cmocka_unit_test(test_other_lines_stay_as_they_are)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
