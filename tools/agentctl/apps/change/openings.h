/* Finds what is open in an app because an earlier Covey has deployed it, and closes that. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_OPENINGS_H
#define COVEY_AGENTCTL_APPS_CHANGE_OPENINGS_H

#include "tools/agentctl/apps/push/os_import.h"

struct openings {      /* starts as {0} */
    struct text lines; /* one for each opening that the app's next push closes */
    json_t *plain;     /* the set of variables whose secret is plain text in its settings */
};

/* Reads @app in the @commit of the cluster's repository @repo. It asks no registry, and changes
 * nothing. Free @openings also after an error. Errors: those of Git, and ERR_NOMEM. */
int openings_find(const struct context *context, const struct git_repo *repo, const char *commit,
                  const char *app, struct openings *openings, struct err *err);
void openings_free(struct openings *openings);

struct closing {
    json_t *files;      /* gets the changes: contents by path */
    struct text lines;  /* as in struct openings; without any, nothing is changed */
    struct text notice; /* as in struct import_changes */
};

/* Plans a push of the files that @app has in @before, an answer to GET /v1/files, if it has an
 * opening. The caller frees the texts. Errors: those of apps_plan_push. */
int openings_close(const struct context *context, const json_t *before, const char *app,
                   struct closing *closing, struct err *err);

#endif
