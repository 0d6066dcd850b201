#include "workloads/smartbiz-api/schema_watch.h"

#include <stdlib.h>

#include "workloads/lib/clock.h"
#include "workloads/smartbiz-api/api.h"

#define CHECK_US 2000000

static void set_lost(struct api *api, bool lost)
{
    if (api->schema.lost == lost)
        return;
    api->schema.lost = lost;
    log_line(api->log, lost ? LEVEL_ERROR : LEVEL_INFO,
             lost ? SCHEMA_LOST_TEXT : "the database has its tables again");
}

void schema_watch_lost(struct api *api)
{
    set_lost(api, true);
}

/* A newer version is fine: another replica has been updated first. */
static void on_version(void *context, const struct pg_answer *answer)
{
    struct api *api = context;
    long version;

    api->schema.checking = false;
    if (answer->code != ERR_NONE)
        return;
    version = strtol(PQgetvalue(answer->result, 0, 0), NULL, 10);
    api->schema.outdated = version > 0 && version < migration_count;
    if (!api->schema.outdated)
        set_lost(api, version == 0);
}

static void on_tables(void *context, const struct pg_answer *answer)
{
    const struct pg_statement statement = api_statement(ST_SCHEMA_VERSION);
    struct api *api = context;

    if (answer->code == ERR_NONE && *PQgetvalue(answer->result, 0, 0) == 't') {
        pg_query(api->pg, &statement, NULL, 0, on_version, api);
        return;
    }
    api->schema.checking = false;
    if (answer->code == ERR_NONE)
        set_lost(api, true);
}

void schema_watch_check(struct api *api)
{
    const struct pg_statement statement = api_statement(ST_SCHEMA_TABLES);
    int64_t now = now_us();

    if (api->schema.checking || now < api->schema.next_us || !pg_is_up(api->pg))
        return;
    api->schema.next_us = now + CHECK_US;
    api->schema.checking = true;
    pg_query(api->pg, &statement, NULL, 0, on_tables, api);
}
