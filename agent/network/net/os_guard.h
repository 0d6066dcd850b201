/* An nftables table that belongs to a socket. So "nft flush ruleset" leaves it alone, no other
 * program can change it, and it ends when that socket is closed. */
#ifndef COVEY_NET_OS_GUARD_H
#define COVEY_NET_OS_GUARD_H

#include <netinet/in.h> /* before the kernel's headers */
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <linux/netfilter.h>

#include "proto/base/err.h"

/* Other chains of the same hooks must set a mark before this priority. */
#define OS_GUARD_PRIORITY (-130)
#define OS_GUARD_MATCHES_MAX 4
#define OS_GUARD_RULES_MAX 8

enum os_guard_field {
    OS_GUARD_INPUT = 1, /* the index of an interface */
    OS_GUARD_OUTPUT,
    OS_GUARD_MARK,
    OS_GUARD_GROUP, /* of the sending socket */
    OS_GUARD_IS_REPLY,
    OS_GUARD_DESTINATION, /* only in a table of NFPROTO_IPV4 */
    OS_GUARD_PORT         /* of the destination */
};

struct os_guard_match {
    enum os_guard_field field; /* 0: the rule has no more */
    uint32_t value;            /* in host order */
    uint32_t mask;             /* the bits to compare; 0: all */
    bool differs;
};

struct os_guard_rule {
    enum nf_inet_hooks hook; /* NF_INET_PRE_ROUTING or NF_INET_POST_ROUTING */
    uint32_t verdict;        /* NF_ACCEPT or NF_DROP */
    struct os_guard_match matches[OS_GUARD_MATCHES_MAX];
};

/* Creates the table @name of @family in the caller's network, and sets *@socket. The rules of one
 * hook stand together. Errors: those of os_mnl_code. */
int os_guard_open(const char *name, uint8_t family, const struct os_guard_rule *rules, size_t count,
                  int *socket, struct err *err);

#endif
