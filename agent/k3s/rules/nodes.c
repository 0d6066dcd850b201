#include "agent/k3s/rules/nodes.h"

#include <stdio.h>
#include <string.h>

#include "agent/k3s/manifest/object.h"

#define REASON "FlockLostNode" /* identifies the conditions that Covey wrote */
#define KUBELET_PORT 10250

void nodes_set_liveness(struct nodes *nodes, const char *name, bool dead)
{
    struct node_liveness *node = NULL;

    for (size_t i = 0; i < nodes->count; i++)
        if (strcmp(nodes->list[i].name, name) == 0)
            node = &nodes->list[i];
    if (node == NULL && nodes->count < NODES_MAX)
        node = &nodes->list[nodes->count++];
    if (node == NULL || (node->name[0] != '\0' && node->dead == dead))
        return;
    snprintf(node->name, sizeof node->name, "%s", name);
    node->dead = dead;
    node->reported = false;
    node->due_ms = 0;
}

struct node_liveness *nodes_due(struct nodes *nodes, int64_t now_ms, int64_t *next_ms)
{
    for (size_t i = 0; i < nodes->count; i++) {
        struct node_liveness *node = &nodes->list[i];
        if (node->reported)
            continue;
        if (node->due_ms <= now_ms)
            return node;
        if (node->due_ms < *next_ms)
            *next_ms = node->due_ms;
    }
    return NULL;
}

void nodes_free(struct nodes *nodes)
{
    json_decref(nodes->live);
    nodes->live = NULL;
}

void nodes_expect(struct nodes *nodes, const char *name, const char *address)
{
    for (size_t i = 0; i < nodes->count; i++)
        if (strcmp(nodes->list[i].name, name) == 0)
            snprintf(nodes->list[i].address, sizeof nodes->list[i].address, "%s", address);
}

void nodes_observe(struct nodes *nodes, const json_t *live, bool gone)
{
    const char *name = object_name(live);
    bool ready = object_has_condition(live, "Ready");
    char ip[ADDR_TEXT] = "";
    struct addr kubelet;

    if (node_kubelet(live, &kubelet))
        addr_format_ip(&kubelet, ip);
    if (gone)
        json_object_del(nodes->live, name);
    else
        json_object_set_new(nodes->live, name,
                            json_pack("{s:s, s:b}", "address", ip, "ready", (int)ready));
}

void nodes_replace(struct nodes *nodes, const json_t *items)
{
    const json_t *live;
    size_t at;

    json_decref(nodes->live);
    nodes->live = json_object();
    json_array_foreach(items, at, live)
    {
        nodes_observe(nodes, live, false);
    }
}

static bool is_node_ready(const struct nodes *nodes, const char *name)
{
    return json_is_true(json_object_get(json_object_get(nodes->live, name), "ready"));
}

static bool is_member(const struct nodes *nodes, const char *name)
{
    for (size_t i = 0; i < nodes->count; i++)
        if (strcmp(nodes->list[i].name, name) == 0)
            return true;
    return false;
}

/* Returns the name of a Node that has the address of @member and the name of no member, or "". A
 * ready one is preferred. */
static const char *find_by_address(const struct nodes *nodes, const struct node_liveness *member)
{
    const char *name, *found = "";
    json_t *node;

    json_object_foreach(nodes->live, name, node)
    {
        if (member->address[0] != '\0' && object_is(node, "address", member->address) &&
            !is_member(nodes, name) && (found[0] == '\0' || is_node_ready(nodes, name)))
            found = name;
    }
    return found;
}

bool nodes_update_aliases(struct nodes *nodes)
{
    bool changed = false;

    for (size_t i = 0; i < nodes->count; i++) {
        struct node_liveness *member = &nodes->list[i];
        bool own = json_object_get(nodes->live, member->name) != NULL;
        const char *alias = own ? "" : find_by_address(nodes, member);
        /* After a change of address, the Node is behind for a moment. */
        if (strcmp(alias, member->alias) == 0 ||
            (!own && alias[0] == '\0' && json_object_get(nodes->live, member->alias) != NULL))
            continue;
        snprintf(member->alias, sizeof member->alias, "%s", alias);
        member->reported = false;
        changed = true;
    }
    return changed;
}

