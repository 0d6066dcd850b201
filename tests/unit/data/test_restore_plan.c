/* The planner of restores: a table of its answers, and its rules on random sources. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "agent/data/restore/plan.h"

#define SOURCES_MAX 12
#define SEEDS 20000
#define TIMES 40

#define FROM(what, name, at, ...)                                                                  \
    {                                                                                              \
        .kind = RESTORE_FROM_##what, .id = name, .place = "pi1", .time = at, __VA_ARGS__           \
    }
#define OLD FROM(BACKUP, "old", 10, .folder = "F")
#define NEW(...) FROM(BACKUP, "new", 20, .folder = "F", __VA_ARGS__)
#define EARLIER FROM(BACKUP, "earlier", 5, .folder = "E")
#define SNAPSHOT FROM(SNAPSHOT, "snapshot", 8, )
#define SPAN FROM(ARCHIVE, "log", 30, .since = 15)
#define ASIDE FROM(ASIDE, "aside", 25, .folder = "F", .needs_name = true)
#define OFFSITE .wants_snapshot = true, .only_if_lost = true

struct row {
    const char *what;
    struct restore_source sources[4];
    struct restore_part part;
    struct restore_request request;
    enum restore_refusal refusal;
    const char *source, *before, *other; /* ids; NULL: there is none */
};

// clang-format off
static const struct row rows[] = {
    {"the newest", {OLD, NEW()}, .source = "new", .before = "old"},
    {"nothing", .refusal = RESTORE_NO_SOURCE},
    {"only a folder set aside", {ASIDE}, .refusal = RESTORE_NO_SOURCE, .other = "aside"},
    {"a damaged one is passed over", {OLD, NEW(.is_damaged = true)}, .source = "old"},
    {"all are damaged", {NEW(.is_damaged = true)}, .refusal = RESTORE_DAMAGED, "new"},
    {"a damaged one by name", {OLD, NEW(.is_damaged = true)}, {.id = "new"},
     .refusal = RESTORE_DAMAGED, "new", .before = "old"},
    {"a damaged one to read", {NEW(.is_damaged = true)}, {.id = "new"}, {.only_reads = true},
     .source = "new"},
    {"a failed one", {OLD, NEW(.has_failed = true)},
     .refusal = RESTORE_FAILED_TEST, "new", .before = "old"},
    {"a failed one at a time", {OLD, NEW(.has_failed = true)}, .request.time = 22,
     .refusal = RESTORE_FAILED_TEST, "new", .before = "old"},
    {"a failed one by name", {OLD, NEW(.has_failed = true)}, {.id = "new@pi1"},
     .source = "new", .before = "old"},
    {"a failed one is the only one", {NEW(.has_failed = true)}, .source = "new"},
    {"an id of another Pi", {OLD}, {.id = "old@pi2"}, .refusal = RESTORE_NO_SUCH_ID},
    {"an id twice", {OLD, OLD}, {.id = "old"}, .refusal = RESTORE_AMBIGUOUS, "old", .other = "old"},
    {"a time", {OLD, NEW()}, .request.time = 19, .source = "old"},
    {"a time of an earlier folder", {EARLIER, OLD}, .request.time = 9, .source = "earlier"},
    {"a time in the archive", {OLD, SPAN}, .request.time = 19, .source = "log", .before = "old"},
    {"a time outside the archive", {OLD, SPAN}, .request.time = 14,
     .refusal = RESTORE_NOT_ARCHIVED, .other = "log"},
    {"the end of the archive", {OLD, SPAN}, .source = "log", .before = NULL, .other = "old"},
    {"a dead Pi", {FROM(CURRENT, "current", 20, ), NEW(), EARLIER}, {.is_lost = true},
     .source = "current", .before = "earlier"},
    {"a dead Pi with a newer backup", {FROM(CURRENT, "current", 15, ), NEW()}, {.is_lost = true},
     .source = "new", .before = "current"},
    {"typed again", {OLD}, {.is_repeated = true}, .refusal = RESTORE_REPEATED},
    {"an earlier folder", {EARLIER, OLD}, .refusal = RESTORE_EARLIER_FOLDER, "old", .other = "earlier"},
    {"a dead Pi with an earlier folder", {EARLIER, OLD}, {.is_lost = true}, .source = "old"},
    {"a dead Pi with only an earlier folder", {EARLIER}, {.is_lost = true},
     .refusal = RESTORE_EARLIER_FOLDER, .other = "earlier"},
    {"the present folder", {EARLIER, OLD}, .request.wants_present_folder = true, .source = "old"},
    {"a newer folder", {OLD, ASIDE}, {.is_lost = true},
     .refusal = RESTORE_NEWER_FOLDER, "old", .other = "aside"},
    {"a newer folder beside one in use", {OLD, ASIDE}, .source = "old"},
    {"a standby", {OLD, FROM(STANDBY, "standby", 0, )}, {.is_lost = true},
     .refusal = RESTORE_NEWER_STANDBY, "old", .other = "standby"},
    {"only a standby", {FROM(STANDBY, "standby", 0, )}, {.is_lost = true},
     .refusal = RESTORE_NEWER_STANDBY, .other = "standby"},
    {"the folder itself", {OLD, FROM(FOLDER, "folder", 0, .folder = "F")}, .source = "folder"},
    {"a snapshot", {SNAPSHOT}, {.is_lost = true}, {OFFSITE}, .source = "snapshot"},
    {"a snapshot of data in use", {SNAPSHOT}, .request = {OFFSITE},
     .refusal = RESTORE_NOT_LOST, "snapshot"},
    {"a snapshot beside a silent Pi", {SNAPSHOT}, {.is_lost = true, .is_on_silent_pi = true},
     {OFFSITE}, .refusal = RESTORE_PI_IS_SILENT, "snapshot"},
    {"a snapshot beside a current copy", {SNAPSHOT, FROM(CURRENT, "current", 20, )},
     {.is_lost = true}, {OFFSITE}, .refusal = RESTORE_PIS_HAVE_DATA, "snapshot"},
    {"a point", {OLD, NEW(.point = "p")}, .request.point = "p", .source = "new", .before = "old"},
    {"a point without the part", {OLD}, .request.point = "p"},
    {"a point before a step", {SPAN, FROM(POINT, "dump", 18, .point = "p", .step_ms = 19500)},
     .request.point = "p", .source = "log", .other = "dump"},
};
// clang-format on

