/* A failed backup, or a current copy that fails or lags, leaves the status when its cause ends. The
 * workload is switched off, and only a test moves the clock, so no delay runs out by itself. */
#include <stdio.h>

#include "agent/core/data/current.h"
#include "agent/core/data/replaced.h"
#include "agent/core/node_parts.h"
#include "agent/core/node_troubles.h"
#include "agent/data/machine/current_task.h"
#include "tests/unit/desired_fixture.h"

#define BACKUP "backup/notes.0"
#define CURRENT "backup/current/notes.0"
#define NOTES(size)                                                                                \
    WORKLOAD_HEAD("notes")                                                                         \
    "  command: [x]\n  data: keep\n  replicas: 0\n"                                                \
    "  backup: {schedule: '@yearly', currentCopy: always, maxSize: " size "}\n"

static const node_id pi1 = {11}, pi2 = {12};
static const struct copy_watcher nobody;
static struct node *node;
static struct {
    struct data_machine machine;
    struct job_queue queue;
    struct copy_watcher copies[2]; /* those that run: a backup, and a round of the current copy */
    struct look_watcher look;
    bool is_looking;
    unsigned attempts, commits;
    bool has_room;
    bool overflows; /* a round finds no room only after it has begun to write */
    unsigned rounds;
    bool is_round_stalled;
    int64_t scan_ms;
    bool is_watched;
} bench;

static mono_t read_now(void *io)
{
    (void)io;
    return node->core.now;
}

static int64_t read_wall(void *io)
{
    return 1770000000 + read_now(io).ms / 1000;
}

static void submit(void *io, const struct node_event *event)
{
    struct node_event stamped = *event;
    struct node_out out;

    stamped.wall = read_wall(io);
    assert_int_equal(node_step(node, node->core.now, &stamped, &out), ERR_NONE);
}

static void wake(void *io, int64_t ms)
{
    (void)io;
    (void)ms;
}

static void report(void *io, enum effect_severity severity, const char *subject, const char *text)
{
    (void)io;
    (void)severity;
    print_message("%s: %s\n", subject, text);
}

static int look(void *io, const char *instance, const struct look_watcher *watcher, struct err *err)
{
    (void)io;
    (void)instance;
    (void)err;
    bench.look = *watcher;
    bench.is_looking = true;
    return ERR_NONE;
}

static void end_looks(void *io, const char *instance)
{
    (void)io;
    (void)instance;
}

static int copy(void *io, node_id from, node_id to, const struct copy_request *request,
                const struct copy_watcher *watcher, struct copy_job **job, struct err *err)
{
    (void)io;
    (void)from;
    (void)to;
    (void)job;
    bench.attempts++;
    bench.rounds += request->kind == COPY_CURRENT;
    if (bench.overflows && request->kind == COPY_CURRENT) {
        watcher->progress(watcher->context, 1, 2);
        return err_set(err, ERR_NOSPACE, "the disk is full");
    }
    if (!bench.has_room)
        return err_set(err, ERR_NOSPACE, "the disk is full");
    bench.copies[request->kind == COPY_CURRENT] = *watcher;
    return ERR_NONE;
}

/* A backup is queued in one turn and made in the next, and a round may follow it. */
static void do_what_is_due(void)
{
    for (int turn = 0; turn < 3; turn++) {
        struct queued_job *job;
        mono_t deadline;

        data_machine_check(&bench.machine);
        job = job_queue_next(&bench.queue, node->core.now, &deadline);
        if (job != NULL)
            data_machine_start_copy(&bench.machine, job);
        if (bench.is_looking) {
            node->core.now.ms += bench.scan_ms;
            bench.look.done(bench.look.context, 1, !bench.is_watched);
        }
        bench.is_looking = false;
        for (struct copy_watcher *one = bench.copies; one < bench.copies + 2; one++) {
            if (bench.is_round_stalled && one == &bench.copies[1])
                continue;
            if (one->done != NULL)
                one->done(one->context, &(struct copy_result){0});
            *one = nobody;
        }
    }
}

static void push(const char *manifest)
{
    struct desired *desired = accepted(FILES(FILE_OF("apps/a/a.yaml", manifest)));

    snprintf(desired->commit, sizeof desired->commit, "%040u", ++bench.commits);
    submit(NULL, &(struct node_event){.type = NODE_DESIRED, .desired.desired = desired});
}

static void use_disk(uint8_t percent)
{
    submit(NULL, &(struct node_event){.type = NODE_LOAD, .load.disk_pct = percent});
    do_what_is_due();
}

static void show_folder(uint64_t id)
{
    data_folder_seen(&node->data,
                     &(struct data_folder){"notes.0", id, .exists = true, .has_files = true});
    replaced_note_use(&node->data, "notes.0");
}

