/* Pings that show where the network delivers a virtual IP. They need root, and block for at most
 * DOCTOR_ECHO_S. Errors of both: ERR_INVALID, ERR_NOTFOUND, ERR_IO. */
#ifndef COVEY_AGENTCTL_DOCTOR_OS_DOCTOR_ECHO_H
#define COVEY_AGENTCTL_DOCTOR_OS_DOCTOR_ECHO_H

#include <stdbool.h>

#include "proto/base/err.h"

/* A router that has missed a move needs longer than this to notice it by itself. */
#define DOCTOR_ECHO_S 3

/* Pings from @address, which this Pi holds. The answer arrives only if the router knows that. */
int doctor_ping_router(const char *interface, const char *address, bool *is_answered,
                       struct err *err);
int doctor_ping_address(const char *address, bool *is_answered, struct err *err);

#endif
