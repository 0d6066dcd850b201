/* POST /v1/turn: lets the nodes that hear each other commit one after the other, since a merge
 * may keep only one of two changes to an app. A node that does not answer holds up nobody. */
#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/sys/os_clock.h"

#define HEADS_MAX 8 /* other heads than the parent that are compared with it */

struct turn_check {
    char parent[COMMIT_TEXT];
    struct {
        char commit[COMMIT_TEXT], node[NODE_NAME_MAX + 1];
    } heads[HEADS_MAX];
    size_t head_count;
    char awaited[NODE_NAME_MAX + 1]; /* a node that commits first; "": none */
    bool has_turn;
};

json_t *api_answer_turn(struct api *api, const json_t *arguments, struct err *err)
{
    const char *parent = json_string_value(json_object_get(arguments, "parent"));
    const struct repository *repository = api->repository;
    bool is_git_busy = worker_pending(repository->git) > 0 || !uv_sync_idle(repository->sync);

    if (parent == NULL) {
        err_set(err, ERR_INVALID, "the request names no parent commit");
        return NULL;
    }
    return json_pack("{s:s, s:b}", "head", uv_sync_head(repository->sync), "taken",
                     turns_is_taken(&api->turns, parent, os_clock_now(), is_git_busy));
}

/* A history that has diverged is not waited for, because it may never be merged. */
static bool is_ahead(const struct git_repo *repo, const char *head, const char *parent)
{
    bool continues = false;

    return parent[0] == '\0' ||
           git_is_ancestor(repo, parent, head, &continues, NULL) == ERR_NOTFOUND || continues;
}

static json_t *run_check(struct api *api, void *value, struct store *store, struct err *err)
{
    const struct git_repo *repo = &api->repository->repo;
    struct turn_check *check = value;
    char head[COMMIT_TEXT] = "";
    const char *state = "granted";
    int rc = git_head(repo, head, err);

    (void)store;
    if (rc != ERR_NONE && rc != ERR_NOTFOUND)
        return NULL;
    for (size_t i = 0; i < check->head_count && check->awaited[0] == '\0'; i++)
        if (is_ahead(repo, check->heads[i].commit, check->parent))
            memcpy(check->awaited, check->heads[i].node, sizeof check->awaited);
    if (strcmp(head, check->parent) != 0)
        state = "moved";
    else if (check->awaited[0] != '\0')
        state = "waiting";
    else
        check->has_turn = true;
    return json_pack("{s:s, s:s, s:s, s:s}", "apiVersion", API_VERSION, "kind", "Turn", "state",
                     state, "node", check->awaited);
}

static void end_check(struct api *api, void *value)
{
    const struct turn_check *check = value;

    if (!check->has_turn)
        turns_give_back(&api->turns, check->parent);
}

static void add_head(struct turn_check *check, const char *node, const char *head)
{
    if (head[0] == '\0' || strcmp(head, check->parent) == 0 || check->head_count == HEADS_MAX)
        return;
    for (size_t i = 0; i < check->head_count; i++)
        if (strcmp(check->heads[i].commit, head) == 0)
            return;
    snprintf(check->heads[check->head_count].commit, COMMIT_TEXT, "%s", head);
    snprintf(check->heads[check->head_count++].node, NODE_NAME_MAX + 1, "%s", node);
}

static const char *read_parent(const struct http_request *request)
{
    const char *parent = http_query(request, "parent");

    return parent != NULL ? parent : "";
}

static void on_answers(struct api *api, struct http_request *request, const json_t *answers)
{
    struct turn_check check = {0};

    snprintf(check.parent, sizeof check.parent, "%s", read_parent(request));
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const char *node, *head;
        int is_taken;
        bool has_answered = json_unpack(json_array_get(answers, i), "{s:s, s:{s:s, s:b}}", "node",
                                        &node, "answer", "head", &head, "taken", &is_taken) == 0;

        /* Git's lock orders the commands of one node. */
        if (!has_answered || strcmp(node, api->self->name) == 0)
            continue;
        if (is_taken)
            snprintf(check.awaited, sizeof check.awaited, "%s", node);
        add_head(&check, node, head);
    }
    if (api->self->stopping) /* the worker may be gone */
        uv_http_text(request, 503, "the agent is stopping\n");
    else
        api_run(api, request, api->repository->git, run_check, end_check, &check, sizeof check);
}

void api_post_turn(struct api *api, struct http_request *request)
{
    const char *parent = read_parent(request);

    if (parent[0] != '\0' && strlen(parent) != COMMIT_TEXT - 1) {
        uv_http_text(request, 400, "name the parent by its full id\n");
        return;
    }
    turns_take(&api->turns, parent, os_clock_now());
    api_query_nodes(api, request, "turn", json_pack("{s:s}", "parent", parent), NULL, on_answers);
}