static void boot(void)
{
    struct data_claim claim = {"notes.0", "pi1", .node = pi1, .folder = 5, .state = DATA_KEPT};
    const struct node_config config = {.self = pi1,
                                       .head = {.name = "pi1", .role = VALUE_ROLE_AGENT},
                                       .boot = 1,
                                       .claims = &(struct claims){&claim, 1}};
    const struct value_head head = {.name = "pi2",
                                    .role = VALUE_ROLE_AGENT,
                                    .version = "0.7.0",
                                    .addr = {.family = 4, .ip = {10, 0, 0, 2}}};

    assert_int_equal(node_create(&config, &node, NULL), ERR_NONE);
    push(NOTES("1Mi"));
    submit(NULL, &(struct node_event){.type = NODE_ADMIT, .peer = {.id = pi2, .head = head}});
    flock_find(&node->flock, pi2)->state = MEMBER_ALIVE;
    show_folder(claim.folder);
}

static void pass_hours(int hours)
{
    for (int hour = 0; hour < hours; hour++) {
        node->core.now.ms += 3600000;
        do_what_is_due();
    }
}

static void pass_seconds(int seconds)
{
    for (int ms = 0; ms < seconds * 1000; ms += DATA_CHECK_MS) {
        node->core.now.ms += DATA_CHECK_MS;
        do_what_is_due();
    }
}

static int set_up(void **state)
{
    static const struct data_io io = {.now = read_now,
                                      .wall = read_wall,
                                      .wake = wake,
                                      .report = report,
                                      .submit = submit,
                                      .look = look,
                                      .end_looks = end_looks,
                                      .copy = copy};
    static const bool stopping = false;

    (void)state;
    memset(&bench, 0, sizeof bench);
    boot();
    bench.machine = (struct data_machine){.io = &io,
                                          .node = node,
                                          .id = pi1,
                                          .name = "pi1",
                                          .stopping = &stopping,
                                          .queue = &bench.queue};
    use_disk(90);
    assert_int_equal(backups_start(&bench.machine, "notes.0", BACKUP_FOR_USER, &nobody, NULL),
                     ERR_NONE);
    pass_hours(12);
    assert_true(node_has_trouble(node, BACKUP));
    assert_true(node_has_trouble(node, CURRENT));
    bench.attempts = 0;
    bench.has_room = true;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    data_machine_free(&bench.machine);
    node_free(node);
    return 0;
}

static void expect_no_trouble(void)
{
    do_what_is_due();
    assert_false(node_has_trouble(node, BACKUP));
    assert_false(node_has_trouble(node, CURRENT));
}

static void more_room_gives_each_copy_one_attempt(void **state)
{
    (void)state;
    bench.has_room = false;
    use_disk(100);
    use_disk(90);
    assert_int_equal(bench.attempts, 0);
    use_disk(89);
    assert_int_equal(bench.attempts, 2);
    assert_true(node_has_trouble(node, BACKUP) && node_has_trouble(node, CURRENT));
    bench.has_room = true;
    use_disk(88);
    expect_no_trouble();
}

static void a_round_that_fills_the_disk_waits_for_more_room(void **state)
{
    (void)state;
    bench.overflows = true;
    bench.rounds = 0;
    pass_hours(12);
    assert_int_equal(bench.rounds, 2);
    assert_true(node_has_trouble(node, CURRENT));
    bench.overflows = false;
    use_disk(80);
    expect_no_trouble();
}

static void expect_cause(const char *cause)
{
    struct status *status = data_status(&bench.machine);

    assert_int_equal(status->trouble_count, 1);
    assert_string_equal(status->troubles[0].subject, CURRENT);
    assert_non_null(strstr(status->troubles[0].value.what, cause));
    status_free(status);
}

static void a_long_round_is_reported_after_a_minute(void **state)
{
    (void)state;
    use_disk(80);
    bench.is_round_stalled = true;
    pass_seconds(55);
    expect_no_trouble();
    pass_seconds(10);
    expect_cause("take long to copy");
    bench.is_round_stalled = false;
    pass_seconds(10);
    expect_no_trouble();
}

static void rare_looks_are_reported(void **state)
{
    (void)state;
    use_disk(80);
    bench.scan_ms = 2900;
    pass_seconds(120);
    expect_no_trouble();
    bench.scan_ms = 9000;
    pass_seconds(75);
    expect_cause("look through its files");
    bench.scan_ms = 0;
    pass_seconds(120);
    expect_no_trouble();
}

