/* Changes to the repository: allowed signers, rollbacks and other commits, the connected remote,
 * and a Git host's webhook. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/status_disk.h"
#include "agent/daemon/api/deploy/remote_json.h"
#include "agent/daemon/api/inside.h"
#include "agent/deploy/git/branch/os_git_accept.h"
#include "agent/deploy/git/releases/os_git_steps.h"
#include "agent/desired/parse/sources.h"
#include "agent/desired/parse/store_path.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "proto/keys/hmac.h"

#define SIGNERS_PATH 4200
#define COMMIT_BYTES_MAX 16384
#define SECRET_MAX 256
#define FILES_COUNT_MAX 256 /* files of one request */

/* ---- allowed signers ---- */

void api_get_trust(struct api *api, struct http_request *request)
{
    char path[SIGNERS_PATH] = "";
    bool on = git_is_strict(&api->repository->repo);

    git_signers_path(&api->repository->repo, path, sizeof path);
    api_reply_json(request, json_pack("{s:s, s:s, s:b, s:s, s:s}", "apiVersion", API_VERSION,
                                      "kind", "Trust", "on", (int)on, "file", path, "message",
                                      on ? "only commits of allowed signers are applied"
                                         : "every commit that is pushed is applied"));
}

/* Checks that each line has a key (ssh-keygen(1), ALLOWED SIGNERS), and that there is at least
 * one. */
static bool are_signers(const char *text)
{
    bool any = false;

    while (*text != '\0') {
        size_t len = strcspn(text, "\n");
        bool is_entry = len > 0 && text[0] != '#';
        if (is_entry && memmem(text, len, " ssh-", 5) == NULL &&
            memmem(text, len, " sk-", 4) == NULL && memmem(text, len, " ecdsa-", 7) == NULL)
            return false;
        any |= is_entry;
        text += len + (text[len] == '\n');
    }
    return any;
}

void api_post_trust(struct api *api, struct http_request *request)
{
    const char *signers = NULL;
    char path[SIGNERS_PATH];
    struct err err = {.code = ERR_NONE};

    if (json_unpack(api->body, "{s:s}", "signers", &signers) != 0)
        err_set(&err, ERR_INVALID, "expected {\"signers\": \"ann@home ssh-ed25519 AAAA…\"}");
    else if (request->uid != 0 && request->uid != geteuid())
        err_set(&err, ERR_DENIED, "only root may change the allowed signers: use sudo");
    else if (git_signers_path(&api->repository->repo, path, sizeof path) != ERR_NONE)
        err_set(&err, ERR_LIMIT, "the path of the repository is too long");
    else if (signers[0] == '\0') {
        if (unlink(path) == 0)
            os_file_sync_parent(AT_FDCWD, path, &err);
        else if (errno != ENOENT)
            err_errno(&err, ERR_IO, errno, "remove %s", path);
    } else if (!are_signers(signers))
        err_set(&err, ERR_INVALID,
                "invalid allowed signers: expected lines such as \"ann@home ssh-ed25519 AAAA…\" "
                "(ssh-keygen(1), ALLOWED SIGNERS)");
    else
        os_file_replace(AT_FDCWD, path, signers, strlen(signers), 0644, OS_DURABLE, &err);
    if (err.code != ERR_NONE) {
        api_reply_error(request, &err);
        return;
    }
    journal_report(api->journal, EFFECT_WARNING, "trust", "%s",
                   git_is_strict(&api->repository->repo)
                       ? "from now on only commits of allowed signers are "
                         "applied"
                       : "from now on every commit is applied");
    api_get_trust(api, request);
}

/* ---- rollbacks and commits ---- */

void api_get_repository(struct api *api, struct http_request *request)
{
    const struct git_repo *repo = &api->repository->repo;
    const struct remotes *remotes = &api->repository->remotes;
    struct status *status = api->self->node != NULL ? self_status(api->self) : NULL;
    bool has_failed =
        status != NULL && problem_is_disk_failure(status_disk_problem(status, status->self));

    status_free(status);
    api_reply_json(request,
                   json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:b, s:s, s:b}", "apiVersion",
                             API_VERSION, "kind", "Repository", "path", repo->path, "branch",
                             repo->branch, "mustBeSigned", (int)git_is_strict(repo), "pulls",
                             (int)remotes_are_read_only(remotes), "diskFailed", (int)has_failed,
                             "node", api->self->name, "remoteAnswers",
                             (int)(remotes_is_connected(remotes) && !remotes->is_silent)));
}

