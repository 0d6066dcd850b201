/* Finds the versions that merges have set aside. The history is the only record of them, so all
 * nodes agree, also after a restart. */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/settings/settings.h"

#define MERGES_MAX "64" /* the newest merges with conflicts that are read after a start */
#define TRAILERS_MAX ((size_t)256 << 10)

static int find_trailer(const struct git_repo *repo, const char *head,
                        const struct git_conflict *conflict, const char *trailer, bool *is_found,
                        struct err *err)
{
    char pattern[NODE_NAME_MAX + 32];
    const struct git_call call = {.args = {"rev-list", "-1", "--ancestry-path", pattern, head,
                                           "--not", conflict->merge, "--"}};

    snprintf(pattern, sizeof pattern, "--grep=^%s: %s$", trailer, conflict->app);
    return git_finds_any(repo, &call, is_found, err);
}

/* A conflict without a kind is from 0.6, where any change of the app has settled it. */
static int find_newer_code(const struct git_repo *repo, const char *head,
                           const struct git_conflict *conflict, bool *is_found, struct err *err)
{
    char code[DESIRED_PATH_MAX], manifest[DESIRED_PATH_MAX];
    const struct git_call call = {.args = {"rev-list", "-1", "--ancestry-path", "--full-history",
                                           "--no-merges", head, "--not", conflict->set_aside, "--",
                                           code, manifest},
                                  .commits = {conflict->set_aside}};

    snprintf(code, sizeof code, "apps/%s%s", conflict->app,
             conflict->kind[0] != '\0' ? "/src" : "");
    generated_path(conflict->app, manifest);
    return git_finds_any(repo, &call, is_found, err);
}

static int find_answer(const struct git_repo *repo, const char *head,
                       const struct git_conflict *conflict, bool *is_settled, struct err *err)
{
    /* No push brings a setting back, so only its dismissal counts. */
    bool is_setting = strcmp(conflict->kind, GIT_SET_ASIDE_SETTINGS) == 0;
    int rc = is_setting ? git_commit_exists(repo, conflict->set_aside, err)
                        : find_newer_code(repo, head, conflict, is_settled, err);

    if (rc == ERR_NONE && !*is_settled && !is_setting)
        rc = find_trailer(repo, head, conflict, "Retry", is_settled, err);
    if (rc == ERR_NONE && !*is_settled)
        rc = find_trailer(repo, head, conflict, GIT_DISMISSES_TRAILER, is_settled, err);
    return rc;
}

/* Adds @conflict to @list, unless it is there already, is settled in list->head, or does not fit.
 */
static int add_if_open(const struct git_repo *repo, struct git_conflict conflict,
                       struct git_conflicts *list, struct err *err)
{
    char folder[NODE_NAME_MAX + sizeof "apps/"];
    struct merge_version taken = {0};
    bool is_settled = false;
    int rc;

    for (size_t i = 0; i < list->count; i++)
        if (strcmp(list->items[i].app, conflict.app) == 0 &&
            strcmp(list->items[i].set_aside, conflict.set_aside) == 0)
            return ERR_NONE;
    if (list->count == GIT_CONFLICTS_MAX)
        return ERR_NONE;
    snprintf(folder, sizeof folder, "apps/%s", conflict.app);
    rc = find_answer(repo, list->head, &conflict, &is_settled, err);
    if (rc == ERR_NOTFOUND || rc == ERR_INVALID) /* a person has written the trailer */
        return ERR_NONE;
    if (rc != ERR_NONE || is_settled)
        return rc;
    rc = git_find_version(repo, list->head, folder, &taken, err);
    memcpy(conflict.taken, taken.commit, sizeof conflict.taken);
    if (rc == ERR_NONE && strcmp(conflict.taken, conflict.set_aside) != 0)
        list->items[list->count++] = conflict;
    return rc;
}

/* Adds the conflicts of the merges after the commit @since, which may be "". */
static int add_new(const struct git_repo *repo, const char *since, struct git_conflicts *list,
                   struct err *err)
{
    const struct git_call call = {.args = {"rev-list", "--merges", ("--max-count=" MERGES_MAX),
                                           "--ignore-missing",
                                           ("--grep=^" GIT_SET_ASIDE_TRAILER ": "),
                                           ("--format=%(trailers:key=" GIT_SET_ASIDE_TRAILER ")"),
                                           list->head, "--not", since[0] != '\0' ? since : NULL},
                                  .commits = {list->head},
                                  .output_max = TRAILERS_MAX};
    struct git_conflict conflict = {0};
    struct child_result merges;
    int rc = git_read(repo, &call, &merges, err, "list the merges");

    if (rc != ERR_NONE)
        return rc;
    for (char *rest = merges.output; rc == ERR_NONE && rest != NULL;) {
        const char *line = strsep(&rest, "\n");

        if (sscanf(line, "commit %40s", conflict.merge) == 1)
            continue;
        conflict.kind[0] = '\0';
        if (sscanf(line, GIT_SET_ASIDE_TRAILER ": %63s %40s %8s", conflict.app, conflict.set_aside,
                   conflict.kind) >= 2 &&
            name_valid(conflict.app))
            rc = add_if_open(repo, conflict, list, err);
    }
    child_result_free(&merges);
    return rc;
}

int git_update_conflicts(const struct git_repo *repo, const char *head,
                         struct git_conflicts *conflicts, struct err *err)
{
    bool is_complete = conflicts->count < GIT_CONFLICTS_MAX;
    struct git_conflicts next = {0};
    int rc;

    if (strcmp(head, conflicts->head) == 0)
        return ERR_NONE;
    snprintf(next.head, sizeof next.head, "%s", head);
    rc = add_new(repo, is_complete ? conflicts->head : "", &next, err);
    for (size_t i = 0; rc == ERR_NONE && i < conflicts->count; i++)
        rc = add_if_open(repo, conflicts->items[i], &next, err);
    if (rc == ERR_NONE)
        *conflicts = next;
    return rc;
}

bool git_has_conflict(const struct git_repo *repo, const char *app)
{
    struct git_conflicts conflicts = {0};
    char head[COMMIT_TEXT];

    if (git_head(repo, head, NULL) == ERR_NONE)
        (void)git_update_conflicts(repo, head, &conflicts, NULL);
    for (size_t i = 0; i < conflicts.count; i++)
        if (strcmp(conflicts.items[i].app, app) == 0)
            return true;
    return false;
}
