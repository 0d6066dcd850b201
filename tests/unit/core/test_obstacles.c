/* What lowers the level of obstacles, and the restart of a program that waits for that. */
#include "agent/core/node_parts.h"
#include "agent/core/node_troubles.h"
#include "tests/unit/desired_fixture.h"

static struct node *node;

/* Returns whether the node starts a program. */
static bool step(struct node_event event)
{
    struct node_out out;
    bool starts = false;

    assert_int_equal(node_step(node, mono_add(node->core.now, 500), &event, &out), ERR_NONE);
    for (size_t i = 0; i < out.count; i++)
        starts = starts || out.effects[i].type == EFFECT_START;
    return starts;
}

static bool starts_within(int seconds)
{
    for (int i = 0; i < 2 * seconds; i++)
        if (step((struct node_event){.type = NODE_TIMER}))
            return true;
    return false;
}

static void report_disk(const char *what)
{
    step((struct node_event){.type = NODE_TROUBLE, .trouble = {FLOCK_DISK, .what = what}});
}

static int set_up(void **state)
{
    const struct node_config config = {
        .self = {11}, .head = {.name = "pi1", .role = VALUE_ROLE_AGENT}, .boot = 1};

    (void)state;
    return node_create(&config, &node, NULL);
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void a_member_that_returns_lowers_the_level(void **state)
{
    struct peer *pi2 = flock_add(&node->flock, (node_id){12});
    unsigned without = node_obstacles(node);

    (void)state;
    pi2->state = MEMBER_ALIVE;
    assert_true(node_obstacles(node) < without);
}

static void a_program_that_crashed_on_a_full_disk_starts_when_there_is_room(void **state)
{
    const struct node_event started = {.type = NODE_STARTED, .instance = {"web.0", .pid = 9}};
    const struct node_event crash = {.type = NODE_EXITED,
                                     .instance = {"web.0", .exit = {SUPERVISE_EXIT_CODE, 1}}};
    struct node_event loaded = {.type = NODE_DESIRED};

    (void)state;
    loaded.desired.desired = accepted(
        FILES(FILE_OF("apps/a/a.yaml", WORKLOAD_HEAD("web") "  command: [x]\n  data: scratch\n")));
    assert_true(step(loaded) || starts_within(60));
    step(started);
    assert_false(starts_within(60)); /* it passes its trial */
    report_disk("it is full");
    while (step(crash) || starts_within(SUPERVISE_BACKOFF_MAX_MS / 1000 - 30))
        step(started);
    report_disk(NULL);
    assert_true(starts_within(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_member_that_returns_lowers_the_level, set_up, tear_down),
        cmocka_unit_test_setup_teardown(
            a_program_that_crashed_on_a_full_disk_starts_when_there_is_room, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
