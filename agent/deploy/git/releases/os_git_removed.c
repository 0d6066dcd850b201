#include "agent/deploy/git/releases/os_git_removed.h"

#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"

#define OUTPUT_MAX ((size_t)4 << 20)

/* No workload has run from a commit that is not valid. */
static int find_workload(const struct git_repo *repo, const char *commit, const char *app,
                         bool *is_found, struct err *err)
{
    struct desired *desired = NULL;
    int rc = git_parse_commit(repo, commit, &desired, err);

    *is_found = false;
    for (size_t i = 0; rc == ERR_NONE && i < desired->workload_count; i++)
        *is_found = *is_found || strcmp(desired->workloads[i].app, app) == 0;
    desired_free(desired);
    return rc == ERR_INVALID ? ERR_NONE : rc;
}

/* Between its removal and @head, the app may have had settings that waited for a push. */
int git_find_removed(const struct git_repo *repo, const char *head, const char *app,
                     char last[COMMIT_TEXT], struct err *err)
{
    char folder[DESIRED_PATH_MAX];
    const struct git_call call = {.args = {"--literal-pathspecs", "rev-list", "--date-order",
                                           "--full-history", head, "--", folder},
                                  .commits = {head},
                                  .output_max = OUTPUT_MAX};
    struct child_result changes;
    bool exists = false, is_found = false;
    int rc;

    snprintf(folder, sizeof folder, "apps/%s", app);
    rc = git_read(repo, &call, &changes, err, "read the app's history");
    if (rc != ERR_NONE)
        return rc;
    if (changes.output_size > 0)
        rc = find_workload(repo, head, app, &exists, err);
    for (size_t at = 0; rc == ERR_NONE && !exists && !is_found && at < changes.output_size;
         at += COMMIT_TEXT) {
        (void)git_take_line(changes.output + at, last, COMMIT_TEXT);
        rc = find_workload(repo, last, app, &is_found, err);
    }
    child_result_free(&changes);
    if (rc == ERR_NONE && !is_found)
        rc = err_set(err, ERR_NOTFOUND, "no app %s has been removed", app);
    return rc;
}
