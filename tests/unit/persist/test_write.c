/* No write of the persistent state is lost while the disk stalls and its queue is full. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/cluster/persist/persist.h"
#include "agent/runtime/task.h"
#include "tests/unit/store_dir.h"

#define REWRITES 1000

struct bench {
    uv_loop_t loop;
    uv_sem_t disk; /* the first job waits for it */
    struct self self;
    struct journal journal;
    struct persist persist;
};

static void wait_for_disk(void *value, struct store *store)
{
    (void)store;
    uv_sem_wait(*(uv_sem_t **)value);
}

static void do_nothing(void *value, struct store *store)
{
    (void)value;
    (void)store;
}

static void ignore_event(void *context)
{
    (void)context;
}

static struct bench *stall_disk(const struct store_dir *dir)
{
    struct bench *bench = calloc(1, sizeof *bench);
    struct persist *persist;
    struct store *store;
    uv_sem_t *disk;
    struct err err;

    assert_non_null(bench);
    persist = &bench->persist;
    disk = &bench->disk;
    assert_int_equal(uv_loop_init(&bench->loop), 0);
    assert_int_equal(uv_sem_init(disk, 0), 0);
    journal_open(&bench->journal, &bench->loop, ignore_event, NULL);
    persist->self = &bench->self;
    persist->journal = &bench->journal;
    OK(store_open(dir->path, &store, NULL, &err));
    OK(kept_open(dir->path, &persist->kept, &err));
    OK(keystore_open(dir->path, &persist->keys, &err));
    OK(worker_create(&bench->loop, store, &persist->store, &err));
    OK(task_start(persist->store, wait_for_disk, NULL, (const void *)&disk, sizeof disk, &err));
    for (int i = 1; i < WORKER_QUEUE_MAX; i++)
        OK(task_start(persist->store, do_nothing, NULL, "", 1, &err));
    FAILS(task_start(persist->store, do_nothing, NULL, "", 1, &err), ERR_BUSY, "jobs wait");
    return bench;
}

static void resume_disk(struct bench *bench)
{
    worker_stop(bench->persist.store, NULL, NULL);
    journal_close(&bench->journal);
    uv_sem_post(&bench->disk);
    assert_int_equal(uv_run(&bench->loop, UV_RUN_DEFAULT), 0);
    assert_int_equal(uv_loop_close(&bench->loop), 0);
    assert_int_equal(bench->journal.count, 0);
}

static void free_bench(struct bench *bench)
{
    persist_free(&bench->persist);
    uv_sem_destroy(&bench->disk);
    free(bench);
}

/* Writes seven subjects, each with @number in its value. */
static void write_all(struct persist *persist, uint32_t number)
{
    struct effect_marks marks = {0};

    snprintf(marks.marks.good[0], COMMIT_TEXT, "%u", (unsigned)number);
    persist_marks(persist, &marks);
    persist_fact(persist, FACT_DRAIN, &(bool){number == REWRITES}, 1);
    persist_epochs(persist, &(struct keys_epoch){.number = number}, 1);
    for (uint8_t i = 0; i < 2; i++) {
        struct value_head head = {.public_key = {i}, .role = VALUE_ROLE_AGENT, .serial = number};
        struct node_release release = {.value = {.count = 1, .done = {number}}};

        snprintf(head.name, sizeof head.name, "pi%u", (unsigned)i);
        persist_peer(persist,
                     &(struct effect_peer){.id = keys_node_id(head.public_key), .head = &head});
        snprintf(release.workload, sizeof release.workload, "app%u", (unsigned)i);
        persist_fact(persist, FACT_RELEASE, &release, 1);
    }
}

static void newest_values_survive_a_stall(void **state)
{
    const struct store_dir *dir = *state;
    struct bench *bench = stall_disk(dir);
    struct known *known = &bench->persist.known;
    struct keystore_epochs epochs;
    struct store *store;
    struct err err;

    for (uint32_t number = 1; number <= REWRITES; number++)
        write_all(&bench->persist, number);
    assert_int_equal(worker_pending(bench->persist.store), WORKER_QUEUE_MAX + 7);
    resume_disk(bench);

    *known = (struct known){0};
    OK(store_open(dir->path, &store, NULL, &err));
    OK(facts_load(store, known, &err));
    OK(store_peers(store, &known->peers, &known->peer_count, &err));
    store_close(store);
    assert_true(known->drain);
    assert_string_equal(known->marks.good[0], "1000");
    assert_int_equal(known->release_count, 2);
    assert_int_equal(known->peer_count, 2);
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(known->releases[i].value.done[0], REWRITES);
        assert_int_equal(known->peers[i].serial, REWRITES);
    }
    OK(keystore_load_epochs(bench->persist.keys, &epochs, &err));
    assert_int_equal(epochs.epochs[0].number, REWRITES);
    free_bench(bench);
}

struct letter {
    char *text;
    char letter;
};

static void append_letter(void *value, struct store *store)
{
    const struct letter *letter = value;

    (void)store;
    letter->text[strlen(letter->text)] = letter->letter;
}

/* An epoch must reach the disk after the revocations that were submitted before it. */
static void replacing_write_keeps_its_place_in_the_order(void **state)
{
    static const uint64_t subjects[] = {1, 2, 1, 3};
    struct bench *bench = stall_disk(*state);
    char text[8] = "";
    struct err err;

    for (int i = 0; i < 4; i++)
        OK(task_start_durable(bench->persist.store, subjects[i], append_letter, NULL,
                              &(struct letter){text, (char)('a' + i)}, sizeof(struct letter),
                              &err));
    resume_disk(bench);
    assert_string_equal(text, "bcd");
    free_bench(bench);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(newest_values_survive_a_stall, store_dir_make,
                                        store_dir_remove),
        cmocka_unit_test_setup_teardown(replacing_write_keeps_its_place_in_the_order,
                                        store_dir_make, store_dir_remove),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
