/* The record "progress" says exactly what the records say that it replaces, and always fits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base/rng.h"
#include "proto/record/value_progress.h"
#include "proto/wire/msg.h"

#define SEEDS 500

static void assert_same(const struct value_codec *codec, const void *a, const void *b)
{
    uint8_t x[RECORD_VALUE_MAX], y[RECORD_VALUE_MAX];
    size_t x_len, y_len;

    assert_int_equal(fields_encode(codec->fields, NULL, a, x, sizeof x, &x_len), ERR_NONE);
    assert_int_equal(fields_encode(codec->fields, NULL, b, y, sizeof y, &y_len), ERR_NONE);
    assert_int_equal(x_len, y_len);
    assert_memory_equal(x, y, x_len);
}

/* Writes one of @choices commits, and returns a place. The same commit may get another place. */
static uint32_t pick_commit(struct rng *rng, size_t choices, char commit[COMMIT_TEXT])
{
    snprintf(commit, COMMIT_TEXT, "f0%038x", (unsigned)rng_index(rng, choices));
    return UINT32_MAX - (rng_below(rng, 8) == 0);
}

static struct value_revision make_app(struct rng *rng, size_t choices)
{
    struct value_revision app = {.count = 1};
    struct candidate *c = &app.candidates[0];

    if (rng_below(rng, 4) > 0)
        app.good_place = pick_commit(rng, choices, app.good);
    c->revision_place = pick_commit(rng, choices, c->revision);
    c->place = pick_commit(rng, choices, c->commit);
    c->group = rng_below(rng, 4) > 0 ? hash64_string(c->commit) : rng_below(rng, 2);
    c->state = (uint8_t)rng_range(rng, CANDIDATE_WAITING, CANDIDATE_UNHEALTHY);
    c->proven = rng_below(rng, 2) == 0;
    c->is_retry = rng_below(rng, 2) == 0;
    return app;
}

static void fill_longest(struct rng *rng, size_t choices, struct value_progress *v)
{
    v->revisions = (struct value_revisions){.digest = UINT64_MAX, .is_partial = true};
    v->revisions.head_place = pick_commit(rng, choices, v->revisions.head);
    v->revisions.passed_place = pick_commit(rng, choices, v->revisions.passed);
    v->commit = (struct value_commit){
        .state = VALUE_COMMIT_DIVERGED, .health = VALUE_HEALTH_HELD, .applied = INT64_MAX};
    (void)pick_commit(rng, choices, v->commit.commit);
    (void)pick_commit(rng, choices, v->commit.bad);
    (void)pick_commit(rng, choices, v->commit.next);
    memset(v->commit.subject, 's', VALUE_REASON_MAX - 1);
    memset(v->commit.reason, 'r', VALUE_REASON_MAX - 1);
}

static void a_full_record_fits_and_loses_nothing(void **state)
{
    static const struct field value_commit_fields[] = {
        {FIELD(value_commit, commit), .form = TEXT_COMMIT},
        {FIELD(value_commit, state), .max = VALUE_COMMIT_DIVERGED},
        {FIELD(value_commit, health), .max = VALUE_HEALTH_HELD},
        {FIELD(value_commit, bad), .form = TEXT_COMMIT},
        {FIELD(value_commit, next), .form = TEXT_COMMIT},
        {FIELD(value_commit, applied), .min = INT64_MIN},
        {FIELD(value_commit, subject)},
        {FIELD(value_commit, reason)},
    };
    static const struct value_codec commit_codec = CODEC_OF(value_commit, NULL);

    (void)state;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct value_revision apps[VALUE_OPEN_APPS + 1];
        struct value_progress sent = {0}, got;
        uint8_t bytes[RECORD_VALUE_MAX];
        char name[NODE_NAME_MAX + 1];
        size_t len, choices = seed % 2 == 0 ? 2 : 1000;
        struct rng rng;

        rng_seed(&rng, seed);
        do {
            apps[sent.count] = make_app(&rng, choices);
            snprintf(name, sizeof name, "a%0*u", (int)(seed % 60), (unsigned)sent.count);
        } while (value_progress_add(&sent, name, &apps[sent.count]));
        assert_true(sent.count > 0);
        fill_longest(&rng, choices, &sent);
        assert_int_equal(value_progress_encode(&sent, bytes, sizeof bytes, &len), ERR_NONE);
        assert_int_equal(value_progress_decode(bytes, len, &got), ERR_NONE);

        assert_same(&commit_codec, &sent.commit, &got.commit);
        assert_same(&value_revisions_codec, &sent.revisions, &got.revisions);
        assert_int_equal(got.count, sent.count);
        for (size_t i = 0; i < got.count; i++) {
            struct value_revision app = open_app_expand(&got.apps[i]);

            assert_ptr_equal(open_app_find(got.apps, got.count, sent.apps[i].name), &got.apps[i]);
            assert_same(&value_revision_codec, &apps[i], &app);
        }
    }
}

static void an_app_with_more_to_say_needs_its_own_record(void **state)
{
    struct value_progress progress = {0};
    struct value_revision apps[6];
    struct rng rng;

    (void)state;
    rng_seed(&rng, 1);
    for (size_t i = 0; i < sizeof apps / sizeof *apps; i++)
        apps[i] = make_app(&rng, 2);
    apps[0].candidates[0].state = CANDIDATE_FAILED;
    apps[1].candidates[0].state = CANDIDATE_UNTRIED;
    apps[2].candidates[0].untried = 1;
    apps[3].candidates[0].commit[0] = '\0';
    apps[4].count = 2;
    apps[5].cause[0] = 'x';
    for (size_t i = 0; i < sizeof apps / sizeof *apps; i++)
        assert_false(value_progress_add(&progress, "blog", &apps[i]));
    assert_int_equal(progress.count, 0);
}

static void a_commit_that_is_not_listed_is_refused(void **state)
{
    uint8_t bytes[] = {0x99, 0x90, 0x90, 0, 0, 0, 0, 0, 0, 0xa0};
    struct value_progress progress;

    (void)state;
    assert_int_equal(value_progress_decode(bytes, sizeof bytes, &progress), ERR_NONE);
    bytes[3] = 1; /* the head */
    assert_int_equal(value_progress_decode(bytes, sizeof bytes, &progress), ERR_INVALID);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_record_fits_and_loses_nothing),
        cmocka_unit_test(an_app_with_more_to_say_needs_its_own_record),
        cmocka_unit_test(a_commit_that_is_not_listed_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
