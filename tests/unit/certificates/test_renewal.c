/* Who issues a certificate, and when. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "agent/network/certificates/renewal.h"

#define HOUR INT64_C(3600)
#define DAY (24 * HOUR)
#define NOW INT64_C(1800000000)
#define MEMBERS 3

static const char *const hosts[] = {"a.lan", NULL};
static const char *const two_hosts[] = {"a.lan", "b.lan", NULL};

struct world {
    struct desired_acme acme;
    struct desired_certificates settings;
    struct desired_route route;
    struct desired desired;
    struct entries entries;
    struct certificate_member members[MEMBERS];
    struct renewal_view view;
};

/* Three members with synchronized clocks, of which the last holds the cluster key. */
static void begin(struct world *w, enum desired_issuer issuer)
{
    *w = (struct world){
        .acme = {.email = "ann@example.com", .server = "https://ca.invalid/dir"},
        .settings = {.generation = 1, .lifetime_s = DESIRED_LIFETIME_S, .acme = &w->acme},
        .route = {.name = "web", .hosts = hosts, .issuer = issuer},
        .desired = {.routes = &w->route, .route_count = 1, .certificates = &w->settings},
        .view = {&w->desired, &w->entries, w->members, MEMBERS, NOW, .addresses_held = true}};
    for (size_t i = 0; i < MEMBERS; i++)
        w->members[i] = (struct certificate_member){.self = i == 0,
                                                    .present = true,
                                                    .holder = i == MEMBERS - 1,
                                                    .record = {.wanted = 1,
                                                               .hour = NOW / HOUR,
                                                               .clock = VALUE_CLOCK_SYNCHRONIZED,
                                                               .opens = true,
                                                               .answers = true}};
    entries_merge(&w->entries,
                  &(struct entry){.kind = ENTRY_AUTHORITY, .key = 1, .names = "", .body = ""});
}

static void add_certificate(struct world *w, int64_t issued, int64_t life)
{
    const struct entry entry = {.kind = ENTRY_CERTIFICATE,
                                .key = wanted_key(&w->desired, &w->route, NULL),
                                .source = wanted_source(&w->desired, &w->route),
                                .issued = issued,
                                .expires = issued + life,
                                .names = "a.lan b.lan ",
                                .body = "pem"};

    assert_int_equal(entries_replace(&w->entries, entry, w->view.now), ERR_NONE);
}

/* @expected has a letter for each member: Wait, Authority, Issue, Order or "-". */
static void expect(struct world *w, const char *expected)
{
    char found[MEMBERS + 1] = "";
    struct renewal_subject subject;

    for (size_t i = MEMBERS; i-- > 0;) {
        for (size_t k = 0; k < MEMBERS; k++)
            w->members[k].self = k == i;
        found[i] = "-WAIO"[w->members[i].present ? renewal_decide(&w->view, &subject) : 0];
    }
    assert_string_equal(found, expected);
}

static void expect_problems(const struct world *w, const char *missing, const char *overdue)
{
    struct renewal_problems problems;

    renewal_find_problems(&w->view, "", &problems);
    assert_string_equal(problems.missing, missing);
    assert_string_equal(problems.overdue, overdue);
}

/* Returns the only host of the order, or "all". */
static const char *order(struct world *w, const char *error, int64_t retry)
{
    struct renewal_subject subject;
    struct entry entry;

    assert_int_equal(renewal_decide(&w->view, &subject), RENEWAL_ORDER);
    assert_int_equal(renewal_begin_order(&w->view, &subject, &w->entries), ERR_NONE);
    entry =
        *entries_find(&w->entries, ENTRY_ORDER, wanted_key(&w->desired, &w->route, subject.host));
    renewal_end_order(&entry, w->view.now, error, retry);
    assert_int_equal(entries_replace(&w->entries, entry, w->view.now), ERR_NONE);
    if (error[0] == '\0') {
        entry = (struct entry){ENTRY_CERTIFICATE,
                               entry.key,
                               .source = wanted_source(&w->desired, &w->route),
                               .issued = w->view.now,
                               .expires = w->view.now + 90 * DAY,
                               .names = entries_find(&w->entries, ENTRY_ORDER, entry.key)->names,
                               .body = "pem"};
        assert_int_equal(entries_replace(&w->entries, entry, w->view.now), ERR_NONE);
    }
    return subject.host != NULL ? subject.host : "all";
}

