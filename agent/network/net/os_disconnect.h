/* Ends the TCP connections of this machine's programs to a virtual IP that has moved.
 *
 * No packet tells such a client that its server is gone, so one that awaits an answer would wait
 * for ever. Not every kernel has SOCK_DESTROY, so the sockets are borrowed by pidfd_getfd and shut
 * down. */
#ifndef COVEY_NET_OS_DISCONNECT_H
#define COVEY_NET_OS_DISCONNECT_H

#include "agent/network/net/arp_frame.h"

#define OS_DISCONNECT_MAX 512 /* connections of one call */

/* While the address is here, it is also the source of new connections to it. */
enum os_disconnect_move {
    OS_ADDRESS_ARRIVED, /* ends the connections with another source */
    OS_ADDRESS_LEFT,    /* ends those with that source */
};

/* Best effort. It does not reach other network namespaces, such as those of pods. */
void os_disconnect_clients(struct ipv4 address, enum os_disconnect_move move);

#endif
