/* The pure parts of copying: what a peer may ask for, the retention, and the send window. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/data/copy/request.h"
#include "agent/data/copy/retention.h"
#include "agent/data/copy/transfer/window.h"
#include "proto/wire/points.h"

#define HOUR INT64_C(3600)
#define NOON (20000 * 24 * HOUR + 12 * HOUR)

static void a_peer_may_ask_only_for_data(void **state)
{
    static const char *const refused[] = {"/etc",
                                          "keys",
                                          "instances",
                                          "instances/",
                                          "instances/..",
                                          "instances/a.0/link",
                                          "data/aside/a",
                                          "data/aside/../..",
                                          "data/copies/a/b/c/files",
                                          "instancesa.0",
                                          "data/ids/a.0",
                                          ""};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        assert_false(copy_source_shared(refused[i]));
    assert_true(copy_source_shared("instances/a.0"));
    assert_true(copy_source_shared("data/aside/a.0/1769850000"));
    assert_true(copy_source_is_copy("data/copies/a.0/f1/20260131T090000Z"));
}

static void a_target_cannot_leave_its_directory(void **state)
{
    struct copy_order order = {
        .request = {"instances/a.0", .name = "a.0", .folder = "f", .keep = 1}, .from = "pi1"};
    char line[COPY_LINE_MAX];
    struct err err;

    (void)state;
    assert_int_equal(copy_order_write(&order, line, &err), ERR_NONE);
    order.request.folder[0] = '.';
    assert_int_equal(copy_order_write(&order, line, &err), ERR_INVALID);
    order.request.folder[0] = 'f';
    order.request.name[1] = '/';
    assert_int_equal(copy_order_write(&order, line, &err), ERR_INVALID);
}

static void only_a_request_for_history_needs_the_new_line(void **state)
{
    struct copy_order order = {
        .request = {"instances/a.0", .name = "a.0", .folder = "f", .keep = 1}, .from = "pi1"};
    char line[COPY_LINE_MAX];

    (void)state;
    assert_int_equal(copy_order_write(&order, line, NULL), ERR_NONE);
    assert_memory_equal(line, "copy 1 receive ", 15);
    order.request.keep_daily = 14;
    order.request.keep_weekly = 8;
    assert_int_equal(copy_order_write(&order, line, NULL), ERR_NONE);
    assert_int_equal(copy_order_read(line, &order, NULL), ERR_NONE);
    assert_int_equal(order.request.keep_daily, 14);
    assert_int_equal(order.request.keep_weekly, 8);
    assert_memory_equal(line, "copy 2 ", 7);
    order.request.pinned[1] = UINT32_MAX;
    assert_int_equal(copy_order_write(&order, line, NULL), ERR_NONE);
    assert_int_equal(copy_order_read(line, &order, NULL), ERR_NONE);
    assert_int_equal(order.request.pinned[1], UINT32_MAX);
    assert_int_equal(order.request.keep_weekly, 8);
}

/* Makes a copy every hour for 100 days. Returns how many are left, and the age of the oldest. */
static size_t copy_hourly(struct retention retention, int64_t *oldest_days)
{
    struct retained copies[64];
    size_t count = 0, at;

    for (int64_t time = NOON; time <= NOON + 2400 * HOUR; time += HOUR) {
        memmove(&copies[1], copies, count++ * sizeof *copies);
        copies[0] = (struct retained){.time = time, .bytes = 10, .added = 10};
        while ((at = retention_choose(&retention, copies, count)) != 0)
            memmove(&copies[at], &copies[at + 1], (--count - at) * sizeof *copies);
    }
    *oldest_days = (copies[0].time - copies[count - 1].time) / (24 * HOUR);
    return count;
}

static void history_is_kept_within_the_size(void **state)
{
    int64_t days;

    (void)state;
    assert_int_equal(copy_hourly((struct retention){24, 0, 0, 1000, {0}}, &days), 24);
    assert_int_equal(days, 0);
    assert_int_equal(copy_hourly((struct retention){24, 14, 8, 1000, {0}}, &days), 24 + 13 + 6);
    assert_in_range(days, 49, 56);
    assert_int_equal(copy_hourly((struct retention){24, 14, 8, 100, {0}}, &days), 10);
    assert_in_range(days, 14, 28); /* the size shortens all three series, not only the oldest */
    assert_int_equal(copy_hourly((struct retention){24, 14, 8, 1, {0}}, &days), 1);
}

