/* When a disk is mounted, probed and unmounted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/data/disks/watch.h"

enum { SDA = 0x801, SDB = 0x811 };

static const struct watch_view mounted = {true, SDA, .is_mounted = true, .mounted = SDA};

static struct disk_watcher make_sound(void)
{
    struct disk_watcher watcher = {0};

    assert_int_equal(watch_look(&watcher, &(struct watch_view){true, .device = SDA}), WATCH_MOUNT);
    watch_end_helper(&watcher, true);
    assert_int_equal(watch_look(&watcher, &mounted), WATCH_PROBE);
    assert_int_equal(watcher.state, VALUE_DISK_MOUNTING);
    assert_true(watch_end_probe(&watcher, true));
    assert_int_equal(watcher.state, VALUE_DISK_SOUND);
    return watcher;
}

static void a_disk_with_another_device_name_loses_its_old_mount_first(void **state)
{
    struct watch_view view = {true, SDB, .is_mounted = true, .mounted = SDA};
    struct disk_watcher watcher = make_sound();

    (void)state;
    assert_int_equal(watch_look(&watcher, &mounted), WATCH_PROBE);
    assert_int_equal(watch_look(&watcher, &view), WATCH_UNMOUNT);
    assert_false(watch_end_probe(&watcher, true));
    assert_int_equal(watcher.state, VALUE_DISK_MOUNTING);
    watch_end_helper(&watcher, true);
    view.is_mounted = false;
    assert_int_equal(watch_look(&watcher, &view), WATCH_MOUNT);
}

static void a_busy_disk_hangs_only_without_progress(void **state)
{
    struct disk_watcher watcher = make_sound();
    struct watch_view busy = mounted;

    (void)state;
    busy.has_requests = true;
    for (int i = 0; i < 3 * WATCH_HANG_LOOKS; i++) {
        busy.finished++;
        (void)watch_look(&watcher, &busy);
    }
    for (int i = 0; i < WATCH_HANG_LOOKS; i++) {
        assert_int_equal(watcher.state, VALUE_DISK_SOUND);
        (void)watch_look(&watcher, &busy);
    }
    assert_false(watch_end_probe(&watcher, true));
    assert_int_equal(watcher.state, VALUE_DISK_HANGS);
    busy.finished++;
    assert_int_equal(watch_look(&watcher, &busy), WATCH_PROBE);
    assert_true(watch_end_probe(&watcher, false));
    assert_int_equal(watcher.state, VALUE_DISK_READ_ONLY);
}

static void occasional_reads_do_not_hide_a_probe_that_hangs(void **state)
{
    struct disk_watcher watcher = make_sound();
    struct watch_view view = mounted;

    (void)state;
    assert_int_equal(watch_look(&watcher, &view), WATCH_PROBE);
    for (int i = 0; i < WATCH_HANG_LOOKS; i++) {
        assert_int_equal(watcher.state, VALUE_DISK_SOUND);
        view.finished++;
        (void)watch_look(&watcher, &view);
    }
    assert_int_equal(watcher.state, VALUE_DISK_HANGS);
    assert_false(watch_end_probe(&watcher, true));
    assert_int_equal(watch_look(&watcher, &view), WATCH_PROBE);
    assert_true(watch_end_probe(&watcher, true));
    assert_int_equal(watcher.state, VALUE_DISK_SOUND);
}

static void a_failed_mount_is_tried_again_later_or_after_a_new_plug(void **state)
{
    struct watch_view view = {true, .device = SDA};
    struct disk_watcher watcher = {0};

    (void)state;
    (void)watch_look(&watcher, &view);
    watch_end_helper(&watcher, false);
    for (int i = 0; i < WATCH_RETRY_LOOKS; i++)
        assert_int_equal(watch_look(&watcher, &view), WATCH_NOTHING);
    assert_int_equal(watcher.state, VALUE_DISK_UNMOUNTABLE);
    assert_int_equal(watch_look(&watcher, &view), WATCH_MOUNT);
    watch_end_helper(&watcher, false);
    view.device = SDB;
    assert_int_equal(watch_look(&watcher, &view), WATCH_MOUNT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_with_another_device_name_loses_its_old_mount_first),
        cmocka_unit_test(a_busy_disk_hangs_only_without_progress),
        cmocka_unit_test(occasional_reads_do_not_hide_a_probe_that_hangs),
        cmocka_unit_test(a_failed_mount_is_tried_again_later_or_after_a_new_plug),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
