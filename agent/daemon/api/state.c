/* Handlers that read the desired state: its files, objects and history. */
#include <stdlib.h>
#include <string.h>

#include "agent/cluster/persist/good_revisions.h"
#include "agent/daemon/api/deploy/app_part.h"
#include "agent/daemon/api/deploy/deployments.h"
#include "agent/daemon/api/deploy/release_json.h"
#include "agent/daemon/api/deploy/state_json.h"
#include "agent/daemon/api/inside.h"
#include "agent/runtime/task.h"
#include "proto/base/encoding.h"
#include "proto/base/unicode.h"

#define HISTORY_DEFAULT 20

/* ---- the files of a commit, for agentctl diff ---- */

/* agentctl edits a manifest by its lines, which must be in UTF-8 and end in LF or CRLF. Returns
 * NULL if the file is not text. */
static json_t *file_json(const struct desired_file *file, bool *is_converted)
{
    json_t *string = NULL;
    struct text plain = {0};
    struct unicode_text text;

    (void)unicode_decode(file->data, file->size, &text);
    *is_converted = text.is_converted || newline_is_cr(text.data, text.size);
    unicode_text_free(&text);
    if (!*is_converted && memchr(file->data, '\0', file->size) == NULL)
        string = json_stringn(file->data, file->size);
    else if (unicode_make_plain(file->data, file->size, &plain))
        string = json_stringn(plain.data, plain.size);
    text_free(&plain);
    return string;
}

static json_t *encode_base64(const struct desired_file *file)
{
    char *text = malloc(BASE64_TEXT(file->size));
    json_t *string = NULL;

    if (text != NULL) {
        base64_encode(BASE64_STANDARD, file->data, file->size, text);
        string = json_string_nocheck(text);
    }
    free(text);
    return string;
}

/* "binaryFiles" has the exact bytes of the files that "files" lacks or has converted. */
static json_t *files_json(const char *commit, const struct desired_file *files, size_t count)
{
    json_t *texts = json_object(), *binaries = json_object();

    for (const struct desired_file *file = files; file < files + count; file++) {
        bool is_converted;

        if (!desired_wants(file->path))
            continue;
        if (json_object_set_new(texts, file->path, file_json(file, &is_converted)) != 0 ||
            is_converted)
            json_object_set_new(binaries, file->path, encode_base64(file));
    }
    return json_pack("{s:s, s:s, s:s, s:o, s:o}", "apiVersion", API_VERSION, "kind", "Files",
                     "commit", commit, "files", texts, "binaryFiles", binaries);
}

static void add_blob(void *blobs, const char *path, const char *id)
{
    json_object_set_new(blobs, path, json_string(id));
}

/* A kustomization can include files of any kind from anywhere in the repository. */
static bool has_kustomization(const json_t *files)
{
    const char *path;
    json_t *text;

    json_object_foreach((json_t *)files, path,
                        text) if (strcasestr(path, "/kustomization") != NULL) return true;
    return false;
}

static json_t *run_mixture(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    const struct recipe *recipe = value;
    const char *commit = recipe->commit;
    struct git_mixed mixed;
    json_t *document = NULL;

    (void)store;
    if (git_mixed_read(repo, recipe, &mixed, err) == ERR_NONE)
        document = files_json(commit, mixed.files, mixed.count);
    git_mixed_free(&mixed);
    if (document != NULL && has_kustomization(json_object_get(document, "files"))) {
        json_t *blobs = json_object();
        if (git_list_blobs(repo, commit, add_blob, blobs, NULL) == ERR_NONE)
            json_object_set(document, "blobs", blobs);
        json_decref(blobs);
    }
    return document;
}

static json_t *run_files(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    const char *revision = value;
    struct recipe whole = {0};
    int rc = revision[0] != '\0' && strcmp(revision, "branch") != 0
                 ? git_resolve(repo, revision, whole.head, err)
                 : git_head(repo, whole.head, err);

    memcpy(whole.commit, whole.head, sizeof whole.commit);
    return rc == ERR_NONE ? run_mixture(api, &whole, store, err) : NULL;
}

static json_t *run_part(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct recipe *recipe = value;
    struct git_mixed mixed;
    json_t *document = NULL;

    (void)store;
    if (git_mixed_read_part(&api->repository->repo, recipe, &mixed, err) == ERR_NONE)
        document = files_json(recipe->commit, mixed.files, mixed.count);
    git_mixed_free(&mixed);
    return document;
}

static void start_part(struct api *api, struct http_request *request, const struct recipe *running,
                       const char *app)
{
    struct recipe *part = app_part_choose(running, node_desired(api->self->node), app);

    if (part != NULL)
        api_run(api, request, api->repository->git, run_part, NULL, part, recipe_size(part->count));
    else
        api_reply_nomem(request);
    free(part);
}