static void a_short_history_is_reported_until_it_has_grown(void **state)
{
    const struct retained copies[] = {{NOON + 2, 10, 10, false, false, false},
                                      {NOON + 1, 10, 10, false, false, false},
                                      {NOON, 10, 10, false, false, false}};

    (void)state;
    assert_false(retention_is_short(&(struct retention){2, 0, 0, 20, {0}}, copies, 3, false));
    assert_true(retention_is_short(&(struct retention){3, 0, 0, 20, {0}}, copies, 3, false));
    assert_true(retention_is_short(&(struct retention){3, 0, 0, 30, {0}}, copies, 2, true));
    assert_false(retention_is_short(&(struct retention){3, 0, 0, 30, {0}}, copies, 3, true));
}

static void a_path_stays_inside_its_folder(void **state)
{
    static const char *const refused[] = {"", "/a", "a/", "a//b", ".", "a/./b", "..", "a/../b"};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        assert_false(copy_path_valid(refused[i]));
    assert_true(copy_path_valid(".a/.../b c\n"));
}

static void a_damaged_copy_does_not_stand_for_its_day(void **state)
{
    const struct retained copies[] = {
        {.time = NOON + 2}, {.time = NOON + 1}, {.time = NOON, .damaged = true}};

    (void)state;
    assert_int_equal(retention_choose(&(struct retention){1, 1, 0, 1, {0}}, copies, 3), 2);
    assert_int_equal(retention_choose(&(struct retention){1, 1, 0, 1, {0}}, copies, 2), 0);
}

static void a_pinned_copy_outlasts_newer_ones(void **state)
{
    const struct retained copies[] = {{NOON + 2, 10, 10, false, false, false},
                                      {NOON + 1, 10, 10, false, false, false},
                                      {NOON, 10, 10, false, false, false}};

    (void)state;
    assert_int_equal(retention_choose(&(struct retention){2, 0, 0, 30, {0}}, copies, 3), 2);
    assert_int_equal(retention_choose(&(struct retention){2, 0, 0, 30, {NOON}}, copies, 3), 0);
    assert_int_equal(retention_choose(&(struct retention){2, 0, 0, 20, {0, NOON}}, copies, 3), 1);
}

static void the_copy_of_a_restore_point_outlasts_its_schedule(void **state)
{
    const struct retained copies[] = {
        {.time = NOON + 2}, {.time = NOON + 1}, {.time = NOON, .is_of_point = true}};

    (void)state;
    assert_int_equal(retention_choose(&(struct retention){1, 0, 0, 1, {0}}, copies, 3), 1);
}

static void restores_push_out_no_other_copy(void **state)
{
    struct retention retention = {POINTS_KEEP, 0, 0, UINT64_MAX, {0}};
    struct retained copies[POINTS_KEEP + 2];
    const size_t asked_for = POINTS_KEEP + 1;

    (void)state;
    for (size_t i = 0; i <= asked_for; i++)
        copies[i] = (struct retained){NOON - (int64_t)i, 1, 1, .is_replaced = i < asked_for};
    assert_int_equal(retention_choose(&retention, copies, asked_for + 1), asked_for - 1);
    assert_int_equal(retention_choose(&retention, copies + 1, asked_for), 0);
    retention.max_bytes = 2;
    assert_int_equal(retention_choose(&retention, copies + asked_for - 2, 3), 1);
}

/* Two seconds on a network of @rate bytes a millisecond, whose idle round trip takes 4 ms at best
 * and 12 ms on average. Half of the buffer is in flight. Returns the last sample. */
static struct window_sample run_window(uint32_t *window, uint32_t rate)
{
    struct window_sample sample = {.elapsed_ms = 100, .min_rtt_us = 4000};

    for (int tick = 0; tick < 20; tick++) {
        uint32_t in_flight = *window / 2;
        uint32_t rtt_ms = in_flight / rate > 12 ? in_flight / rate : 12;

        sample.rtt_us = rtt_ms * 1000;
        sample.acked = UINT64_C(100) * (rtt_ms > 12 ? rate : in_flight / rtt_ms);
        *window = window_next(*window, &sample);
    }
    return sample;
}