/* Builds the commit that reverts the branch to a revision. agentctl signs it and posts it back. */
static json_t *run_rollback(struct api *api, void *revision, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    char *text = malloc(COMMIT_BYTES_MAX);
    json_t *document = NULL;
    char commit[COMMIT_TEXT];
    char head[COMMIT_TEXT];

    (void)store;
    if (text != NULL && git_resolve(repo, revision, commit, err) == ERR_NONE &&
        git_head(repo, head, err) == ERR_NONE &&
        git_revert_text(repo, commit, head, os_clock_wall_ms() / 1000, text, COMMIT_BYTES_MAX,
                        err) == ERR_NONE)
        document =
            json_pack("{s:s, s:s, s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind", "Rollback",
                      "to", commit, "text", text, "mustBeSigned", (int)git_is_strict(repo));
    free(text);
    return document;
}

void api_get_rollback(struct api *api, struct http_request *request)
{
    const char *revision = http_query(request, "rev");

    if (revision == NULL || strlen(revision) >= GIT_REVISION_MAX)
        uv_http_text(request, 400, "name a commit: /v1/rollback?rev=main~1\n");
    else
        api_run(api, request, api->repository->git, run_rollback, NULL, revision,
                strlen(revision) + 1);
}

static bool may_change(const char *path)
{
    char app[NODE_NAME_MAX + 1];
    bool is_known = desired_wants(path) || sources_is_in_default(path, app) ||
                    store_path_read(path, app) || strcmp(path, "README.md") == 0;

    return is_known && strstr(path, "..") == NULL;
}

static bool removes_app(const struct git_change *change)
{
    return change->content == NULL && text_starts_with(change->path, "apps/") &&
           name_valid(change->path + strlen("apps/"));
}

/* Reads either "path" and "content", or "files", in which null removes a file or an app. */
static bool read_addition(json_t *body, struct git_change *changes, struct git_addition *addition)
{
    const char *path;
    json_t *content;

    addition->changes = changes;
    addition->subject = json_string_value(json_object_get(body, "subject"));
    if (json_unpack(body, "{s:s, s:s}", "path", &changes->path, "content", &changes->content) == 0)
        addition->count = 1;
    json_object_foreach(json_object_get(body, "files"), path, content)
    {
        if (addition->count == FILES_COUNT_MAX ||
            !(json_is_string(content) || json_is_null(content)))
            return false;
        changes[addition->count++] =
            (struct git_change){.path = path, .content = json_string_value(content)};
    }
    for (size_t i = 0; i < addition->count; i++)
        if (!may_change(changes[i].path) && !removes_app(&changes[i]))
            return false;
    /* A commit that only tries an app again has an empty list of files. */
    return (addition->count > 0 || json_is_object(json_object_get(body, "files"))) &&
           addition->subject != NULL;
}

/* Builds a commit that changes some files. @value is the request body. */
static json_t *run_addition(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    json_t *body = json_loads(value, 0, NULL);
    const char *parent = json_string_value(json_object_get(body, "parent"));
    struct git_change changes[FILES_COUNT_MAX] = {0};
    struct git_addition addition = {0};
    char *text = malloc(COMMIT_BYTES_MAX);
    json_t *document = NULL;
    char head[COMMIT_TEXT] = "";
    int rc = ERR_NONE;

    (void)store;
    if (!read_addition(body, changes, &addition))
        rc = err_set(err, ERR_INVALID,
                     "expected {\"path\": \"apps/web/web.yaml\", \"content\": …, \"subject\": …}");
    if (rc == ERR_NONE)
        rc = parent != NULL ? git_resolve(repo, parent, head, err) : git_head(repo, head, err);
    if (rc == ERR_NOTFOUND && parent == NULL) /* the branch has no commit yet */
        rc = ERR_NONE;
    if (rc == ERR_NONE && text != NULL &&
        git_add_text_with_steps(repo, &addition, true, head, os_clock_wall_ms() / 1000, text,
                                COMMIT_BYTES_MAX, err) == ERR_NONE)
        document = json_pack("{s:s, s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind", "Addition",
                             "text", text, "mustBeSigned", (int)git_is_strict(repo));
    free(text);
    json_decref(body);
    return document;
}

