#include "agent/network/mdns/os_query.h"

#include <arpa/nameser.h>
#include <errno.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <resolv.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/sys/os_clock.h"

#define PORT 5353
#define GROUP 0xe00000fbu /* 224.0.0.251 */
#define ROUNDS 3
#define PACKET_MAX 9000 /* RFC 6762, section 17 */
#define UNICAST 0x8000  /* bit in the class field that requests a unicast response */

struct query {
    const char *const *names;
    size_t count;
    struct os_mdns_answer *answers;
    size_t max, found;
};

static struct addr make_address(const void *ip)
{
    struct addr address = {.family = 4};

    memcpy(address.ip, ip, 4);
    return address;
}

static void add_answer(struct query *query, const struct os_mdns_answer *answer)
{
    for (size_t i = 0; i < query->found; i++)
        if (query->answers[i].name == answer->name &&
            addr_equal(&query->answers[i].address, &answer->address) &&
            addr_equal(&query->answers[i].from, &answer->from))
            return;
    if (query->found < query->max)
        query->answers[query->found++] = *answer;
}

static void read_answer(struct query *query, const uint8_t *packet, size_t size,
                        const struct sockaddr_in *from)
{
    ns_msg message;
    ns_rr record;

    if (ns_initparse(packet, (int)size, &message) != 0 || ns_msg_getflag(message, ns_f_qr) == 0)
        return;
    for (int i = 0; i < ns_msg_count(message, ns_s_an); i++) {
        if (ns_parserr(&message, ns_s_an, i, &record) != 0)
            return;
        if (ns_rr_type(record) != ns_t_a || ns_rr_rdlen(record) != 4)
            continue;
        for (size_t k = 0; k < query->count; k++)
            if (strcasecmp(query->names[k], ns_rr_name(record)) == 0)
                add_answer(query, &(struct os_mdns_answer){k, make_address(ns_rr_rdata(record)),
                                                           make_address(&from->sin_addr)});
    }
}

static void read_until(struct query *query, int fd, mono_t end)
{
    struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
    uint8_t packet[PACKET_MAX];
    int64_t left;

    while ((left = mono_diff(end, os_clock_now())) > 0) {
        struct sockaddr_in from = {0};
        socklen_t from_size = sizeof from;
        ssize_t n;
        if (poll(&poll_fd, 1, (int)left) <= 0)
            continue;
        n = recvfrom(fd, packet, sizeof packet, MSG_DONTWAIT, (struct sockaddr *)&from, &from_size);
        if (n > 0 && from.sin_port == htons(PORT))
            read_answer(query, packet, (size_t)n, &from);
    }
}

static int send_question(int fd, const char *name, struct err *err)
{
    const struct sockaddr_in group = {
        .sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr.s_addr = htonl(GROUP)};
    const uint16_t kind[2] = {htons(ns_t_a), htons(ns_c_in | UNICAST)};
    uint8_t packet[NS_HFIXEDSZ + NS_MAXCDNAME + NS_QFIXEDSZ] = {[5] = 1}; /* one question */
    int n = ns_name_compress(name, packet + NS_HFIXEDSZ, NS_MAXCDNAME, NULL, NULL);
    uint8_t *end = packet + NS_HFIXEDSZ + (n > 0 ? n : 0);

    if (n <= 0)
        return ERR_NONE; /* not a valid DNS name, so nobody would answer */
    memcpy(end, kind, sizeof kind);
    if (sendto(fd, packet, (size_t)(end - packet) + sizeof kind, 0, (const struct sockaddr *)&group,
               sizeof group) < 0)
        return err_errno(err, ERR_IO, errno, "ask for %s by mDNS", name);
    return ERR_NONE;
}

static bool is_answered(const struct query *query, size_t name)
{
    for (size_t i = 0; i < query->found; i++)
        if (query->answers[i].name == name)
            return true;
    return false;
}

int os_mdns_query(const char *interface, const char *const *names, size_t count,
                  struct os_mdns_answer *answers, size_t max, size_t *found, struct err *err)
{
    struct query query = {names, count, answers, max, 0};
    const struct ip_mreqn out = {.imr_ifindex = (int)if_nametoindex(interface)};
    const int hops = 255;
    int rc = ERR_NONE;
    int fd;

    *found = 0;
    if (out.imr_ifindex == 0)
        return err_set(err, ERR_NOTFOUND, "this machine has no network interface %s", interface);
    fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &out, sizeof out) != 0 ||
        setsockopt(fd, IPPROTO_IP, IP_MULTICAST_TTL, &hops, sizeof hops) != 0)
        rc = err_errno(err, ERR_IO, errno, "ask by mDNS on %s", interface);
    for (int round = 0; rc == ERR_NONE && round < ROUNDS; round++) {
        for (size_t i = 0; rc == ERR_NONE && i < count; i++)
            if (!is_answered(&query, i))
                rc = send_question(fd, names[i], err);
        if (rc == ERR_NONE)
            read_until(&query, fd, mono_add(os_clock_now(), OS_MDNS_WAIT_MS / ROUNDS));
    }
    if (fd >= 0)
        close(fd);
    *found = query.found;
    return rc;
}
