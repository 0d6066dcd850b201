/* Addresses in the form that the socket calls take. */
#ifndef COVEY_SYS_OS_SOCKET_H
#define COVEY_SYS_OS_SOCKET_H

#include <netinet/in.h>

#include "proto/base/id.h"

union os_sockaddr {
    struct sockaddr_in6 in6; /* the largest comes first, so that {0} clears all bytes */
    struct sockaddr_in in4;
    struct sockaddr any;
};

/* Writes the IP address of @address with @port, and returns the length. No address is 0.0.0.0. */
socklen_t os_sockaddr_set(union os_sockaddr *out, const struct addr *address, uint16_t port);

/* The reverse. @from may be NULL. The family is 0 unless it is an IP address. */
struct addr os_sockaddr_get(const struct sockaddr *from);

#endif
