/* The cluster's nodes, keys and subnet. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/daemon/api/inside.h"
#include "agent/daemon/web/flock_json.h"
#include "agent/network/net/os_netlink.h"
#include "agent/sys/os_clock.h"

/* ---- nodes ---- */

/* Adds @node to @items, with the id and fingerprint of its key. */
static void add_node(json_t *items, const struct api *api, const uint8_t public_key[KEYS_PUBLIC],
                     const struct addr *addr, struct flock_json_node node)
{
    char fingerprint[KEYS_FINGERPRINT];
    char address[ADDR_TEXT] = "";
    char id[NODE_ID_TEXT];

    keys_fingerprint(api->trust->cluster_key, public_key, fingerprint);
    node_id_format(keys_node_id(public_key), id);
    if (addr->family != 0)
        addr_format(addr, address);
    node.id = id;
    node.fingerprint = fingerprint;
    node.address = address;
    json_array_append_new(items, flock_json_node(&node));
}

json_t *api_nodes(struct api *api, const struct status *status)
{
    const struct pending_join *pending;
    json_t *items = json_array();
    size_t count;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        add_node(
            items, api, n->public_key, &n->addr,
            (struct flock_json_node){.name = n->name,
                                     .state = "admitted",
                                     .member = status_member_state_name(n->state),
                                     .role = n->role == VALUE_ROLE_WITNESS ? "witness" : "agent",
                                     .self = n->self,
                                     .holder = n->keys.holder});
    }
    pending = trust_pending_joins(api->trust, &count);
    for (size_t i = 0; i < count; i++)
        if (!pending[i].approved)
            add_node(
                items, api, pending[i].knock.public_key, &pending[i].knock.addr,
                (struct flock_json_node){
                    .name = pending[i].knock.name, .state = "pending", .member = "", .role = ""});
    for (size_t i = 0; i < keyring_revoked_count(api->trust->ring); i++) {
        const struct keys_revocation *r = keyring_revoked_at(api->trust->ring, i);
        if (trust_is_first_key(r))
            continue;
        add_node(
            items, api, r->public_key, &(struct addr){0},
            (struct flock_json_node){
                .name = r->name, .state = "revoked", .member = "", .role = "", .since = r->time});
    }
    return status_json_list("NodeList", items);
}

