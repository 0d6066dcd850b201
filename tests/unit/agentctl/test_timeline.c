/* Where the parts of a restore point come from, and the times that name one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/points/points.h"
#include "tools/agentctl/lib/options.h"

#define LABEL                                                                                      \
    "{\"id\":\"p\",\"time\":210,\"reason\":\"push\",\"dumps\":{\"postgres\":205},"                 \
    "\"steps\":{\"postgres\":210500},\"files\":{\"shop.0\":{\"id\":\"b\",\"time\":200}}}"

struct fixture {
    struct timeline timeline;
    struct listing_entry files[3], dump, stored;
    struct tree_node spec;
};

static struct listing_entry copy_at(const char *id, int64_t time, const struct listing_entry *next)
{
    return (struct listing_entry){.id = id, .time_us = time * RFC3339_SECOND, .next = next};
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    if (f == NULL)
        return -1;
    f->files[0] = copy_at("c", 300, &f->files[1]);
    f->files[1] = copy_at("b", 200, &f->files[2]);
    f->files[2] = copy_at("a", 100, NULL);
    f->dump = copy_at("d", 150, NULL);
    for (size_t i = 0; i < 3; i++)
        f->files[i].name = "shop.0";
    f->dump.name = "postgres.0";
    f->stored.label = LABEL;
    f->timeline = (struct timeline){
        .parts = {{"shop.0", .item = {.name = "shop.0",
                                      .copies = f->files,
                                      .copy_count = 3,
                                      .claim.exists = true}},
                  {"postgres", .item = {.name = "postgres.0", .copies = &f->dump, .copy_count = 1},
                   .link.spec = &f->spec, .spans = {{140, 250}}, .span_count = 1}},
        .part_count = 2,
        .stored = {.copies = &f->stored, .copy_count = 1}};
    *state = f;
    return timeline_list_points(&f->timeline) ? 0 : -1;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    timeline_free(&f->timeline);
    answer_free_releases(&f->timeline.releases);
    free(f);
    return 0;
}

static struct restore_choice choose(const struct fixture *f, const struct point *point, size_t part)
{
    struct restore_plan plan;

    timeline_describe(&f->timeline, point, &plan);
    return plan.choices[part];
}

static struct restore_choice at(const struct fixture *f, int64_t time, size_t part)
{
    return choose(f, &(struct point){.time = time}, part);
}

static struct restore_choice of(const struct fixture *f, const char *id, size_t part)
{
    return choose(f, timeline_find(&f->timeline, id), part);
}

static void test_no_part_is_newer_than_its_time(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(at(f, 99, 0).refusal, RESTORE_NO_SOURCE);
    assert_int_equal(at(f, 299, 0).source.time, 200);
    assert_int_equal(at(f, 300, 0).source.time, 300);
    assert_int_equal(at(f, 139, 1).refusal, RESTORE_NOT_ARCHIVED);
    assert_int_equal(at(f, 250, 1).moment_ms, 250000);
    assert_ptr_equal(of(f, "c", 1).source.origin, &f->stored);
    assert_ptr_equal(of(f, "d", 1).source.origin, &f->dump);
    f->files[1].damaged = true;
    assert_int_equal(at(f, 299, 0).source.time, 100);
    assert_string_equal(at(f, 299, 0).skipped.id, "b");
}

static void test_a_stored_point_takes_only_its_own_parts(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(of(f, "p", 1).moment_ms, 210500);
    f->timeline.parts[1].span_count = 0;
    assert_int_equal(of(f, "p", 1).moment_ms, 205000);
    assert_ptr_equal(of(f, "p", 1).source.origin, &f->stored);
    assert_ptr_equal(of(f, "p", 0).source.origin, &f->files[1]);
    f->files[1].damaged = true;
    assert_int_equal(of(f, "p", 0).refusal, RESTORE_DAMAGED);
    assert_string_equal(of(f, "p", 0).before.id, "a");
}

/* The releases "new", which was committed at @time, and "old". */
static const struct answer_release *add_releases(struct fixture *f, int64_t time, json_t *history)
{
    json_t *releases = json_pack("{s:[{s:s, s:s, s:o}, {s:s, s:s, s:o}]}", "items", "commit", "new",
                                 "result", "ready", "time", listing_time(time), "commit", "old",
                                 "result", "ready", "time", listing_time(50));

    assert_true(answer_read_releases(releases, history, &f->timeline.releases));
    json_decref(history);
    return f->timeline.releases.items;
}

static void test_a_release_runs_from_when_it_was_applied(void **state)
{
    struct fixture *f = *state;
    const struct answer_release *releases = add_releases(
        f, 180, json_pack("{s:[{s:s, s:o}]}", "items", "commit", "new", "time", listing_time(220)));

    assert_ptr_equal(timeline_release(&f->timeline, timeline_find(&f->timeline, "b")),
                     &releases[1]);
    assert_ptr_equal(timeline_release(&f->timeline, timeline_find(&f->timeline, "c")),
                     &releases[0]);
}

