/* Tests whether another firewall of the Pi cuts containers off. Their probes would not notice. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/network/policy/uv_enforcer.h"
#include "agent/sys/os_clock.h"

#define SUBJECT "firewall"

/* A socket stays in the network in which it was made. -1: the process has ended. */
static int open_socket_of(pid_t process)
{
    int own = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC), other, fd = -1;
    char path[32];

    snprintf(path, sizeof path, "/proc/%d/ns/net", (int)process);
    other = open(path, O_RDONLY | O_CLOEXEC);
    if (own >= 0 && other >= 0 && setns(other, CLONE_NEWNET) == 0) {
        fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (setns(own, CLONE_NEWNET) != 0)
            abort(); /* it would go on in a container's network */
    }
    if (own >= 0)
        close(own);
    if (other >= 0)
        close(other);
    return fd;
}

static void send_test(pid_t container, uint32_t source, const char *target)
{
    const struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(source)}};
    const struct sockaddr_in to = {.sin_family = AF_INET,
                                   .sin_port = htons(POLICY_TEST_PORT),
                                   .sin_addr = {inet_addr(target)}};
    int fd = open_socket_of(container);

    if (fd < 0)
        return;
    /* No other network has the container's address, and no tunnel takes the packet. So it does not
     * leave the Pi. */
    if (setsockopt(fd, SOL_SOCKET, SO_BINDTODEVICE, CONTAINER_INTERFACE,
                   sizeof CONTAINER_INTERFACE) == 0 &&
        bind(fd, (const struct sockaddr *)&from, sizeof from) == 0)
        (void)sendto(fd, "", 0, 0, (const struct sockaddr *)&to, sizeof to);
    close(fd);
}

static void report(struct enforcer *enforcer, const char *sentence)
{
    if (sentence != enforcer->blocked)
        queue_trouble(enforcer->queue, SUBJECT, sentence);
    enforcer->blocked = sentence;
}

/* It reads the results of the previous tests, and sends the next. */
static void on_test_timer(uv_timer_t *timer)
{
    struct enforcer *enforcer = timer->data;
    struct firewall_count counts[POLICY_WAYS];
    uint32_t address;
    pid_t container = uv_instances_find_container(*enforcer->instances, &address);

    if (enforcer->self->stopping)
        return;
    if (container == 0) {
        enforcer->firewall = (struct firewall){0};
        report(enforcer, NULL);
        return;
    }
    if (os_table_read_counts(&enforcer->table, counts, NULL) == ERR_NONE)
        report(enforcer, firewall_judge(&enforcer->firewall, os_clock_now(), counts));
    send_test(container, container_find_link_source(address), POLICY_TEST_LOOPBACK);
    send_test(container, address, POLICY_TEST_ADDRESS);
}

void enforcer_watch_firewall(struct enforcer *enforcer, bool has_containers)
{
    uv_timer_t *timer = &enforcer->test_timer;

    if (!enforcer->is_open || has_containers == (uv_is_active((uv_handle_t *)timer) != 0))
        return;
    if (has_containers) {
        uv_timer_start(timer, on_test_timer, FIREWALL_TEST_MS, FIREWALL_TEST_MS);
        return;
    }
    uv_timer_stop(timer);
    enforcer->firewall = (struct firewall){0};
    report(enforcer, NULL);
}
