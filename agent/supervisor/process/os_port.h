/* Finding a port for a workload. */
#ifndef COVEY_PROCESS_OS_PORT_H
#define COVEY_PROCESS_OS_PORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "proto/base/err.h"
#include "proto/base/id.h"

#define OS_PORT_FIRST 20000 /* the range for those whose declared port is taken */
#define OS_PORT_LAST 29999

enum os_port_protocol { OS_PORT_TCP = 1, OS_PORT_UDP = 2 }; /* bits of @protocols */

/* Picks a port that can be listened on at @address (its port is ignored; family 0: every IPv4
 * address) and is not in @exclude, the ports given away to workloads that do not listen yet:
 * @declared if that is free (0: none is declared), else the first free one of the range, beginning
 * at a place that follows from @instance, so that an instance tends to keep its port. Errors:
 * ERR_FULL: none is free. */
int os_port_pick(uint16_t declared, unsigned protocols, const struct addr *address,
                 const char *instance, const uint16_t *exclude, size_t exclude_count,
                 uint16_t *port, struct err *err);

/* Whether @port could be picked so. */
bool os_port_free(uint16_t port, unsigned protocols, const struct addr *address,
                  const uint16_t *exclude, size_t exclude_count);

/* Whether a TCP socket listens on @port, or a UDP socket is bound to it, at any address in the
 * network of @process. Unlike os_port_free, it cannot disturb a program that is about to bind. */
bool os_port_served(pid_t process, uint16_t port);

/* The served ports, for a round of questions. It starts as {0}, and reads each of the kernel's
 * lists at most once. */
struct os_ports {
    pid_t process; /* whose network is meant; 0: the caller's */
    size_t lists_read;
    uint8_t reachable[(UINT16_MAX + 1) / 8], loopback[(UINT16_MAX + 1) / 8]; /* a bit for each */
};

enum os_port_use {
    OS_PORT_UNUSED,
    OS_PORT_LOOPBACK, /* it is served, but only at loopback addresses */
    OS_PORT_REACHABLE,
};

enum os_port_use os_port_find_use(struct os_ports *ports, uint16_t port);

struct os_listener {
    uint16_t port; /* 0: there is none */
    bool is_loopback;
    uint64_t cpu_us; /* that those processes and their ended children have used */
    bool is_busy;    /* one of them runs, or waits for a core or a disk */
};

/* Where the processes of @session and their descendants listen for TCP: on @wanted if they do, and
 * otherwise on the lowest port, preferably one that other machines can reach. */
struct os_listener os_port_find_listener(pid_t session, bool is_image, uint16_t wanted);

/* A socket that listens at @address, port @port (0: the kernel chooses). *fd is the caller's and is
 * closed by execve. Errors: ERR_EXISTS somebody else listens there, ERR_IO. */
int os_port_listen(const struct addr *address, uint16_t port, int *fd, uint16_t *bound,
                   struct err *err);

#endif
