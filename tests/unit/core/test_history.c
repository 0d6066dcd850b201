/* The history of the last 24 hours: sampling, expiry and the file format. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "tests/lib/status_fixture.h"

static struct status_fixture f;

static int setup(void **state)
{
    (void)state;
    assert_true(status_fixture("healthy", &f));
    history_free(&f.history);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    status_fixture_end(&f);
    return 0;
}

static void record_sample(int64_t minutes)
{
    f.status.now += minutes * 60;
    history_record(&f.history, &f.status);
}

static uint16_t value(enum history_metric what, const char *subject, size_t age)
{
    return history_value(&f.history, history_find(&f.history, what, subject), age);
}

static void highest_of_a_slot_counts(void **state)
{
    (void)state;
    f.status.now -= f.status.now % HISTORY_SLOT_S;
    f.nodes[0].load.cpu_pct = 20;
    record_sample(0);
    f.nodes[0].load.cpu_pct = 80;
    record_sample(3);
    f.nodes[0].load.cpu_pct = 10;
    record_sample(3);
    assert_int_equal(value(HISTORY_CPU, "pi1", 0), 80);
    record_sample(10);
    assert_int_equal(value(HISTORY_CPU, "pi1", 0), 10);
    assert_int_equal(value(HISTORY_CPU, "pi1", 1), 80);
    assert_int_equal(value(HISTORY_CPU, "pi1", 2), HISTORY_NONE);
    assert_int_equal(value(HISTORY_RTT, "pi2", 0), 3);
    assert_int_equal(value(HISTORY_RTT, "pi1", 0), HISTORY_NONE); /* itself */
    f.nodes[0].load.temperature = VALUE_LOAD_NONE;
    record_sample(10);
    assert_int_equal(value(HISTORY_TEMPERATURE, "pi1", 0), HISTORY_NONE);
}

static void availability_counts_the_worst_workload_of_an_app(void **state)
{
    static const uint32_t ready[] = {2, 1, 0, 0, 2};
    struct availability counted;

    (void)state;
    f.status.now -= f.status.now % HISTORY_SLOT_S;
    f.apps[2].app = f.apps[1].app;
    f.apps[1].desired = 2;
    for (size_t i = 0; i < sizeof ready / sizeof ready[0]; i++) {
        f.apps[1].ready = ready[i];
        record_sample(1);
    }
    counted = history_availability(value(HISTORY_AVAILABILITY, f.apps[1].app, 0));
    assert_int_equal(counted.samples, 5);
    assert_int_equal(counted.down, 2);
    assert_int_equal(counted.degraded, 1);
    assert_int_equal(history_find(&f.history, HISTORY_CPU, "pi1")->recent_count, 5);
}

static unsigned count_down(void)
{
    return history_availability(value(HISTORY_AVAILABILITY, f.apps[1].app, 0)).down;
}

static void an_outage_between_two_samples_counts_once(void **state)
{
    uint32_t ready = f.apps[1].ready;

    (void)state;
    f.status.now -= f.status.now % HISTORY_SLOT_S;
    record_sample(0);
    f.apps[1].ready = 0;
    history_watch(&f.history, &f.status);
    f.apps[1].ready = ready;
    history_watch(&f.history, &f.status);
    record_sample(1);
    assert_int_equal(count_down(), 1);
    record_sample(1);
    assert_int_equal(count_down(), 1);
}

static void only_a_deployment_excuses_a_new_app(void **state)
{
    static struct status_revision revision;

    (void)state;
    revision = (struct status_revision){.app = f.apps[1].app,
                                        .revision = "1",
                                        .good = "",
                                        .count = 1,
                                        .candidates = {{.is_open = true}}};
    f.status.revisions = &revision;
    f.status.revision_count = 1;
    f.status.now -= f.status.now % HISTORY_SLOT_S;
    f.apps[1].ready = 0;
    record_sample(0);
    history_watch(&f.history, &f.status);
    record_sample(1);
    assert_int_equal(count_down(), 0);
    revision.count = 0; /* it has passed, and crashed before any sample saw it up */
    history_watch(&f.history, &f.status);
    record_sample(1);
    assert_int_equal(count_down(), 1);
}

