/* The rules of agent/core/revision. An app is one letter here, and a commit its place. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "agent/core/revision/release_log.h"
#include "proto/base/rng.h"

#define APPS "bsau" /* blog, shop, api and ui of docs/design/commits.md */

static const struct desired head;

static const char *id_of(unsigned commit)
{
    static char id[COMMIT_TEXT];

    snprintf(id, sizeof id, "%040u", commit);
    return id;
}

/* A capital letter names an app that is deployed later. */
static void push(struct revisions *all, const char *apps)
{
    struct change change = {.place = ++all->summary.head_place, .is_empty = apps[0] == '\0'};

    memcpy(change.commit, id_of(change.place - 1), COMMIT_TEXT);
    memcpy(all->summary.head, change.commit, COMMIT_TEXT);
    for (; *apps != '\0'; apps++) {
        const char name[] = {(char)tolower(*apps), '\0'};

        app_names_add(&change.apps, name);
        if (isupper(*apps))
            app_names_add(&change.later, name);
    }
    revisions_follow(all, &change, &head, false);
    app_names_free(&change.apps);
    app_names_free(&change.later);
}

enum step { RUNS, PASSES, IS_UNTRIED, FAILS };

static void step(struct revisions *all, unsigned commit, enum step what, const char *culprit)
{
    for (struct app *app = all->apps; app < all->apps + all->count; app++) {
        struct candidate *c = app_find(app, id_of(commit));

        if (c != NULL && what == FAILS)
            (void)app_fail(all, app, c, (struct fault){hash64_string(culprit), 0, "why"});
        else if (c != NULL && what == RUNS && c == app_at_gate(app))
            app_set_state(all, app, c, CANDIDATE_TRYING);
        else if (c != NULL && what != RUNS && c == app_running(app))
            app_pass(all, app, c, what == IS_UNTRIED);
    }
}

static void push_and_run(struct revisions *all, const char *apps)
{
    push(all, apps);
    step(all, all->summary.head_place - 1, RUNS, "");
}

static struct revisions begin(void)
{
    struct revisions all = {0};

    push_and_run(&all, APPS);
    step(&all, 0, PASSES, "");
    return all;
}

static const char *list_running(const struct revisions *all)
{
    static char text[sizeof APPS];

    for (size_t i = 0; APPS[i] != '\0'; i++)
        text[i] = app_choose(revisions_find(all, (char[]){APPS[i], '\0'}))[COMMIT_TEXT - 2];
    return text;
}

static void hear(struct revisions *all, const struct revisions *peer)
{
    for (size_t i = 0; i < all->count; i++)
        (void)revisions_merge(all, &all->apps[i], &peer->summary, &peer->apps[i].value);
    revisions_merge_summary(all, &peer->summary);
}

static void play_five_pushes(const char *fifth, const char *outcome)
{
    struct revisions all = begin();

    push(&all, "b");
    push_and_run(&all, "s");
    push_and_run(&all, "au");
    assert_string_equal(list_running(&all), "0233");
    push_and_run(&all, "s");
    step(&all, 3, FAILS, "a");
    assert_string_equal(list_running(&all), "0400");
    push_and_run(&all, fifth);
    step(&all, 4, FAILS, "s");
    step(&all, 5, PASSES, "");
    step(&all, 1, RUNS, "");
    assert_string_equal(list_running(&all), outcome);
    revisions_free(&all);
}

static void the_five_pushes_of_the_design_page(void **state)
{
    (void)state;
    play_five_pushes("a", "1053");
    play_five_pushes("u", "1005");
}

static void an_empty_commit_tries_each_failed_group_by_itself(void **state)
{
    struct revisions all = begin();

    (void)state;
    push(&all, "b");
    push(&all, "s");
    step(&all, 1, FAILS, "b");
    step(&all, 2, FAILS, "s");
    push_and_run(&all, "");
    assert_string_equal(list_running(&all), "1200");
    assert_true(app_newest(revisions_find(&all, "b"))->group !=
                app_newest(revisions_find(&all, "s"))->group);
    revisions_free(&all);
}

