/* Reads PostgreSQL's file global/pg_control, as this machine's kind of processor writes it. Pure.
 */
#ifndef COVEY_DATA_COPY_INSTANT_POSTGRES_CONTROL_H
#define COVEY_DATA_COPY_INSTANT_POSTGRES_CONTROL_H

#include <stdbool.h>
#include <stdint.h>

#define POSTGRES_CONTROL_BYTES 512 /* at its start; the rest is zeros */

/* Whether it is of PostgreSQL 12 to 19 with a wal_level above "minimal", as by default. With that
 * level, a new table is synced instead of logged. */
bool postgres_control_logs_all(const uint8_t control[POSTGRES_CONTROL_BYTES]);

#endif
