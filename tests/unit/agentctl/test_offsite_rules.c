/* The retention of off-site snapshots, and restic's messages as 0.14 and 0.18 print them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/offsite/history.h"
#include "tools/agentctl/data/offsite/messages.h"

#define DAY INT64_C(86400)
#define NOON (20000 * DAY + DAY / 2)
#define PACK "2d3c5f5b81dad046d2bc89030535f359b11398e317ba2ff558564634211e37d4"
#define OTHER "8681c9f2f5a875213960425ab566ab83e4be1b9cb7a189502e529b6ade274f86"

static void add_snapshot(json_t *list, const char *id, int64_t time, const char *name)
{
    char text[RFC3339_TEXT];

    rfc3339_format(time * RFC3339_SECOND, 6, text);
    json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:[s]}", "id", id, "time", text,
                                          "cluster", "own", "data", name));
}

static size_t count_expired(json_t *list, const char *host, const char *id)
{
    json_t *expired = history_list_expired(list, host, NOON), *value;
    size_t i, count = 0;

    json_array_foreach(expired, i, value) count += strcmp(json_string_value(value), id) == 0;
    json_decref(expired);
    return count;
}

static void other_workloads_push_out_no_history(void **state)
{
    json_t *list = json_array();

    (void)state;
    for (int64_t day = 0; day < 400; day++)
        add_snapshot(list, "near", NOON - day * DAY, "near.0");
    for (int64_t day = 400; day < 414; day++)
        add_snapshot(list, "far", NOON - day * DAY, "far.0");
    assert_int_equal(count_expired(list, "own", "far"), 0);
    assert_in_range(400 - count_expired(list, "own", "near"), 14 + 10, 14 + 6 + 11);
    assert_int_equal(count_expired(list, "another", "near"), 0);
    json_decref(list);
}

static void a_wrong_clock_pushes_out_no_history(void **state)
{
    json_t *list = json_array();

    (void)state;
    for (int64_t day = 900; day > 500; day--)
        add_snapshot(list, "future", NOON + day * DAY, "near.0");
    for (int64_t day = 0; day < 14; day++)
        add_snapshot(list, "true", NOON - day * DAY, "near.0");
    assert_int_equal(count_expired(list, "own", "true"), 0);
    json_decref(list);
}

static void a_check_names_the_damaged_files(void **state)
{
    static const char *const lines[] = {
        "Pack ID does not match, want " PACK ", got " OTHER "\n",
        "pack " PACK " contains 1 errors: [blob " OTHER ": ciphertext verification failed]\n",
        "pack " PACK ": does not exist\n", "pack " PACK " failed to download: unexpected EOF"};
    json_t *packs = json_object(), *snapshots = json_object();
    struct err err;

    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        assert_int_equal(messages_find_damaged(lines[i], packs, snapshots, &err), ERR_NONE);
        assert_int_equal(json_object_del(packs, PACK), 0);
        assert_int_equal(json_object_size(packs), 0);
    }
    assert_int_equal(
        messages_find_damaged(
            "Load(<snapshot/1111111111>, 0, 0) returned error, retrying after 1s: EOF\n"
            "error: load <snapshot/2d52e6d0ad>: invalid data returned\n",
            packs, snapshots, &err),
        ERR_NONE);
    assert_int_equal(json_object_size(snapshots), 1);
    assert_non_null(json_object_get(snapshots, "2d52e6d0ad"));
    assert_int_equal(messages_find_damaged("pack " PACK " failed to download: connection reset",
                                           packs, snapshots, &err),
                     ERR_IO);
    json_decref(packs);
    json_decref(snapshots);
}

static void only_damage_leaves_a_file_out_of_a_restore(void **state)
{
    json_t *paths = json_object();
    struct err err;

    (void)state;
    assert_int_equal(
        messages_find_unrestored("ignoring error for /a: b\nc: ciphertext verification failed\n"
                                 "ignoring error for /d: UtimesNano: no such file or directory\n"
                                 "Fatal: There were 2 errors\n",
                                 NULL, paths, &err),
        ERR_NONE);
    assert_non_null(json_object_get(paths, "/a: b\nc"));
    assert_true(json_is_true(json_object_get(paths, "/d")));
    assert_int_equal(
        messages_find_unrestored("ignoring error for /e: connection refused\n", NULL, paths, &err),
        ERR_IO);
    assert_int_equal(messages_classify("Fatal: write /x: no space left on device", false),
                     ERR_NOSPACE);
    json_decref(paths);
}

static void a_damaged_file_is_not_taken_for_one_with_a_shorter_name(void **state)
{
    json_t *known = json_pack("{s:b, s:b}", "/a: b", true, "/a: b: c", true);
    json_t *paths = json_object();
    struct err err;

    (void)state;
    assert_int_equal(
        messages_find_unrestored("ignoring error for /a: b: c: UtimesNano: no such file\n", known,
                                 paths, &err),
        ERR_NONE);
    assert_int_equal(json_object_size(paths), 1);
    assert_true(json_is_true(json_object_get(paths, "/a: b: c")));
    json_decref(paths);
    json_decref(known);
}

/* Each snapshot is two letters, its cluster and its data. The newest comes first. */
static bool is_one_line(const char *letters)
{
    json_t *list = json_array();
    bool result;

    for (; *letters != '\0'; letters += 2)
        json_array_append_new(
            list, json_pack("{s:s#, s:[s#]}", "cluster", letters, 1, "data", letters + 1, 1));
    result = history_is_one_line(list);
    json_decref(list);
    return result;
}

static void only_a_successor_is_recovered_unasked(void **state)
{
    (void)state;
    assert_true(is_one_line("AxAy"));
    assert_true(is_one_line("CyByBxAx"));
    assert_false(is_one_line("AxBxAx"));
    assert_false(is_one_line("BxAxBxAx"));
    assert_false(is_one_line("ByAx"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_workloads_push_out_no_history),
        cmocka_unit_test(a_wrong_clock_pushes_out_no_history),
        cmocka_unit_test(only_a_successor_is_recovered_unasked),
        cmocka_unit_test(a_check_names_the_damaged_files),
        cmocka_unit_test(only_damage_leaves_a_file_out_of_a_restore),
        cmocka_unit_test(a_damaged_file_is_not_taken_for_one_with_a_shorter_name)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