const char *nodes_member_name(const struct nodes *nodes, const char *name)
{
    for (size_t i = 0; name[0] != '\0' && i < nodes->count; i++)
        if (strcmp(nodes->list[i].alias, name) == 0)
            return nodes->list[i].name;
    return name;
}

static enum node_health judge_member(const struct nodes *nodes, const struct node_liveness *member)
{
    enum node_health health = NODE_MISSING;
    const char *name;
    json_t *node;

    if (member->dead || member->address[0] == '\0') /* the status says that it is dead */
        return NODE_HEALTHY;
    if (is_node_ready(nodes, member->name) && find_by_address(nodes, member)[0] != '\0')
        return NODE_RENAMED;
    json_object_foreach(nodes->live, name, node)
    {
        if (strcmp(name, member->name) != 0 && !object_is(node, "address", member->address))
            continue;
        if (json_is_true(json_object_get(node, "ready")))
            return NODE_HEALTHY;
        health = NODE_NOT_READY;
    }
    return health;
}

void nodes_report(struct nodes *nodes, void (*emit)(const char *line))
{
    for (size_t i = 0; nodes->live != NULL && i < nodes->count; i++) {
        struct node_liveness *member = &nodes->list[i];
        enum node_health health = judge_member(nodes, member);
        const char *name = member->name;
        char line[320];

        if (health == member->health)
            continue;
        member->health = health;
        if (health == NODE_MISSING)
            snprintf(line, sizeof line,
                     "node\t%s\t%s has not joined k3s: the log of k3s on that Pi says why", name,
                     name);
        else if (health == NODE_RENAMED)
            snprintf(line, sizeof line,
                     "node\t%s\tthe Node %.40s of k3s is now called %s, and volumes stay bound to "
                     "the old name: see k3s-maintenance.md",
                     name, find_by_address(nodes, member), name);
        else if (health == NODE_NOT_READY)
            snprintf(line, sizeof line,
                     "node\t%s\tthe Node %s of k3s is not ready: kubectl describe node says why",
                     name, name);
        else
            snprintf(line, sizeof line, "node\t%s\t", name);
        emit(line);
    }
}

bool node_kubelet(const json_t *node, struct addr *address)
{
    long port = object_number(node, "status.daemonEndpoints.kubeletEndpoint.Port", KUBELET_PORT);
    const json_t *item;
    size_t at;

    json_array_foreach(object_at(node, "status.addresses"), at, item)
    {
        if (object_is(item, "type", "InternalIP") && port > 0 && port <= UINT16_MAX &&
            addr_parse(object_text(item, "address"), (uint16_t)port, address, NULL) == ERR_NONE)
            return true;
    }
    return false;
}

bool node_is_marked(const json_t *live)
{
    return object_is(object_condition(live, "Ready"), "reason", REASON);
}

bool node_patch(const json_t *live, bool dead, const char *mark, const char *now, char *text,
                size_t size)
{
    const json_t *ready = object_condition(live, "Ready");
    bool is_ready = object_is(ready, "status", "True");
    bool is_pod = object_at(live, "spec.nodeName") != NULL;

    if (dead && is_ready)
        snprintf(
            text, size,
            "{\"status\":{\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\",\"reason\":\"%s\","
            "\"message\":\"%s\",\"lastTransitionTime\":\"%s\"}]}}",
            is_pod ? "False" : "Unknown", REASON, mark, now);
    else if (!dead && !is_ready && node_is_marked(live) && object_is(ready, "message", mark))
        /* The resourceVersion keeps the patch from overwriting a newer update by the kubelet. */
        snprintf(text, size,
                 "{\"metadata\":{\"resourceVersion\":\"%s\"},\"status\":{\"conditions\":[{\"type\":"
                 "\"Ready\",\"status\":\"True\",\"reason\":%s,\"message\":null,"
                 "\"lastTransitionTime\":\"%s\"}]}}",
                 object_text(live, "metadata.resourceVersion"),
                 is_pod ? "null" : "\"KubeletReady\"", now);
    else
        return false;
    return true;
}
