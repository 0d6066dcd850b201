/* The releases and restore points of the apps that the status page has shown last. agentd knows no
 * database, so a job reads them: one at a time, because any visitor can ask. */
#ifndef COVEY_DAEMON_API_PAGE_APP_LISTS_H
#define COVEY_DAEMON_API_PAGE_APP_LISTS_H

#include <jansson.h>

#include "agent/runtime/jobs/uv_job_table.h"

#define APP_LISTS_KEPT 4

struct app_listing {
    char app[NODE_NAME_MAX + 1];
    bool has_output; /* its causes quote programs, so it is only for readers with a key */
    uint64_t state;  /* of the app when the reading began */
    mono_t time;     /* when the reading began; once it is kept, when it ended */
    json_t *lines;   /* as struct page_app has them */
};

struct app_lists { /* begins with its first member */
    struct job_table *table;
    struct app_listing reading, kept[APP_LISTS_KEPT];
};

/* Starts to read the lists of @app if they are outdated. True: they are worth a short wait. */
bool app_lists_refresh(struct app_lists *lists, const struct status *status, const char *app,
                       bool has_output);

/* The lines are borrowed until the loop runs again. NULL: there are no recent ones. */
const json_t *app_lists_get(const struct app_lists *lists, const char *app, bool has_output);

void app_lists_close(struct app_lists *lists);

#endif
