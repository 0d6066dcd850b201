/* query-limits.so makes the one query fail that would use up PostgreSQL's memory or its disk
 * (docs/design/query-limits.md). It is preloaded, and replaces functions of the C library. Those
 * have no argument for a context, so its state is in static variables.
 * This module has all that it asks of the server. */
#ifndef COVEY_QUERY_LIMITS_OS_SERVER_H
#define COVEY_QUERY_LIMITS_OS_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/supervisor/query_limits/server_files.h"

#define MIB (INT64_C(1) << 20)

/* Ends the declaration of a function that the server calls in place of @symbol. */
#define REPLACES(symbol) __asm__(symbol) __attribute__((visibility("default")))

/* On a 32-bit system, the functions that take a large file's offset have this suffix. */
#if UINTPTR_MAX == UINT32_MAX
#define LARGE_FILE "64"
#else
#define LARGE_FILE ""
#endif

bool os_server_is_present(void); /* false in a program that the server has started */

/* The id of this session's database. 0: an error here and now could end more than a query. */
uint32_t os_server_database(void);

int64_t os_server_shared_bytes(void); /* of the shared memory that it has from its start */

/* Tells agentd that this session was refused @resource: SERVER_MEMORY or SERVER_DISK. */
void os_server_report(const char *resource);

#endif
