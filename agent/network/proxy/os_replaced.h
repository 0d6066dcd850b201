/* A replaced HAProxy may still hold requests for a replica that restarts. Once it is told to stop,
 * it refuses every change of its servers. So it is first only kept from accepting connections, and
 * gets the slot changes until no service holds requests. The calls block. */
#ifndef COVEY_PROXY_OS_REPLACED_H
#define COVEY_PROXY_OS_REPLACED_H

#include "agent/network/proxy/plan/slots.h"

#define OS_REPLACED_MAX 4 /* reloads during one restart; the requests of further ones fail */

struct os_replaced { /* starts as {0} */
    uint32_t numbers[OS_REPLACED_MAX];
    size_t count;
};

/* Call when the HAProxy @number below the folder @proxy, which has @slots, has been replaced. */
void os_replaced_add(struct os_replaced *replaced, const char *proxy, uint32_t number,
                     const struct proxy_slots *slots);

bool os_replaced_has(const struct os_replaced *replaced, uint32_t number);

/* Call when the serving HAProxy has gone from the slots @from to @to. True: the replaced ones are
 * no longer listed, and must now be told to stop. */
bool os_replaced_update(struct os_replaced *replaced, const char *proxy,
                        const struct proxy_slots *from, const struct proxy_slots *to);

#endif
