/* Reads what a database server says about its apps (query_limits/server_files.h). Pure. */
#ifndef COVEY_FOLDERS_REPORTS_H
#define COVEY_FOLDERS_REPORTS_H

#include <stddef.h>

#include "proto/base/id.h"

#define APP_REPORTS_MAX 16 /* of each kind in one reading; further ones are left out */

enum app_report_kind {
    APP_REPORT_MEMORY,
    APP_REPORT_DISK,
    APP_REPORT_UNLOADED,
    APP_REPORT_READ_ONLY,
    APP_REPORT_KINDS
};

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

/* Adds those in @lines, a file of the server @instance, and overwrites that text. Lines of another
 * form are skipped. */
void app_reports_parse(struct app_reports *reports, const char *instance, char *lines);

#endif
