/* Gives a program another port than the one that it binds, so that two with one fixed port can
 * share a node. The kernel does that, by BPF programs on the process's cgroup. So it works for
 * statically linked programs, outlasts agentd, and costs nothing for each packet. */
#ifndef COVEY_PROCESS_OS_PORT_REDIRECT_H
#define COVEY_PROCESS_OS_PORT_REDIRECT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define OS_PORT_REDIRECTS_MAX 8
#define OS_PORT_NEIGHBOURS_MAX 256

struct os_port_redirect {
    uint16_t declared, given;
    bool udp; /* only images tell the protocols apart */
};

struct os_port_neighbour { /* a port of another container of the same data folder */
    uint32_t loopback;
    struct os_port_redirect port;
};

struct os_port_redirects {
    struct os_port_redirect items[OS_PORT_REDIRECTS_MAX];
    size_t count;
    /* An image also reaches its ports under their declared numbers, and sees those. And this
     * address, in host order, is its localhost for TCP. 0: the program is no image. */
    uint32_t loopback;
    const struct os_port_neighbour *neighbours; /* at most OS_PORT_NEIGHBOURS_MAX */
    size_t neighbour_count;
};

bool os_port_redirects_are_empty(const struct os_port_redirects *redirects);

/* Replaces the redirects of the cgroup v2 at @group. Its processes may run meanwhile: each of their
 * calls meets the old redirects or the new ones. Errors, only if there are redirects: ERR_IO. */
int os_port_redirect_set(const char *group, const struct os_port_redirects *redirects,
                         struct err *err);

#endif
