/* Borrows the sockets of the HAProxy processes by pidfd_getfd. That also reaches a replaced
 * HAProxy, which has closed its runtime API. */
#ifndef COVEY_PROXY_OS_SOCKETS_H
#define COVEY_PROXY_OS_SOCKETS_H

#include "agent/supervisor/process/os_shim.h"

/* @fd is valid during the call only, and need not be a socket. */
typedef void os_sockets_visit(const void *context, int fd);

/* Calls @visit for each descriptor of each HAProxy in @shims. It blocks, and leaves out those that
 * the kernel does not lend. */
void os_sockets_scan(const struct os_shims *shims, os_sockets_visit *visit, const void *context);

#endif
