/* Which release a rollback of an app brings back. */
#include <string.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/daemon/api/deploy/release_results.h"
#include "tools/agentctl/apps/change/releases.h"

#define RELEASES_MAX 5

/* Each of @words, the newest first, is '*' if it runs, a letter for its code, and its result. */
static json_t *make_releases(const char *const *words)
{
    json_t *releases = json_array();

    for (int i = 0; i < RELEASES_MAX && words[i] != NULL; i++)
        json_array_append_new(releases, json_pack("{s:o, s:b, s:s#, s:s, s:b}", "commit",
                                                  json_sprintf("abcd%d", i), "running",
                                                  words[i][0] == '*', "code", words[i] + 1, 1,
                                                  "result", words[i] + 3, "inBranch", i == 0));
    return releases;
}

static void only_a_release_that_was_ready_comes_back_unasked(void **state)
{
    static const struct {
        const char *words[RELEASES_MAX];
        size_t index;
        int rc;
        bool with_settings;
    } cases[] = {
        {{"*b ready", " a ready"}, .index = 1},
        {{"*b ready", " a replaced"}, .rc = ERR_CONFLICT}, /* the refusal names it */
        {{"*b checking", " a ready"}, .index = 1},
        {{"*d ready", " d ready", " c failed", " b set aside", " a ready"}, .index = 4},
        {{" c failed", "*b ready", " a ready"}, .index = 1},
        {{" c building", "*b checking", " a ready"}, .index = 2},
        {{" b failed", "*b ready", " a ready"}, .index = 1, .with_settings = true},
        {{"*c ready", " b unknown", " a ready"}, .rc = ERR_CONFLICT},
        {{" b checking", " b ready", " a ready"}, .index = 1, .with_settings = true},
        {{"*b checking", " b replaced", " b ready", " a ready"}, .index = 2, .with_settings = true},
        {{" a failed"}, .rc = ERR_NOTFOUND},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        json_t *releases = make_releases(cases[i].words);
        struct release_choice choice;

        assert_int_equal(releases_choose(releases, "shop", &choice, NULL), cases[i].rc);
        if (cases[i].rc == ERR_NONE)
            assert_ptr_equal(choice.release, json_array_get(releases, cases[i].index));
        assert_int_equal(choice.with_settings, cases[i].with_settings);
        json_decref(releases);
    }
}

static void a_refusal_recommends_the_last_ready_release(void **state)
{
    json_t *releases = make_releases((const char *[]){"*c ready", " b unknown", " a ready", NULL});
    struct release_choice choice;
    struct err err;

    (void)state;
    assert_int_equal(releases_choose(releases, "shop", &choice, &err), ERR_CONFLICT);
    assert_non_null(strstr(err.text, "rollback shop abcd2"));
    json_decref(releases);
}

static void a_name_must_fit_one_version_of_the_code(void **state)
{
    json_t *releases = make_releases((const char *[]){"*b ready", " a unknown", NULL});
    struct release_choice choice;

    (void)state;
    assert_int_equal(releases_find(releases, "shop", "", &choice, NULL), ERR_INVALID);
    assert_int_equal(releases_find(releases, "shop", "abcd", &choice, NULL), ERR_INVALID);
    assert_int_equal(releases_find(releases, "shop", "abcd2", &choice, NULL), ERR_NOTFOUND);
    assert_int_equal(releases_find(releases, "shop", "abcd1", &choice, NULL), ERR_NONE);
    assert_ptr_equal(choice.release, json_array_get(releases, 1));
    json_decref(releases);
}

static void a_setting_or_a_rollback_has_the_code_of_a_push(void **state)
{
    static const char *const sources[] = {"1111", "2222", "", "1111", "0000"};
    static const size_t pushes[] = {3, 1, 3, 3, 4};
    json_t *releases = make_releases((const char *[]){"*a ", " b ", " a ", " a ", " a "});

    (void)state;
    assert_null(releases_find_push(releases, json_array_get(releases, 0)));
    for (size_t i = 0; i < RELEASES_MAX; i++)
        json_object_set_new(json_array_get(releases, i), "sourceCommit", json_string(sources[i]));
    for (size_t i = 0; i < RELEASES_MAX; i++)
        assert_ptr_equal(releases_find_push(releases, json_array_get(releases, i)),
                         json_array_get(releases, pushes[i]));
    json_decref(releases);
}

static void a_release_does_not_get_the_result_of_another_app(void **state)
{
    json_t *releases = make_releases((const char *[]){" a ", NULL});
    json_t *records = json_pack("[{s:s, s:s}]", "commit", "abcd0", "state", "dropped");
    json_t *history = json_pack("[{s:s, s:s}]", "commit", "abcd0", "result", "ready");

    (void)state;
    release_results_add(releases, records, history);
    assert_string_equal(json_string_value(json_object_get(json_array_get(releases, 0), "result")),
                        "unknown");
    json_decref(releases);
    json_decref(records);
    json_decref(history);
}

/* The merge abcd0 has taken abcd1 before its verdict, and has set abcd2 aside. */
static void a_failed_merge_goes_back_to_the_version_that_runs(void **state)
{
    json_t *releases = make_releases((const char *[]){" c ", " c ", "*b ", " a ", NULL});
    json_t *record =
        json_pack("[{s:s, s:s}, {s:s, s:s}, {s:s, s:s}]", "commit", "abcd0", "state", "failed",
                  "commit", "abcd1", "state", "replaced", "commit", "abcd2", "state", "ready");
    json_t *history = json_pack("[{s:s, s:s}]", "commit", "abcd3", "result", "ready");
    struct release_choice choice;

    (void)state;
    json_object_set_new(json_array_get(releases, 0), "merge", json_true());
    json_object_set_new(json_array_get(releases, 2), "setAside", json_true());
    release_results_add(releases, record, history);
    assert_string_equal(json_string_value(json_object_get(json_array_get(releases, 1), "result")),
                        "failed");
    assert_int_equal(releases_choose(releases, "shop", &choice, NULL), ERR_NONE);
    assert_ptr_equal(choice.release, json_array_get(releases, 2));
    json_decref(history);
    json_decref(record);
    json_decref(releases);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_release_that_was_ready_comes_back_unasked),
        cmocka_unit_test(a_refusal_recommends_the_last_ready_release),
        cmocka_unit_test(a_release_does_not_get_the_result_of_another_app),
        cmocka_unit_test(a_failed_merge_goes_back_to_the_version_that_runs),
        cmocka_unit_test(a_setting_or_a_rollback_has_the_code_of_a_push),
        cmocka_unit_test(a_name_must_fit_one_version_of_the_code),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
