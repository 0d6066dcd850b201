/* Who is stopped when a disk fills up. The sizes are in MiB. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/data/folders/space.h"

#define MIB (UINT64_C(1) << 20)
#define DISK 30000
#define RESERVE 1024

/* ROWS is the part of the server DATABASE that belongs to one app. */
enum { PHOTOS, GUEST, DATABASE, ROWS, ELSEWHERE, WRITERS, NOBODY = -1 };

static struct space space;
static uint64_t used[WRITERS];
static unsigned measurements;

static uint64_t count_free(void)
{
    return DISK - used[PHOTOS] - used[GUEST] - used[DATABASE] - used[ELSEWHERE];
}

/* One check of the daemon. Returns who is stopped. */
static int check_disk(void)
{
    const struct space_user *filler;

    if (!space_needs_measuring(&space, count_free() * MIB))
        return NOBODY;
    measurements++;
    space_begin(&space);
    assert_true(space_add(&space, "photos", used[PHOTOS] * MIB));
    assert_true(space_add(&space, "guest", used[GUEST] * MIB));
    assert_true(space_add(&space, "database", used[DATABASE] * MIB));
    if (used[ROWS] > 0)
        assert_true(space_add(&space, "database/shop", used[ROWS] * MIB));
    space.users[DATABASE].is_exempt = true;
    filler = space_judge(&space, count_free() * MIB);
    return filler != NULL ? (int)(filler - space.users) : NOBODY;
}

/* Until somebody is stopped, or only @left are free. */
static int grow(int writer, uint64_t step, uint64_t left)
{
    int stopped = NOBODY;

    while (stopped == NOBODY && count_free() > left) {
        used[writer] += step < count_free() - left ? step : count_free() - left;
        stopped = check_disk();
    }
    return stopped;
}

static int set_up(void **state)
{
    (void)state;
    space_free(&space);
    space.reserve = RESERVE * MIB;
    used[PHOTOS] = 20000;
    used[GUEST] = used[DATABASE] = used[ELSEWHERE] = 1;
    used[ROWS] = 0;
    measurements = 0;
    assert_int_equal(check_disk(), NOBODY);
    return 0;
}

static void the_growing_app_is_stopped_and_not_the_largest(void **state)
{
    for (uint64_t step = 1; step <= 200; step++) {
        set_up(state);
        assert_int_equal(grow(GUEST, step, 0), GUEST);
        assert_in_range(count_free(), RESERVE * 2 / 3, RESERVE);
        assert_in_range(measurements, 1, 45);
    }
}

static void one_write_may_fill_the_disk(void **state)
{
    (void)state;
    assert_int_equal(grow(GUEST, DISK, 0), GUEST);
}

static void no_app_pays_for_other_files(void **state)
{
    static const int writers[] = {DATABASE, ELSEWHERE};

    for (size_t i = 0; i < sizeof writers / sizeof *writers; i++) {
        int writer = writers[i];

        set_up(state);
        used[PHOTOS] += 300;
        assert_int_equal(grow(writer, DISK, 500), NOBODY);
        assert_int_equal(grow(writer, 1, 100), NOBODY);
        assert_int_equal(grow(GUEST, 1, 20), GUEST);
    }
}

static void an_app_pays_for_its_database_and_the_log_that_it_causes(void **state)
{
    for (uint64_t log = 0; log <= 5; log++) {
        int stopped = NOBODY;

        set_up(state);
        while (stopped == NOBODY && count_free() > log) {
            used[ROWS] += 1;
            used[DATABASE] += 1 + log;
            stopped = check_disk();
        }
        assert_int_equal(stopped, ROWS);
        assert_in_range(count_free(), RESERVE / 5, RESERVE);
    }
}

static void a_database_that_is_listed_late_has_not_grown(void **state)
{
    (void)state;
    assert_int_equal(grow(DATABASE, DISK, 500), NOBODY);
    used[ROWS] = used[DATABASE];
    assert_int_equal(grow(ELSEWHERE, 1, 100), NOBODY);
}

static void an_app_that_was_emptied_is_stopped_as_early_again(void **state)
{
    (void)state;
    assert_int_equal(grow(GUEST, DISK, 0), GUEST);
    used[GUEST] = 1;
    assert_int_equal(check_disk(), NOBODY);
    assert_int_equal(grow(GUEST, DISK, RESERVE / 2), GUEST);
}

static void a_start_on_a_full_disk_stops_nobody_and_measures_once(void **state)
{
    (void)state;
    space_free(&space);
    space.reserve = RESERVE * MIB;
    used[PHOTOS] += count_free();
    measurements = 0;
    assert_int_equal(check_disk(), NOBODY);
    assert_int_equal(check_disk(), NOBODY);
    assert_int_equal(measurements, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_growing_app_is_stopped_and_not_the_largest),
        cmocka_unit_test_setup(one_write_may_fill_the_disk, set_up),
        cmocka_unit_test(no_app_pays_for_other_files),
        cmocka_unit_test(an_app_pays_for_its_database_and_the_log_that_it_causes),
        cmocka_unit_test_setup(a_database_that_is_listed_late_has_not_grown, set_up),
        cmocka_unit_test_setup(an_app_that_was_emptied_is_stopped_as_early_again, set_up),
        cmocka_unit_test_setup(a_start_on_a_full_disk_stops_nobody_and_measures_once, set_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
