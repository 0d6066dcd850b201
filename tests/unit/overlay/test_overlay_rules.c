/* The pure decisions about a writable build. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fnmatch.h>

#include "agent/supervisor/overlay/rules.h"
#include "proto/base/rng.h"

#define SEEDS 20000
#define STEPS 30

static void patterns_match_names_and_paths(void **state)
{
    static const char patterns[] = "__pycache__ *.pyc .next/cache /tmp";

    (void)state;
    assert_true(overlay_matches(patterns, "a/b/__pycache__/c"));
    assert_true(overlay_matches(patterns, "a b/.pyc"));
    assert_true(overlay_matches(patterns, ".next/cache/images/1"));
    assert_true(overlay_matches(patterns, "tmp"));
    assert_false(overlay_matches(patterns, ".next"));
    assert_false(overlay_matches(patterns, ".next/cached"));
    assert_false(overlay_matches(patterns, "a/.next/cache"));
    assert_false(overlay_matches(patterns, "uploads/tmp"));
    assert_false(overlay_matches("", "a"));
}

static void wildcards_agree_with_fnmatch(void **state)
{
    struct rng rng;

    (void)state;
    rng_seed(&rng, 1);
    for (int round = 0; round < SEEDS; round++) {
        char pattern[8] = "", name[8] = "";

        for (size_t i = 1 + rng_index(&rng, 6); i-- > 0;)
            pattern[i] = "ab*?"[rng_index(&rng, 4)];
        for (size_t i = 1 + rng_index(&rng, 6); i-- > 0;)
            name[i] = "ab* "[rng_index(&rng, 4)];
        assert_int_equal(overlay_matches(pattern, name), fnmatch(pattern, name, 0) == 0);
    }
}

/* One path. A content is a number, and 0 is a missing file. */
struct world {
    bool is_code, is_database;
    int own, build;
    bool is_marked;
    bool is_written; /* the program has made the content of @own */
};

static void push(struct world *w, int build, bool has_base)
{
    const struct overlay_file file = {.is_code = w->is_code,
                                      .is_database = w->is_database,
                                      .is_marked = w->is_marked,
                                      .equals_base = has_base && w->own == w->build,
                                      .equals_build = w->own == build,
                                      .is_removed = has_base && w->build != 0 && build == 0,
                                      .is_pushed = build != 0 && !(has_base && build == w->build)};
    enum overlay_action action = overlay_judge_file(&file);
    bool stays = action != OVERLAY_DROP && action != OVERLAY_SET_ASIDE && action != OVERLAY_SAVE;
    bool is_data = !w->is_code || w->is_database;
    bool hides_change = stays && build != 0 && build != w->build && build != w->own;

    if (w->is_written && is_data)
        assert_true(stays);
    if (w->is_written)
        assert_int_not_equal(action, OVERLAY_DROP);
    if (action == OVERLAY_SAVE)
        assert_int_equal(w->own, build);
    if (hides_change)
        assert_true(is_data && action == OVERLAY_OVERRIDE);
    if (w->is_database && build == 0)
        assert_true(stays);
    else if (!w->is_written && has_base)
        assert_int_equal(action, OVERLAY_DROP);
    w->is_marked = stays && (w->is_marked || action == OVERLAY_MARK);
    w->is_written = stays; /* without its base, a file must be taken for the program's */
    w->own = stays ? w->own : 0;
}

static void no_history_loses_data_or_hides_a_push_silently(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world w = {.is_code = (seed & 1) != 0, .is_database = (seed & 2) != 0};
        struct rng rng;

        rng_seed(&rng, seed);
        for (int step = 1; step <= STEPS; step++) {
            /* Removed, unchanged, a copy of the program's file, new, or any earlier content. */
            const int builds[] = {0, w.build, w.own, step, (int)rng_range(&rng, 0, step)};
            int build = builds[rng_index(&rng, 5)];

            switch (rng_below(&rng, 4)) {
            case 0: /* a write, in place or by a rename */
                w.own = step;
                w.is_written = true;
                w.is_marked = w.is_marked && rng_below(&rng, 2) == 0;
                break;
            case 1: /* a chmod */
                w.own = w.own != 0 ? w.own : w.build;
                break;
            default:
                if (w.own != 0)
                    push(&w, build, rng_below(&rng, 8) != 0);
                w.build = build;
            }
        }
    }
}

static void no_layer_is_mounted_twice_or_beside_data(void **state)
{
    const unsigned count = OVERLAY_OTHER_WITH_DATA + 1;

    (void)state;
    for (unsigned i = 0; i < count * count; i++) {
        const enum overlay_use uses[] = {(enum overlay_use)(i / count),
                                         (enum overlay_use)(i % count)};
        size_t layer;
        enum overlay_step step = overlay_choose_step(uses, &layer);

        assert_int_equal(step == OVERLAY_JOIN, uses[0] == OVERLAY_SAME || uses[1] == OVERLAY_SAME);
        assert_int_equal(step == OVERLAY_JOIN, uses[layer] == OVERLAY_SAME);
        assert_int_equal(step == OVERLAY_MOUNT_ALONE, i == 0);
        assert_int_equal(step == OVERLAY_MOUNT_BESIDE,
                         uses[layer] == OVERLAY_FREE && uses[1 - layer] == OVERLAY_OTHER);
    }
}

static void a_package_is_an_entry_of_an_installers_folder(void **state)
{
    static const char *const packages[] = {"node_modules/a", "web/node_modules/@s/a",
                                           ".venv/lib/python3.11/site-packages/a"};
    static const char *const others[] = {"node_modules",     "node_modules/.bin", "node_modules/@s",
                                         "node_modules/a/b", "my_node_modules/a", "@s/a"};

    (void)state;
    for (size_t i = 0; i < sizeof packages / sizeof packages[0]; i++)
        assert_true(overlay_is_package(packages[i]));
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
        assert_false(overlay_is_package(others[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(patterns_match_names_and_paths),
        cmocka_unit_test(wildcards_agree_with_fnmatch),
        cmocka_unit_test(a_package_is_an_entry_of_an_installers_folder),
        cmocka_unit_test(no_history_loses_data_or_hides_a_push_silently),
        cmocka_unit_test(no_layer_is_mounted_twice_or_beside_data),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
