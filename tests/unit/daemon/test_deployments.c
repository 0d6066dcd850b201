/* The steps in the store become one entry for each commit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/daemon/api/deploy/deployments.h"

#define STEPS_MAX 16

/* @story has two characters for each step, oldest first, ten seconds apart: a commit, and whether
 * it was applied (.), became ready 3 s later (+), was replaced (~) or failed (!). */
static void expect(const char *story, const char *running, const char *waiting, const char *wanted)
{
    static struct store_history steps[STEPS_MAX];
    struct status_push push = {.commit = waiting, .subject = "new", .state = PUSH_WAITING};
    const struct status status = {.pushes = &push, .push_count = waiting != NULL};
    size_t count = strlen(story) / 2, i;
    char text[256] = "";
    json_t *list, *entry;

    for (i = 0; i < count; i++) {
        char kind = story[2 * i + 1];
        int64_t time = 1000 + 10 * (int64_t)i;

        steps[count - 1 - i] =
            (struct store_history){.commit = {.commit = {story[2 * i]}, .applied_at = time},
                                   .state = kind == '!' ? STORE_FAILED : STORE_APPLIED,
                                   .reason = {kind == '!' || kind == '~' ? 'r' : '\0'},
                                   .ready_at = kind == '+' ? time + 3 : 0};
    }
    list = deployments_list(steps, count, running, STEPS_MAX);
    deployments_add_waiting(list, &status, STEPS_MAX);
    json_array_foreach(list, i, entry)
    {
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s %s %d; ",
                 json_is_true(json_object_get(entry, "running")) ? "*" : "",
                 json_string_value(json_object_get(entry, "commit")),
                 json_string_value(json_object_get(entry, "result")),
                 (int)json_integer_value(json_object_get(entry, "seconds")));
    }
    json_decref(list);
    assert_string_equal(text, wanted);
}

static void a_rollback_adds_no_entry(void **state)
{
    (void)state;
    expect("a+c.c!a.", "a", NULL, "c failed 10; *a ready 3; ");
    expect("a+b~c.c!a.", "a", NULL, "c failed 10; b undone 0; *a ready 3; ");
    expect("a+c!", "a", NULL, "c failed 0; *a ready 3; ");
    expect("a+b+b!a.c.c!a.", "a", NULL, "c failed 10; b failed 10; *a ready 3; ");
    expect("a+c.c!", "c", NULL, "*c failed 10; a ready 3; ");
}

static void the_steps_alone_give_no_verdict_on_a_trial(void **state)
{
    (void)state;
    expect("a.b~c.", "c", NULL, "*c applied 0; b replaced 0; a applied 0; ");
    expect("a+b.b!a.b.", "b", NULL, "*b applied 0; a ready 3; ");
    expect("", "", NULL, "");
}

static void a_build_counts_for_the_duration(void **state)
{
    (void)state;
    expect("a+", "a", "b", "b waiting 0; *a ready 3; ");
    expect("a+b.a.", "a", "b", "b applied 0; *a ready 3; "); /* its record says that it waits */
    expect("a+b.a.b+", "b", NULL, "*b ready 23; a ready 3; ");
    expect("a+b!b+c+", "c", NULL, "*c ready 3; b ready 13; a ready 3; ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rollback_adds_no_entry),
        cmocka_unit_test(the_steps_alone_give_no_verdict_on_a_trial),
        cmocka_unit_test(a_build_counts_for_the_duration),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