/* Without a revision, each app is as it runs. */
void api_get_files(struct api *api, struct http_request *request)
{
    const char *revision = http_query(request, "rev"), *app = http_query(request, "app");
    const struct recipe *running = api->self->node != NULL ? node_recipe(api->self->node) : NULL;
    bool named = revision != NULL, is_for_app = app != NULL && name_valid(app);

    if (!named)
        revision = uv_sync_applied(api->repository->sync);
    if (!named && running != NULL && is_for_app && node_desired(api->self->node) != NULL)
        start_part(api, request, running, app);
    else if (!named && running != NULL)
        api_run(api, request, api->repository->git, run_mixture, NULL, running,
                recipe_size(running->count));
    else if (!named && revision[0] == '\0') /* no commit is applied yet */
        api_reply_json(request, json_pack("{s:s, s:s, s:s, s:{}}", "apiVersion", API_VERSION,
                                          "kind", "Files", "commit", "", "files"));
    else if (strlen(revision) >= GIT_REVISION_MAX)
        uv_http_text(request, 400, "the revision is too long\n");
    else
        api_run(api, request, api->repository->git, run_files, NULL, revision,
                strlen(revision) + 1);
}

/* ---- objects ---- */

static const struct addr *vip_address(const void *context, const struct desired_vip *vip)
{
    return node_vip_address(context, vip);
}

void api_get_objects(struct api *api, struct http_request *request)
{
    const char *kind = http_query(request, "kind");
    const char *name = http_query(request, "name");
    struct status *status = self_status(api->self);
    bool k3s = status != NULL && status->foreign_count == 0; /* no manifest is waiting for k3s */
    json_t *items =
        state_json_objects(node_desired(api->self->node), k3s, vip_address, api->self->node);

    status_free(status);

    for (size_t i = json_array_size(items); i-- > 0;) {
        const json_t *o = json_array_get(items, i);
        if ((kind != NULL &&
             strcasecmp(kind, json_string_value(json_object_get(o, "kind"))) != 0) ||
            (name != NULL && strcmp(name, json_string_value(json_object_get(o, "name"))) != 0))
            json_array_remove(items, i);
    }
    if (name == NULL || json_array_size(items) > 0) {
        api_reply_json(request, status_json_list("ObjectList", items));
        return;
    }
    json_decref(items);
    uv_http_text(request, 404, "there is no %s %s in the desired state. See agentctl get\n",
                 kind != NULL ? kind : "object", name);
}

/* ---- history ---- */

struct history_query {
    size_t limit;
    char running[COMMIT_TEXT];
    bool is_ready;               /* that commit */
    json_t *deployments;         /* borrowed from the answer */
    char app[NODE_NAME_MAX + 1]; /* whose good revisions are wanted too, or "" */
};

static struct history_query make_query(struct api *api, size_t limit)
{
    struct status *status = api->self->node != NULL ? self_status(api->self) : NULL;
    struct history_query query = {.limit = limit < STORE_HISTORY_MAX ? limit : STORE_HISTORY_MAX,
                                  .is_ready = true};

    for (size_t i = 0; status != NULL && i < status->node_count; i++)
        if (status->nodes[i].self)
            memcpy(query.running, status->nodes[i].commit.commit, COMMIT_TEXT);
    for (size_t i = 0; status != NULL && i < status->push_count; i++)
        if (status->pushes[i].state != PUSH_WAITING &&
            strcmp(status->pushes[i].commit, query.running) == 0)
            query.is_ready = false;
    status_free(status);
    return query;
}

static json_t *list_good_revisions(const struct good_revisions *good)
{
    json_t *list = json_array();

    for (size_t i = 0; i < good->count; i++)
        json_array_append_new(list, json_pack("{s:s}", "commit", good->commits[i]));
    return list;
}

static json_t *run_history(struct history_query *query, struct store *store, struct err *err)
{
    struct store_commit applied = {0};
    struct good_revisions good = {0};
    struct store_history *list;
    json_t *document;
    size_t count;

    if (query->app[0] != '\0' && good_revisions_read(store, query->app, &good, err) != ERR_NONE)
        return NULL;
    if (store_history(store, (query->limit + HISTORY_DEFAULT) * DEPLOYMENTS_STEPS, &list, &count,
                      err) != ERR_NONE)
        return NULL;
    (void)store_applied(store, &applied, NULL);
    document = status_json_list(
        "HistoryList", state_json_history(list, count < query->limit ? count : query->limit,
                                          applied.commit, query->is_ready));
    json_object_set_new(document, "deployments",
                        deployments_list(list, count, query->running, query->limit));
    query->deployments = json_object_get(document, "deployments");
    if (query->app[0] != '\0')
        json_object_set_new(document, "goodRevisions", list_good_revisions(&good));
    free(list);
    return document;
}

