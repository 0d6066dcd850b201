/* What the database servers on this node say about their apps (query_limits/server_files.h). */
#ifndef COVEY_FOLDERS_OWNER_REPORTS_H
#define COVEY_FOLDERS_OWNER_REPORTS_H

#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"

#define APP_REPORTS_MAX 16 /* of each kind in one reading; further ones are left out */

enum app_report_kind { APP_REPORT_MEMORY, APP_REPORT_DISK, APP_REPORT_UNLOADED, APP_REPORT_KINDS };

struct app_report {
    char server[NODE_NAME_MAX + 1];
    char app[NODE_NAME_MAX + 1];
};

struct app_report_list {
    struct app_report list[APP_REPORTS_MAX];
    size_t count;
};

struct app_reports { /* all zero: there are none */
    struct app_report_list kinds[APP_REPORT_KINDS];
};

/* Adds those in the data folder of the server @instance. It blocks, so a worker calls it. */
void app_reports_read(struct app_reports *reports, const char *state_dir, const char *instance);

/* Makes an event of each refused query, and a finding while a database is not restored. */
void app_reports_publish(const struct app_reports *reports, struct queue *queue,
                         struct journal *journal);

#endif
