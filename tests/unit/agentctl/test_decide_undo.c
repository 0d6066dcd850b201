/* What restore --undo takes back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/points/decide_undo.h"

#define LABELS_MAX 2
#define LABEL(time, rest)                                                                          \
    "{\"id\":\"" #time "\",\"time\":" #time ",\"reason\":\"restore\"," rest "}"
#define RESTORE(time) LABEL(time, "\"of\":\"x\",\"dumps\":{\"postgres\":1},\"epochs\":{\"a.0\":3}")
#define FILES(time) LABEL(time, "\"of\":\"x\",\"by\":\"empty start\",\"epochs\":{\"a.0\":3}")
#define IMPORT(time) LABEL(time, "\"by\":\"db import\",\"part\":\"postgres\",\"hasReplaced\":true")

struct facts {
    const char *labels[LABELS_MAX];
    int64_t imported, set_aside, epoch;
};

static void expect(struct facts facts, enum undo_kind kind, const char *what, int64_t time)
{
    const struct listing_entry aside = {.kind = LISTING_ASIDE,
                                        .id = "aside",
                                        .time = "",
                                        .time_us = facts.set_aside * RFC3339_SECOND};
    const struct tree_node spec = {0};
    struct listing_entry copies[LABELS_MAX] = {0};
    struct timeline timeline = {
        .parts = {{"a.0", .item = {.name = "a.0", .claim.epoch = facts.epoch, .others = &aside}},
                  {"postgres", .link.spec = &spec, .imported = facts.imported}},
        .part_count = 2};
    struct undo_choice choice;

    for (size_t i = 0; i < LABELS_MAX && facts.labels[i] != NULL; i++) {
        copies[i].label = facts.labels[i];
        copies[i].next = timeline.stored.copies;
        timeline.stored.copies = &copies[i];
    }
    choice = undo_decide(&timeline, &(struct listing){0});
    assert_int_equal(choice.kind, kind);
    assert_string_equal(choice.what, what);
    assert_int_equal(choice.time, time);
}

static void test_the_last_command_is_taken_back(void **state)
{
    (void)state;
    expect((struct facts){.epoch = 3}, UNDO_NOTHING, "restore", 0);
    expect((struct facts){{RESTORE(100), FILES(200)}, .epoch = 3}, UNDO_POINT, "empty start", 200);
    expect((struct facts){{RESTORE(100), IMPORT(200)}, .imported = 290}, UNDO_EXCHANGE, "db import",
           200);
    expect((struct facts){{IMPORT(100), FILES(200)}, 205, .epoch = 3}, UNDO_POINT, "empty start",
           200);
}

static void test_nothing_later_is_passed_over(void **state)
{
    (void)state;
    expect((struct facts){{RESTORE(100)}, 101, .epoch = 3}, UNDO_EXCHANGE, "db import", 101);
    expect((struct facts){.imported = 101}, UNDO_EXCHANGE, "db import", 101);
    expect((struct facts){{IMPORT(100), FILES(200)}, 300, .epoch = 3}, UNDO_EXCHANGE, "db import",
           300);
    expect((struct facts){{RESTORE(100)}, .epoch = 4}, UNDO_SUPERSEDED, "restore", 100);
    expect((struct facts){.imported = 101, .set_aside = 102}, UNDO_SUPERSEDED, "db import", 101);
}

static void test_a_refusal_names_the_folder_with_the_newest_data(void **state)
{
    const struct listing_entry left = {
        .kind = LISTING_FOLDER, .id = "folder-on-pi1", .time = "2026-01-01T00:04:00Z"};
    const struct listing_entry aside = {.kind = LISTING_ASIDE,
                                        .id = "aside-1",
                                        .time = "2026-01-01T00:05:00Z",
                                        .time_us = 300 * RFC3339_SECOND,
                                        .written = "2026-01-01T00:01:00Z",
                                        .next = &left};
    const struct listing_entry copy = {.label = FILES(200)};
    const struct timeline timeline = {
        .parts = {{"a.0", .item = {.name = "a.0", .claim.epoch = 4, .others = &aside}}},
        .part_count = 1,
        .stored.copies = &copy};
    struct undo_choice choice = undo_decide(&timeline, &(struct listing){0});

    (void)state;
    assert_int_equal(choice.kind, UNDO_SUPERSEDED);
    assert_ptr_equal(choice.later, &left);
}

static void test_a_pair_gets_the_folder_that_was_set_aside(void **state)
{
    const struct listing_entry copy = {
        .label = LABEL(200, "\"of\":\"x\",\"part\":\"db.0\",\"epochs\":{\"db.0\":3},"
                            "\"folder\":{\"node\":\"pi1\",\"after\":5},\"files\":{\"db.0\":{\"id\":"
                            "\"folder-on-pi1\",\"time\":200,\"node\":\"pi1\",\"isLeft\":true}}")};
    const struct listing_entry earlier = {
        .kind = LISTING_ASIDE, .id = "a", .node = "pi1", .time_us = 5};
    const struct listing_entry standby = {
        .kind = LISTING_ASIDE, .id = "b", .node = "pi2", .time_us = 6, .next = &earlier};
    const struct listing_entry own = {
        .kind = LISTING_ASIDE, .id = "c", .node = "pi1", .time_us = 7, .next = &standby};
    const struct listing_entry later = {
        .kind = LISTING_ASIDE, .id = "d", .node = "pi1", .time_us = 8, .next = &own};
    struct listing_item pair = {
        .name = "db.0", .standby = "pi2", .claim.epoch = 3, .others = &later};
    const struct listing list = {.items = &pair, .count = 1};
    const struct timeline timeline = {.stored.copies = &copy};

    (void)state;
    assert_int_equal(undo_decide(&timeline, &list).kind, UNDO_PAIR);
    assert_ptr_equal(undo_decide(&timeline, &list).folder, &own);
    pair.others = &standby;
    assert_null(undo_decide(&timeline, &list).folder);
    pair.claim.epoch = 4;
    assert_int_equal(undo_decide(&timeline, &list).kind, UNDO_SUPERSEDED);
}

static void test_a_later_restore_of_the_server_is_not_passed_over(void **state)
{
    const struct tree_node spec = {0};
    const struct part database = {"postgres", .link.spec = &spec};
    const struct undo_choice earlier = {.time = 50}, later = {.time = 150};
    struct undo_choice choice = {UNDO_POINT, .time = 100};

    (void)state;
    assert_false(undo_passes_over(&choice, &database, &later)); /* it has only files */
    label_add_part(&choice.label, "postgres")->dumped = 100;
    assert_true(undo_passes_over(&choice, &database, &later));
    assert_false(undo_passes_over(&choice, &database, &earlier));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_last_command_is_taken_back),
        cmocka_unit_test(test_a_refusal_names_the_folder_with_the_newest_data),
        cmocka_unit_test(test_a_pair_gets_the_folder_that_was_set_aside),
        cmocka_unit_test(test_a_later_restore_of_the_server_is_not_passed_over),
        cmocka_unit_test(test_nothing_later_is_passed_over)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
