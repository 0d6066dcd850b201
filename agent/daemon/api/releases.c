/* The releases of one app, and the commit that rolls it back. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/good_revisions.h"
#include "agent/daemon/api/deploy/deployments.h"
#include "agent/daemon/api/deploy/release_json.h"
#include "agent/daemon/api/deploy/release_results.h"
#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/status_json.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/deploy/git/releases/os_git_removed.h"
#include "agent/deploy/git/releases/os_git_undone.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"

#define ROLLBACK_TEXT_MAX 1024

/* Answers @request and returns false if @app or @commit, which may be NULL, is malformed. */
static bool check_query(struct http_request *request, const char *app, const char *commit)
{
    if (app != NULL && name_valid(app) && (commit == NULL || strlen(commit) < COMMIT_TEXT))
        return true;
    uv_http_text(request, 400, "name an app, as in ?app=shop, and a commit by its full id\n");
    return false;
}

/* *@named is the release of @commit, which may be ""; or NULL. @releases NULL: there was no memory.
 */
static int read_releases(const struct git_repo *repo, const char *app, const char *commit,
                         struct git_releases *releases, const struct git_release **named,
                         struct err *err)
{
    int rc = releases != NULL ? git_list_releases(repo, app, releases, err)
                              : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    *named = NULL;
    if (rc == ERR_NONE && commit[0] != '\0')
        rc = git_find_release(repo, releases, commit, named, err);
    return rc;
}

/* ---- the list: the node has the records, the store older results, and Git the commits ---- */

struct list_task {
    struct api *api;
    struct http_request *request;
    char app[NODE_NAME_MAX + 1];
    char running[COMMIT_TEXT];
    json_t *records, *earlier; /* as release_results_add takes them */
    struct git_releases *releases;
    json_t *document;
    struct err err;
};

static bool is_dropped(const struct git_releases *releases, const struct git_release *release)
{
    for (const struct git_release *later = releases->items; later < release; later++)
        if (strcmp(later->drops, release->commit) == 0)
            return true;
    return false;
}

static json_t *list_releases(const struct git_repo *repo, const struct git_releases *releases,
                             const struct git_release *running, struct err *err)
{
    const struct git_release *wanted;
    json_t *items;

    if (git_find_release(repo, releases, releases->head, &wanted, err) != ERR_NONE)
        return NULL;
    if (wanted != NULL && wanted->code == releases->items[0].code)
        wanted = &releases->items[0]; /* a retry or a merge has asked for those files again */
    items = json_array();
    for (const struct git_release *r = releases->items; r < releases->items + releases->count;
         r++) {
        char code[17] = "";

        if (r->code != 0)
            snprintf(code, sizeof code, "%016" PRIx64, r->code);
        json_array_append_new(items,
                              json_pack("{s:s, s:s, s:o, s:s, s:s, s:b, s:b, s:b, s:b, s:b}",
                                        "commit", r->commit, "sourceCommit", r->source, "time",
                                        status_json_time(r->time), "subject", r->subject, "code",
                                        code, "running", r == running, "inBranch", r == wanted,
                                        "setAside", (int)r->is_set_aside, "merge", (int)r->is_merge,
                                        "dropped", (int)is_dropped(releases, r)));
    }
    return status_json_list("ReleaseList", items);
}

static void add_ready(json_t *earlier, const char *commit)
{
    json_array_insert_new(earlier, 0, json_pack("{s:s, s:s}", "commit", commit, "result", "ready"));
}

static void read_earlier_results(void *value, struct store *store)
{
    struct list_task *task = value;
    struct store_history *steps;
    struct good_revisions good;
    size_t count;

    if (good_revisions_read(store, task->app, &good, &task->err) != ERR_NONE ||
        store_history(store, STORE_HISTORY_MAX, &steps, &count, &task->err) != ERR_NONE)
        return;
    task->err.code = ERR_NONE; /* the app may have had no good revision */
    task->earlier = deployments_list(steps, count, "", count);
    for (size_t i = 0; i < good.count; i++)
        add_ready(task->earlier, good.commits[i]);
    free(steps);
}

