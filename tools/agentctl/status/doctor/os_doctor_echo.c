#include "tools/agentctl/status/doctor/os_doctor_echo.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>
#include <netinet/ip_icmp.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "agent/network/net/os_echo.h"
#include "agent/network/net/os_netlink.h"
#include "agent/sys/os_clock.h"

#define INTERVAL_MS 100
#define ICMP_BYTES (sizeof(struct icmphdr) + ECHO_DATA_LEN) /* at the end of a frame */

static bool receive_reply(int fd, const uint8_t request[ICMP_BYTES])
{
    /* A reply repeats all that follows the type, the code and the checksum. */
    const size_t same = offsetof(struct icmphdr, un);
    uint8_t packet[PACKET_MAX];
    ssize_t size = recv(fd, packet, sizeof packet, MSG_DONTWAIT);
    const uint8_t *reply;

    if (size < (ssize_t)ICMP_BYTES)
        return false;
    reply = packet + size - ICMP_BYTES;
    return reply[0] == ICMP_ECHOREPLY &&
           memcmp(reply + same, request + same, ICMP_BYTES - same) == 0;
}

static bool await_reply(int fd)
{
    const mono_t end = mono_add(os_clock_now(), DOCTOR_ECHO_S * INT64_C(1000));
    uint8_t frame[ECHO_FRAME_LEN];
    const uint8_t *request = frame + ECHO_FRAME_LEN - ICMP_BYTES;
    mono_t next = os_clock_now();

    echo_encode(&(struct echo_frame){.identifier = (uint16_t)getpid()}, frame);
    while (!mono_reached(os_clock_now(), end)) {
        if (mono_reached(os_clock_now(), next)) {
            (void)send(fd, request, ICMP_BYTES, MSG_DONTWAIT); /* a failure is a lost ping */
            next = mono_add(os_clock_now(), INTERVAL_MS);
        }
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, INTERVAL_MS) > 0 &&
            receive_reply(fd, request))
            return true;
    }
    return false;
}

static int ping(struct in_addr from, struct in_addr to, bool *is_answered, struct err *err)
{
    const struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr = from};
    const struct sockaddr_in target = {.sin_family = AF_INET, .sin_addr = to};
    int fd = socket(AF_INET, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_ICMP);
    int rc = ERR_NONE;

    if (fd < 0)
        return err_errno(err, ERR_IO, errno, "open a socket for pings");
    if (bind(fd, (const struct sockaddr *)&source, sizeof source) != 0 ||
        connect(fd, (const struct sockaddr *)&target, sizeof target) != 0)
        rc = err_errno(err, ERR_IO, errno, "send a ping");
    else
        *is_answered = await_reply(fd);
    close(fd);
    return rc;
}

static int parse_address(const char *text, struct in_addr *address, struct err *err)
{
    if (inet_pton(AF_INET, text, address) == 1)
        return ERR_NONE;
    return err_set(err, ERR_INVALID, "%.40s is not an IPv4 address", text);
}

int doctor_ping_router(const char *interface, const char *address, bool *is_answered,
                       struct err *err)
{
    struct in_addr own, router;
    struct os_netlink *netlink;
    struct ipv4 gateway;
    int rc = parse_address(address, &own, err);

    if (rc == ERR_NONE)
        rc = os_netlink_open(&netlink, err);
    if (rc != ERR_NONE)
        return rc;
    rc = os_gateway_get(netlink, if_nametoindex(interface), &gateway, err);
    os_netlink_close(netlink);
    if (rc != ERR_NONE)
        return rc;
    memcpy(&router, gateway.byte, sizeof router);
    return ping(own, router, is_answered, err);
}

int doctor_ping_address(const char *address, bool *is_answered, struct err *err)
{
    struct in_addr target;
    int rc = parse_address(address, &target, err);

    return rc == ERR_NONE ? ping((struct in_addr){INADDR_ANY}, target, is_answered, err) : rc;
}
