/* What the database servers on this node say about their apps (query_limits/server_files.h). */
#ifndef COVEY_FOLDERS_UV_FOLDERS_REPORTS_H
#define COVEY_FOLDERS_UV_FOLDERS_REPORTS_H

#include "agent/data/folders/reports.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"

/* Adds those in the data folder of the server @instance. It blocks, so a worker calls it. */
void app_reports_read(struct app_reports *reports, const char *state_dir, const char *instance);

/* Makes an event of each refused query, and a finding while a database is not restored or is
 * read-only. */
void app_reports_publish(const struct app_reports *reports, struct queue *queue,
                         struct journal *journal);

#endif