static void a_node_that_has_missed_a_failure_does_not_take_the_app_along(void **state)
{
    struct revisions present = begin(), absent = begin();

    (void)state;
    push(&present, "au");
    step(&present, 1, FAILS, "a");
    push_and_run(&present, "u");
    push(&absent, "au");
    push(&absent, "u");
    hear(&present, &absent);
    hear(&absent, &present);
    step(&absent, 2, RUNS, "");
    assert_string_equal(list_running(&present), "0002");
    assert_string_equal(list_running(&absent), "0002");
    revisions_free(&present);
    revisions_free(&absent);
}

static void a_merge_does_not_retry_a_failed_version(void **state)
{
    struct revisions all = begin();
    struct change merge = {.place = ++all.summary.head_place};

    (void)state;
    memcpy(merge.commit, id_of(1), COMMIT_TEXT);
    app_names_add(&merge.apps, "b");
    app_names_add(&merge.apps, "s");
    app_names_add(&merge.failed, "s");
    revisions_follow(&all, &merge, &head, false);
    step(&all, 1, RUNS, "");
    assert_string_equal(list_running(&all), "1000");
    push_and_run(&all, "b");
    assert_string_equal(list_running(&all), "2000");
    push_and_run(&all, "");
    assert_string_equal(list_running(&all), "2100");
    app_names_free(&merge.apps);
    app_names_free(&merge.failed);
    revisions_free(&all);
}

static void act(struct rng *rng, struct revisions nodes[2], unsigned last[sizeof APPS])
{
    static const char *const pushes[] = {"b", "a", "u", "au", "bs", "sa", ""};
    const char *apps = pushes[rng_index(rng, sizeof pushes / sizeof pushes[0])];
    unsigned next = nodes[0].summary.head_place;
    size_t node = rng_index(rng, 2), action = rng_index(rng, 8);

    if (action == 0) {
        push(&nodes[0], apps);
        push(&nodes[1], apps);
        for (size_t i = 0; APPS[i] != '\0'; i++)
            last[i] = strchr(apps, APPS[i]) != NULL ? next : last[i];
    } else if (action == 1) {
        hear(&nodes[node], &nodes[1 - node]);
    } else {
        step(&nodes[node], next - 1 - (unsigned)rng_index(rng, 3),
             action < 5 ? RUNS : (enum step)(action - 4), (char[]){apps[0], '\0'});
    }
}

/* An app without candidates is read from the head, so that one must never get lost. */
static void the_newest_revision_is_always_known(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct revisions nodes[] = {begin(), begin()};
        unsigned last[sizeof APPS] = {0};
        struct rng rng;

        rng_seed(&rng, seed);
        for (int round = 0; round < 80; round++) {
            act(&rng, nodes, last);
            for (size_t i = 0; APPS[i] != '\0'; i++) {
                const struct app *app = revisions_find(&nodes[0], (char[]){APPS[i], '\0'});

                if (strtoul(app_in_head(app), NULL, 10) != last[i])
                    fail_msg("seed %u, round %d: %s", (unsigned)seed, round, app->name);
            }
        }
        revisions_free(&nodes[0]);
        revisions_free(&nodes[1]);
    }
}

static void the_largest_record_fits(void **state)
{
    struct value_revision value, back;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(&value, 0, sizeof value);
    memcpy(value.good, id_of(1), COMMIT_TEXT);
    memset(value.cause, 'x', sizeof value.cause - 1);
    value.good_place = UINT32_MAX;
    value.culprit = value.inputs = UINT64_MAX;
    while (value.count < VALUE_CANDIDATES_MAX) {
        struct candidate *c = &value.candidates[value.count++];

        memcpy(c->revision, id_of(2), COMMIT_TEXT);
        memcpy(c->commit, id_of(3), COMMIT_TEXT);
        c->revision_place = c->place = UINT32_MAX;
        c->group = c->untried = UINT64_MAX;
        c->state = CANDIDATE_READY;
        c->proven = c->is_retry = true;
    }
    assert_int_equal(
        fields_encode(value_revision_codec.fields, NULL, &value, bytes, sizeof bytes, &len),
        ERR_NONE);
    assert_int_equal(
        fields_decode(value_revision_codec.fields, NULL, bytes, len, &back, sizeof back), ERR_NONE);
    assert_memory_equal(&value, &back, sizeof value);
}

