/* What the restore of a time takes from where, and when it asks first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#undef fail /* agentctl has a function of that name */

#include "proto/base/rfc3339.h"
#include "tools/agentctl/worker/points/decide_plan.h"

struct fixture {
    struct listing_entry files, dump, aside;
    struct tree_node spec;
    struct timeline shop, blog; /* the second has only files */
    struct job_order order;
    struct decision decision;
    struct err err;
};

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);

    if (f == NULL)
        return -1;
    f->files = (struct listing_entry){
        .kind = LISTING_FILES, .name = "shop.0", .id = "files", .time_us = 2000 * RFC3339_SECOND};
    f->dump = (struct listing_entry){
        .kind = LISTING_DUMP, .name = "postgres.0", .id = "dump", .time_us = 1000 * RFC3339_SECOND};
    f->aside = (struct listing_entry){.kind = LISTING_ASIDE,
                                      .name = "postgres.0",
                                      .id = "aside",
                                      .time = "",
                                      .time_us = 2500 * RFC3339_SECOND};
    f->shop = (struct timeline){
        .parts = {{"shop.0", .item = {.name = "shop.0",
                                      .copies = &f->files,
                                      .copy_count = 1,
                                      .claim.exists = true}},
                  {"postgres", .item = {.name = "postgres.0", .copies = &f->dump, .copy_count = 1},
                   .link.spec = &f->spec, .spans = {{900, 4000}}, .span_count = 1}},
        .part_count = 2};
    f->blog = (struct timeline){.parts = {{"blog.0", .item = {.name = "blog.0"}}}, .part_count = 1};
    f->order = (struct job_order){.from = "shop", .time = 2000, .needs_one_moment = true};
    f->decision = (struct decision){&f->order, "shop", "shop", &f->shop, .own = &f->shop};
    *state = f;
    return timeline_list_points(&f->shop) ? 0 : -1;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    restore_sources_free(&f->decision.sources);
    timeline_free(&f->shop);
    free(f);
    return 0;
}

static int decide(struct fixture *f)
{
    restore_sources_free(&f->decision.sources);
    if (plan_decide_point(&f->decision, &f->err) != ERR_NONE ||
        plan_decide_parts(&f->decision, &f->err) != ERR_NONE)
        return f->err.code;
    return plan_check_consent(&f->decision, &f->err);
}

static void expect_fates(struct fixture *f, enum part_fate files, enum part_fate database)
{
    assert_int_equal(decide(f), ERR_NONE);
    assert_int_equal(f->decision.fates[0], files);
    assert_int_equal(f->decision.fates[1], database);
}

static void expect_refusal(struct fixture *f, int code, const char *words)
{
    assert_int_equal(decide(f), code);
    if (strstr(f->err.text, words) == NULL)
        assert_string_equal(f->err.text, words);
}

static void test_only_the_wanted_parts_are_restored(void **state)
{
    struct fixture *f = *state;

    expect_fates(f, PART_RESTORED, PART_RESTORED);
    f->order.only = "postgres";
    expect_fates(f, PART_UNWANTED, PART_RESTORED);
    f->order.only = "files,post";
    expect_refusal(f, ERR_USAGE, "has no part \"post\"");
    f->order.only = NULL;
    f->order.file = "note";
    expect_fates(f, PART_RESTORED, PART_UNWANTED);
    assert_false(plan_may_replay(&f->decision, 1));
}

static void test_another_app_gets_only_the_parts_that_it_has(void **state)
{
    struct fixture *f = *state;

    f->decision.app = "blog";
    f->decision.own = &f->blog;
    expect_fates(f, PART_RESTORED, PART_NO_TARGET);
    assert_ptr_equal(plan_find_target(&f->decision, 0), &f->blog.parts[0]);
}

static void test_different_moments_need_a_choice(void **state)
{
    struct fixture *f = *state;

    f->order.time = 3000;
    expect_refusal(f, ERR_CONFLICT,
                   "moment: agentctl restore shop --at 1970-01-01T00:33:20Z. Each");
    f->order.needs_one_moment = false;
    expect_fates(f, PART_RESTORED, PART_RESTORED);
}

static void test_an_archive_that_may_lack_writes_needs_consent(void **state)
{
    struct fixture *f = *state;

    f->shop.parts[1].item.others = &f->aside;
    expect_refusal(f, ERR_CONFLICT, "the log archive may lack");
    f->aside.time_us = 1500 * RFC3339_SECOND;
    expect_fates(f, PART_RESTORED, PART_RESTORED);
}

static void test_a_refusal_names_the_pi_that_may_have_it(void **state)
{
    struct fixture *f = *state;

    f->order.time = 1500;
    expect_refusal(f, ERR_NOTFOUND, "no backup has the files of shop");
    f->decision.absent = "pi2";
    expect_refusal(f, ERR_NOTFOUND, "pi2 does not answer");
    f->order.point = "gone";
    expect_refusal(f, ERR_NOTFOUND, "it may be on pi2");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_only_the_wanted_parts_are_restored, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_another_app_gets_only_the_parts_that_it_has, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_different_moments_need_a_choice, set_up, tear_down),
        cmocka_unit_test_setup_teardown(test_an_archive_that_may_lack_writes_needs_consent, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(test_a_refusal_names_the_pi_that_may_have_it, set_up,
                                        tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
