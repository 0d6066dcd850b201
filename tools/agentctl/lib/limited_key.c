#include "tools/agentctl/lib/limited_key.h"

#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/agentctl.h"

/* The head of the branch still has a workload that has failed, which the applied state may lack. */
static struct desired *load_head(const struct context *context)
{
    json_t *repository = client_get(context, "/v1/repository", NULL);
    const struct git_repo repo = {.path = member_string(repository, "path"),
                                  .branch = member_string(repository, "branch")};
    struct desired *desired = NULL;
    char head[COMMIT_TEXT];

    if (repository != NULL && git_head(&repo, head, NULL) == ERR_NONE)
        desired = git_load_desired(&repo, head);
    json_decref(repository);
    return desired;
}

bool limited_key_may_read(const struct context *context, const char *name)
{
    const char *app = getenv(LIMITED_KEY_VARIABLE);
    const struct desired_workload *w;
    char workload[NODE_NAME_MAX + 1];
    struct desired *desired;
    bool is_own;

    if (app == NULL)
        return true;
    /* The name becomes part of a request, where "shop.0&name=blog" could mean another app. */
    if (name[strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-._")] != '\0')
        return false;
    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    desired = load_head(context);
    w = desired != NULL ? desired_workload(desired, workload) : NULL;
    is_own = w != NULL && strcmp(w->app, app) == 0;
    desired_free(desired);
    return is_own;
}

bool limited_key_exists(const char *app)
{
    const struct passwd *user = getpwnam(KEYS_USER);
    char path[PATH_MAX], command[sizeof LIMITED_KEY_COMMAND "\"" + NODE_NAME_MAX];
    struct text keys;
    bool exists;

    if (user == NULL || os_path_format(path, NULL, "%s" KEYS_FILE, user->pw_dir) != ERR_NONE ||
        os_file_read(AT_FDCWD, path, 0, KEYS_FILE_MAX, &keys, NULL) != ERR_NONE)
        return false;
    snprintf(command, sizeof command, LIMITED_KEY_COMMAND "%s\"", app);
    exists = strstr(keys.data, command) != NULL;
    text_free(&keys);
    return exists;
}