/* Another app's push has been applied with the commit "new" long before this app's step ran. */
static void test_a_recorded_release_overrules_the_history(void **state)
{
    struct fixture *f = *state;
    const struct answer_release *releases = add_releases(f, 90, NULL), *old = &releases[1];

    f->files[1].release = "old";
    assert_ptr_equal(timeline_release(&f->timeline, timeline_find(&f->timeline, "b")), old);
    assert_ptr_equal(timeline_release(&f->timeline, timeline_find(&f->timeline, "d")), old);
    assert_ptr_equal(timeline_release(&f->timeline, &(struct point){.time = 199}), old);
    assert_ptr_equal(timeline_release(&f->timeline, timeline_find(&f->timeline, "c")),
                     &releases[0]);
}

static void test_times(void **state)
{
    static const char *const wrong[] = {"", "10", "25:00", "10 minutes", "5 minutes 1 hour ago"};
    const int64_t noon = 1769860800; /* 2026-01-31, UTC */
    char text[POINT_TIME_TEXT];
    struct err err;
    int64_t time;

    (void)state;
    setenv("TZ", "CET-1", 1);
    tzset();
    assert_int_equal(point_time_parse("2026-01-31 13:00", noon, &time, &err), ERR_NONE);
    assert_int_equal(time, noon);
    assert_string_equal(point_time_format(time, text), "2026-01-31 13:00:00 CET");
    assert_int_equal(point_time_parse("2026-01-31 13:00 UTC", noon, &time, &err), ERR_USAGE);
    assert_non_null(strstr(err.text, "13:00:00 CET"));
    assert_int_equal(point_time_parse("10 minutes ago", INT64_MAX, &time, &err), ERR_NONE);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(point_time_parse(wrong[i], INT64_MAX, &time, &err), ERR_USAGE);
}

static void test_a_time_may_have_any_zone(void **state)
{
    static const char *const noons[] = {
        "2026-01-31 07:00 -0500",  "2026-01-31 17:30 +05:30", "2026-01-31 12:00 Z",
        "2026-01-31 12:00 utc",    "2026-01-31T12:00:00Z",    "2026-01-31T08:30:00-03:30",
        "2026-01-31 7:00am UTC-5", "2026-01-31 07:00 EST",    "2026-01-31 21:00 Asia/Tokyo"};
    static const char *const wrong[] = {"16:55 Europe/Berlim", "16:55 Europe/../UTC",
                                        "16:55 +2500"};
    static const char *const midnights[] = {"00:00 -1200", "00:00 +1400"};
    int64_t now = time(NULL), parsed;
    struct err err;

    (void)state;
    setenv("TZ", "CET-1", 1);
    for (size_t i = 0; i < sizeof noons / sizeof noons[0]; i++) {
        assert_int_equal(point_time_parse(noons[i], INT64_MAX, &parsed, &err), ERR_NONE);
        assert_int_equal(parsed, 1769860800);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(point_time_parse(wrong[i], INT64_MAX, &parsed, &err), ERR_USAGE);
    /* One of these zones always has another date than this machine. */
    for (size_t i = 0; i < sizeof midnights / sizeof midnights[0]; i++) {
        assert_int_equal(point_time_parse(midnights[i], INT64_MAX, &parsed, &err), ERR_NONE);
        assert_in_range(parsed, now - 86400, time(NULL));
    }
}

static void test_a_western_zone_is_no_option(void **state)
{
    char *words[] = {"restore", "shop", "--at", "16:55", "-0500", "--dry-run"};
    struct command_line line;

    (void)state;
    assert_true(command_line_parse(&line, sizeof words / sizeof words[0], words));
    assert_null(line.unknown);
    assert_string_equal(line.argv[1], "-0500");
    command_line_free(&line);
}

#define REPLACED(time, rest)                                                                       \
    "{\"id\":\"" #time "\",\"time\":" #time ",\"reason\":\"restore\",\"of\":\"x\"" rest "}"

static void test_an_undone_rename_has_not_brought_the_data(void **state)
{
    static const struct {
        const char *label;
        bool has_data; /* afterwards */
    } steps[] = {
        {REPLACED(1, ",\"former\":\"shop\""), true}, {REPLACED(2, ",\"restored\":\"1\""), false},
        {REPLACED(3, ",\"restored\":\"2\""), true},  {REPLACED(4, ""), true},
        {REPLACED(5, ",\"restored\":\"4\""), true},  {REPLACED(6, ",\"restored\":\"1\""), false}};
    struct listing_entry copies[sizeof steps / sizeof steps[0]];

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct timeline timeline = {.stored = {.copies = &copies[i], .copy_count = i + 1}};

        copies[i] =
            (struct listing_entry){.label = steps[i].label, .next = i > 0 ? &copies[i - 1] : NULL};
        assert_true(timeline_list_points(&timeline));
        assert_string_equal(timeline.former, "shop");
        assert_int_equal(timeline_has_former_data(&timeline), steps[i].has_data);
        timeline_free(&timeline);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_no_part_is_newer_than_its_time, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_a_stored_point_takes_only_its_own_parts, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_release_runs_from_when_it_was_applied, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_recorded_release_overrules_the_history, set_up,
                                        tear_down),
        cmocka_unit_test(test_an_undone_rename_has_not_brought_the_data),
        cmocka_unit_test(test_times),
        cmocka_unit_test(test_a_time_may_have_any_zone),
        cmocka_unit_test(test_a_western_zone_is_no_option),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
