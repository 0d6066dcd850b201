/* Reads what an app was before its removal, and adds its protections (generate/comeback.h) and
 * their secrets to the commit that brings it back. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_REMOVED_APP_H
#define COVEY_AGENTCTL_APPS_CHANGE_REMOVED_APP_H

#include "agent/deploy/git/os_git.h"
#include "tools/agentctl/generate/comeback.h"
#include "tools/agentctl/lib/agentctl.h"

/* Each sets *@earlier, which the caller releases, to the files of the last commit that had @app, as
 * GET /v1/files answers. NULL: the app exists, or has never existed. Errors: those of
 * client_request, and those of Git. */
int removed_app_fetch(const struct context *context, const char *app, json_t **earlier,
                      struct err *err);
int removed_app_read(const struct git_repo *repo, const char *head, const char *app,
                     json_t **earlier, struct err *err);

struct removed_app {
    const char *name;
    json_t *earlier;               /* as above; with NULL, nothing below has an effect */
    const char *since;             /* as in struct comeback */
    const struct desired *desired; /* of the branch */
};

/* As comeback_restore. */
int removed_app_restore(const struct removed_app *app, struct text *settings, struct err *err);

/* As comeback_finish, but it adds the secrets that the branch lacks to @files, contents by path. */
int removed_app_finish(const struct removed_app *app, const char *manifest, struct text *settings,
                       json_t *files, struct text *lines, struct err *err);

#endif