static void slow_looks_at_a_watched_folder_delay_no_later_one(void **state)
{
    (void)state;
    use_disk(80);
    bench.is_watched = true;
    bench.scan_ms = 9000;
    pass_seconds(75);
    expect_no_trouble();
}

static void a_reported_change_ends_the_equality_before_the_next_check(void **state)
{
    struct current_task *task = current_track(&bench.machine, "notes.0");

    (void)state;
    use_disk(80);
    task->watch.copied_until = VALUE_STILL;
    node->core.now.ms += PACE_CHANGE_MS;
    data_machine_tick(&bench.machine);
    assert_false(bench.is_looking);
    bench.look.changed(bench.look.context);
    data_machine_tick(&bench.machine);
    assert_true(bench.is_looking);
    bench.look.done(bench.look.context, 3, false);
    assert_true(current_read_folder(&node->data, pi1, "notes.0").copied_until != VALUE_STILL);
}

/* The same records count as up to date only if the looks are frequent. */
static void an_old_look_shows_no_copy_to_be_up_to_date(void **state)
{
    const struct data_claim *claim = node_claim(node, "notes.0");
    const struct value_current copy = {claim->folder, .origin = pi1, .time = 1, .fingerprint = 1};
    struct value_folder folder = {1, CURRENT_FRESH_S, .copied = 1, .copied_until = VALUE_STILL};

    (void)state;
    current_publish_copy(&node->data, claim->instance, &copy);
    current_publish_folder(&node->data, claim->instance, &folder);
    assert_int_equal(current_find(&node->data, claim).behind_s, 0);
    folder.interval_s = 85;
    current_publish_folder(&node->data, claim->instance, &folder);
    assert_int_equal(current_find(&node->data, claim).behind_s, 85);
}

static void a_changed_manifest_is_tried_at_once(void **state)
{
    (void)state;
    push(NOTES("1Gi"));
    expect_no_trouble();
}

static bool is_late(void)
{
    struct status *status = data_status(&bench.machine);
    bool result = status->data[0].current.is_late;

    status_free(status);
    return result;
}

/* No round runs, as in the first seconds after a boot, a restore or the return of a node. */
static void a_missing_or_old_copy_is_late_before_any_round(void **state)
{
    struct data_claim *claim = (struct data_claim *)node_claim(node, "notes.0");
    struct value_current copy = {claim->folder, .origin = pi1, .epoch = 1, .fingerprint = 2};

    (void)state;
    claim->since = node->core.wall - 60;
    assert_false(is_late()); /* a new folder has no older write */
    claim->since--;
    assert_true(is_late());
    claim->epoch = copy.epoch;
    claim->since = node->core.wall;
    assert_true(is_late());
    for (int behind_s = 61; behind_s >= 60; behind_s--) {
        copy.time = node->core.wall - behind_s;
        current_publish_copy(&node->data, claim->instance, &copy);
        assert_int_equal(is_late(), behind_s > 60);
    }
    current_publish_copy(&node->data, claim->instance, &(struct value_current){0});
    flock_find(&node->flock, pi2)->state = MEMBER_LEFT;
    assert_true(is_late()); /* no other finding says that it is off */
    submit(NULL, &(struct node_event){.type = NODE_REVOKE, .peer.id = pi2});
    assert_false(is_late()); /* no node could have it */
}

static void a_manual_backup_ends_both_failures(void **state)
{
    (void)state;
    assert_int_equal(backups_start(&bench.machine, "notes.0", BACKUP_FOR_USER, &nobody, NULL),
                     ERR_NONE);
    expect_no_trouble();
}

static void the_failures_end_with_a_revoked_holder(void **state)
{
    (void)state;
    submit(NULL, &(struct node_event){.type = NODE_REVOKE, .peer.id = pi2});
    expect_no_trouble();
}

static void a_restored_folder_is_tried_at_once(void **state)
{
    struct data_claim *claim = (struct data_claim *)node_claim(node, "notes.0");

    (void)state;
    show_folder(++claim->folder);
    expect_no_trouble();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(more_room_gives_each_copy_one_attempt, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_round_that_fills_the_disk_waits_for_more_room, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_long_round_is_reported_after_a_minute, set_up, tear_down),
        cmocka_unit_test_setup_teardown(rare_looks_are_reported, set_up, tear_down),
        cmocka_unit_test_setup_teardown(slow_looks_at_a_watched_folder_delay_no_later_one, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_reported_change_ends_the_equality_before_the_next_check,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(an_old_look_shows_no_copy_to_be_up_to_date, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_changed_manifest_is_tried_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_manual_backup_ends_both_failures, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_failures_end_with_a_revoked_holder, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_restored_folder_is_tried_at_once, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_missing_or_old_copy_is_late_before_any_round, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
