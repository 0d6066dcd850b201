/* The answers between two readings of HAProxy's statistics (agent/network/proxy/plan/counts.c). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "agent/network/proxy/plan/counts.h"

#define HEAD "# pxname,svname,stot,econ,eresp,hrsp_2xx,hrsp_3xx,hrsp_4xx,hrsp_5xx,\n"
#define IDLE "idle.http,BACKEND,0,0,0,0,0,0,0,\n"

/* The first reading is of the HAProxy process 1, and has 2 answers of each kind. */
static void expect_counts(const char *stat, const char *table, uint32_t process,
                          struct request_counts expected)
{
    struct node_event_requests counts;
    struct proxy_stats before, now;

    assert_int_equal(proxy_stats_read(HEAD "web.http,BACKEND,8,0,0,2,2,2,2,\n", "", &before), 0);
    assert_int_equal(proxy_stats_read(stat, table, &now), 0);
    before.process = 1;
    now.process = process;
    proxy_counts_between(&before, &now, &counts);
    assert_int_equal(counts.count, 1);
    assert_true(counts.list[0].workload == hash64_string("web"));
    assert_int_equal(counts.list[0].good, expected.good);
    assert_int_equal(counts.list[0].refused, expected.refused);
    assert_int_equal(counts.list[0].failed, expected.failed);
    proxy_stats_free(&before);
    proxy_counts_between(&before, &now, &counts);
    assert_int_equal(counts.count, 0);
    proxy_stats_free(&now);
}

static void answers_are_counted_by_who_is_at_fault(void **state)
{
    (void)state;
    expect_counts(HEAD IDLE "web.http,BACKEND,99,0,0,12,3,22,9,\n",
                  "0x1: key=web.http use=0 exp=0 gpc2=7 gpc12=4 gpc0_rate(60000)=1\n", 1,
                  (struct request_counts){.good = 11, .refused = 24, .failed = 3});
}

static void a_new_haproxy_counts_from_zero(void **state)
{
    (void)state;
    expect_counts(HEAD "web.http,BACKEND,20,0,0,5,5,5,5,\n", "", 2,
                  (struct request_counts){.good = 10, .refused = 5, .failed = 5});
}

static void the_ports_of_a_workload_add_up(void **state)
{
    (void)state;
    expect_counts(HEAD "web.http,BACKEND,9,0,0,3,2,2,2,\nweb.smtp,BACKEND,9,2,4,,,,,\n"
                       "web.service.80,BACKEND,9,9,0,,,,,\n",
                  "", 1, (struct request_counts){.good = 8, .failed = 2});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(answers_are_counted_by_who_is_at_fault),
        cmocka_unit_test(a_new_haproxy_counts_from_zero),
        cmocka_unit_test(the_ports_of_a_workload_add_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
