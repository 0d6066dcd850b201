/* An nftables table that drops each packet of one interface that lacks a mark. It belongs to a
 * socket, so "nft flush ruleset" leaves it alone, and it ends when that socket is closed. */
#ifndef COVEY_NET_OS_GUARD_H
#define COVEY_NET_OS_GUARD_H

#include <stdint.h>

#include "proto/base/err.h"

/* Other chains of the hooks prerouting and postrouting must set the mark before this priority. */
#define OS_GUARD_PRIORITY (-130)

/* Guards the interface with the index @interface, and sets *@socket. Errors: those of os_mnl_code.
 */
int os_guard_open(unsigned interface, uint32_t mark, int *socket, struct err *err);

#endif
