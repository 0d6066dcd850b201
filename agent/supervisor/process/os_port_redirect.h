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

struct os_port_redirect {
    uint16_t declared, given;
};

struct os_port_redirects {
    struct os_port_redirect items[OS_PORT_REDIRECTS_MAX];
    size_t count;
    /* Two grants of a container need the same kind of program. */
    bool allows_low_ports; /* it may bind those below 1024, except that of ssh */
    uint32_t mark;         /* of each socket that it makes; 0: none */
};

static inline bool os_port_redirects_are_empty(const struct os_port_redirects *redirects)
{
    return redirects->count == 0 && !redirects->allows_low_ports && redirects->mark == 0;
}

/* Replaces the redirects of the cgroup v2 at @group. Its processes may run meanwhile: each of their
 * calls meets the old redirects or the new ones. Errors, only if there are redirects: ERR_IO. */
int os_port_redirect_set(const char *group, const struct os_port_redirects *redirects,
                         struct err *err);

#endif