static void mark_undone(const struct git_repo *repo, const char *app, json_t *record)
{
    bool is_undone = false;

    if (strcmp(release_json_string(record, "state"), "replaced") == 0)
        (void)git_is_undone(repo, app, release_json_string(record, "revision"),
                            release_json_string(record, "replacedBy"), &is_undone, NULL);
    if (is_undone)
        json_object_set_new(record, "state", json_string("undone"));
}

/* If too many commits have arrived at once, a record has the last of them, which need not be a
 * release. What was ready is the release that this commit has. */
static void add_ready_releases(const struct git_repo *repo, struct list_task *task)
{
    for (size_t i = 0; i < json_array_size(task->records); i++) {
        const json_t *record = json_array_get(task->records, i);
        const char *commit = release_json_string(record, "commit");
        const struct git_release *release = NULL;

        if (strcmp(release_json_string(record, "state"), "ready") != 0)
            continue;
        (void)git_find_release(repo, task->releases, commit, &release, NULL);
        if (release == NULL) /* the other records are older still */
            return;
        if (strcmp(release->commit, commit) != 0)
            add_ready(task->earlier, release->commit);
    }
}

static void read_commits(void *value, struct store *store)
{
    struct list_task *task = value;
    const struct git_repo *repo = &task->api->repository->repo;
    const struct git_release *running;

    (void)store;
    if (read_releases(repo, task->app, task->running, task->releases, &running, &task->err) !=
        ERR_NONE)
        return;
    task->document = list_releases(repo, task->releases, running, &task->err);
    for (size_t i = 0; i < json_array_size(task->records); i++)
        mark_undone(repo, task->app, json_array_get(task->records, i));
    add_ready_releases(repo, task);
    release_results_add(json_object_get(task->document, "items"), task->records, task->earlier);
}

static void reply_list(void *value)
{
    struct list_task *task = value;

    api_reply_outcome(task->request, task->document, &task->err);
    json_decref(task->records);
    json_decref(task->earlier);
    free(task->releases);
}

static void start_reading_commits(void *value)
{
    struct list_task *task = value;

    if (task->earlier == NULL || task_start(task->api->repository->git, read_commits, reply_list,
                                            task, sizeof *task, &task->err) != ERR_NONE)
        reply_list(task);
}

/* The record says only that it waits for another node, whose instances say why. */
static void explain_wait(const struct status *status, const char *app, json_t *record)
{
    json_t *wait = json_object_get(record, "waitsFor");
    const char *node = release_json_string(wait, "node");
    const char *reason = release_results_find_wait(status, app, node);

    if (reason != NULL &&
        strcmp(release_json_string(wait, "code"), release_cause_name(CAUSE_NODE)) == 0)
        json_object_set_new(wait, "message", json_sprintf("on %s: %s", node, reason));
}

/* The node has parsed the files of @app already, unless it runs an earlier revision of it. */
static struct git_releases *prepare_releases(const struct node *node, const char *app)
{
    struct git_releases *releases = calloc(1, sizeof *releases);
    const struct recipe *recipe = node_recipe(node);
    char folder[DESIRED_PATH_MAX];

    if (releases == NULL || recipe == NULL || node_desired(node) == NULL)
        return releases;
    snprintf(folder, sizeof folder, "apps/%s/", app);
    if (strcmp(recipe_find_source(recipe, folder), recipe->head) == 0)
        git_expect_releases(recipe->head, node_desired(node), app, releases);
    return releases;
}

void api_get_releases(struct api *api, struct http_request *request)
{
    const char *app = http_query(request, "app"), *running = http_query(request, "running");
    struct list_task task = {.api = api, .request = request};
    struct status *status =
        check_query(request, app, running) ? api_take_status(api, request) : NULL;

    if (status == NULL)
        return;
    snprintf(task.app, sizeof task.app, "%s", app);
    snprintf(task.running, sizeof task.running, "%s",
             running != NULL ? running : release_results_find_serving(status, app));
    task.records = release_json_list(node_commits(api->self->node), app);
    explain_wait(status, app, json_array_get(task.records, 0));
    status_free(status);
    task.releases = prepare_releases(api->self->node, app);
    if (task.records == NULL ||
        task_start(api->persist->store, read_earlier_results, start_reading_commits, &task,
                   sizeof task, &task.err) != ERR_NONE)
        reply_list(&task);
}

