/* Tests when a drained node lets its virtual IPs go. The sessions are as HAProxy 2.6 lists them. */
#include "agent/network/proxy/plan/open_requests.h"
#include "tests/unit/desired_fixture.h"

#define SESSION(backend, age)                                                                      \
    "0x55d0: proto=tcpv4 src=10.77.0.100:32886 fe=http be=" backend " srv=h1 ts=00 epoch=0 "       \
    "age=" age " calls=2 rate=0 cpu=0 lat=0 exp=\n"
#define OWN "0x55e0: proto=unix_stream src=unix:1 fe=GLOBAL be=<NONE> srv=<none> age=0s calls=1\n"

static void test_what_a_drain_waits_for(void **state)
{
    static const struct {
        const char *sessions;
        int64_t waited_ms;
        bool unlisted;
        enum proxy_open open;
    } cases[] = {
        {OWN, 0, false, PROXY_OPEN_NONE},
        {SESSION("web.http", "1s") OWN, 0, false, PROXY_OPEN_SHORT},
        {SESSION("web.http", "0s") SESSION("web.http", "1m1s"), 0, false, PROXY_OPEN_LONG},
        {SESSION("web.http", "2s"), 99999, false, PROXY_OPEN_LONG},
        {SESSION("web.http", "2s"), 100000, false, PROXY_OPEN_NONE},
        {SESSION("removed.http", "2s") SESSION("web.http", "0s"), 30000, false, PROXY_OPEN_SHORT},
        {SESSION("k3s-ingress", "9s"), 0, false, PROXY_OPEN_LONG},
        {SESSION("k3s-api", "9s"), 0, false, PROXY_OPEN_NONE},
        {OWN, 29999, true, PROXY_OPEN_LONG},
        {OWN, 30000, true, PROXY_OPEN_NONE},
    };
    struct desired *desired = accepted(FILES(
        FILE_OF("cluster.yaml", CLUSTER),
        FILE_OF("apps/web/web.yaml",
                WORKLOAD_HEAD("web") "  command: [x]\n  terminationGracePeriodSeconds: 100\n")));

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(
            proxy_open_requests(cases[i].sessions, cases[i].unlisted, desired, cases[i].waited_ms),
            cases[i].open);
    desired_free(desired);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_what_a_drain_waits_for)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
