/* GET /v1/verdict, which a push asks for five times a second. The answer comes from memory. Only
 * for a commit that was replaced does Git tell whether the successor contains it or takes it back.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/deploy/release_json.h"
#include "agent/daemon/api/inside.h"
#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/releases/os_git_undone.h"
#include "agent/runtime/task.h"

#define PREFIX_MIN 4            /* as in Git */
#define VERDICT_COMPARED_MAX 16 /* apps of one commit that are compared with their successors */

struct succession {
    char app[NODE_NAME_MAX + 1];
    char revision[COMMIT_TEXT];
    /* Later commits that have asked for the app. .judged is the first that was not replaced. */
    char next[COMMIT_TEXT], judged[COMMIT_TEXT], newest[COMMIT_TEXT];
};

struct verdict_task {
    const struct git_repo *repo;
    struct http_request *request;
    json_t *verdict;
    struct succession items[VERDICT_COMPARED_MAX];
    size_t count;
    int rc;
    struct err err;
};

static bool is_replaced(const struct app_release *release)
{
    return release->value.result == APP_RELEASE_DROPPED ||
           release->value.result == APP_RELEASE_REPLACED;
}

static void add_succession(struct verdict_task *task, const struct release_log *log, size_t at)
{
    const struct value_app_release *value = &log->items[at]->value;
    size_t newest = release_log_first(log, value->app), judged = at - 1;
    struct succession *item;

    if (newest == at || task->count == VERDICT_COMPARED_MAX)
        return;
    while (judged > newest && is_replaced(log->items[judged]))
        judged--;
    item = &task->items[task->count++];
    memcpy(item->app, value->app, sizeof item->app);
    memcpy(item->revision, value->revision, COMMIT_TEXT);
    memcpy(item->next, log->items[at - 1]->value.commit, COMMIT_TEXT);
    memcpy(item->judged, log->items[judged]->value.commit, COMMIT_TEXT);
    memcpy(item->newest, log->items[newest]->value.commit, COMMIT_TEXT);
}

/* Whether the app at the index @at has got another revision before its verdict. */
static bool is_overwritten(const struct release_log *log, size_t at)
{
    return is_replaced(log->items[at]) && at > 0 &&
           strcmp(log->items[at - 1]->value.revision, log->items[at]->value.revision) != 0;
}

static int compare(struct verdict_task *task, const struct succession *item, bool *is_undone)
{
    const char *later;
    bool follows = false;
    int rc = git_is_ancestor(task->repo, item->revision, item->next, &follows, &task->err);

    later = follows ? item->next : item->newest; /* else the next is on another side of a merge */
    if (rc == ERR_NONE)
        rc = git_is_undone(task->repo, item->app, item->revision, later, is_undone, &task->err);
    /* The next one has kept it, but has not run to a verdict either. */
    if (rc == ERR_NONE && follows && !*is_undone && strcmp(item->judged, item->next) != 0) {
        rc = git_is_undone(task->repo, item->app, item->revision, item->judged, is_undone,
                           &task->err);
        later = *is_undone ? item->judged : later;
    }
    if (item == task->items || *is_undone)
        json_object_set_new(task->verdict, "replacedBy", json_string(later));
    if (*is_undone)
        json_object_update_new(
            task->verdict,
            json_pack("{s:s, s:s, s:s}", "app", item->app, "revision", item->revision, "state",
                      git_has_conflict(task->repo, item->app) ? "set aside" : "undone"));
    return rc;
}

static void compare_all(void *value, struct store *store)
{
    struct verdict_task *task = value;
    bool is_undone = false;

    (void)store;
    for (size_t i = 0; i < task->count && task->rc == ERR_NONE && !is_undone; i++)
        task->rc = compare(task, &task->items[i], &is_undone);
}

static void reply(void *value)
{
    struct verdict_task *task = value;

    if (task->rc == ERR_NONE) {
        api_reply_json(task->request, task->verdict);
        return;
    }
    json_decref(task->verdict);
    api_reply_error(task->request, &task->err);
}

void api_get_verdict(struct api *api, struct http_request *request)
{
    const char *prefix = http_query(request, "commit");
    const struct commits *commits = node_commits(api->self->node);
    const struct release_log *log = release_view_log(commits);
    struct verdict_task task = {.repo = &api->repository->repo, .request = request};
    struct release_view view;

    if (prefix == NULL || strlen(prefix) < PREFIX_MIN ||
        prefix[strspn(prefix, "0123456789abcdef")] != '\0') {
        uv_http_text(request, 400, "name a commit by at least %d digits of its id\n", PREFIX_MIN);
        return;
    }
    view = release_view_commit(commits, prefix);
    task.verdict = release_json_verdict(commits, &view, prefix);
    if (view.state != RELEASE_STATE_DROPPED && view.state != RELEASE_STATE_REPLACED) {
        reply(&task);
        return;
    }
    add_succession(&task, log, view.at);
    for (size_t at = 0; at < log->count; at++)
        if (at != view.at && strcmp(log->items[at]->value.commit, view.record->value.commit) == 0 &&
            is_overwritten(log, at))
            add_succession(&task, log, at);
    task.rc = task_start(api->repository->git, compare_all, reply, &task, sizeof task, &task.err);
    if (task.rc != ERR_NONE)
        reply(&task);
}
