/* Which reports of a real kernel make agentd check its network rules again (os_changes.h). */
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

#include "agent/network/net/os_changes.h"
#include "agent/network/net/os_watch.h"
#include "tests/lab/edge_fixture.h"

static int open_changes(struct edge *e, int host)
{
    int fd;

    netlab_enter(e->lab.host[host]);
    fd = os_changes_open(OS_CHANGES_FORWARDING);
    netlab_enter(e->lab.home);
    assert_true(fd >= 0);
    return fd;
}

/* The kernel has queued its report before it answers the request that caused it. */
static bool take_change(int fd)
{
    bool is_readable = poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 1;

    os_changes_discard(fd);
    return is_readable;
}

static void renewing_an_address_is_no_change_of_the_network(void **state)
{
    static const char *const changes[] = {
        "ip address add 192.0.2.1/32 dev wlan0",
        "ip address add 198.51.100.1/24 dev wlan0 preferred_lft 0",
        "ip address delete 192.0.2.1/32 dev wlan0",
    };
    struct edge *e = *state;
    int fd;

    /* A kernel with IPv6 would report a link-local address at some time during the test. */
    (void)netlab_run(e->lab.host[HOLDER], "ip link set wlan0 addrgenmode none");
    (void)netlab_run(e->lab.host[HOLDER], "ip -6 address flush dev wlan0");
    fd = open_changes(e, HOLDER);
    edge_set_vip(e, HOLDER);
    edge_set_vip(e, HOLDER);
    assert_false(take_change(fd));
    for (size_t i = 0; i < sizeof changes / sizeof changes[0]; i++) {
        assert_int_equal(netlab_run(e->lab.host[HOLDER], "%s", changes[i]), 0);
        assert_true(take_change(fd));
    }
    close(fd);
}

static void note_removal(const struct os_watch_event *event, void *context)
{
    struct addr *removed = context;

    if (event->kind == OS_WATCH_ADDRESS_GONE)
        *removed = event->address.ip;
}

/* The kernel serves the newest socket first. */
static void older_listeners_still_get_whole_reports(void **state)
{
    struct edge *e = *state;
    struct edge_host *h = &e->host[HOLDER];
    struct addr removed = {0};
    struct os_watch *watch;
    int fd;

    netlab_enter(e->lab.host[HOLDER]);
    edge_ok(e, os_watch_open(&watch, &e->err));
    netlab_enter(e->lab.home);
    fd = open_changes(e, HOLDER);
    edge_set_vip(e, HOLDER);
    edge_ok(e, os_address_delete(h->netlink, h->link.index, &e->vip, &e->err));
    edge_ok(e, os_watch_read(watch, note_removal, &removed, &e->err));
    assert_true(addr_equal(&removed, &e->vip));
    close(fd);
    os_watch_close(watch);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(renewing_an_address_is_no_change_of_the_network,
                                        edge_set_up, edge_tear_down),
        cmocka_unit_test_setup_teardown(older_listeners_still_get_whole_reports, edge_set_up,
                                        edge_tear_down),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
