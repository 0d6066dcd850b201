/* The part of import_plan for an app that was removed, and that a push brings back. */
#ifndef COVEY_AGENTCTL_APPS_OS_COMEBACK_H
#define COVEY_AGENTCTL_APPS_OS_COMEBACK_H

#include "tools/agentctl/apps/push/os_import.h"

struct push_comeback { /* starts as {0} */
    const struct git_repo *repo;
    const char *head;
    const struct import *import;
    json_t *earlier;      /* as in struct removed_app */
    struct text since;    /* the app's settings in .head */
    struct text restored; /* those with its earlier protections */
};

/* Adds the earlier protections to the app's settings in @files, contents by path. That comes before
 * the plan, which depends on them. Errors: those of removed_app_read and removed_app_restore. */
int push_comeback_begin(struct push_comeback *comeback, const struct git_repo *repo,
                        const char *head, const struct import *import, json_t *files,
                        struct err *err);

/* Adds those settings and their secrets to the planned @changes, and prints what comes back.
 * Errors: ERR_LIMIT, and those of removed_app_finish. */
int push_comeback_finish(const struct push_comeback *comeback, struct import_changes *changes,
                         struct err *err);

void push_comeback_free(struct push_comeback *comeback);

#endif