static const struct entry *served(const struct world *w, const char *host)
{
    return wanted_served(&w->entries, &w->desired, &w->route, host, w->view.now);
}

static void only_the_key_holder_creates_the_ca(void **state)
{
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_CLUSTER);
    w.settings.generation = 2;
    expect(&w, "--A");
    w.members[2].present = false;
    expect(&w, "---");
    expect_problems(&w,
                    "a.lan of the Route web has no certificate: the node with the cluster key must "
                    "be up for the first one",
                    "");
    entries_free(&w.entries);
}

static void it_renews_after_two_thirds_of_the_life(void **state)
{
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_CLUSTER);
    expect(&w, "I--");
    add_certificate(&w, NOW - 60 * DAY + 1, 90 * DAY);
    expect(&w, "---");
    w.view.now++;
    expect(&w, "I--");
    expect_problems(&w, "", "");
    add_certificate(&w, NOW - 80 * DAY, 90 * DAY);
    expect_problems(&w, "", "renewal of a.lan (valid to 2027-01-25) fails: see agentctl events");
    w.members[0].present = false;
    expect(&w, "-I-");
    add_certificate(&w, NOW + DAY, 90 * DAY); /* by a clock that was ahead */
    expect_problems(
        &w, "the certificate of a.lan is not valid before 2027-01-16: it is being issued", "");
    expect(&w, "-I-");
    add_certificate(&w, NOW, 90 * DAY);
    expect(&w, "---");
    entries_free(&w.entries);
}

static void a_wrong_clock_issues_nothing(void **state)
{
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_CLUSTER);
    assert_int_equal(renewal_judge_clock(RENEWAL_TIME_SET, 60), VALUE_CLOCK_WRONG);
    assert_int_equal(renewal_judge_clock(RENEWAL_TIME_NOT_SET, NOW), VALUE_CLOCK_WRONG);
    assert_int_equal(renewal_judge_clock(RENEWAL_NO_TIME_SERVICE, NOW), VALUE_CLOCK_UNCHECKED);
    add_certificate(&w, NOW - 80 * DAY, 90 * DAY);
    w.members[0].record.clock = VALUE_CLOCK_WRONG;
    expect(&w, "-I-");
    w.members[1].record.clock = VALUE_CLOCK_UNCHECKED;
    expect(&w, "-I-");
    w.members[1].record.hour += 24;
    expect(&w, "--I");
    w.members[2].record.clock = VALUE_CLOCK_UNCHECKED; /* nobody knows which of them is right */
    expect(&w, "---");
    expect_problems(&w, "",
                    "renewal of a.lan (valid to 2027-01-25) fails: no node's clock is "
                    "known to be right: see timedatectl");
    entries_free(&w.entries);
}

static void one_node_orders_at_a_time(void **state)
{
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_ACME);
    expect(&w, "O--");
    w.members[0].record.opens = false;
    expect(&w, "-O-");
    w.members[0].record.opens = true;
    w.members[2].record.answers = false;
    expect(&w, "W--");
    w.members[2].record.wanted = 2; /* a canary */
    expect(&w, "W-W");
    w.view.waited_ms = RENEWAL_PATIENCE_MS;
    expect(&w, "O-W");
    w.view.waited_ms = 1000 * HOUR;
    w.members[1].record.ordering = true;
    expect(&w, "W-W");
    entries_free(&w.entries);
}

