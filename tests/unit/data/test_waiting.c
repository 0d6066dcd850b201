/* What the status of a node that has booted alone says about the apps of the other node. */
#include <stdio.h>

#include "agent/core/data/current.h"
#include "agent/core/data/replaced.h"
#include "agent/core/node_parts.h"
#include "tests/unit/desired_fixture.h"

#define NOON 1770000000
#define KEPT(name) WORKLOAD_HEAD(name) "  command: [x]\n  data: keep\n"
#define FAR_FOLDER 6

static const node_id pi1 = {11}, pi2 = {12};
static struct node *node;

static void submit(struct node_event event)
{
    struct node_out out;

    event.wall = NOON;
    assert_int_equal(node_step(node, node->core.now, &event, &out), ERR_NONE);
}

static int set_up(void **state)
{
    struct data_claim claims[] = {
        {"far.0", "pi2", .epoch = 1, .node = pi2, .folder = FAR_FOLDER, .state = DATA_KEPT},
        {"near.0", "pi1", .epoch = 1, .node = pi1, .folder = 5, .state = DATA_KEPT}};
    const struct node_config config = {.self = pi1,
                                       .head = {.name = "pi1", .role = VALUE_ROLE_AGENT},
                                       .boot = 1,
                                       .claims = &(struct claims){claims, 2}};
    const struct value_head head = {.name = "pi2",
                                    .role = VALUE_ROLE_AGENT,
                                    .version = COVEY_VERSION,
                                    .addr = {.family = 4, .ip = {10, 0, 0, 2}}};
    const struct value_current copy = {FAR_FOLDER, .origin = pi2, .epoch = 1, .time = NOON - 30,
                                       .fingerprint = 1};
    struct desired *desired = accepted(FILES(
        FILE_OF("apps/far/far.yaml", KEPT("far")), FILE_OF("apps/near/near.yaml", KEPT("near")),
        FILE_OF("apps/far/worker.yaml",
                WORKLOAD_HEAD("worker") "  command: [x]\n  dataFrom: far\n")));

    (void)state;
    snprintf(desired->commit, sizeof desired->commit, "%040d", 1);
    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    submit((struct node_event){.type = NODE_ADMIT, .peer = {.id = pi2, .head = head}});
    flock_find(&node->flock, pi2)->state = MEMBER_DEAD;
    data_folder_seen(&node->data,
                     &(struct data_folder){"near.0", 5, .exists = true, .has_files = true});
    current_publish_copy(&node->data, "far.0", &copy);
    node->core.now.ms += 60000;
    submit((struct node_event){.type = NODE_DESIRED, .desired.desired = desired});
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    node_free(node);
    return 0;
}

static void expect_reason(const char *workload, const char *text)
{
    struct status *status;
    const char *reason = "";

    assert_int_equal(node_status(node, node->core.now, node->core.wall, &status), ERR_NONE);
    for (size_t i = 0; i < status->app_count; i++)
        if (strcmp(status->apps[i].name, workload) == 0 && status->apps[i].pending != NULL)
            reason = status->apps[i].pending;
    if (strstr(reason, text) == NULL)
        fail_msg("%s waits with \"%s\"", workload, reason);
    status_free(status);
}

static void one_command_starts_all_whichever_copy_is_newest(void **state)
{
    const struct value_copies backups = {.count = 1, .copies = {{FAR_FOLDER, NOON - 10}}};

    (void)state;
    expect_reason("far", REPLACED_COMMAND);
    data_publish_copies(&node->data, &backups);
    expect_reason("far", "the newest copy is 10 s old");
    expect_reason("far", REPLACED_COMMAND);
}

static void the_stated_loss_of_a_worker_grows_too(void **state)
{
    (void)state;
    expect_reason("worker", "lacks at most the last 30 s");
    node->core.wall += 60;
    expect_reason("far", "lacks at most the last 90 s");
    expect_reason("worker", "lacks at most the last 90 s");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_command_starts_all_whichever_copy_is_newest, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(the_stated_loss_of_a_worker_grows_too, set_up, tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
