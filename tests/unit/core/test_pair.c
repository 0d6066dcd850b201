/* The rules of a pair, one at a time, against a scripted peer. The simulator has the rest. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/core/machine/pair.h"

#define TERM 5
#define COPY 77
#define START_MS 1000

static const node_id self = {1}, peer = {2};

static struct {
    struct pair machine;
    struct pair_view view;
    struct pair_out out;
    struct rng rng;
    mono_t now;
    uint64_t stamp; /* the last one that the machine has sent */
} t;

static void step(struct pair_event event)
{
    if (t.view.lease_epoch != 0)
        t.view.lease_end = mono_add(t.now, PAIR_LEASE_MS);
    pair_step(&t.machine, t.now, &t.view, &event, &t.rng, &t.out);
    if (t.out.send_count > 0)
        t.stamp = t.out.sends[0].msg.stamp;
}

static void pass(int64_t ms)
{
    for (; ms > 0; ms -= 10) {
        t.now = mono_add(t.now, 10);
        step((struct pair_event){.type = PAIR_TICK});
    }
}

static void hear(struct msg_pair msg)
{
    msg.origin = 1;
    msg.term = msg.term != 0 ? msg.term : TERM;
    msg.echo = msg.echo != 0 ? msg.echo : t.stamp;
    step((struct pair_event){.type = PAIR_MESSAGE, .from = peer, .msg = &msg});
}

static void begin(enum pair_role role)
{
    const struct pair_mark mark = {9, COPY, COPY, peer, TERM, 1, (uint8_t)role, true, true};

    rng_seed(&t.rng, 1);
    t.now = (mono_t){START_MS};
    t.view = (struct pair_view){.setting = PAIR_ON,
                                .claim = {role == PAIR_ROLE_STANDBY ? peer : self, 9, TERM, true},
                                .folder_ok = true,
                                .candidate = peer,
                                .process = PAIR_PROCESS_READY,
                                .has_hooks = true};
    pair_init(&t.machine, t.now, self, &mark, &t.rng);
    pass(10);
}

static bool stores(enum pair_role role)
{
    return t.machine.storing && t.machine.next.role == role;
}

static const struct msg_pair vouch = {
    .role = PAIR_ROLE_PRIMARY, .flags = MSG_PAIR_VOUCHES | MSG_PAIR_CHOSEN, .copy = COPY};
static const struct msg_pair standby = {
    .role = PAIR_ROLE_STANDBY, .flags = MSG_PAIR_READY | MSG_PAIR_ASKS, .copy = COPY};

static void the_right_counts_from_the_question(void **state)
{
    (void)state;
    for (int late = 0; late <= 1; late++) {
        struct msg_pair answer = vouch;

        begin(PAIR_ROLE_STANDBY);
        answer.echo = t.stamp;
        pass(3000);
        hear(answer);
        pass(late ? 3000 : 2900);
        t.view.lease_epoch = 1;
        pass(10);
        assert_int_equal(stores(PAIR_ROLE_SOLE), !late);
    }
}

static void after_a_pause_a_standby_waits_beyond_its_right(void **state)
{
    (void)state;
    for (int returns = 0; returns <= 1; returns++) {
        begin(PAIR_ROLE_STANDBY);
        t.view.pause_ms = 5000;
        hear(vouch);
        t.view.lease_epoch = 1;
        pass(9990);
        assert_false(t.machine.storing);
        if (returns) /* the answer to this lets the primary go on alone */
            hear((struct msg_pair){.role = PAIR_ROLE_PRIMARY, .flags = MSG_PAIR_ASKS});
        pass(returns ? 20000 : 10);
        assert_int_equal(stores(PAIR_ROLE_SOLE), !returns);
    }
}

static void paired_means_that_the_standby_could_take_over(void **state)
{
    struct msg_pair unable = standby;

    (void)state;
    begin(PAIR_ROLE_STANDBY);
    t.view.claims_from = mono_add(t.now, 1000);
    hear(vouch);
    assert_true(t.machine.told.flags & MSG_PAIR_UNABLE);
    pass(1000);
    assert_false(t.machine.told.flags & MSG_PAIR_UNABLE);
    pass(PAIR_RIGHT_MS);
    assert_true(t.machine.told.flags & MSG_PAIR_UNABLE);

    begin(PAIR_ROLE_PRIMARY);
    t.view.lease_epoch = 1;
    pass(20);
    unable.flags |= MSG_PAIR_UNABLE;
    hear(unable);
    assert_int_equal(t.machine.state, PAIR_STARTING);
    assert_true(t.machine.told.flags & MSG_PAIR_VOUCHES);
}

static void a_right_is_for_one_copy_and_one_life(void **state)
{
    struct msg_pair answer = vouch;

    (void)state;
    begin(PAIR_ROLE_STANDBY);
    answer.copy = COPY + 1;
    hear(answer);
    answer.copy = COPY;
    answer.echo = t.stamp ^ UINT64_C(1) << 50;
    hear(answer);
    t.view.lease_epoch = 1;
    pass(3000);
    assert_false(t.machine.storing);
    assert_int_equal(t.machine.state, PAIR_WAITING);
}

