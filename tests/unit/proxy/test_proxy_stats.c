/* Tests the reading of HAProxy's statistics and sessions. */
#include "agent/network/proxy/plan/stats.h"
#include "tests/unit/desired_fixture.h"

static void test_statistics(void **state)
{
    static const char stat[] = "# pxname,svname,scur,stot,econ,eresp,rate,hrsp_5xx,\n"
                               "http,FRONTEND,9,9,9,9,9,9,\n"
                               "api.http,h1,1,7,0,0,3,1,\n"
                               "api.http,BACKEND,1,40,2,1,3,4,\n"
                               "mail.smtp,BACKEND,0,5,2,,0,,\n\n";
    static const char table[] =
        "# table: spans, type: string, size:3, used:1\n"
        "0x1: key=api.http use=0 exp=0 gpc0_rate(60000)=90 gpc1_rate(60000)=4 gpc2_rate(60000)=0 "
        "gpc3_rate(60000)=6 gpc4_rate(60000)=0 gpc5_rate(60000)=0 gpc6_rate(60000)=0 "
        "gpc7_rate(60000)=0 gpc8_rate(60000)=0 gpc9_rate(60000)=0 gpc10_rate(60000)=0 "
        "gpc11_rate(60000)=0\n\n";
    struct proxy_stats stats;
    const struct proxy_stat *api;

    (void)state;
    assert_int_equal(proxy_stats_read(stat, table, &stats), ERR_NONE);
    api = proxy_stats_find(&stats, "api.http");
    assert_int_equal(stats.count, 2);
    assert_int_equal(api->requests, 40);
    assert_int_equal(api->errors, 4); /* three of the 5xx are HAProxy's own */
    assert_int_equal(api->rate, 3);
    assert_int_equal(api->p95_ms, 10);
    assert_int_equal(proxy_stats_find(&stats, "mail.smtp")->requests, 5);
    assert_int_equal(proxy_stats_find(&stats, "mail.smtp")->errors, 2);
    assert_int_equal(proxy_stats_find(&stats, "mail.smtp")->p95_ms, -1);
    proxy_stats_free(&stats);
    assert_int_equal(proxy_stats_read("", "", &stats), ERR_INVALID);
    assert_int_equal(proxy_stats_read("# pxname,svname,\nx", "key=", &stats), ERR_NONE);
    assert_int_equal(stats.count, 0);
    proxy_stats_free(&stats);
}

static void test_sessions_of_an_address(void **state)
{
    static const char sessions[] =
        "0x5650322e5de0: [23/Dec/2026:13:03:14] id=3 proto=tcpv4 source=10.77.0.100:32886\n"
        "  frontend=http (id=2 mode=http), listener=? (id=1) addr=10.77.0.50:80\n"
        "  backend=api.http (id=4 mode=http) addr=10.77.0.11:54454\n"
        "0xab: [23/Dec/2026:13:03:14] id=4 proto=tcpv4 source=10.77.0.50:32887\n"
        "  frontend=http (id=2 mode=http), listener=? (id=1) addr=10.77.0.5:80\n"
        "  backend=api.http (id=4 mode=http) addr=10.77.0.50:54454\n\n";
    const struct addr vip = {.family = 4, .ip = {10, 77, 0, 50}};
    struct text commands = {0};

    (void)state;
    proxy_sessions_end(sessions, &vip, 1, &commands);
    assert_string_equal(commands.data, "shutdown session 0x5650322e5de0\n");
    text_free(&commands);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_statistics),
        cmocka_unit_test(test_sessions_of_an_address),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
