/* Which earlier release steps the rollback of a pushed app names, and how long they count. */
#include "tests/unit/git/git_history.h"

#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/deploy/git/releases/os_git_steps.h"

static struct err err;

/* "write VARIABLE [STEP]" writes the manifest, and "set_ …" commits it. "push CODE" commits that.
 */
#define SHOP                                                                                       \
    "write() { doc Workload shop \"command: [x], env: [{name: $1, value: x}], build: {source: "    \
    "src, command: [make]}, lifecycle: {preUpdate: {exec: {command: [${2:-migrate}]}}}\""          \
    " >apps/shop/w.yaml; }\n"                                                                      \
    "set_() { write \"$@\"; at 1; }\n"                                                             \
    "push() { mkdir -p apps/shop/src; echo $1 >apps/shop/src/x; at 1 'Source-Commit: " HUGE_COMMIT \
    "'; }\n"
#define FIRST SHOP "write A; push 1; "

static void roll_back(const struct bench *bench, size_t by)
{
    static struct git_releases releases;
    const struct git_rollback rollback = {.to = &releases.items[by], .now = 1700000009};
    char text[1024], commit[COMMIT_TEXT];

    releases = (struct git_releases){0};
    OK(git_list_releases(&repo, "shop", &releases, &err));
    OK(git_rollback_text(&repo, &releases, &rollback, text, sizeof text, &err));
    OK(git_write_commit(&repo, text, strlen(text), commit, &err));
    on(bench, commit, "git checkout -qB main");
}

static void the_history_decides_what_counts(void **state)
{
    static const struct {
        const char *before;
        size_t by;
        const char *after;
        const char *counts; /* with the same settings, with the same code, with newer code */
    } cases[] = {
        {FIRST "push 2", 1, "", "1 1 1"},
        {FIRST "push 2; set_ B", 2, "", "0 1 2"},
        {FIRST "set_ B; push 2", 1, "", "1 2 1"},
        {FIRST "push 2; set_ DATABASE_URL", 2, "", "0 1 1"},
        {FIRST "write A other; push 2", 1, "", "0 1 1"},
        {FIRST "push 2; push 1", 1, "", "1 1 0"}, /* forward again */
        {FIRST "push 2; push 1; set_ B", 2, "", "0 1 0"},
        {FIRST "push 2", 1, SHOP "set_ B", "0 1 1"},
        {FIRST "push 2", 1, SHOP "set_ PGHOST", "0 0 0"},
        {FIRST "push 2", 1, SHOP "set_ A other", "0 0 0"},
        {FIRST "push 2", 1, SHOP "push 3", "0 0 0"},
        {FIRST "push 2", 1, "sed -i 's/$/\\r/' apps/shop/files/*; at 2", "1 1 1"},
        {FIRST "push 2", 1, "sed -i 's/.$//' apps/shop/files/*; at 2", "0 0 0"},
        {FIRST "for n in $(seq 2 11); do push $n; done", 10, "", "1 1 8"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct earlier_steps *steps;
        char head[COMMIT_TEXT], counts[64];
        struct desired *desired;

        on(*state, "-B main base", cases[i].before);
        roll_back(*state, cases[i].by);
        on(*state, "main", cases[i].after);
        OK(git_head(&repo, head, &err));
        OK(git_parse_commit(&repo, head, &desired, &err));
        steps = desired_workload(desired, "shop")->release.earlier;
        assert_non_null(steps);
        snprintf(counts, sizeof counts, "%zu %zu %zu", steps->counts[EARLIER_SAME_SETTINGS],
                 steps->counts[EARLIER_SAME_CODE], steps->counts[EARLIER_NEWER_CODE]);
        desired_free(desired);
        if (strcmp(counts, cases[i].counts) != 0)
            fail_msg("case %zu has %s, not %s", i, counts, cases[i].counts);
    }
}

static void code_that_had_no_step_needs_only_the_newer_one(void **state)
{
    on(*state, "-B main base",
       SHOP "write A; sed -i 's/, lifecycle.*]}}}//' apps/shop/w.yaml; push 1\n"
            "for n in $(seq 9); do set_ V$n; done; push 2");
    roll_back(*state, 1);
    on(*state, "main", "grep -q ^descendant apps/shop/files/*");
    on(*state, "-B main base", FIRST "push 2");
    roll_back(*state, 1);
    on(*state, "main", "test $(grep -c ^descendant apps/shop/files/*) = 0");
}

static void the_stored_lines_stay_the_same(void **state)
{
    on(*state, "-B main base", FIRST "set_ DB_NAME; push 2");
    roll_back(*state, 1);
    on(*state, "main", "grep -x 'newer-code e3840f7ce81efd2d ce9095b8611bd963' apps/shop/files/*");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_history_decides_what_counts, set_up_base, tear_down),
        cmocka_unit_test_setup_teardown(code_that_had_no_step_needs_only_the_newer_one, set_up_base,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_stored_lines_stay_the_same, set_up_base, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