/* The store, the release records and Git each add to the answer, on their own threads. */
struct history_task {
    struct api *api;
    struct http_request *request; /* NULL: only the page's cache is refreshed */
    struct history_query query;
    void (*done)(void *value);
    json_t *history; /* NULL: see .err */
    struct err err;
};

static void read_steps(void *value, struct store *store)
{
    struct history_task *task = value;

    task->history = run_history(&task->query, store, &task->err);
}

/* The store has no subject for a commit that had failed before this node saw it. */
static bool lacks_subject(const json_t *entry)
{
    return release_json_string(entry, "subject")[0] == '\0';
}

static void describe_missed(void *value, struct store *store)
{
    struct history_task *task = value;
    json_t *entry;
    size_t i;

    (void)store;
    json_array_foreach(task->query.deployments, i, entry)
    {
        struct git_commit info = {0};

        if (!lacks_subject(entry))
            continue;
        (void)git_describe(&task->api->repository->repo, release_json_string(entry, "commit"),
                           &info, NULL);
        json_object_set_new(entry, "subject", status_json_text(info.subject));
        if (info.time != 0 || json_object_get(entry, "time") == NULL)
            json_object_set_new(entry, "time", status_json_time(info.time));
    }
}

/* Takes what the page's cache knows about missed commits. Returns whether Git must tell more. */
static bool recall_missed(const struct api *api, json_t *deployments)
{
    bool needs_git = false;
    json_t *entry;
    size_t i;

    json_array_foreach(deployments, i, entry)
    {
        const json_t *known =
            release_json_find_commit(api->deployments, release_json_string(entry, "commit"));

        if (lacks_subject(entry) && !lacks_subject(known)) {
            json_object_set_new(entry, "subject", json_copy(json_object_get(known, "subject")));
            json_object_set_new(entry, "time", json_copy(json_object_get(known, "time")));
        }
        needs_git = needs_git || lacks_subject(entry);
    }
    return needs_git;
}

static void add_records(void *value)
{
    struct history_task *task = value;
    const struct history_query *query = &task->query;
    struct api *api = task->api;
    bool has_node = api->self->node != NULL && !api->self->stopping;
    struct status *status = has_node && task->history != NULL ? self_status(api->self) : NULL;

    if (status != NULL) {
        deployments_add_waiting(query->deployments, status, query->limit);
        release_json_add_missed(node_commits(api->self->node), query->deployments, query->limit);
        release_json_set_results(node_commits(api->self->node), query->deployments);
        status_free(status);
    }
    if (!recall_missed(api, query->deployments) ||
        task_start(api->repository->git, describe_missed, task->done, task, sizeof *task,
                   &task->err) != ERR_NONE)
        task->done(task);
}

static int start_history(struct history_task *task)
{
    return task_start(task->api->persist->store, read_steps, add_records, task, sizeof *task,
                      &task->err);
}

static void reply_history(void *value)
{
    struct history_task *task = value;

    api_reply_outcome(task->request, task->history, &task->err);
}

void api_get_history(struct api *api, struct http_request *request)
{
    long requested = api_query_number(request, "limit", 0);
    struct history_task task = {
        .api = api,
        .request = request,
        .query = make_query(api, requested > 0 ? (size_t)requested : HISTORY_DEFAULT),
        .done = reply_history};
    const char *app = http_query(request, "app");

    if (app != NULL && name_valid(app))
        snprintf(task.query.app, sizeof task.query.app, "%s", app);
    if (start_history(&task) != ERR_NONE)
        reply_history(&task);
}

static void cache_deployments(void *value)
{
    struct history_task *task = value;
    struct api *api = task->api;

    json_decref(api->deployments);
    api->deployments = api->self->stopping ? NULL : json_incref(task->query.deployments);
    json_decref(task->history);
    api_refreshed(api, task->request);
    api->reading_deployments = false;
}

/* One read at a time, so that visitors of the page cannot fill the store's queue. */
bool api_refresh_deployments(struct api *api, struct http_request *request)
{
    struct history_task task = {.api = api, .request = request, .done = cache_deployments};

    if (api->reading_deployments || api->self->node == NULL || api->self->stopping)
        return false;
    task.query = make_query(api, HISTORY_DEFAULT);
    api->reading_deployments = start_history(&task) == ERR_NONE;
    return api->reading_deployments;
}
