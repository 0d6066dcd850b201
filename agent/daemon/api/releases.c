/* The releases of one app, and the commit that rolls it back. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/git/releases/os_git_releases.h"
#include "agent/sys/os_clock.h"
#include "agent/web/status_json.h"

#define ROLLBACK_TEXT_MAX 1024

struct releases_query {
    char app[NODE_NAME_MAX + 1];
    char commit[COMMIT_TEXT]; /* "": none was given */
    bool with_settings;
    json_t *(*answer)(const struct git_repo *repo, const struct releases_query *query,
                      const struct git_releases *releases, const struct git_release *named,
                      struct err *err);
    char manifest[]; /* "": none was given */
};

static bool is_dropped(const struct git_releases *releases, const struct git_release *release)
{
    for (const struct git_release *later = releases->items; later < release; later++)
        if (strcmp(later->drops, release->commit) == 0)
            return true;
    return false;
}

static json_t *list_releases(const struct git_repo *repo, const struct releases_query *query,
                             const struct git_releases *releases, const struct git_release *running,
                             struct err *err)
{
    const struct git_release *wanted;
    json_t *items;

    (void)query;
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

static json_t *propose_rollback(const struct git_repo *repo, const struct releases_query *query,
                                const struct git_releases *releases, const struct git_release *to,
                                struct err *err)
{
    const struct git_rollback rollback = {.to = to,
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
    struct git_releases *releases = calloc(1, sizeof *releases);
    const struct git_release *named = NULL;
    json_t *document = NULL;
    int rc;

    (void)store;
    if (releases == NULL)
        return NULL;
    rc = git_list_releases(repo, query->app, releases, err);
    if (rc == ERR_NONE && query->commit[0] != '\0')
        rc = git_find_release(repo, releases, query->commit, &named, err);
    if (rc == ERR_NONE)
        document = query->answer(repo, query, releases, named, err);
    free(releases);
    return document;
}

/* @commit may be NULL. */
static void start_query(struct api *api, struct http_request *request,
                        const struct releases_query *base, const char *commit, const char *manifest)
{
    const char *app = http_query(request, "app");
    size_t manifest_size = strlen(manifest) + 1;
    struct releases_query *query;

    if (app == NULL || !name_valid(app) || (commit != NULL && strlen(commit) >= COMMIT_TEXT)) {
        uv_http_text(request, 400, "name an app, as in ?app=shop, and a commit by its full id\n");
        return;
    }
    query = malloc(sizeof *query + manifest_size);
    if (query == NULL) {
        api_reply_nomem(request);
        return;
    }
    *query = *base;
    memcpy(query->manifest, manifest, manifest_size);
    snprintf(query->app, sizeof query->app, "%s", app);
    snprintf(query->commit, sizeof query->commit, "%s", commit != NULL ? commit : "");
    api_run(api, request, api->repository->git, run_query, NULL, query,
            sizeof *query + manifest_size);
    free(query);
}

void api_get_releases(struct api *api, struct http_request *request)
{
    struct releases_query query = {.answer = list_releases};

    start_query(api, request, &query, http_query(request, "running"), "");
}

static void start_rollback(struct api *api, struct http_request *request, const char *manifest)
{
    struct releases_query query = {.answer = propose_rollback,
                                   .with_settings = api_query_number(request, "settings", 0) != 0};

    start_query(api, request, &query, http_query(request, "to"), manifest);
}

void api_get_app_rollback(struct api *api, struct http_request *request)
{
    start_rollback(api, request, "");
}

void api_post_app_rollback(struct api *api, struct http_request *request)
{
    const char *manifest = api_body_string(api, request, "manifest", "apiVersion: …");

    if (manifest != NULL)
        start_rollback(api, request, manifest);
}
