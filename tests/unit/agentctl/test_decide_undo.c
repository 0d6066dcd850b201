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
    const struct listing_entry aside = {
        .kind = LISTING_ASIDE, .id = "aside", .time_us = facts.set_aside * RFC3339_SECOND};
    const struct tree_node spec = {0};
    struct listing_entry copies[LABELS_MAX] = {0};
    struct timeline timeline = {
        .parts = {{"a.0", .item = {.name = "a.0", .claim.epoch = facts.epoch, .others = &aside}},
                  {"postgres", .link.spec = &spec, .imported = facts.imported}},
        .part_count = 2};
    struct undo_choice choice;

    for (size_t i = 0; i < LABELS_MAX && facts.labels[i] != NULL; i++) {
        copies[i].json = json_pack("{s:s}", "label", facts.labels[i]);
        copies[i].next = timeline.stored.copies;
        timeline.stored.copies = &copies[i];
    }
    choice = undo_decide(&timeline);
    assert_int_equal(choice.kind, kind);
    assert_string_equal(choice.what, what);
    assert_int_equal(choice.time, time);
    json_decref(choice.label.json);
    for (size_t i = 0; i < LABELS_MAX; i++)
        json_decref(copies[i].json);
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

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_the_last_command_is_taken_back),
                                       cmocka_unit_test(test_nothing_later_is_passed_over)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