/* ---- the rollback ---- */

struct releases_query {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT]; /* "": none was given */
    bool with_settings;
    bool has_settings;
    char manifest[]; /* "": none was given. The text of the settings follows its terminating zero */
};

static json_t *propose_rollback(const struct git_repo *repo, const struct releases_query *query,
                                const struct git_releases *releases, const struct git_release *to,
                                struct err *err)
{
    const char *settings = query->manifest + strlen(query->manifest) + 1;
    const struct git_rollback rollback = {.to = to,
                                          .settings = query->has_settings ? settings : NULL,
                                          .with_settings = query->with_settings,
                                          .now = os_clock_wall_ms() / 1000,
                                          .manifest =
                                              query->manifest[0] != '\0' ? query->manifest : NULL};
    char text[ROLLBACK_TEXT_MAX], commit[COMMIT_TEXT];

    if (to == NULL) {
        err_set(err, ERR_NOTFOUND, "name one of the commits in agentctl releases %s", query->app);
        return NULL;
    }
    if (git_rollback_text(repo, releases, &rollback, text, sizeof text, err) != ERR_NONE ||
        git_write_commit(repo, text, strlen(text), commit, err) != ERR_NONE)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind",
                     "Rollback", "to", to->commit, "commit", commit, "text", text, "mustBeSigned",
                     (int)git_is_strict(repo));
}

static json_t *run_query(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    const struct releases_query *query = value;
    const struct git_release *named;
    struct git_releases *releases = calloc(1, sizeof *releases);
    json_t *document = NULL;

    (void)store;
    if (read_releases(repo, query->app, query->commit, releases, &named, err) == ERR_NONE)
        document = propose_rollback(repo, query, releases, named, err);
    free(releases);
    return document;
}

/* @settings may be NULL. */
static void start_rollback(struct api *api, struct http_request *request, const char *manifest,
                           const char *settings)
{
    const char *app = http_query(request, "app"), *commit = http_query(request, "to");
    size_t manifest_size = strlen(manifest) + 1;
    size_t settings_size = settings != NULL ? strlen(settings) + 1 : 0;
    struct releases_query *query;

    if (!check_query(request, app, commit))
        return;
    query = malloc(sizeof *query + manifest_size + settings_size);
    if (query == NULL) {
        api_reply_nomem(request);
        return;
    }
    query->with_settings = api_query_number(request, "settings", 0) != 0;
    memcpy(query->manifest, manifest, manifest_size);
    query->has_settings = settings != NULL;
    if (settings != NULL)
        memcpy(query->manifest + manifest_size, settings, settings_size);
    snprintf(query->app, sizeof query->app, "%s", app);
    snprintf(query->commit, sizeof query->commit, "%s", commit != NULL ? commit : "");
    api_run(api, request, api->repository->git, run_query, NULL, query,
            sizeof *query + manifest_size + settings_size);
    free(query);
}

void api_get_app_rollback(struct api *api, struct http_request *request)
{
    start_rollback(api, request, "", NULL);
}

void api_post_app_rollback(struct api *api, struct http_request *request)
{
    const char *manifest = api_body_string(api, request, "manifest", "apiVersion: …");

    if (manifest != NULL)
        start_rollback(api, request, manifest,
                       json_string_value(json_object_get(api->body, "settings")));
}

/* ---- a removed app ---- */

static json_t *find_removed(struct api *api, void *app, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    char head[COMMIT_TEXT], last[COMMIT_TEXT];

    (void)store;
    if (git_head(repo, head, err) != ERR_NONE ||
        git_find_removed(repo, head, app, last, err) != ERR_NONE)
        return NULL;
    return json_pack("{s:s, s:s, s:s}", "apiVersion", API_VERSION, "kind", "RemovedApp", "commit",
                     last);
}

void api_get_removed(struct api *api, struct http_request *request)
{
    const char *app = http_query(request, "app");

    if (check_query(request, app, NULL))
        api_run(api, request, api->repository->git, find_removed, NULL, app, strlen(app) + 1);
}
