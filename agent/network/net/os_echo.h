/* A raw socket for echo requests on one interface, whose source may be an address that is not set
 * there: it works beside the kernel's own IP and below the fence (os_fence). */
#ifndef COVEY_NET_OS_ECHO_H
#define COVEY_NET_OS_ECHO_H

#include <stddef.h>
#include <stdint.h>

#include "agent/network/net/echo_frame.h"
#include "agent/network/net/os_packet.h"

/* Binds to the interface with @index. Only echo replies with @identifier wake the socket: a filter
 * in the kernel drops the rest. The caller ends *echo with os_packet_close. Errors: ERR_DENIED
 * (needs CAP_NET_RAW), ERR_NOTFOUND, ERR_NOMEM, ERR_IO. */
int os_echo_open(unsigned int index, uint16_t identifier, struct os_packet **echo, struct err *err);

/* Hands one request to the interface; does not block. Errors: ERR_UNREACHABLE, ERR_BUSY, ERR_IO. */
int os_echo_send(struct os_packet *echo, const struct echo_frame *frame, struct err *err);

/* Reads at most @max frames that wait and returns how many of them are well-formed replies; does
 * not block. Frames for other hosts are among them where the interface hears such. */
size_t os_echo_receive(struct os_packet *echo, struct echo_frame *frames, size_t max);

#endif
