/* The settings of every connection. */
#include <stdio.h>

#include "workloads/lib/pg/pg_internal.h"

#define KEYS 8 /* with the NULL that ends them */
#define TEXT_OF(number) #number
#define TEXT(number) TEXT_OF(number)

/* What holds on every connection. The plan of a prepared statement does not depend on its
 * parameters here, so planning it once is enough. It is kept while the tables grow, though: one
 * that was made for writing into a new database, foreign keys included, would read whole tables
 * from then on, so @writes forbids that. */
static PGconn *connect_by(PGconn *(*start)(const char *const *, const char *const *, int),
                          const struct pg_config *config, unsigned timeout_ms, bool writes)
{
    char options[384];
    const char *const pairs[KEYS][2] = {{"dbname", config->url},
                                        {"options", options},
                                        {"fallback_application_name", config->application},
                                        {"keepalives_idle", TEXT(KEEPALIVE_IDLE_S)},
                                        {"keepalives_interval", TEXT(KEEPALIVE_INTERVAL_S)},
                                        {"keepalives_count", "3"},
                                        {"connect_timeout", "5"}};
    const char *keys[KEYS];
    const char *values[KEYS];

    for (size_t i = 0; i < KEYS; i++) {
        keys[i] = pairs[i][0];
        values[i] = pairs[i][1];
    }
    snprintf(options, sizeof options,
             "-c statement_timeout=%u -c lock_timeout=%u -c timezone=UTC -c datestyle=ISO "
             "-c intervalstyle=iso_8601 -c bytea_output=hex -c client_encoding=UTF8 "
             "-c idle_in_transaction_session_timeout=60000 -c plan_cache_mode=force_generic_plan%s",
             timeout_ms, timeout_ms, writes ? " -c enable_seqscan=off" : "");
    return start(keys, values, 1);
}

PGconn *pg_connect_blocking(const struct pg_config *config, unsigned statement_timeout_ms)
{
    return connect_by(PQconnectdbParams, config, statement_timeout_ms, false);
}

PGconn *pg_connect_start(const struct pg_config *config, unsigned statement_timeout_ms, bool writes)
{
    return connect_by(PQconnectStartParams, config, statement_timeout_ms, writes);
}
