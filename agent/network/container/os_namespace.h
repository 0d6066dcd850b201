/* Builds the network namespace of a container, and the veth pair that leads to it. It needs root,
 * and runs ip and nft. */
#ifndef COVEY_CONTAINER_OS_NAMESPACE_H
#define COVEY_CONTAINER_OS_NAMESPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

/* The descriptors of a network. It exists while a process has the first. */
enum namespace_part {
    NAMESPACE_ITSELF,
    NAMESPACE_GUARD, /* agent/network/net/os_guard.h */
    NAMESPACE_DNS_UDP,
    NAMESPACE_DNS_TCP,
    NAMESPACE_CONFINED_DNS_UDP, /* only a managed network has these three */
    NAMESPACE_CONFINED_DNS_TCP,
    NAMESPACE_TUNNEL_GUARD,
    NAMESPACE_PARTS
};

/* The group, in the id block, of a name server whose questions may leave only through a tunnel. It
 * is -1 for old system calls, so no image uses it. */
#define NAMESPACE_CONFINED_GROUP 65535

struct namespace_order {
    uint32_t address;
    /* The ports of its localhost that lead to the Pi, such as "tcp 5432", one on each line. */
    const char *links;
    const char *sysctls;   /* "NAME=VALUE" on each line */
    bool replaces_links;   /* else they are added to those of the other processes */
    uint32_t localhost_is; /* another container, to which all TCP for localhost goes; or 0 */
    /* It belongs to a new user namespace of its id block, which also maps the @groups of devices.
     */
    bool is_managed;
    const uint32_t *groups;
    size_t group_count;
};

/* Replaces whatever has the address. After an error, the caller must exit, because it may be in
 * either namespace and have some of @parts. Errors of both: ERR_IO, ERR_NOMEM, ERR_NOTFOUND,
 * ERR_DENIED, ERR_TIMEOUT. */
int os_namespace_create(const struct namespace_order *order, int parts[NAMESPACE_PARTS],
                        struct err *err);

/* Applies the links and sysctls of a further process to the network that has @parts. */
int os_namespace_update(const struct namespace_order *order, const int parts[NAMESPACE_PARTS],
                        struct err *err);

#endif
