/* IPv4 forwarding, which the answers for containers need on each interface of the Pi. Covey
 * switches it on for single interfaces, and notes which, so that the Pi does not become a router.
 */
#ifndef COVEY_POLICY_OS_FORWARDING_H
#define COVEY_POLICY_OS_FORWARDING_H

#include "proto/base/err.h"
#include "proto/base/text.h"

/* Notes the interfaces that do not forward. Appends the names of all noted ones to @names, for a
 * set of nftables, unless the Pi is a router anyway. Errors of all three: ERR_IO, ERR_LIMIT. */
int os_forwarding_prepare(const char *run_dir, struct text *names, struct err *err);

/* Call the first when the rules restrict those interfaces, and the second before they end. */
int os_forwarding_switch_on(const char *run_dir, struct err *err);
void os_forwarding_switch_off(const char *run_dir);

#endif