static void failures_delay_the_next_order(void **state)
{
    static const int64_t delays[] = {120, 480, 1920, 7680, 30720, 12 * HOUR, 12 * HOUR};
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_ACME);
    add_certificate(&w, NOW - 80 * DAY, 90 * DAY);
    for (size_t i = 0; i < sizeof delays / sizeof delays[0]; i++) {
        order(&w, "refused", 0);
        w.view.now += delays[i] - 1;
        expect(&w, "---");
        w.view.now++;
        expect(&w, "O--");
    }
    expect_problems(&w, "", "renewal of a.lan (valid to 2027-01-25) fails: refused");
    order(&w, "refused", 0);
    w.acme.email = "bob@example.com";
    expect(&w, "O--");
    order(&w, "rateLimited", NOW + 7 * DAY);
    w.acme.email = "ann@example.com";
    w.view.now = NOW + 7 * DAY - 1;
    expect(&w, "---");
    w.view.now = NOW + 10 * DAY;
    expect(&w, "O--");
    expect_problems(&w, "the certificate of a.lan expired on 2027-01-25: rateLimited", "");
    entries_free(&w.entries);
}

/* Whatever members come and go and however often the settings change. */
static void an_hour_never_has_more_than_four_failures(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 50; seed++) {
        int64_t times[2000];
        size_t count = 0;
        struct world w;

        begin(&w, DESIRED_ISSUER_ACME);
        w.view.waited_ms = 1000 * HOUR;
        for (uint64_t step = 0; step < 2000; step++) {
            uint64_t dice = hash64_mix(seed, step);
            struct renewal_subject subject;

            w.view.now += (int64_t)(dice % 100);
            w.settings.lifetime_s += (dice >> 8) % 10 == 0;
            for (size_t i = 0; i < MEMBERS; i++) {
                w.members[i].self = i == (dice >> 16) % MEMBERS;
                w.members[i].present = w.members[i].self || ((dice >> (24 + i)) & 1) != 0;
            }
            if (renewal_decide(&w.view, &subject) != RENEWAL_ORDER)
                continue;
            order(&w, "refused", 0);
            assert_true(count < ENTRY_ORDERS || times[count - ENTRY_ORDERS] + HOUR <= w.view.now);
            times[count++] = w.view.now;
        }
        assert_true(count > ENTRY_ORDERS);
        entries_free(&w.entries);
    }
}

static void the_old_certificate_serves_until_its_successor_exists(void **state)
{
    static const char *const more[] = {"c.lan", "a.lan", NULL};
    static const char *const reordered[] = {"b.lan", "a.lan", NULL};
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_CLUSTER);
    w.route.hosts = two_hosts;
    add_certificate(&w, NOW, 365 * DAY);
    w.route.hosts = reordered;
    expect(&w, "---");
    w.route.hosts = more;
    w.route.issuer = DESIRED_ISSUER_ACME;
    assert_int_equal(served(&w, "a.lan")->expires, NOW + 365 * DAY);
    assert_null(served(&w, "c.lan"));
    wanted_prune(&w.entries, &w.desired, NOW + 1000 * DAY); /* by a wrong clock */
    assert_non_null(served(&w, "a.lan"));
    order(&w, "", 0);
    assert_int_equal(served(&w, "a.lan")->expires, NOW + 90 * DAY);
    w.view.now += 90 * DAY;
    assert_int_equal(served(&w, "a.lan")->expires, NOW + 365 * DAY);
    wanted_prune(&w.entries, &w.desired, NOW + 365 * DAY);
    assert_int_equal(w.entries.count, 3);
    entries_free(&w.entries);
}

static void a_new_certificate_is_valid_whichever_clock_was_wrong(void **state)
{
    static const struct {
        int64_t now, from, expires; /* in days after the old one was issued */
    } cases[] = {{300, 299, 665}, {366, 0, 731}, {-100, -101, 365}, {3650, 3649, 4015}};
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_CLUSTER);
    add_certificate(&w, NOW, 365 * DAY);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct leaf period;

        w.view.now = NOW + cases[i].now * DAY;
        expect(&w, "I--");
        period = renewal_choose_period(&w.view, &w.route);
        assert_int_equal(period.from, NOW + cases[i].from * DAY);
        assert_int_equal(period.expires, NOW + cases[i].expires * DAY);
    }
    entries_free(&w.entries);
}

