/* Netlink sockets that become readable when nftables rules, addresses or IPv4 forwarding change.
 * What the renewal of a lease causes does not count: changes of set elements, and setting a
 * virtual IP. */
#ifndef COVEY_NET_OS_CHANGES_H
#define COVEY_NET_OS_CHANGES_H

enum os_changes_source { OS_CHANGES_RULES, OS_CHANGES_FORWARDING, OS_CHANGES_SOURCES };

int os_changes_open(enum os_changes_source source); /* a non-blocking socket to close, or -1 */
void os_changes_discard(int fd);                    /* what waits in it, and an overflow */

#endif
