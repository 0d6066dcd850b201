/* The endpoints of other workloads that a process was started with. They are saved with it, like
 * its ports, so that it is not replaced merely because another endpoint is preferred now. Each is a
 * 16-bit hash, to fit in the shim's note. A collision costs one unnecessary restart. */
#ifndef COVEY_CORE_ENDPOINTS_H
#define COVEY_CORE_ENDPOINTS_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/base/id.h"

#define ENDPOINTS_SAVED_MAX 32 /* per process; further references use the preferred endpoint */

struct endpoints {
    bool known; /* false: the agent that started the process did not save them */
    uint8_t count;
    uint16_t tags[ENDPOINTS_SAVED_MAX];
    uint32_t host, primary; /* hashes of its node's address and its pair's primary's; 0: not used */
};

uint16_t endpoints_tag(const char *service, const char *port, const struct addr *address);
bool endpoints_has(const struct endpoints *endpoints, uint16_t tag);
void endpoints_add(struct endpoints *endpoints, uint16_t tag); /* no-op if present or full */

#endif