static void an_app_that_is_deployed_later_awaits_the_rest_and_its_repair(void **state)
{
    struct revisions all = begin();
    const struct app *api = revisions_find(&all, "a"), *ui = revisions_find(&all, "u");

    (void)state;
    push(&all, "aU");
    assert_ptr_equal(revisions_find_awaited(&all, ui, app_newest(ui)), api);
    assert_null(revisions_find_awaited(&all, api, app_newest(api)));
    step(&all, 1, FAILS, "a");
    push(&all, "a");
    assert_non_null(app_at_gate(ui));
    assert_ptr_equal(revisions_find_awaited(&all, ui, app_at_gate(ui)), api);
    revisions_free(&all);
}

static void a_node_that_ignores_the_trailer_takes_the_groups_over(void **state)
{
    struct revisions newer = begin(), older = begin();
    struct app *ours = revisions_find(&newer, "u"), *theirs = revisions_find(&older, "u");

    (void)state;
    for (int commit = 0; commit < 20; commit++) {
        push(&newer, "aU");
        push(&older, "au");
        (void)revisions_merge(&newer, ours, &older.summary, &theirs->value);
        (void)revisions_merge(&older, theirs, &newer.summary, &ours->value);
        assert_non_null(revisions_find_awaited(&newer, ours, app_newest(ours)));
        assert_int_equal(app_newest(theirs)->group, app_newest(ours)->group);
    }
    revisions_free(&newer);
    revisions_free(&older);
}

/* ---- the records of releases ---- */

/* The results of @app, the newest first: Open, Dropped, Unknown, rePlaced, Failed or Ready. */
static const char *list_results(struct release_log *log, const struct revisions *all,
                                const char *app)
{
    static char text[RELEASES_PAST_MAX];
    struct app_release *release;
    size_t count = 0;

    release_log_follow(log, all);
    while ((release = release_log_take_excess(log)) != NULL)
        free(release);
    while ((release = release_log_at(log, app, release_log_first(log, app) + count)) != NULL)
        text[count++] = "ODUPFR"[release->value.result];
    text[count] = '\0';
    return text;
}

static void each_release_keeps_its_result(void **state)
{
    struct revisions all = begin();
    struct release_log log = {0};

    (void)state;
    push(&all, "b");
    assert_string_equal(list_results(&log, &all, "b"), "OR");
    push_and_run(&all, "b");
    assert_string_equal(list_results(&log, &all, "b"), "ODR");
    push_and_run(&all, "b");
    step(&all, 3, FAILS, "b");
    assert_string_equal(list_results(&log, &all, "b"), "FPDR");
    push_and_run(&all, "b");
    assert_string_equal(list_results(&log, &all, "b"), "OFPDR");
    push_and_run(&all, ""); /* takes it along */
    assert_string_equal(list_results(&log, &all, "b"), "OPFPDR");
    step(&all, 5, PASSES, "");
    assert_string_equal(list_results(&log, &all, "b"), "RRFPDR");
    assert_string_equal(release_log_find(&log, "b", id_of(3))->value.cause.detail.cause, "why");
    assert_string_equal(list_results(&log, &all, "s"), "R");
    release_log_free(&log);
    revisions_free(&all);
}

static void the_limits_spare_current_releases(void **state)
{
    static const char apps[] = "bcdefghijklmnop";
    struct revisions all = begin();
    struct release_log log = {0};
    size_t past = 0;

    (void)state;
    for (int i = 0; i < 2 * RELEASES_PER_APP_MAX; i++) {
        push(&all, "b");
        assert_true(strlen(list_results(&log, &all, "b")) <= RELEASES_PER_APP_MAX + 1);
    }
    for (int i = 0; i < RELEASES_PER_APP_MAX; i++) {
        push(&all, apps);
        assert_non_null(strchr(list_results(&log, &all, "b"), 'R'));
    }
    for (size_t i = 0; i < log.count; i++)
        past += !log.items[i]->is_current;
    assert_int_equal(past, RELEASES_PAST_MAX);
    assert_true(strlen(list_results(&log, &all, "p")) >= RELEASES_PAST_MAX / strlen(apps));
    release_log_free(&log);
    revisions_free(&all);
}

