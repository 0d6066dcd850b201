#include "agent/deploy/git/releases/os_git_undone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/revision/changes.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/desired/earlier_steps.h"

#define WHAT "compare a release with its successor"
#define COUNTS_MAX ((size_t)64 << 10) /* bytes that list the changed files */

enum { OF_REVISION, OF_LATER, OF_EARLIER }; /* indexes of the versions of a path */

struct comparison {
    const char *revision, *later;
    char earlier[COMMIT_TEXT + 2]; /* names the commits in whose history earlier versions are */
};

/* Sets *@is_back if .later has an earlier version of @path, or has removed what is @required. */
static int check_path(const struct git_repo *repo, const char *path, bool required,
                      const struct comparison *c, bool *is_back, struct err *err)
{
    char limit[32];
    const struct git_call call = {.args = {"rev-list", limit, "--full-history", c->earlier, "--",
                                           path[0] != '\0' ? path : NULL},
                                  .commits = {c->revision, c->later},
                                  .output_max = (size_t)(GIT_RELEASES_MAX + 1) * COMMIT_TEXT};
    uint64_t versions[OF_EARLIER + GIT_RELEASES_MAX];
    struct child_result earlier;
    struct git_objects names = {0};
    size_t count = OF_EARLIER;
    int rc;

    snprintf(limit, sizeof limit, "--max-count=%d", GIT_RELEASES_MAX);
    rc = git_read(repo, &call, &earlier, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    git_objects_add(&names, "%s:%s", c->revision, path);
    git_objects_add(&names, "%s:%s", c->later, path);
    for (size_t i = 0; i < earlier.output_size / COMMIT_TEXT && i < GIT_RELEASES_MAX; i++, count++)
        git_objects_add(&names, "%.40s:%s", earlier.output + i * COMMIT_TEXT, path);
    child_result_free(&earlier);
    rc = git_identify_objects(repo, &names, versions, err);
    if (rc != ERR_NONE || versions[OF_LATER] == versions[OF_REVISION])
        return rc;
    *is_back = required && versions[OF_LATER] == 0;
    for (size_t i = OF_EARLIER; i < count; i++)
        *is_back = *is_back || versions[i] == versions[OF_LATER];
    return ERR_NONE;
}

/* The file of release steps is left out, because a rollback writes a new one. */
static bool has_same_files(const struct git_repo *repo, const char *app, const char *folder,
                           const char *a, const char *b)
{
    char steps[2 + DESIRED_PATH_MAX] = ":!";
    const struct git_call call = {
        .args = {"diff-tree", "-r", "--quiet", a, b, "--", folder, steps}};

    earlier_steps_path(app, steps + 2);
    return git_do(repo, &call, ERR_IO, NULL, WHAT) == ERR_NONE;
}

/* The lines that @b adds to and removes from the files of @a that remain. 0: none, or not known. */
static long count_changed_lines(const struct git_repo *repo, const char *folder, const char *a,
                                const char *b)
{
    const struct git_call call = {
        .args = {"diff-tree", "-r", "-z", "--numstat", "--diff-filter=d", a, b, "--", folder},
        .output_max = COUNTS_MAX};
    struct child_result files;
    long count = 0;

    if (git_read(repo, &call, &files, NULL, WHAT) != ERR_NONE)
        return 0;
    for (char *at = files.output; at < files.output + files.output_size; at += strlen(at) + 1) {
        count += strtol(at, &at, 10);
        count += strtol(at, &at, 10);
    }
    child_result_free(&files);
    return count;
}

/* Whether @later changes only other lines than @revision has. Two settings may together give files
 * that the app has had before, and yet the second keeps the first. */
static bool builds_on(const struct git_repo *repo, const char *folder, const char *parent,
                      const char *revision, const char *later)
{
    long first = count_changed_lines(repo, folder, parent, revision);
    long second = count_changed_lines(repo, folder, revision, later);

    return first > 0 && second > 0 &&
           count_changed_lines(repo, folder, parent, later) == first + second;
}

static int find_discarded(const struct git_repo *repo, const char *revision, const char *later,
                          bool *is_discarded, struct err *err)
{
    char trailer[32 + COMMIT_TEXT], range[2 * COMMIT_TEXT + 2];
    const struct git_call call = {.args = {"rev-list", "-1", trailer, range, "--"},
                                  .commits = {revision, later}};
    struct child_result found;
    int rc;

    snprintf(trailer, sizeof trailer, "--grep=^" GIT_DISCARDS_TRAILER ": %.40s$", revision);
    snprintf(range, sizeof range, "%.40s..%.40s", revision, later);
    rc = git_read(repo, &call, &found, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    *is_discarded = found.output_size > 0;
    child_result_free(&found);
    return ERR_NONE;
}

int git_is_undone(const struct git_repo *repo, const char *app, const char *revision,
                  const char *later, bool *is_undone, struct err *err)
{
    char folder[DESIRED_PATH_MAX], code[DESIRED_PATH_MAX], parent[COMMIT_TEXT + 1];
    struct comparison of_files = {.revision = revision, .later = later}, of_code = of_files;
    int rc;

    *is_undone = false;
    rc = find_discarded(repo, revision, later, is_undone, err);
    if (rc != ERR_NONE || *is_undone)
        return rc;
    snprintf(folder, sizeof folder, "apps/%s", app);
    snprintf(code, sizeof code, "apps/%s/src", app);
    snprintf(parent, sizeof parent, "%.40s^", revision);
    snprintf(of_files.earlier, sizeof of_files.earlier, "%.40s^@", later);
    /* New code from the other side of a merge takes back other code, but no setting. */
    if (name_valid(app) && has_same_files(repo, app, code, parent, revision))
        snprintf(of_code.earlier, sizeof of_code.earlier, "%.40s", revision);
    else
        of_code = of_files;
    if (name_valid(app) && builds_on(repo, folder, parent, revision, later))
        return check_path(repo, code, false, &of_code, is_undone, err);
    /* The whole tree stands for the objects of k3s, and for sources outside the app's folder. */
    rc = check_path(repo, strcmp(app, PART_CLUSTER) == 0 ? PART_CLUSTER : "", false, &of_files,
                    is_undone, err);
    if (rc != ERR_NONE || *is_undone || !name_valid(app))
        return rc;
    rc = check_path(repo, folder, true, &of_files, is_undone, err);
    if (rc == ERR_NONE && !*is_undone)
        rc = check_path(repo, code, false, &of_code, is_undone, err);
    if (rc == ERR_NONE && !*is_undone)
        *is_undone = has_same_files(repo, app, folder, parent, later) &&
                     !has_same_files(repo, app, folder, revision, later);
    return rc;
}