void api_post_files(struct api *api, struct http_request *request)
{
    api_run(api, request, api->repository->git, run_addition, NULL, request->body,
            request->size + 1);
}

struct commit {
    size_t size;
    char text[COMMIT_BYTES_MAX];
    char id[COMMIT_TEXT]; /* once it is written */
    struct outdated_members outdated;
    bool is_durable;
};

static json_t *run_commit(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    struct commit *c = value;

    (void)store;
    if (git_write_commit(repo, c->text, c->size, c->id, err) != ERR_NONE ||
        git_accept(repo, c->id, &c->outdated, &c->is_durable, err) != ERR_NONE)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:b, s:s}", "apiVersion", API_VERSION, "kind", "Commit",
                     "commit", c->id, "durable", c->is_durable, "message",
                     c->is_durable
                         ? "accepted here; agentctl wait commit=… waits until it is applied"
                         : err->text);
}

static void load_branch(struct api *api, void *value)
{
    (void)value;
    repository_sync(api->repository, false);
}

void api_post_commit(struct api *api, struct http_request *request)
{
    struct commit c = {.size = request->size};

    if (c.size == 0 || c.size > COMMIT_BYTES_MAX) {
        uv_http_text(request, 400, "expected the text of a commit, at most %d bytes\n",
                     COMMIT_BYTES_MAX);
        return;
    }
    memcpy(c.text, request->body, c.size);
    self_outdated(api->self, &c.outdated);
    api_run(api, request, api->repository->git, run_commit, load_branch, &c, sizeof c);
}

/* ---- the connected remote ---- */

void api_get_remote(struct api *api, struct http_request *request)
{
    api_reply_json(request, remote_json_describe(&api->repository->remotes));
}

static json_t *run_survey(struct api *api, void *task, struct store *store, struct err *err)
{
    (void)api;
    (void)store;
    return remote_json_survey(task, err);
}

void api_post_remote_survey(struct api *api, struct http_request *request)
{
    struct remotes *remotes = &api->repository->remotes;
    const char *url = json_string_value(json_object_get(api->body, "url"));
    const char *branch = json_string_value(json_object_get(api->body, "branch"));
    bool is_without_history = json_is_true(json_object_get(api->body, "withoutHistory"));
    struct survey_task task = {0};
    struct err err;

    if (remote_json_plan_survey(remotes, url, branch, is_without_history, &task, &err) ==
            ERR_NONE &&
        remotes_need_worker(remotes, &err) == ERR_NONE)
        api_run(api, request, remotes->worker, run_survey, NULL, &task, sizeof task);
    else
        api_reply_error(request, &err);
    keys_wipe(&task, sizeof task);
}

/* ---- webhook ---- */

/* Reads the webhook secret, the file's first line. Returns its length, or 0 if there is none. */
static size_t read_secret(const char *path, char secret[SECRET_MAX])
{
    /* Of a longer file, the beginning counts. */
    if (os_file_read_into(AT_FDCWD, path, 0, secret, SECRET_MAX) < 0 && errno != EFBIG)
        return 0;
    return strcspn(secret, "\n");
}

void api_post_webhook(struct api *api, struct http_request *request)
{
    const char *given = http_header(request, "X-Hub-Signature-256");
    const char *path = api->self->config->repository.webhook_secret_file;
    char expected[8 + HMAC_SHA256_TEXT] = "sha256=";
    char secret[SECRET_MAX];
    size_t len = path != NULL ? read_secret(path, secret) : 0;

    if (len == 0) {
        uv_http_text(request, 404, "there is nothing at %s\n", request->path);
        return;
    }
    hmac_sha256_text(secret, len, request->body, request->size, expected + strlen(expected));
    explicit_bzero(secret, sizeof secret);
    if (given == NULL || !hmac_same_text(expected, given)) {
        uv_http_text(request, 403, "the signature is not valid\n");
        return;
    }
    remotes_poll(&api->repository->remotes);
    uv_http_text(request, 202, "fetching from the remotes\n");
}
