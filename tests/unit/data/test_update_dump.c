/* The dump that an update waits for (backup.beforeUpdate), on a node whose clock is behind. */
#include <stdio.h>

#include "agent/core/node_parts.h"
#include "agent/data/machine/machine.h"
#include "proto/base/bytes.h"
#include "tests/unit/desired_fixture.h"

#define ASKED INT64_C(1767225600) /* the request says that only a later copy counts */

static struct node *node;
static int64_t wall;
static unsigned requests; /* for a run of the backup job */

static mono_t read_now(void *io)
{
    (void)io;
    return node->core.now;
}

static int64_t read_wall(void *io)
{
    (void)io;
    return wall;
}

static void submit(void *io, const struct node_event *event)
{
    (void)io;
    requests += event->type == NODE_RUN;
}

static void boot(void)
{
    struct data_claim claim = {
        .instance = "db.0", .node = {11}, .node_name = "pi1", .folder = 5, .state = DATA_KEPT};
    const struct node_config config = {
        .self = {11},
        .head = {.name = "pi1", .role = VALUE_ROLE_AGENT, .serial = 1},
        .boot = 1,
        .now = {100000},
        .claims = &(struct claims){&claim, 1}};
    struct node_event loaded = {.type = NODE_DESIRED, .wall = wall};
    struct node_out out;

    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    loaded.desired.desired = accepted(
        FILES(FILE_OF("apps/a/a.yaml",
                      WORKLOAD_HEAD("db") "  command: [x]\n  data: keep\n"
                                          "  backup: {beforeUpdate: true, exec: {command: [x]},\n"
                                          "           restore: {exec: {command: [x]}}}\n")));
    assert_int_equal(node_step(node, config.now, &loaded, &out), ERR_NONE);
}

/* It would be made again and again, and each one would push an older dump out. */
static void no_dump_is_made_that_would_not_count(void **state)
{
    static const struct data_io io = {.now = read_now, .wall = read_wall, .submit = submit};
    struct job_queue queue = {0};
    const bool stopping = false;
    struct data_machine machine = {
        .io = &io, .id = {11}, .name = "pi1", .stopping = &stopping, .queue = &queue};
    uint8_t older[8];

    (void)state;
    wall = ASKED - 3600;
    boot();
    machine.node = node;
    put_uint(older, ASKED, sizeof older);
    flock_publish(&node->flock, "copy-wanted/db.0", older, sizeof older);
    data_machine_check(&machine);
    assert_int_equal(requests, 0);
    wall = ASKED + 1;
    data_machine_check(&machine);
    assert_int_equal(requests, 1);

    wall = ASKED - 3600; /* the clock was set back after a dump, so the next one follows that */
    data_publish_copies(
        &node->data, &(struct value_copies){.count = 1, .copies = {{.folder = 5, .time = ASKED}}});
    data_machine_check(&machine);
    assert_int_equal(requests, 2);
    data_machine_free(&machine);
    node_free(node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_dump_is_made_that_would_not_count)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
