#include "tools/agentctl/apps/push/os_release.h"

#include <stdio.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/deploy/git/releases/os_git_steps.h"
#include "agent/deploy/git/releases/os_git_undone.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/releases.h"

bool release_is_running(const struct context *context, const struct git_repo *cluster,
                        const char *head, const char *app)
{
    char running[COMMIT_TEXT], folder[IMPORT_PATH_SIZE];
    const struct git_call call = {
        .args = {"diff-tree", "-r", "--quiet", running, head, "--", folder}};

    snprintf(folder, sizeof folder, "apps/%s", app);
    return apps_find_running(context, app, running) && !git_has_conflict(cluster, app) &&
           git_do(cluster, &call, ERR_IO, NULL, "compare two commits") == ERR_NONE;
}

void release_add_trailers(const struct context *context, const char *app,
                          struct import_changes *changes)
{
    json_t *status = changes->is_first ? NULL : client_get(context, "/v1/status?brief=1", NULL);
    const char *dropped = status != NULL ? releases_find_unbuilt(status, app) : NULL;

    if (dropped != NULL)
        text_join(changes->message, sizeof changes->message, "\n", GIT_DROPS_TRAILER ": %s",
                  dropped);
    if (changes->is_unchanged)
        text_join(changes->message, sizeof changes->message, "\n", "Retry: %s", app);
    json_decref(status);
}