static void check_id(const struct row *row, const char *role, const char *got, const char *expected)
{
    if (strcmp(got != NULL ? got : "none", expected != NULL ? expected : "none") != 0)
        fail_msg("%s: the %s is %s", row->what, role, got != NULL ? got : "missing");
}

static void test_table(void **state)
{
    (void)state;
    for (const struct row *row = rows; row < rows + sizeof rows / sizeof *rows; row++) {
        struct restore_request request = row->request;
        struct restore_sources sources = {0};
        struct restore_plan plan;

        for (size_t i = 0; row->sources[i].kind != RESTORE_FROM_NOTHING; i++)
            restore_sources_add(&sources, row->sources[i]);
        request.sources = &sources;
        request.parts[request.part_count++] = row->part;
        request.parts[0].folder = "F";
        if (restore_plan_make(&request, &plan) != row->refusal)
            fail_msg("%s: the refusal is %d", row->what, plan.refusal);
        check_id(row, "source", plan.choices[0].source.id, row->source);
        check_id(row, "one before", plan.choices[0].before.id, row->before);
        check_id(row, "other", plan.choices[0].other.id, row->other);
        restore_sources_free(&sources);
    }
}

/* Files, PostgreSQL and Redis. The point has all three from within three seconds. */
static void test_moments(void **state)
{
    struct restore_source items[] = {
        FROM(BACKUP, "files", 100, .point = "p"),
        FROM(BACKUP, "hourly", 200, ),
        FROM(POINT, "dump", 101, .part = 1, .point = "p"),
        FROM(ARCHIVE, "log", 300, .part = 1, .since = 50),
        FROM(POINT, "keys", 103, .part = 2, .point = "p"),
        FROM(BACKUP, "hourly keys", 210, .part = 2),
    };
    const struct restore_sources sources = {items, .count = sizeof items / sizeof *items};
    struct restore_request request = {&sources, .part_count = 3, .time = 250};
    struct restore_plan plan;

    (void)state;
    assert_int_equal(restore_plan_make(&request, &plan), RESTORE_ACCEPTED);
    assert_false(plan.is_one_moment);
    assert_int_equal(restore_find_common_moment(&request, 250), 103);
    request.parts[2].is_unwanted = true;
    assert_int_equal(restore_find_common_moment(&request, 250), 200);
    request.time = 201;
    restore_plan_make(&request, &plan);
    assert_false(plan.is_one_moment);
    request.parts[1].is_unwanted = true;
    restore_plan_make(&request, &plan);
    assert_true(plan.is_one_moment);
    assert_int_equal(plan.moment, 200);

    request = (struct restore_request){&sources, .part_count = 4, .time = 103};
    request.parts[3].never_had_files = true;
    assert_int_equal(restore_plan_make(&request, &plan), RESTORE_ACCEPTED);
    assert_true(plan.is_one_moment);
    request = (struct restore_request){&sources, .part_count = 3, .point = "p"};
    items[4].time = 101 + RESTORE_POINT_SPREAD_S;
    restore_plan_make(&request, &plan);
    assert_false(plan.is_one_moment);
}

/* ---- random sources ---- */

static uint32_t draw(uint64_t *seed, uint32_t count)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*seed >> 33) % count;
}