static void a_new_version_has_until_the_next_sample_to_start(void **state)
{
    static struct status_revision revision;

    (void)state;
    revision = (struct status_revision){
        .app = f.apps[1].app, .revision = "2", .good = "1", .candidates = {{.is_open = true}}};
    f.status.revisions = &revision;
    f.status.revision_count = 1;
    f.status.now -= f.status.now % HISTORY_SLOT_S;
    record_sample(0);
    for (int deployment = 0; deployment < 2; deployment++) {
        revision.count = 0;
        f.apps[1].ready = f.apps[1].desired;
        history_watch(&f.history, &f.status);
        revision.count = 1;
        f.apps[1].ready = 0;
        record_sample(1);
        assert_int_equal(count_down(), 0);
    }
    history_watch(&f.history, &f.status);
    record_sample(1);
    assert_int_equal(count_down(), 1);
}

static void restarts_and_moves_are_counted(void **state)
{
    struct status_instance *metrics = &f.instances[f.apps[1].first];

    (void)state;
    metrics->value.restarts = 7; /* restarts from before the first sample */
    record_sample(10);
    assert_int_equal(value(HISTORY_RESTARTS, f.apps[1].name, 0), 0);
    assert_int_equal(value(HISTORY_MOVES, "front", 0), 0);
    metrics->value.restarts = 9;
    f.vips[0].owner = f.nodes[1].id;
    record_sample(10);
    assert_int_equal(value(HISTORY_RESTARTS, f.apps[1].name, 0), 2);
    assert_int_equal(value(HISTORY_MOVES, "front", 0), 1);
    metrics->value.restarts = 0; /* another instance took its place */
    f.vips[0].owner = NODE_NONE; /* no holder for a while, then the same one again */
    record_sample(1);
    f.vips[0].owner = f.nodes[1].id;
    record_sample(10);
    assert_int_equal(value(HISTORY_RESTARTS, f.apps[1].name, 0), 0);
    assert_int_equal(value(HISTORY_MOVES, "front", 0), 0);
}

static void samples_expire_after_a_day(void **state)
{
    (void)state;
    record_sample(0);
    f.nodes[1].state = STATUS_DEAD;
    f.status.path_count = 0;
    record_sample(24 * 60 - 10);
    assert_int_equal(value(HISTORY_CPU, "pi2", HISTORY_SLOTS - 1), 12);
    record_sample(10);
    assert_null(history_find(&f.history, HISTORY_CPU, "pi2"));
    assert_non_null(history_find(&f.history, HISTORY_CPU, "pi1"));
}

/* A Pi has no real-time clock, so its time jumps when NTP sets it. */
static void clock_jumps(void **state)
{
    (void)state;
    record_sample(0);
    record_sample(-60);
    assert_int_equal(value(HISTORY_CPU, "pi1", 0), 12); /* sampling pauses */
    record_sample(-60 * 24 * 365);
    assert_int_equal(value(HISTORY_CPU, "pi1", 0), 12);
    assert_int_equal(value(HISTORY_CPU, "pi1", 1), HISTORY_NONE);
    record_sample(60 * 24 * 365 * 2);
    assert_int_equal(value(HISTORY_CPU, "pi1", 0), 12);
    assert_int_equal(value(HISTORY_CPU, "pi1", 1), HISTORY_NONE);
}

static void the_file_round_trips(void **state)
{
    struct history back;
    char *text, *again;

    (void)state;
    record_sample(10);
    f.vips[0].owner = f.nodes[1].id;
    record_sample(10);
    text = history_encode(&f.history);
    assert_non_null(text);
    assert_int_equal(history_decode(&back, text), ERR_NONE);
    again = history_encode(&back);
    assert_string_equal(again, text);
    assert_int_equal(history_value(&back, history_find(&back, HISTORY_MOVES, "front"), 0), 1);
    history_free(&back);
    free(again);
    for (size_t size = strlen(text);
         size-- > 0;) { /* a truncated file is corrupt or has fewer series */
        text[size] = '\0';
        if (history_decode(&back, text) == ERR_NONE)
            assert_true(size == 0 || text[size - 1] == '\n');
        history_free(&back);
    }
    assert_int_equal(history_decode(&back, "something else\n"), ERR_CORRUPT);
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(highest_of_a_slot_counts, setup, teardown),
        cmocka_unit_test_setup_teardown(an_outage_between_two_samples_counts_once, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_deployment_excuses_a_new_app, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_version_has_until_the_next_sample_to_start, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(restarts_and_moves_are_counted, setup, teardown),
        cmocka_unit_test_setup_teardown(availability_counts_the_worst_workload_of_an_app, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(samples_expire_after_a_day, setup, teardown),
        cmocka_unit_test_setup_teardown(clock_jumps, setup, teardown),
        cmocka_unit_test_setup_teardown(the_file_round_trips, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
