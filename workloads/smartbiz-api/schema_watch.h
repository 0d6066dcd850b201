/* Notices a database that loses its schema while smartbiz-api runs, for example because PostgreSQL
 * was started on an empty folder. The program is then not ready until the tables are back. It does
 * not create them again, because an empty shop would hide the loss and take new orders. */
#ifndef COVEY_WORKLOADS_SMARTBIZ_API_SCHEMA_WATCH_H
#define COVEY_WORKLOADS_SMARTBIZ_API_SCHEMA_WATCH_H

#include <stdbool.h>
#include <stdint.h>

#define SCHEMA_LOST_TEXT                                                                           \
    "the database has lost its tables. Restore it (agentctl restore postgres), or restart "        \
    "smartbiz-api to begin with an empty shop"

struct api;

struct schema_watch {
    bool lost;
    bool outdated; /* an older dump was restored, so the migrations must run again */
    bool checking;
    int64_t next_us; /* time of the next check */
};

/* Starts a check if one is due. Call it in each turn of the loop once the schema is migrated. */
void schema_watch_check(struct api *api);

void schema_watch_lost(struct api *api); /* a query has found a table missing */

#endif
