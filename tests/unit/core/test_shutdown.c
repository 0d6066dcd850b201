/* The order in which a node that has no peer stops its workloads. */
#include <stdio.h>

#include "agent/core/node_parts.h"
#include "tests/unit/desired_fixture.h"

#define APP(name, more) WORKLOAD_HEAD(name) "  data: scratch\n  command: [a]\n" more "---\n"
#define STEPS_MAX 100

static struct node *node;
static char starting[INSTANCE_MAX * 8]; /* names, each followed by a space */
static char stopped[INSTANCE_MAX * 8];

static void append(char *list, const char *name)
{
    size_t used = strlen(list);

    snprintf(list + used, sizeof stopped - used, "%s ", name);
}

static void step(struct node_event event, mono_t now)
{
    struct node_out out;

    event.wall = 1700000000;
    assert_int_equal(node_step(node, now, &event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++) {
        if (out.effects[i].type == EFFECT_START)
            append(starting, out.effects[i].start.instance);
        if (out.effects[i].type == EFFECT_STOP)
            append(stopped, out.effects[i].stop.instance);
    }
}

static void tell(enum node_event_type type, const char *name)
{
    step((struct node_event){.type = type,
                             .instance = {name, .pid = 9, .exit = {SUPERVISE_EXIT_CODE, 0}}},
         node->core.now);
}

/* Lets five seconds pass, in which each start succeeds. */
static void run(void)
{
    for (int i = 0; i < STEPS_MAX; i++) {
        char names[sizeof starting], *rest = NULL;

        step((struct node_event){.type = NODE_TIMER}, mono_add(node->core.now, 50));
        memcpy(names, starting, sizeof names);
        starting[0] = '\0';
        for (char *n = strtok_r(names, " ", &rest); n != NULL; n = strtok_r(NULL, " ", &rest))
            tell(NODE_STARTED, n);
    }
}

static int set_up(void **state)
{
    struct node_config config = {.self = {11},
                                 .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
                                 .boot = 1,
                                 .seed = 7,
                                 .now = {100000}};

    (void)state;
    starting[0] = stopped[0] = '\0';
    return node_create(&config, &node, NULL);
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void shut_down(const char *documents)
{
    struct desired *desired = accepted(FILES(FILE_OF("apps/a/a.yaml", documents)));

    snprintf(desired->commit, sizeof desired->commit, "%040u", 1U);
    step((struct node_event){.type = NODE_DESIRED, .desired.desired = desired}, node->core.now);
    run();
    step((struct node_event){.type = NODE_SHUTDOWN}, node->core.now);
    run();
}

/* Checks that @name alone was asked to stop, and lets it exit. */
static void expect_stop(const char *name)
{
    char wanted[INSTANCE_MAX] = "";

    snprintf(wanted, sizeof wanted, "%s ", name);
    assert_string_equal(stopped, wanted);
    assert_false(node_has_shut_down(node));
    assert_true(mono_before(node->core.now, node_deadline(node)));
    stopped[0] = '\0';
    tell(NODE_EXITED, name);
    run();
}

static void dependents_stop_first_and_nothing_starts_again(void **state)
{
    (void)state;
    shut_down(APP("b", "  dependsOn: [c]\n") APP("c", "") APP("a", "  dependsOn: [b, c]\n"));
    expect_stop("a.0");
    step((struct node_event){.type = NODE_SHUTDOWN}, node->core.now);
    expect_stop("b.0");
    expect_stop("c.0");
    assert_true(node_has_shut_down(node));
    for (size_t i = 0; i < node->work.instance_count; i++)
        assert_false(supervise_alive(&node->work.instances[i]->process->machine));
}

static void a_process_that_is_no_longer_placed_here_is_not_restarted(void **state)
{
    struct node_event killed = {.type = NODE_EXITED,
                                .instance = {"b.0", .pid = 9, .exit = {SUPERVISE_EXIT_SIGNAL, 9}}};

    (void)state;
    shut_down(APP("a", "  dependsOn: [b]\n") APP("b", ""));
    flock_drain(&node->flock, true);
    /* A process that has been stable is restarted without a delay. */
    for (int waited_ms = 0; waited_ms < SUPERVISE_STABLE_MS; waited_ms += 5000)
        run();
    assert_null(instance_find(&node->work, "b.0")->workload);
    step(killed, node->core.now);
    assert_string_equal(starting, "");
    assert_null(instance_find(&node->work, "b.0"));
    tell(NODE_EXITED, "a.0");
    assert_true(node_has_shut_down(node));
}

static void a_node_without_a_commit_is_done_at_once(void **state)
{
    (void)state;
    step((struct node_event){.type = NODE_SHUTDOWN}, node->core.now);
    assert_true(node_has_shut_down(node));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(dependents_stop_first_and_nothing_starts_again, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_process_that_is_no_longer_placed_here_is_not_restarted,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_without_a_commit_is_done_at_once, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