static void a_standby_is_silent_while_it_is_promoted(void **state)
{
    (void)state;
    begin(PAIR_ROLE_STANDBY);
    hear(vouch);
    t.view.lease_epoch = 1;
    pass(PAIR_SILENT_MS);
    assert_true(stores(PAIR_ROLE_SOLE));
    step((struct pair_event){.type = PAIR_STORED, .code = 1});
    hear((struct msg_pair){.role = PAIR_ROLE_PRIMARY, .flags = MSG_PAIR_ASKS});
    assert_int_equal(t.out.send_count, 0);
    assert_int_equal(t.machine.hook.running, PAIR_HOOK_NONE);
}

static void going_alone_needs_an_unbroken_lease(void **state)
{
    (void)state;
    for (int fault = 0; fault <= 2; fault++) {
        begin(PAIR_ROLE_PRIMARY);
        t.view.lease_epoch = 1;
        pass(20);
        hear(standby);
        assert_int_equal(t.machine.state, PAIR_PAIRED);
        if (fault == 1) /* it was lost and won again */
            t.view.lease_epoch = 2;
        if (fault == 2) /* it was extended after its end */
            t.now = mono_add(t.now, PAIR_LEASE_MS);
        pass(PAIR_RIGHT_MS);
        assert_false(t.machine.storing);
        pass(PAIR_DRIFT_MS);
        assert_int_equal(stores(PAIR_ROLE_SOLE), fault == 0);
    }
}

static void only_a_fresh_answer_of_a_standby_is_consent(void **state)
{
    struct msg_pair other = standby;

    (void)state;
    begin(PAIR_ROLE_PRIMARY);
    other.copy = COPY + 1;
    other.echo = 1;
    hear(other);
    hear((struct msg_pair){.role = PAIR_ROLE_NONE}); /* a new card */
    assert_false(t.machine.storing);
    other.echo = 0;
    hear(other);
    assert_true(stores(PAIR_ROLE_SOLE));
}

static void end_hook(enum pair_hook hook, int code)
{
    assert_int_equal(t.machine.hook.running, hook);
    step((struct pair_event){.type = PAIR_HOOK_ENDED, .code = code});
}

static void pairing_counts_only_for_the_run_that_did_it(void **state)
{
    (void)state;
    for (int restarted = 0; restarted <= 1; restarted++) {
        begin(PAIR_ROLE_SOLE);
        assert_false(t.machine.wants.serves);
        end_hook(PAIR_HOOK_ALONE, 0);
        assert_true(t.machine.wants.serves);
        hear(standby);
        end_hook(PAIR_HOOK_KEEPS_UP, 0);
        t.view.run += (uint64_t)restarted;
        end_hook(PAIR_HOOK_PAIR, 0);
        assert_int_equal(stores(PAIR_ROLE_PRIMARY), !restarted);
        t.view.process = PAIR_PROCESS_NONE;
        pass(10);
        assert_int_equal(t.machine.wants.may_start, restarted);
    }
}

static void two_sole_copies_both_stop(void **state)
{
    (void)state;
    for (uint32_t term = TERM - 1; term <= TERM + 1; term++) {
        begin(PAIR_ROLE_SOLE);
        hear((struct msg_pair){.role = PAIR_ROLE_SOLE, .term = term, .flags = MSG_PAIR_CHOSEN});
        assert_int_equal(t.machine.state, PAIR_SPLIT);
        assert_false(t.machine.wants.runs);
        t.view.process = PAIR_PROCESS_NONE;
        pass(100);
        assert_false(t.machine.storing || t.machine.wants.may_start);
    }
}

static void a_switchover_needs_a_current_standby(void **state)
{
    (void)state;
    begin(PAIR_ROLE_PRIMARY);
    t.view.lease_epoch = 1;
    pass(20);
    hear(standby);
    end_hook(PAIR_HOOK_KEEPS_UP, 1);
    t.view.leaves = true;
    pass(PAIR_CHECK_MS);
    assert_true(t.machine.wants.runs);
    end_hook(PAIR_HOOK_KEEPS_UP, 0);
    assert_false(t.machine.wants.runs);
    assert_true(t.machine.wants.lease); /* until the process has stopped */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_right_counts_from_the_question),
        cmocka_unit_test(after_a_pause_a_standby_waits_beyond_its_right),
        cmocka_unit_test(paired_means_that_the_standby_could_take_over),
        cmocka_unit_test(a_right_is_for_one_copy_and_one_life),
        cmocka_unit_test(a_standby_is_silent_while_it_is_promoted),
        cmocka_unit_test(going_alone_needs_an_unbroken_lease),
        cmocka_unit_test(only_a_fresh_answer_of_a_standby_is_consent),
        cmocka_unit_test(pairing_counts_only_for_the_run_that_did_it),
        cmocka_unit_test(two_sole_copies_both_stop),
        cmocka_unit_test(a_switchover_needs_a_current_standby),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
