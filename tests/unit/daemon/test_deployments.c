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
static void expect(const char *story, struct value_commit own, const char *wanted)
{
    static struct store_history steps[STEPS_MAX];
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
    list = deployments_list(steps, count, &own, &(struct status_held){"new", 2000}, STEPS_MAX);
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
    const struct value_commit back = {.commit = "a", .bad = "c", .health = VALUE_HEALTH_BACK};

    (void)state;
    expect("a+c.c!a.", back, "c failed 10; *a ready 3; ");
    expect("a+b~c.c!a.", back, "c failed 10; b undone 0; *a ready 3; ");
    expect("a+c!", back, "c failed 0; *a ready 3; ");
    expect("a+b+b!a.c.c!a.", back, "c failed 10; b failed 10; *a ready 3; ");
    expect("a+c.c!", (struct value_commit){.commit = "c", .bad = "c", .health = VALUE_HEALTH_BACK},
           "*c failed 10; a ready 3; ");
}

static void the_running_commit_has_its_health(void **state)
{
    (void)state;
    expect("a.b~c.", (struct value_commit){.commit = "c", .health = VALUE_HEALTH_READY},
           "*c checking 0; b replaced 0; a applied 0; ");
    expect("a+b.", (struct value_commit){.commit = "b", .health = VALUE_HEALTH_UNHEALTHY},
           "*b not ready 0; a ready 3; ");
    expect("", (struct value_commit){0}, "");
}

static void a_build_counts_for_the_duration(void **state)
{
    (void)state;
    expect("a+b.a.", (struct value_commit){.commit = "a", .next = "b", .health = VALUE_HEALTH_GOOD},
           "b waiting 0; *a ready 3; ");
    expect("a+", (struct value_commit){.commit = "a", .next = "b", .health = VALUE_HEALTH_HELD},
           "b waiting 0; *a ready 3; ");
    expect("a+b.a.b+", (struct value_commit){.commit = "b", .health = VALUE_HEALTH_GOOD},
           "*b ready 23; a ready 3; ");
    expect("a+b!b+c+", (struct value_commit){.commit = "c", .health = VALUE_HEALTH_GOOD},
           "*c ready 3; b ready 13; a ready 3; ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rollback_adds_no_entry),
        cmocka_unit_test(the_running_commit_has_its_health),
        cmocka_unit_test(a_build_counts_for_the_duration),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
