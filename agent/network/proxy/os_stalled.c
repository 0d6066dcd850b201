#include "agent/network/proxy/os_stalled.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "agent/network/net/os_mnl.h"
#include "agent/network/proxy/os_sockets.h"
#include "agent/network/proxy/plan/config.h"
#include "agent/sys/os_clock.h"

#define PROBE_IDLE_S 1 /* keepalive time while an endpoint is watched; the kernel's minimum */
#define ANSWER_MS 700  /* time for the answer to a probe */
#define SILENT_MS (1000 * PROBE_IDLE_S + ANSWER_MS)
#define WATCH_MS 3000

struct check {
    struct os_stalled *stalled;
    mono_t now;
};

void os_stalled_watch(struct os_stalled *stalled, const struct proxy_slots *from,
                      const struct proxy_slots *to)
{
    struct addr removed[OS_STALLED_MAX];
    struct proxied routed = {0};
    size_t count;

    proxy_slots_list(to, &routed);
    for (size_t i = stalled->count; i-- > 0;)
        if (proxied_has(routed.bytes, routed.size, &stalled->list[i].address))
            stalled->list[i] = stalled->list[--stalled->count];
    count = proxy_slots_removed(from, to, removed, OS_STALLED_MAX - stalled->count);
    for (size_t i = 0; i < count; i++)
        stalled->list[stalled->count++] = (struct os_stalled_endpoint){
            .address = removed[i],
            .since = os_clock_now(),
            .connected = true,
            .is_awaited = proxy_slots_is_awaited(from, to, &removed[i])};
}

void os_stalled_list(const struct os_stalled *stalled, struct proxied *proxied)
{
    for (size_t i = 0; i < stalled->count; i++)
        if (stalled->list[i].connected)
            proxied_add(proxied, &stalled->list[i].address);
}

static struct os_stalled_endpoint *find_peer(struct os_stalled *stalled, int fd)
{
    struct sockaddr_in peer = {0};
    socklen_t size = sizeof peer;
    struct addr address;

    if (getpeername(fd, (struct sockaddr *)&peer, &size) != 0 || peer.sin_family != AF_INET)
        return NULL;
    address = os_mnl_addr(peer.sin_addr.s_addr);
    address.port = ntohs(peer.sin_port);
    for (size_t i = 0; i < stalled->count; i++)
        if (addr_equal(&stalled->list[i].address, &address))
            return &stalled->list[i];
    return NULL;
}

static bool is_stalled(int fd)
{
    struct tcp_info info;
    socklen_t size = sizeof info;

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
           (info.tcpi_retransmits > 0 || info.tcpi_probes > 0) &&
           info.tcpi_last_ack_recv >= SILENT_MS;
}

/* A shorter keepalive time makes the kernel probe an idle connection at once. */
static void set_keepalive(int fd, int seconds)
{
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &seconds, sizeof seconds);
}

static void check_socket(const void *context, int fd)
{
    const struct check *check = context;
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC}; /* connect(2): resets the socket */
    struct os_stalled_endpoint *endpoint = find_peer(check->stalled, fd);
    int64_t watched_ms;

    if (endpoint == NULL)
        return;
    endpoint->connected = true;
    watched_ms = mono_diff(check->now, endpoint->since);
    if (!endpoint->probed)
        set_keepalive(fd, PROBE_IDLE_S);
    else if ((watched_ms >= ANSWER_MS && !endpoint->answers && is_stalled(fd)) ||
             (watched_ms >= OS_STALLED_AWAITED_MS && endpoint->is_awaited))
        (void)connect(fd, &nowhere, sizeof nowhere);
    else if (watched_ms >= WATCH_MS)
        set_keepalive(fd, PROXY_KEEPALIVE_S);
}

bool os_stalled_check(struct os_stalled *stalled, const struct os_shims *shims)
{
    struct check check = {.stalled = stalled, .now = os_clock_now()};

    for (size_t i = 0; i < stalled->count; i++)
        stalled->list[i].connected = false;
    if (stalled->count > 0)
        os_sockets_scan(shims, check_socket, &check);
    for (size_t i = stalled->count; i-- > 0;) {
        struct os_stalled_endpoint *endpoint = &stalled->list[i];
        if (!endpoint->probed) {
            endpoint->probed = true;
            endpoint->since = check.now;
        } else if (mono_diff(check.now, endpoint->since) >= WATCH_MS) {
            endpoint->answers = true;
            if (!endpoint->connected)
                *endpoint = stalled->list[--stalled->count];
        }
    }
    return stalled->count > 0;
}