/* Finds a node by its name, id or fingerprint. */
static int find_node(struct api *api, const char *wanted, uint8_t public_key[KEYS_PUBLIC],
                     char name[NODE_NAME_MAX + 1], struct err *err)
{
    struct status *status = self_status(api->self);
    int rc = ERR_NOTFOUND;

    if (status == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    for (size_t i = 0; i < status->node_count && rc != ERR_NONE; i++) {
        const struct status_node *n = &status->nodes[i];
        char fingerprint[KEYS_FINGERPRINT];
        char id[NODE_ID_TEXT];
        keys_fingerprint(api->trust->cluster_key, n->public_key, fingerprint);
        node_id_format(n->id, id);
        if (strcmp(wanted, n->name) != 0 && strcmp(wanted, id) != 0 &&
            strcmp(wanted, fingerprint) != 0)
            continue;
        memcpy(public_key, n->public_key, KEYS_PUBLIC);
        snprintf(name, NODE_NAME_MAX + 1, "%s", n->name);
        rc = ERR_NONE;
    }
    status_free(status);
    return rc == ERR_NONE
               ? rc
               : err_set(err, rc, "there is no node %.64s in the cluster. See agentctl node list",
                         wanted);
}

void api_post_approve(struct api *api, struct http_request *request)
{
    const char *wanted = api_body_string(api, request, "fingerprint", "ABCD-EFGH-IJKL-MNOP-QRST");
    char name[NODE_NAME_MAX + 1];
    struct err err;

    if (wanted == NULL)
        return;
    if (trust_approve(api->trust, wanted, name, &err) != ERR_NONE)
        api_reply_error(request, &err);
    else
        api_reply_json(request,
                       api_message("NodeApprove", "%s is approved: it joins within seconds", name));
}

int api_replace_node(struct api *api, const char *id, const char *name, struct err *err)
{
    uint8_t public_key[KEYS_PUBLIC];
    char found[NODE_NAME_MAX + 1];
    int rc = find_node(api, id, public_key, found, err);

    if (rc == ERR_NOTFOUND)
        return trust_allow_keys(api->trust, name, err);
    if (rc == ERR_NONE && strcmp(found, api->self->name) != 0) /* trust_revoke refuses this node */
        rc = trust_allow_keys(api->trust, name, err);
    return rc == ERR_NONE ? trust_revoke(api->trust, public_key, found, err) : rc;
}

int api_store_revocation(struct api *api, struct store *store, struct err *err)
{
    if (persist_write_backlog(api->persist, store, err) == ERR_NONE)
        return ERR_NONE;
    return err_wrap(err, "the node is revoked, but a restart would undo that until it is stored");
}

static json_t *run_revoked(struct api *api, void *text, struct store *store, struct err *err)
{
    if (api_store_revocation(api, store, err) != ERR_NONE)
        return NULL;
    return api_message("NodeRevoke", "%s", (const char *)text);
}

void api_post_revoke(struct api *api, struct http_request *request)
{
    const char *wanted = api_body_string(api, request, "node", "pi2");
    uint8_t public_key[KEYS_PUBLIC];
    char name[NODE_NAME_MAX + 1];
    char text[256];
    struct err err;

    if (wanted == NULL)
        return;
    if (find_node(api, wanted, public_key, name, &err) != ERR_NONE ||
        trust_revoke(api->trust, public_key, name, &err) != ERR_NONE) {
        api_reply_error(request, &err);
        return;
    }
    snprintf(text, sizeof text,
             "%s is no longer a member; traffic key %u is being distributed: agentctl keys status",
             name, (unsigned)channel_epoch(api->wire->channel));
    /* Reply through the store's worker, so that the revocation is written first. */
    api_run(api, request, api->persist->store, run_revoked, NULL, text, sizeof text);
}

/* ---- keys ---- */

/* Lists the key epoch that each node reports, and whether it matches this node's. */
json_t *api_keys(struct api *api, const struct status *status)
{
    json_t *items = json_array();
    uint32_t epoch = channel_epoch(api->wire->channel);
    size_t revoked = keyring_revoked_count(api->trust->ring);
    bool agreed = true;

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        struct keyring_peer peer = {.known = true, .epoch = epoch, .current = true};
        uint32_t has;
        if (!n->self && keyring_find_peer(api->trust->ring, n->id, &peer) != ERR_NONE)
            peer = (struct keyring_peer){0};
        has = peer.known && peer.epoch > n->keys.epoch ? peer.epoch : n->keys.epoch;
        if ((n->state == STATUS_ALIVE || n->state == STATUS_SUSPECT) && has != epoch)
            agreed = false;
        json_array_append_new(items, flock_json_key(&(struct flock_json_key){
                                         .name = n->name,
                                         .member = status_member_state_name(n->state),
                                         .epoch = has,
                                         .current = has == epoch,
                                         .holder = n->keys.holder,
                                         .self = n->self}));
    }
    if (trust_find_first_key(api->trust) != NULL)
        revoked--;
    return flock_json_keys(epoch, agreed, revoked, items);
}

void api_post_rotate(struct api *api, struct http_request *request)
{
    struct err err;

    if (trust_rotate(api->trust, &err) != ERR_NONE)
        api_reply_error(request, &err);
    else
        api_reply_json(
            request,
            api_message("KeysRotate",
                        "traffic key %u was created and is being distributed: agentctl keys status",
                        (unsigned)channel_epoch(api->wire->channel)));
}

struct new_key {
    struct keys_revocation lost;
    bool revokes;
    uint32_t epoch;
};

static json_t *run_replace_key(struct api *api, void *value, struct store *store, struct err *err)
{
    struct new_key *job = value;

    if (persist_write_backlog(api->persist, store, err) != ERR_NONE ||
        trust_write_new_key(api->trust, job->epoch, job->revokes ? &job->lost : NULL, err) !=
            ERR_NONE)
        return NULL;
    return json_pack("{s:s, s:s, s:s, s:b}", "apiVersion", API_VERSION, "kind", "KeysReplace",
                     "node", job->lost.name, "revoked", (int)job->revokes);
}

