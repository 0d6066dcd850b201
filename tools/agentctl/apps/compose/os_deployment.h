/* Deploys one Compose file as a push of it would, without a repository of the app. */
#ifndef COVEY_AGENTCTL_APPS_COMPOSE_OS_DEPLOYMENT_H
#define COVEY_AGENTCTL_APPS_COMPOSE_OS_DEPLOYMENT_H

#include "agent/desired/desired.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

struct deployment {
    const struct context *context;
    const char *app;

    /* These are set by deployment_open. */
    json_t *repository, *before; /* the answers to GET /v1/repository and /v1/files */
    struct desired *desired;
    char path[DESIRED_PATH_MAX]; /* of the Compose file among the app's files */
    struct text deployed;        /* that file; empty: the app is new */

    /* The caller sets these. All after the first two may be NULL. */
    const char *compose, *subject, *env;
    json_t *entry;      /* what -o json says of the store's entry; borrowed */
    bool has_made_env;  /* as in struct import */
    const char *advice; /* lines that follow a refusal */
    /* Changes the text of the app's settings.yaml in the same commit. */
    int (*edit_settings)(const void *editor, struct text *file, const char *path, struct err *err);
    const void *editor;
    struct text notice; /* lines that are printed once the commit is made */
};

/* Reads what the branch has of @app. With @will_commit, it checks that this Pi can. Close
 * @deployment after an error too. Errors: ERR_EXISTS (the app has no Compose file), ERR_INVALID
 * (its name), and those of apps_get_repository. */
int deployment_open(struct deployment *deployment, const struct context *context, const char *app,
                    bool will_commit, struct err *err);
void deployment_close(struct deployment *deployment);

/* The text of the app's settings.yaml in the branch, or "". */
const char *deployment_read_settings(const struct deployment *deployment);

/* Lines that warn of the data of a removed app with the same name, which a new app would get. */
int deployment_find_leftovers(const struct deployment *deployment, struct text *lines,
                              struct err *err);

/* Commits the settings of --set. Then it plans the file, and unless --dry-run is given, commits it
 * and follows its health check. Both print the result, with -o json as a ComposeDeployment, and
 * return the exit status. */
int deployment_run(struct deployment *deployment);
int deployment_refuse(const struct deployment *deployment, const struct err *err);

#endif
