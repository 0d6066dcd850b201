/* The schema of SmartBiz's database. */
#ifndef COVEY_WORKLOADS_SMARTBIZ_API_MIGRATE_H
#define COVEY_WORKLOADS_SMARTBIZ_API_MIGRATE_H

#include "workloads/lib/pg/pg.h"

/* Connects, blocking, and brings the database to this program's schema. Errors:
 * ERR_UNREACHABLE (try again), ERR_VERSION the database is newer than this program, ERR_INVALID a
 * migration failed. */
int migrate(const struct pg_config *config, struct err *err);

/* Sets @err to @code, with @what and the first line of @db's last error. */
int sql_fail(PGconn *db, int code, const char *what, struct err *err);

/* Runs @sql, blocking, and drops its rows. Errors: ERR_INVALID, ERR_UNREACHABLE. */
int sql_execute(PGconn *db, const char *sql, const char *what, struct err *err);

#endif
