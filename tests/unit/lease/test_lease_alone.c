/* The last Pi of a pair: stalls, the peer's return, and growth to three voters (rules 15, 16,
 * 19 and 20 of docs/design/leases.md). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/lease/lease_script.h"

#define H 100        /* the heartbeat of T */
#define HALF (T / 2) /* of what rests on a read */
#define DELAY 50     /* δ of T */
#define STALL 2000
#define LATER (START + 20000) /* by then the peer's T counts as unknown */

static const struct voter_set grown = {.number = 2, .count = 3, .voters = {{1}, {2}, {3}}};

struct seen {
    int64_t acquired; /* when it last was; 0: never */
    int losses;
    int writes;
};

/* Carries out the last step's effects, with a gateway that answers at once. */
static void respond(int64_t now, struct seen *seen, bool named)
{
    const struct leases_out done = out;

    seen->losses += change(LEASE_LOST) != NULL;
    if (change(LEASE_ACQUIRED) != NULL)
        seen->acquired = now;
    if (op(LEASE_CLOSE) != NULL) {
        close_acknowledged(now);
        respond(now, seen, named);
    }
    if (done.probe) {
        step(now, (struct leases_event){.type = LEASES_GATEWAY, .sent = done.probe_sent});
        respond(now, seen, named);
    }
    for (int i = 0; i < done.register_count; i++) {
        if (done.registers[i].type == LEASE_REGISTER_WRITE) {
            seen->writes++;
            wrote(now);
        } else if (named || seen->writes > 0) {
            read_answered(now, now);
            respond(now, seen, named);
        }
    }
}

/* Runs from @now to @until. @named: the register names this node even before it writes. */
static struct seen serve(int64_t now, int64_t until, bool named)
{
    struct seen seen = {0};

    for (; now <= until; now = leases_deadline(l).ms > now ? leases_deadline(l).ms : now + 1) {
        timer(now);
        respond(now, &seen, named);
    }
    return seen;
}

/* Node 1 holds the lease alone at LATER, and has never heard its peer. */
static void hold_alone(bool with_register)
{
    make(one, 2, true, START);
    step(START, (struct leases_event){.type = LEASES_REGISTER, .on = with_register});
    want(START, LEASE_SOLO);
    serve(START, LATER, true);
    assert_true(view(LATER).solo);
}

static void rule_16_a_short_pause_costs_nothing(void **state)
{
    (void)state;
    for (int with_register = 0; with_register < 2; with_register++) {
        hold_alone(with_register);
        assert_int_equal(serve(leases_deadline(l).ms + H + 10, LATER + 9000, true).losses, 0);
    }
}

static void rule_19_a_stalled_holder_reads_itself_and_goes_on(void **state)
{
    struct seen seen;
    (void)state;

    hold_alone(true);
    seen = serve(LATER + STALL, LATER + 9000, true);
    assert_int_equal(seen.losses, 1);
    assert_in_range(seen.acquired, LATER + STALL + H, LATER + STALL + 2 * H);
}

/* The peer can have taken the lease just before the kernel's last frame arrived. */
static void rule_19_it_waits_for_as_long_as_a_lease_could_have_been_taken(void **state)
{
    int64_t end;
    (void)state;

    hold_alone(true);
    end = view(LATER).end.ms;
    assert_int_equal(serve(end, LATER + 9000, true).acquired, end + 2 * (F + DELAY) + HALF);
}

static void rule_19_a_write_that_the_stall_held_up_counts(void **state)
{
    (void)state;
    hold_alone(true);
    step(LATER + STALL, (struct leases_event){.type = LEASES_WROTE, .lease = LEASE});
    close_acknowledged(LATER + STALL);
    assert_true(serve(LATER + STALL, LATER + 9000, true).acquired >= LATER + 2 * STALL);
}

static void rule_19_a_gateway_that_has_forgotten_is_written(void **state)
{
    struct seen seen;
    (void)state;

    hold_alone(true);
    seen = serve(LATER + STALL, LATER + 9000, false);
    assert_in_range(seen.acquired, LATER + 2 * STALL, LATER + 3 * STALL);
}

static void rule_19_a_peer_that_was_heard_is_challenged_as_usual(void **state)
{
    (void)state;
    hold_alone(true);
    step(LATER + STALL, (struct leases_event){.type = LEASES_HEARD, .from = two});
    close_acknowledged(LATER + STALL);
    assert_true(serve(LATER + STALL, LATER + 20000, true).acquired >=
                LATER + STALL + LEASE_TERM_MAX + LEASE_FENCE_MAX);
}

static void rule_19_without_a_register_it_listens_for_as_long_as_it_was_away(void **state)
{
    (void)state;
    hold_alone(false);
    assert_in_range(serve(LATER + 1000, LATER + 9000, true).acquired, LATER + 2000, LATER + 2500);
}

/* Its agent has started, says that it lives, and is too busy to answer. */
static void a_holder_reads_on_until_the_returning_peer_grants(void **state)
{
    (void)state;
    hold_alone(true);
    for (int64_t now = LATER + 1; now < LATER + 3000; now += H) {
        struct seen seen = {0};
        peer_speaks(now);
        respond(now, &seen, true);
        assert_int_equal(seen.losses + serve(now, now + H - 1, true).losses, 0);
    }
}

