#include "agent/k3s/install/uv_k3s_join.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const struct status_node *k3s_find_node(const struct status *status, const char *name)
{
    for (size_t i = 0; i < status->node_count; i++)
        if (strcmp(status->nodes[i].name, name) == 0)
            return &status->nodes[i];
    return NULL;
}

static void on_token(void *context, int code, uint8_t *data, size_t size, const char *reason)
{
    struct k3s_join *join = context;
    json_t *answer = code == ERR_NONE ? json_loadb((char *)data, size, 0, NULL) : NULL;
    const char *token = json_string_value(json_object_get(answer, "token"));
    bool is_new = token != NULL && token[0] != '\0' && strlen(token) < sizeof join->token &&
                  strcmp(token, join->token) != 0;
    int64_t restored = json_integer_value(json_object_get(answer, "restored"));
    bool had_none = join->has_none;

    (void)reason;
    join->pending = false;
    join->has_none = json_is_null(json_object_get(answer, "token"));
    if (is_new)
        snprintf(join->token, sizeof join->token, "%s", token);
    if (token != NULL && restored != join->restored) {
        join->restored = restored;
        is_new = true;
    }
    json_decref(answer);
    free(data);
    if (is_new || (join->has_none && !had_none))
        join->changed(join->context);
}

static void choose_server(struct k3s_join *join, const char *name)
{
    if (strcmp(join->server, name) == 0)
        return;
    snprintf(join->server, sizeof join->server, "%s", name);
    join->token[0] = '\0';
    join->has_none = false;
}

bool k3s_join_has_token(struct k3s_join *join, const struct status_node *server, bool again)
{
    if (!join->pending) {
        choose_server(join, server->name);
        join->pending = (again || join->token[0] == '\0') && server->state == STATUS_ALIVE;
        if (join->pending)
            wire_query(join->wire, server->id, "k3s {\"for\": \"token\", \"optional\": true}",
                       on_token, join);
    }
    return join->token[0] != '\0' && strcmp(join->server, server->name) == 0;
}

enum k3s_cluster k3s_join_find_cluster(struct k3s_join *join, const char *const *servers,
                                       const struct status *status)
{
    const struct status_node *server;
    size_t count = 0;

    for (; servers[count] != NULL; count++) {
        if (count == 0 || strcmp(servers[count], join->server) != 0)
            continue;
        if (join->token[0] != '\0')
            return K3S_CLUSTER_FOUND;
        if (join->has_none)
            join->fresh_servers |= 1U << count;
    }
    if (join->pending)
        return K3S_CLUSTER_UNKNOWN;
    for (size_t tries = 1; tries < count; tries++) {
        join->asked = join->asked % (count - 1) + 1;
        if ((join->fresh_servers & 1U << join->asked) != 0)
            continue;
        choose_server(join, servers[join->asked]);
        server = k3s_find_node(status, join->server);
        if (server != NULL)
            (void)k3s_join_has_token(join, server, false);
        return K3S_CLUSTER_UNKNOWN;
    }
    return K3S_CLUSTER_NONE;
}