void api_post_replace_key(struct api *api, struct http_request *request)
{
    const char *wanted = api_body_string(api, request, "node", "pi1");
    bool force = json_is_true(json_object_get(api->body, "force"));
    bool replaces = json_is_true(json_object_get(api->body, "replace"));
    struct new_key job = {.lost.time = os_clock_wall_ms() / 1000,
                          .revokes = json_is_true(json_object_get(api->body, "revoke")),
                          .epoch = channel_epoch(api->wire->channel) + 1};
    int rc;
    struct err err;

    if (wanted == NULL)
        return;
    if (request->uid != 0) {
        uv_http_text(request, 403, "only root may replace a lost cluster key: use sudo\n");
        return;
    }
    rc = find_node(api, wanted, job.lost.public_key, job.lost.name, &err);
    if (rc == ERR_NONE)
        rc = trust_check_new_key(api->trust, keys_node_id(job.lost.public_key), force, &err);
    if (rc == ERR_NONE && replaces)
        rc = trust_allow_keys(api->trust, job.lost.name, &err);
    if (rc != ERR_NONE)
        api_reply_error(request, &err);
    else
        api_run(api, request, api->persist->store, run_replace_key, NULL, &job, sizeof job);
}

/* ---- the subnet of the virtual addresses, for the hook that validates a push ---- */

/* Returns the prefix length of an interface address. Virtual addresses have 32. */
static int prefix_of(const struct ifaddrs *entry)
{
    const struct sockaddr_in *mask = (const struct sockaddr_in *)(const void *)entry->ifa_netmask;

    return mask != NULL ? __builtin_popcount(mask->sin_addr.s_addr) : 32;
}

/* Counts the nodes that can run workloads. */
static int count_nodes(const struct api *api)
{
    struct status *status = self_status(api->self);
    int count = 0;

    for (size_t i = 0; status != NULL && i < status->node_count; i++)
        count += status->nodes[i].role != VALUE_ROLE_WITNESS;
    status_free(status);
    return count;
}

static json_t *outdated_json(const struct api *api)
{
    struct outdated_members members;
    json_t *list = json_array();

    self_outdated(api->self, &members);
    for (size_t i = 0; i < members.count; i++)
        json_array_append_new(list, json_pack("{s:s, s:s, s:i}", "name", members.items[i].name,
                                              "version", members.items[i].version, "schema",
                                              (int)members.items[i].schema));
    return list;
}

/* Leaves @text as it is if @interface has no default route. */
static void find_router(const char *interface, char text[INET_ADDRSTRLEN])
{
    struct os_netlink *netlink = NULL;
    struct ipv4 router;
    struct err err;

    if (os_netlink_open(&netlink, &err) == ERR_NONE &&
        os_gateway_get(netlink, if_nametoindex(interface), &router, &err) == ERR_NONE)
        inet_ntop(AF_INET, &router, text, INET_ADDRSTRLEN);
    os_netlink_close(netlink);
}

void api_get_network(struct api *api, struct http_request *request)
{
    const char *interface = api->self->config->interface;
    char address[INET_ADDRSTRLEN] = "", router[INET_ADDRSTRLEN] = "";
    struct ifaddrs *list = NULL;
    int prefix = 0;

    if (getifaddrs(&list) != 0)
        list = NULL;
    for (const struct ifaddrs *entry = list; entry != NULL && address[0] == '\0';
         entry = entry->ifa_next)
        if (entry->ifa_addr != NULL && entry->ifa_addr->sa_family == AF_INET &&
            strcmp(entry->ifa_name, interface) == 0 && prefix_of(entry) < 31) {
            const struct sockaddr_in *own =
                (const struct sockaddr_in *)(const void *)entry->ifa_addr;
            inet_ntop(AF_INET, &own->sin_addr, address, sizeof address);
            prefix = prefix_of(entry);
        }
    freeifaddrs(list);
    find_router(interface, router);
    api_reply_json(request,
                   json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:i, s:o}", "apiVersion",
                             API_VERSION, "kind", "Network", "interface", interface, "address",
                             address, "router", router, "prefix", prefix, "nodes", count_nodes(api),
                             "schema", SCHEMA_CURRENT, "outdated", outdated_json(api)));
}