static void a_failing_host_costs_only_itself(void **state)
{
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_ACME);
    w.route.hosts = two_hosts;
    assert_string_equal(order(&w, "b is wrong", 0), "all");
    assert_string_equal(order(&w, "", 0), "a.lan");
    assert_string_equal(order(&w, "b is wrong", 0), "b.lan");
    expect(&w, "---");
    expect_problems(&w, "b.lan of the Route web has no certificate: b is wrong", "");
    w.view.now += 59 * DAY;
    assert_string_equal(order(&w, "b is wrong", 0), "all");
    assert_string_equal(order(&w, "b is wrong", 0), "b.lan");
    w.view.now += DAY;
    assert_string_equal(order(&w, "", 0), "a.lan");
    assert_string_equal(order(&w, "", 0), "b.lan");
    expect_problems(&w, "", "");
    w.view.now += 60 * DAY;
    assert_string_equal(order(&w, "", 0), "all");
    expect(&w, "---");
    entries_free(&w.entries);
}

static void a_push_an_address_and_the_command_end_the_wait(void **state)
{
    struct text lines = {0};
    struct world w;

    (void)state;
    begin(&w, DESIRED_ISSUER_ACME);
    order(&w, "refused", 0);
    expect(&w, "---");
    w.desired.commit[0] = '1';
    order(&w, "refused", 0);
    w.view.addresses++;
    order(&w, "refused", 0);
    expect(&w, "---");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(renewal_retry_orders(&w.entries, NOW), ERR_NONE);
        renewal_put_schedule(&w.view, &lines);
        if (i == 0)
            order(&w, "refused", 0);
    }
    expect(&w, "---");
    assert_string_equal(lines.data, "a.lan is tried now\na.lan is tried at 2027-01-15T09:00:00Z, "
                                    "because of the CA's rate limits\n");
    text_free(&lines);
    entries_free(&w.entries);
}

static void copy_entries(struct entries *to, const struct entries *from)
{
    struct text text = {0};

    entries_format(from, &text);
    assert_int_equal(entries_parse(to, text.data, 0), ERR_NONE);
    entries_wipe(&text);
}

static void two_halves_agree_after_a_partition(void **state)
{
    static const char *const bodies[] = {"", "one\n", "two\n\n0 0 "};

    (void)state;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct entries halves[2] = {{0}};

        for (uint64_t step = 0; step < 20; step++) {
            uint64_t dice = hash64_mix(seed, step);
            const struct entry entry = {.kind = (enum entry_kind)(ENTRY_AUTHORITY + dice % 3),
                                        .key = (dice >> 8) % 3,
                                        .names = "a.lan ",
                                        .body = bodies[(dice >> 16) % 3]};

            entries_replace(&halves[step % 2], entry, (int64_t)((dice >> 24) % 2));
        }
        copy_entries(&halves[0], &halves[1]);
        copy_entries(&halves[1], &halves[0]);
        assert_int_equal(entries_digest(&halves[0]), entries_digest(&halves[1]));
        entries_free(&halves[0]);
        entries_free(&halves[1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_key_holder_creates_the_ca),
        cmocka_unit_test(it_renews_after_two_thirds_of_the_life),
        cmocka_unit_test(a_wrong_clock_issues_nothing),
        cmocka_unit_test(one_node_orders_at_a_time),
        cmocka_unit_test(failures_delay_the_next_order),
        cmocka_unit_test(an_hour_never_has_more_than_four_failures),
        cmocka_unit_test(the_old_certificate_serves_until_its_successor_exists),
        cmocka_unit_test(a_new_certificate_is_valid_whichever_clock_was_wrong),
        cmocka_unit_test(a_failing_host_costs_only_itself),
        cmocka_unit_test(a_push_an_address_and_the_command_end_the_wait),
        cmocka_unit_test(two_halves_agree_after_a_partition),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
