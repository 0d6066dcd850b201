/* Facts are loaded from the store exactly as they were written, or are skipped. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/cluster/persist/facts.h"
#include "agent/cluster/persist/good_revisions.h"
#include "tests/unit/store_dir.h"

static struct known load_known(struct store *store)
{
    struct known known = {0};
    struct err err;

    OK(facts_load(store, &known, &err));
    return known;
}

static void facts_round_trip(void **state)
{
    const struct store_dir *dir = *state;
    const bool yes = true;
    const struct rollout_marks marks = {.good = {"0123"}, .bad = {"4567"}};
    const struct suspension apps[2] = {{.app = "shop", .active = true}, {.app = "web"}};
    const struct pool_entry pool[2] = {{.name = "a", .value = {{10, 0, 0, 8}, 1, 7}},
                                       {.name = "b", .value = {{10, 0, 0, 9}, 2, 7}}};
    struct effect_cron cron = {.workload = "backup", .value.count = 1};
    struct store_opened opened;
    struct store *store;
    struct known known;
    struct err err;

    cron.value.runs[0] = (struct value_run){
        .tick = 60, .number = 1, .state = VALUE_RUN_RUNNING, .attempt = 1, .exit_code = -1};
    OK(store_open(dir->path, &store, &opened, &err));
    known = load_known(store);
    assert_false(known.drain);
    assert_int_equal(known.cron_count + known.pool.count + known.suspended_count, 0);
    OK(fact_write(store, FACT_DRAIN, &yes, 1, &err));
    OK(fact_write(store, FACT_REGISTER, &yes, 1, &err));
    OK(fact_write(store, FACT_MARKS, &marks, 1, &err));
    OK(fact_write(store, FACT_SUSPEND, apps, 2, &err));
    OK(fact_write(store, FACT_POOL, pool, 2, &err));
    OK(fact_write(store, FACT_CRON, &cron, 1, &err));

    known = load_known(store);
    assert_true(known.drain);
    assert_true(known.register_kept);
    assert_memory_equal(&known.marks, &marks, sizeof marks);
    assert_int_equal(known.suspended_count, 2);
    assert_memory_equal(known.suspended, apps, sizeof apps);
    assert_int_equal(known.pool.count, 2);
    assert_memory_equal(known.pool.entries[1].value.ip, pool[1].value.ip, 4);
    assert_int_equal(known.cron_count, 1);
    assert_string_equal(known.crons[0].workload, "backup");
    assert_int_equal(known.crons[0].value.runs[0].tick, 60);
    free(known.crons);

    /* Writing the pool deletes unlisted names. An empty cron value deletes its key. */
    OK(fact_write(store, FACT_POOL, &pool[1], 1, &err));
    cron.value = (struct value_cron){0};
    OK(fact_write(store, FACT_CRON, &cron, 1, &err));
    OK(fact_write(store, FACT_SUSPEND, apps, 0, &err));
    known = load_known(store);
    assert_int_equal(known.pool.count, 1);
    assert_string_equal(known.pool.entries[0].name, "b");
    assert_int_equal(known.cron_count, 0);
    assert_int_equal(known.suspended_count, 2);
    free(known.crons);
    store_close(store);
}

/* A shorter value from an older release is accepted. A longer or invalid one is skipped. */
static void invalid_values_are_skipped(void **state)
{
    const struct store_dir *dir = *state;
    struct store_opened opened;
    struct store *store;
    struct known known;
    struct err err;

    OK(store_open(dir->path, &store, &opened, &err));
    OK(store_meta_set(store, "rollout/marks", "0123", 4, &err));
    OK(store_meta_set(store, "node/drain", "\1\1", 2, &err));
    OK(store_meta_set(store, "suspend/web", "?", 1, &err));
    OK(store_meta_set(store, "pool/a", "?", 1, &err));
    OK(store_meta_set(store, "cron/backup", "?", 1, &err));
    known = load_known(store);
    assert_string_equal(known.marks.good[0], "0123");
    assert_false(known.drain);
    assert_int_equal(known.cron_count + known.pool.count + known.suspended_count, 0);
    free(known.crons);
    store_close(store);
}

static void the_last_good_revisions_of_each_app_are_kept(void **state)
{
    const struct store_dir *dir = *state;
    struct app apps[] = {{.name = "blog", .value.good = "abc"}, {.name = "shop"}};
    struct good_revisions good;
    struct store_opened opened;
    struct store *store;
    struct err err;

    OK(store_open(dir->path, &store, &opened, &err));
    for (int i = 0; i <= GOOD_REVISIONS_MAX; i++) {
        snprintf(apps[1].value.good, COMMIT_TEXT, "%040d", i);
        OK(good_revisions_update(store, apps, 2, &err));
    }
    OK(good_revisions_read(store, "shop", &good, &err));
    assert_int_equal(good.count, GOOD_REVISIONS_MAX);
    assert_string_equal(good.commits[0], apps[1].value.good);
    assert_int_equal(strtol(good.commits[GOOD_REVISIONS_MAX - 1], NULL, 10), 1);

    OK(good_revisions_update(store, apps, 1, &err));
    OK(good_revisions_read(store, "shop", &good, &err));
    assert_int_equal(good.count, 0);
    OK(good_revisions_read(store, "blog", &good, &err));
    assert_int_equal(good.count, 1);
    store_close(store);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(facts_round_trip, store_dir_make, store_dir_remove),
        cmocka_unit_test_setup_teardown(the_last_good_revisions_of_each_app_are_kept,
                                        store_dir_make, store_dir_remove),
        cmocka_unit_test_setup_teardown(invalid_values_are_skipped, store_dir_make,
                                        store_dir_remove),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
