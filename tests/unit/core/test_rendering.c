/* What a process is given lives as long as it may be started with it: a run of a CronWorkload that
 * fails is tried again after a push that left its document alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/node_parts.h"

#define START 100000
#define TICK 1700000040 /* a whole minute */

static struct node *node;
static int64_t wall = TICK - 5;
static char pending[INSTANCE_MAX]; /* a claim that the store has taken */
static uint32_t pending_number;
static unsigned starts;
static char given[32]; /* the text of the file that the last run was given */

static void step(struct node_event *event, int64_t ms)
{
    struct node_out out;

    event->wall = wall;
    assert_int_equal(node_step(node, mono_add(node->core.now, ms), event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++) {
        const struct effect *e = &out.effects[i];
        if (e->type == EFFECT_CRON) {
            snprintf(pending, sizeof pending, "%s", e->cron->workload);
            pending_number = e->cron->number;
        } else if (e->type == EFFECT_START) {
            assert_int_equal(e->start.file_count, 1);
            snprintf(given, sizeof given, "%s", e->start.files[0].text);
            starts++;
        }
    }
}

static void wait_s(int seconds)
{
    for (int i = 0; i < seconds; i++) {
        struct node_event timer = {.type = NODE_TIMER};
        wall++;
        step(&timer, 1000);
        if (pending_number != 0) {
            struct node_event stored = {.type = NODE_CRON,
                                        .cron = {.workload = pending, .number = pending_number}};
            pending_number = 0;
            step(&stored, 0);
        }
    }
}

/* The name of another one is all that differs. */
static void push(const char *commit, const char *other)
{
    struct desired_file file = {.path = "apps/job/job.yaml"};
    struct node_event event = {.type = NODE_DESIRED};
    char document[512];
    struct err err;

    file.size = (size_t)snprintf(
        document, sizeof document,
        "apiVersion: covey.dev/v1\nkind: CronWorkload\nmetadata: {name: job}\n"
        "spec:\n  schedule: '* * * * *'\n  command: [job]\n  restartPolicy: OnFailure\n"
        "  files: [{path: text, content: hello}]\n"
        "---\napiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\n"
        "spec: {command: [true], nodeSelector: {covey.dev/node: elsewhere}}\n",
        other);
    file.data = document;
    if (desired_parse(commit, &file, 1, &event.desired.desired, NULL, &err) != ERR_NONE)
        fail_msg("%s", err.text);
    step(&event, 0);
}

static void a_run_is_tried_again_after_a_push(void **state)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {START}};
    struct node_event started = {.type = NODE_STARTED, .instance = {.instance = "job.0", .pid = 9}};
    struct node_event exited = {
        .type = NODE_EXITED,
        .instance = {.instance = "job.0", .exit = {.kind = SUPERVISE_EXIT_CODE, .value = 1}}};
    struct err err;

    (void)state;
    assert_int_equal(node_create(&config, &node, &err), ERR_NONE);
    push("0123456789abcdef0123456789abcdef01234567", "first");
    wait_s(10);
    assert_int_equal(starts, 1);
    assert_string_equal(given, "hello");
    step(&started, 10);
    push("1123456789abcdef0123456789abcdef01234567", "second");
    wait_s(1); /* what nothing names any more is gone now */
    step(&exited, 10);
    wait_s(20);
    assert_int_equal(starts, 2);
    assert_string_equal(given, "hello");
    node_free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_run_is_tried_again_after_a_push),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
