/* Client for HAProxy's runtime API, a Unix socket that answers command lines. */
#ifndef COVEY_PROXY_OS_RUNTIME_H
#define COVEY_PROXY_OS_RUNTIME_H

#include <stdint.h>

#include "agent/network/proxy/plan/stats.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define OS_RUNTIME_SOCKET ".sock"

/* Sends @commands, one per line, to the HAProxy @number below the folder @proxy, and stores the
 * replies in @answer (may be NULL). Errors: ERR_UNREACHABLE, ERR_TIMEOUT, ERR_CONFLICT (HAProxy
 * does not know an object that a command names, because it runs another configuration). */
int os_runtime_send(const char *proxy, uint32_t number, const char *commands, struct text *answer,
                    struct err *err);

/* Errors: as os_runtime_send and proxy_stats_read. */
int os_runtime_read_stats(const char *folder, uint32_t number, struct proxy_stats *stats,
                          struct err *err);

#endif