static struct restore_source draw_source(uint64_t *seed, const char *id)
{
    struct restore_source source = {.id = id, .place = "pi1", .kind = RESTORE_FROM_BACKUP};

    if (draw(seed, 2) == 0)
        source.kind = (enum restore_kind)(1 + draw(seed, RESTORE_FROM_ARCHIVE));
    source.part = draw(seed, 2);
    source.time = 1 + draw(seed, TIMES);
    source.since = source.time - draw(seed, TIMES);
    if (source.kind == RESTORE_FROM_ARCHIVE)
        return source;
    source.folder = draw(seed, 8) == 0 ? "E" : "F";
    source.point = draw(seed, 4) == 0 ? "p" : NULL;
    source.is_damaged = draw(seed, 5) == 0;
    source.has_failed = source.kind != RESTORE_FROM_FOLDER && draw(seed, 5) == 0;
    source.needs_name = source.kind == RESTORE_FROM_ASIDE || draw(seed, 8) == 0;
    return source;
}

static bool is_plain_backup(const struct restore_source *source, size_t part)
{
    return source->part == part && source->kind == RESTORE_FROM_BACKUP && !source->is_damaged &&
           !source->needs_name && strcmp(source->folder, "F") == 0;
}

/* Returns the rule that the choice for @part breaks, or NULL. */
static const char *check_choice(const struct restore_request *request, size_t part,
                                const struct restore_choice *choice)
{
    const struct restore_source *source = &choice->source, *before = &choice->before;
    int64_t limit = request->time != 0 ? request->time : INT64_MAX;
    bool is_asked_for = request->point != NULL || request->parts[part].id != NULL;
    bool has_before = before->kind != RESTORE_FROM_NOTHING;

    if (has_before && (before->is_damaged || before->has_failed || before->part != part ||
                       before->time * 1000 >= choice->moment_ms))
        return "the one before is sound and older";
    if (choice->refusal == RESTORE_FAILED_TEST && !has_before)
        return "a refusal for a failed test names the one before";
    if (choice->refusal != RESTORE_ACCEPTED || source->kind == RESTORE_FROM_NOTHING)
        return NULL;
    if (source->part != part || choice->moment_ms / 1000 > limit || source->is_damaged)
        return "a source is of its part, not after the time, and not damaged";
    if (!is_asked_for && (source->needs_name || (source->has_failed && has_before)))
        return "a doubtful source is taken only by name";
    for (size_t i = 0; i < request->sources->count && !is_asked_for; i++) {
        const struct restore_source *other = &request->sources->items[i];

        if (source->kind != RESTORE_FROM_FOLDER && is_plain_backup(other, part) &&
            other->time <= limit && other->time > choice->moment_ms / 1000)
            return "no usable backup is newer";
    }
    return NULL;
}

static void test_rules_hold_for_random_sources(void **state)
{
    static const char *const ids[SOURCES_MAX] = {"a", "b", "c", "d", "e", "f",
                                                 "g", "h", "i", "j", "k", "l"};
    size_t common_moments = 0;

    (void)state;
    for (uint64_t first = 1; first <= SEEDS; first++) {
        uint64_t seed = first;
        struct restore_source items[SOURCES_MAX];
        const struct restore_sources sources = {items, .count = draw(&seed, SOURCES_MAX + 1)};
        struct restore_request request = {&sources, .part_count = 2};
        struct restore_plan plan;

        for (size_t i = 0; i < sources.count; i++)
            items[i] = draw_source(&seed, ids[i]);
        request.time = draw(&seed, 2) == 0 ? 0 : 1 + draw(&seed, TIMES);
        request.point = request.time == 0 && draw(&seed, 4) == 0 ? "p" : NULL;
        for (size_t i = 0; i < 2; i++) {
            request.parts[i].id = draw(&seed, 6) == 0 ? ids[draw(&seed, SOURCES_MAX)] : NULL;
            request.parts[i].folder = "F";
            request.parts[i].is_lost = draw(&seed, 2) == 0;
        }
        restore_plan_make(&request, &plan);
        for (size_t i = 0; i < 2; i++) {
            const char *broken = check_choice(&request, i, &plan.choices[i]);

            if (broken != NULL)
                fail_msg("seed %llu: %s", (unsigned long long)first, broken);
        }
        request = (struct restore_request){&sources, .part_count = 2};
        request.time = restore_find_common_moment(&request, TIMES);
        if (request.time == 0)
            continue;
        assert_int_equal(restore_plan_make(&request, &plan), RESTORE_ACCEPTED);
        assert_true(plan.is_one_moment);
        common_moments++;
    }
    assert_true(common_moments > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_table),
        cmocka_unit_test(test_moments),
        cmocka_unit_test(test_rules_hold_for_random_sources),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
