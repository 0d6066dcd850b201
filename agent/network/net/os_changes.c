#include "agent/network/net/os_changes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <unistd.h>

#include <linux/filter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>

#define READS_MAX 256 /* packets per wakeup */
/* A filter returns how much of a packet to keep. The kernel may cut the one packet that all
 * listeners get, those of other programs too. */
#define WHOLE_PACKET UINT32_MAX

/* A socket filter loads in network order, and netlink is in host order. */
static uint32_t filter_type(unsigned message)
{
    return htons((uint16_t)(NFNL_SUBSYS_NFTABLES << 8 | message));
}

static bool attach_filter(int fd, struct sock_filter *code, unsigned short length)
{
    struct sock_fprog program = {.len = length, .filter = code};

    return setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof program) == 0;
}

/* Drops the packets that begin with what a fence's renewal causes, ten times a second. */
static bool ignore_elements(int fd)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, filter_type(NFT_MSG_NEWSETELEM), 3, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, filter_type(NFT_MSG_DELSETELEM), 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, filter_type(NFT_MSG_NEWGEN), 1, 0),
        BPF_STMT(BPF_RET | BPF_K, WHOLE_PACKET),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };

    return attach_filter(fd, code, sizeof code / sizeof code[0]);
}

/* The kernel reports each renewal of a virtual IP as a new address. It is the only kind of IPv4
 * address that has no network and is never preferred (os_address_set). */
static bool ignore_virtual_ips(int fd)
{
    enum { BODY = sizeof(struct nlmsghdr) };
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_H | BPF_ABS, offsetof(struct nlmsghdr, nlmsg_type)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htons(RTM_NEWADDR), 0, 6),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, BODY + offsetof(struct ifaddrmsg, ifa_family)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, AF_INET, 0, 4),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, BODY + offsetof(struct ifaddrmsg, ifa_prefixlen)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 32, 0, 2),
        BPF_STMT(BPF_LD | BPF_B | BPF_ABS, BODY + offsetof(struct ifaddrmsg, ifa_flags)),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, IFA_F_DEPRECATED, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, WHOLE_PACKET),
        BPF_STMT(BPF_RET | BPF_K, 0),
    };

    return attach_filter(fd, code, sizeof code / sizeof code[0]);
}

int os_changes_open(enum os_changes_source source)
{
    bool rules = source == OS_CHANGES_RULES;
    uint32_t settings = 1U << (RTNLGRP_IPV4_NETCONF - 1) | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR;
    struct sockaddr_nl address = {.nl_family = AF_NETLINK,
                                  .nl_groups = rules ? 1U << (NFNLGRP_NFTABLES - 1) : settings};
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC,
                    rules ? NETLINK_NETFILTER : NETLINK_ROUTE);
    bool is_filtered;

    if (fd < 0)
        return -1;
    is_filtered = rules ? ignore_elements(fd) : ignore_virtual_ips(fd);
    if (!is_filtered || bind(fd, (struct sockaddr *)&address, sizeof address) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

void os_changes_discard(int fd)
{
    char byte;

    for (int i = 0; i < READS_MAX; i++)
        if (recv(fd, &byte, sizeof byte, 0) < 0 && errno != ENOBUFS)
            break;
}