static void the_window_fills_the_network_but_not_its_queue(void **state)
{
    static const uint32_t rates[] = {3000, 25000, 500};
    const struct window_sample slow_disk = {1000, 100, 4000, 4000};
    uint32_t window = WINDOW_MIN;

    (void)state;
    for (size_t i = 0; i < sizeof rates / sizeof rates[0]; i++) {
        struct window_sample last = run_window(&window, rates[i]);

        assert_int_equal(last.acked, UINT64_C(100) * rates[i]);
        assert_true(last.rtt_us - last.min_rtt_us <= WINDOW_QUEUE_MS * 1000);
        assert_int_equal(window_next(window, &slow_disk), window);
    }
}

static void only_the_claimed_folder_is_stored_as_a_copy(void **state)
{
    struct data_claim claim = {"db.0", "pi1", .node = {1}, .folder = 0x17, .state = DATA_KEPT};
    struct copy_request request = {.kind = COPY_FILES, .folder = "0000000000000017"};

    (void)state;
    assert_int_equal(copy_check_sender(&request, (node_id){1}, &claim, NULL), ERR_NONE);
    assert_int_equal(copy_check_sender(&request, (node_id){2}, NULL, NULL), ERR_NONE);
    assert_int_equal(copy_check_sender(&request, (node_id){2}, &claim, NULL), ERR_CONFLICT);
    claim.folder++;
    assert_int_equal(copy_check_sender(&request, (node_id){1}, &claim, NULL), ERR_CONFLICT);
    request.kind = COPY_DUMP; /* its job runs on another node */
    assert_int_equal(copy_check_sender(&request, (node_id){2}, &claim, NULL), ERR_NONE);
}

static void only_a_stopped_app_is_read_without_snapshots(void **state)
{
    struct copy_request request = {.kind = COPY_CURRENT, .name = "a.0"};

    (void)state;
    assert_int_equal(copy_check_last_round(&request, true, NULL), ERR_NONE);
    assert_int_equal(copy_check_last_round(&request, false, NULL), ERR_CONFLICT);
    request.live = true;
    assert_int_equal(copy_check_last_round(&request, false, NULL), ERR_NONE);
}

static void a_current_copy_names_its_claim(void **state)
{
    struct copy_order order = {.request = {"instances/a.0", .kind = COPY_CURRENT, .name = "a.0",
                                           .folder = "00000000000000f1", .epoch = UINT32_MAX,
                                           .origin = {0xa1}},
                               .from = "pi1"};
    char line[COPY_LINE_MAX];

    (void)state;
    assert_int_equal(copy_order_write(&order, line, NULL), ERR_NONE);
    assert_int_equal(copy_order_read(line, &order, NULL), ERR_NONE);
    assert_int_equal(order.request.epoch, UINT32_MAX);
    assert_int_equal(order.request.origin.v, 0xa1);
    order.request.origin = NODE_NONE;
    assert_int_equal(copy_order_write(&order, line, NULL), ERR_INVALID);
    assert_true(copy_source_shared("data/current/a.0"));
    assert_false(copy_source_shared("data/current/a.0/a"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_claimed_folder_is_stored_as_a_copy),
        cmocka_unit_test(only_a_stopped_app_is_read_without_snapshots),
        cmocka_unit_test(a_peer_may_ask_only_for_data),
        cmocka_unit_test(a_target_cannot_leave_its_directory),
        cmocka_unit_test(only_a_request_for_history_needs_the_new_line),
        cmocka_unit_test(a_current_copy_names_its_claim),
        cmocka_unit_test(history_is_kept_within_the_size),
        cmocka_unit_test(a_short_history_is_reported_until_it_has_grown),
        cmocka_unit_test(a_path_stays_inside_its_folder),
        cmocka_unit_test(a_damaged_copy_does_not_stand_for_its_day),
        cmocka_unit_test(a_pinned_copy_outlasts_newer_ones),
        cmocka_unit_test(the_copy_of_a_restore_point_outlasts_its_schedule),
        cmocka_unit_test(restores_push_out_no_other_copy),
        cmocka_unit_test(the_window_fills_the_network_but_not_its_queue),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