static void records_merge_alike_in_any_order(void **state)
{
    static const struct value_app_release values[] = {
        {.result = APP_RELEASE_DROPPED},
        {.result = APP_RELEASE_FAILED,
         .folders = "b.1 ",
         .cause = {CAUSE_DEPENDENCY, .detail = {.waited = true, .node = "pi1"}}},
        {.result = APP_RELEASE_FAILED, .cause.detail.node = "pi2"},
        {.result = APP_RELEASE_FAILED,
         .folders = "b.0 b.2 ",
         .cause = {CAUSE_EXITED, .detail.node = "pi2"}},
    };
    const size_t count = sizeof values / sizeof values[0];

    (void)state;
    for (size_t first = 0; first < count; first++) {
        struct release_log log = {0};
        struct app_release release = {.value = values[first]};

        for (size_t i = 0; i < count; i++)
            release_log_merge(&log, &release, &values[(first + i) % count]);
        assert_int_equal(release.value.result, APP_RELEASE_FAILED);
        assert_int_equal(release.value.cause.code, CAUSE_EXITED);
        assert_string_equal(release.value.folders, "b.0 b.1 b.2 ");
        for (unsigned i = 0; i < APP_RELEASE_FOLDERS_MAX / COMMIT_TEXT + 1; i++)
            release_log_add_folder(&log, &release, id_of(i));
        assert_true(release.value.has_more_folders);
    }
}

static void the_largest_release_fits(void **state)
{
    struct value_app_release back;
    static struct value_app_release value = {
        .place = UINT32_MAX,
        .result = APP_RELEASE_FAILED,
        .was_applied = true,
        .is_agreed = true,
        .cause = {UINT8_MAX, .detail = {.since = INT64_MAX, .until = INT64_MAX, .waited = true}},
        .has_more_folders = true};
    const struct fields fields = value_app_release_codec.fields;
    uint8_t bytes[RECORD_VALUE_MAX];
    size_t len;

    (void)state;
    memset(value.app, 'a', NODE_NAME_MAX);
    memset(value.commit, 'b', COMMIT_TEXT - 1);
    memset(value.revision, 'c', COMMIT_TEXT - 1);
    memset(value.cause.workload, 'd', NODE_NAME_MAX);
    memset(value.cause.detail.node, 'e', NODE_NAME_MAX);
    memset(value.cause.detail.log, 'f', NODE_NAME_MAX + strlen(".release"));
    memset(value.cause.detail.cause, 'g', VALUE_REASON_MAX - 1);
    memset(value.folders, 'h', APP_RELEASE_FOLDERS_MAX - 1);
    assert_int_equal(fields_encode(fields, NULL, &value, bytes, sizeof bytes, &len), ERR_NONE);
    assert_int_equal(fields_decode(fields, NULL, bytes, len, &back, sizeof back), ERR_NONE);
    assert_memory_equal(&value, &back, sizeof value);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_largest_release_fits),
        cmocka_unit_test(each_release_keeps_its_result),
        cmocka_unit_test(the_limits_spare_current_releases),
        cmocka_unit_test(records_merge_alike_in_any_order),
        cmocka_unit_test(the_five_pushes_of_the_design_page),
        cmocka_unit_test(an_empty_commit_tries_each_failed_group_by_itself),
        cmocka_unit_test(a_node_that_has_missed_a_failure_does_not_take_the_app_along),
        cmocka_unit_test(a_merge_does_not_retry_a_failed_version),
        cmocka_unit_test(the_newest_revision_is_always_known),
        cmocka_unit_test(an_app_that_is_deployed_later_awaits_the_rest_and_its_repair),
        cmocka_unit_test(a_node_that_ignores_the_trailer_takes_the_groups_over),
        cmocka_unit_test(the_largest_record_fits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