static void a_holder_stops_reading_when_the_peer_holds_too(void **state)
{
    (void)state;
    hold_alone(true);
    message(LATER + 1, two, MSG_LEASE_REQUEST, one_item(4, 1, MSG_SOLO));
    assert_int_equal(serve(LATER + 1, LATER + HALF, true).losses, 1);
}

/* Its agent has started without a record (rule 8). */
static void a_peer_that_may_not_vote_yet_costs_no_lease(void **state)
{
    (void)state;
    hold_alone(false);
    while (leases_deadline(l).ms < LATER + LEASE_SILENCE_BOOT) {
        int64_t now = leases_deadline(l).ms;
        timer(now);
        assert_int_equal(view(now).state, LEASE_HELD);
        reply(now, two, requested(), MSG_REFUSE);
    }
}

static void rule_20_a_frame_of_a_newer_set_ends_solo_leases(void **state)
{
    (void)state;
    for (int with_register = 0; with_register < 2; with_register++) {
        struct seen seen;
        hold_alone(with_register);
        message(LATER + 1, three, MSG_LEASE_REQUEST,
                (struct msg_lease){.set = 2, .lease_ms = T, .fence_ms = F});
        seen = serve(LATER + 1, LATER + 20000, true);
        assert_int_equal(seen.losses, 1);
        assert_int_equal(seen.acquired, 0);
    }
}

/* Node 2 campaigns under the grown set, and @voter grants. Returns when it holds the lease. */
static int64_t campaign_after_growth(node_id voter, int mode)
{
    int64_t now = START;

    make(two, 2, true, START);
    step(START, (struct leases_event){.type = LEASES_VOTERS, .voters = &grown, .on = true});
    assert_int_equal(sent(MSG_LEASE_REQUEST, one)->set, 2); /* it tells its former peer */
    want(START, mode);
    while (view(now).state != LEASE_HELD && now < LATER) {
        if (sent(MSG_LEASE_REQUEST, voter) != NULL)
            reply(now, voter, *sent(MSG_LEASE_REQUEST, voter), MSG_GRANT);
        else
            timer(now = leases_deadline(l).ms);
    }
    return now;
}

static void rule_20_the_joint_stage_needs_the_former_pair(void **state)
{
    int64_t now;
    (void)state;

    assert_int_equal(campaign_after_growth(one, LEASE_SOLO), START);
    assert_int_equal(campaign_after_growth(three, LEASE_STRICT), START);
    now = campaign_after_growth(three, LEASE_SOLO);
    assert_int_not_equal(view(now).state, LEASE_HELD);
    step(now, (struct leases_event){.type = LEASES_JOINT_END});
    while (sent(MSG_LEASE_REQUEST, three) == NULL || view(now).state != LEASE_CAMPAIGN)
        timer(now = leases_deadline(l).ms);
    reply(now, three, requested(), MSG_GRANT);
    assert_int_equal(view(now).state, LEASE_HELD);
}

/* The peer is dead, and the new voter is late. */
static void rule_20_the_gateway_and_the_new_voter_replace_a_dead_peer(void **state)
{
    int64_t now = LATER + 1000;
    struct seen seen;
    (void)state;

    hold_alone(true);
    step(LATER + 1, (struct leases_event){.type = LEASES_VOTERS, .voters = &grown, .on = true});
    seen = serve(LATER + 1, now, true);
    assert_int_equal(seen.losses, 1);
    while (view(now).state != LEASE_HELD && now < LATER + 3000) {
        struct msg_lease request = {0};

        timer(now = leases_deadline(l).ms);
        if (sent(MSG_LEASE_REQUEST, three) != NULL)
            request = *sent(MSG_LEASE_REQUEST, three);
        respond(now, &seen, true);
        if (request.item_count > 0)
            reply(now, three, request, MSG_GRANT);
    }
    assert_true(view(now).state == LEASE_HELD && view(now).solo);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, teardown)
    const struct CMUnitTest tests[] = {
        TEST(rule_16_a_short_pause_costs_nothing),
        TEST(rule_19_a_stalled_holder_reads_itself_and_goes_on),
        TEST(rule_19_it_waits_for_as_long_as_a_lease_could_have_been_taken),
        TEST(rule_19_a_write_that_the_stall_held_up_counts),
        TEST(rule_19_a_gateway_that_has_forgotten_is_written),
        TEST(rule_19_a_peer_that_was_heard_is_challenged_as_usual),
        TEST(rule_19_without_a_register_it_listens_for_as_long_as_it_was_away),
        TEST(a_holder_reads_on_until_the_returning_peer_grants),
        TEST(a_holder_stops_reading_when_the_peer_holds_too),
        TEST(a_peer_that_may_not_vote_yet_costs_no_lease),
        TEST(rule_20_a_frame_of_a_newer_set_ends_solo_leases),
        TEST(rule_20_the_joint_stage_needs_the_former_pair),
        TEST(rule_20_the_gateway_and_the_new_voter_replace_a_dead_peer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
