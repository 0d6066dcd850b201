/* Reply helpers and the routes of the control socket. Only this socket accepts changes; its file
 * mode and group control access. */
#include <errno.h>
#include <grp.h>
#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/node.h"
#include "agent/daemon/api/inside.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define GROUP "covey" /* may use the control socket */

/* ---- replies ---- */

void api_reply_nomem(struct http_request *request)
{
    uv_http_text(request, 500, "%s\n", err_text(ERR_NOMEM));
}

void api_reply_json(struct http_request *request, json_t *document)
{
    char *text = document != NULL ? json_dumps(document, JSON_COMPACT) : NULL;

    json_decref(document);
    if (text == NULL)
        api_reply_nomem(request);
    else
        uv_http_reply(request, 200, "application/json", text, strlen(text), NULL);
}

static unsigned http_status_of(int code)
{
    switch (code) {
    case ERR_INVALID:
    case ERR_USAGE:
    case ERR_LIMIT:
    case ERR_VERSION:
        return 400;
    case ERR_DENIED:
    case ERR_AUTH:
        return 403;
    case ERR_NOTFOUND:
        return 404;
    case ERR_EXISTS:
    case ERR_CONFLICT:
    case ERR_BUSY:
        return 409;
    case ERR_TIMEOUT:
        return 504;
    case ERR_UNREACHABLE:
        return 503;
    default:
        return 500;
    }
}

void api_reply_error(struct http_request *request, const struct err *err)
{
    uv_http_text(request, http_status_of(err->code), "%s\n", err->text);
}

json_t *api_message(const char *kind, const char *format, ...)
{
    json_t *text;
    va_list args;

    va_start(args, format);
    text = json_vsprintf(format, args);
    va_end(args);
    return json_pack("{s:s, s:s, s:o}", "apiVersion", API_VERSION, "kind", kind, "message", text);
}

const char *api_body_string(const struct api *api, struct http_request *request, const char *name,
                            const char *example)
{
    const char *value = json_string_value(json_object_get(api->body, name));

    if (value == NULL)
        uv_http_text(request, 400, "expected {\"%s\": \"%s\"}\n", name, example);
    return value;
}

struct status *api_take_status(struct api *api, struct http_request *request)
{
    struct status *status = self_status(api->self);

    if (status == NULL)
        api_reply_nomem(request);
    return status;
}

/* ---- replies built by a worker ---- */

void api_reply_outcome(struct http_request *request, json_t *document, const struct err *err)
{
    if (document == NULL && err->code != ERR_NONE)
        api_reply_error(request, err);
    else
        api_reply_json(request, document);
}

struct answer {
    struct api *api;
    struct http_request *request;
    json_t *(*run)(struct api *api, void *value, struct store *store, struct err *err);
    void (*then)(struct api *api, void *value);
    json_t *document;
    struct err err;
    alignas(max_align_t) char value[];
};

static void run_answer(void *value, struct store *store)
{
    struct answer *a = value;

    a->document = a->run(a->api, a->value, store, &a->err);
}

static void answer_done(void *value)
{
    struct answer *a = value;

    if (a->document != NULL && a->then != NULL)
        a->then(a->api, a->value);
    api_reply_outcome(a->request, a->document, &a->err);
}

void api_run(struct api *api, struct http_request *request, struct worker *worker,
             json_t *(*run)(struct api *api, void *value, struct store *store, struct err *err),
             void (*then)(struct api *api, void *value), const void *value, size_t size)
{
    struct answer *a = malloc(sizeof *a + size);
    struct err err;

    if (a == NULL) {
        api_reply_nomem(request);
        return;
    }
    *a = (struct answer){.api = api, .request = request, .run = run, .then = then};
    if (size > 0)
        memcpy(a->value, value, size);
    if (task_start(worker, run_answer, answer_done, a, sizeof *a + size, &err) != ERR_NONE)
        api_reply_error(request, &err);
    keys_wipe(a, sizeof *a + size); /* it may be a token */
    free(a);
}

/* ---- status ---- */

static void get_status(struct api *api, struct http_request *request)
{
    if (api->self->node != NULL && api_query_number(request, "brief", 0) != 0)
        api_get_brief_status(api, request);
    else
        api_reply_json(request, api_status(api));
}

/* The time until this node may vote and claim a lease alone, after a boot or a change of the voters
 * (rules 8 and 15 of docs/design/leases.md). NULL if memory is short. */
static json_t *lease_wait_ms(const struct node *node)
{
    struct node_saved *saved = malloc(sizeof *saved);
    mono_t now = os_clock_now(), end;

    if (saved == NULL)
        return NULL;
    node_export(node, now, saved);
    end = mono_max(saved->leases.silent_until,
                   mono_add(saved->leases.voters_since, LEASE_SILENCE_BOOT));
    free(saved);
    return json_integer(mono_diff(mono_max(end, now), now));
}

static json_t *list_members(struct api *api, const struct status *status)
{
    json_t *list = status_json_list("MemberList", status_json_nodes(status));

    json_object_set_new(list, "votersAlive", json_boolean(node_voters_alive(api->self->node)));
    json_object_set_new(list, "leaseWaitMs", lease_wait_ms(api->self->node));
    return list;
}

static json_t *list_paths(struct api *api, const struct status *status)
{
    (void)api;
    return status_json_list("PathList", status_json_paths(status));
}

static json_t *list_vips(struct api *api, const struct status *status)
{
    (void)api;
    return status_json_list("VirtualIPList", status_json_vips(status));
}

long api_query_number(const struct http_request *request, const char *name, long otherwise)
{
    const char *text = http_query(request, name);
    char *end;
    long value = text != NULL ? strtol(text, &end, 10) : 0;

    return text == NULL || *text == '\0' || *end != '\0' || value < 0 ? otherwise : value;
}

/* ---- routes ---- */

/* tools/reference.py puts the comment above each row into the manual. */
static const struct route {
    const char *method;
    const char *path;
    api_handler *handle;
    api_lister *list;     /* in place of a handler */
    bool without_cluster; /* it also works on a node that has not joined, or is revoked */
} routes[] = {
    /* The cluster's health, with its nodes, virtual IPs and apps. Query: brief=1, unless=TAG. */
    {"GET", "/v1/status", .handle = get_status, .without_cluster = true},
    /* The nodes and their state, whether all voters are alive, and the wait for leases. */
    {"GET", "/v1/members", .list = list_members},
    /* The work that the live nodes have not finished yet, by code. Query: node. */
    {"GET", "/v1/pending", .handle = api_get_pending},
    /* The measured paths between nodes, with round-trip time and loss. */
    {"GET", "/v1/net", .list = list_paths},
    /* The cluster's subnet, which a push is checked against. */
    {"GET", "/v1/network", .handle = api_get_network, .without_cluster = true},
    /* Workloads, instances and k3s objects. Query: name; pods=1 adds the pods. */
    {"GET", "/v1/apps", .handle = api_get_apps},
    /* The virtual IPs and their holders. */
    {"GET", "/v1/vips", .list = list_vips},
    /* The host names and ports of the reverse proxy, with their backends. */
    {"GET", "/v1/routes", .list = api_routes},
    /* The .local names that are announced over mDNS. */
    {"GET", "/v1/names", .handle = api_get_names},
    /* The kubeconfig of k3s. */
    {"GET", "/v1/k3s/kubeconfig", .handle = api_get_kubeconfig},
    /* The settings with which commits are applied to k3s. Query: any=1, also if Flux applies. */
    {"GET", "/v1/k3s/applier", .handle = api_get_applier},
    /* Starts a k3s backup or restore, or reports the last one. Body: node, verb, name, copy. */
    {"POST", "/v1/k3s/job", .handle = api_post_k3s_job},
    /* Internal, root only: gets the key of an encrypted copy of the k3s datastore. */
    {"POST", "/v1/k3s/key", .handle = api_post_k3s_key},
    /* Internal, root only: transfers a k3s backup between nodes. */
    {"POST", "/v1/k3s/copy", .handle = api_post_k3s_copy},
    /* This node's events. Query: limit, since; flock=1 for all nodes, with node and after. */
    {"GET", "/v1/events", .handle = api_get_events, .without_cluster = true},
    /* Scrape targets, in the format of Prometheus' HTTP service discovery. */
    {"GET", "/v1/targets", .handle = api_get_targets},
    /* The agent's alerts, in Alertmanager's format. */
    {"GET", "/v1/alerts", .handle = api_get_alerts},
    /* Logs, as JSON Lines. Query: name, lines, since, level, node, follow, after, apps, probes. */
    {"GET", "/v1/logs", .handle = api_get_logs},
    /* A link that signs a device in to the page. Body, optional: app, onlyApp, granted, keys. */
    {"POST", "/v1/page/links", .handle = api_post_page_link},
    /* The page's name, its devices and its unused links. */
    {"GET", "/v1/page/devices", .handle = api_get_page_devices},
    /* Ends all devices and links, on every node. Body: id, for only that one. */
    {"POST", "/v1/page/lock", .handle = api_post_page_lock},
    /* The nodes that are admitted, revoked or waiting for approval. */
    {"GET", "/v1/nodes", .list = api_nodes},
    /* The join tokens. */
    {"GET", "/v1/tokens", .handle = api_get_tokens},
    /* The epoch of the traffic keys on each node. */
    {"GET", "/v1/keys", .list = api_keys},
    /* Stops applying commits to an app. Body: app, reason, forSeconds. */
    {"POST", "/v1/suspend", .handle = api_post_suspend},
    /* Resumes a suspended app. Body: app. */
    {"POST", "/v1/resume", .handle = api_post_resume},
    /* The nodes' public keys, for sealing secrets. */
    {"GET", "/v1/secrets/keys", .list = api_secret_keys},
    /* Seals a SealedSecret again for other nodes, without revealing its values. */
    {"POST", "/v1/secrets/reseal", .handle = api_post_reseal},
    /* Whether a text with sealed parts stands for a value. Body: text, value. */
    {"POST", "/v1/secrets/compare", .handle = api_post_compare},
    /* The applied files; binaryFiles is base64. Query: rev; or app, without unrelated apps. */
    {"GET", "/v1/files", .handle = api_get_files, .without_cluster = true},
    /* Prepares a commit for /v1/commit. Body: subject, parent, and files or path and content. */
    {"POST", "/v1/files", .handle = api_post_files},
    /* The applied manifests. Query: kind, name. */
    {"GET", "/v1/objects", .handle = api_get_objects},
    /* The allowed signers of commits. */
    {"GET", "/v1/trust", .handle = api_get_trust, .without_cluster = true},
    /* Root only: sets the allowed signers. Body: signers (empty allows every commit). */
    {"POST", "/v1/trust", .handle = api_post_trust, .without_cluster = true},
    /* Prepares a commit that restores an earlier one, for /v1/commit. Query: rev. */
    {"GET", "/v1/rollback", .handle = api_get_rollback},
    /* What has become of a commit, by the records of its releases. Query: commit. */
    {"GET", "/v1/verdict", .handle = api_get_verdict},
    /* One app's releases, with their results. Query: app; running, a commit to mark instead. */
    {"GET", "/v1/releases", .handle = api_get_releases},
    /* Prepares a commit that restores a release, for /v1/commit. Query: app, to, settings=1. */
    {"GET", "/v1/releases/rollback", .handle = api_get_app_rollback},
    /* The same with files that were written anew for that code. Body: manifest, settings. */
    {"POST", "/v1/releases/rollback", .handle = api_post_app_rollback},
    /* The last commit that had an app which is removed now. Query: app. */
    {"GET", "/v1/releases/removed", .handle = api_get_removed},
    /* The repository's path and branch, and whether it needs signatures or pulls from a remote. */
    {"GET", "/v1/repository", .handle = api_get_repository},
    /* The connected Git remote, and the result of this node's last exchange with it. */
    {"GET", "/v1/remote", .handle = api_get_remote},
    /* Internal: tries a Git remote with a deploy key, and sends no commit. Body: url, branch. */
    {"POST", "/v1/remote/survey", .handle = api_post_remote_survey},
    /* Asks the other nodes whether this one may commit next. Query: parent. */
    {"POST", "/v1/turn", .handle = api_post_turn},
    /* Moves the branch to the Git commit object in the body, if that is valid and continues it. */
    {"POST", "/v1/commit", .handle = api_post_commit},
    /* The commits that were applied or failed. Query: limit; app, for its good revisions. */
    {"GET", "/v1/history", .handle = api_get_history, .without_cluster = true},
    /* The state of an upgrade of agentd on this node. */
    {"GET", "/v1/upgrade", .handle = api_get_upgrade, .without_cluster = true},
    /* Root only: replaces the running agentd. Body: program (optional). */
    {"POST", "/v1/upgrade", .handle = api_post_upgrade, .without_cluster = true},
    /* Each node's part in the newest system update, and what it needs restarted. */
    {"GET", "/v1/system", .handle = api_get_system},
    /* Begins a system update; with signed commits, root only. Body: limitSeconds (optional). */
    {"POST", "/v1/system/update", .handle = api_post_system_update},
    /* Cancels the system update, or dismisses a stopped one; with signed commits, root only. */
    {"POST", "/v1/system/cancel", .handle = api_post_system_cancel},
    /* Creates a cluster with this node as its first member. */
    {"POST", "/v1/init", .handle = api_post_init, .without_cluster = true},
    /* Copies this node's state database, for `agentctl backup`. */
    {"POST", "/v1/backup", .handle = api_post_backup},
    /* The off-site backup's settings and credentials. Query: optional=1. Root only. */
    {"GET", "/v1/offsite", .handle = api_get_offsite},
    /* Records an off-site backup. Body: problem (empty after success) or warning. Root only. */
    {"POST", "/v1/offsite", .handle = api_post_offsite},
    /* The off-site snapshots, as of the last backup, with the time of each one's data. */
    {"GET", "/v1/offsite/index", .handle = api_get_offsite_index},
    /* Internal: has the agent run an off-site command, unless one is running. Body: verb. */
    {"POST", "/v1/offsite/requests", .handle = api_post_offsite_request},
    /* Internal: the output and the result of that command. Query: id, output, messages. */
    {"GET", "/v1/offsite/requests", .handle = api_get_offsite_request},
    /* Internal: makes an instance wait for lost data. Body: name, node, nodeId, folder. */
    {"POST", "/v1/offsite/claims", .handle = api_post_offsite_claim},
    /* Creates a join token. Body: ttlSeconds, uses, token, replaces, revokes (all optional). */
    {"POST", "/v1/tokens", .handle = api_post_tokens},
    /* Revokes a join token. Body: id. */
    {"POST", "/v1/tokens/revoke", .handle = api_post_token_revoke},
    /* Admits a node that is waiting for approval. Body: fingerprint. */
    {"POST", "/v1/nodes/approve", .handle = api_post_approve},
    /* Removes a node from the cluster permanently. Body: node. */
    {"POST", "/v1/nodes/revoke", .handle = api_post_revoke},
    /* Rotates the traffic keys. */
    {"POST", "/v1/keys/rotate", .handle = api_post_rotate},
    /* Root only: a new cluster key from the next start on. Body: node, force, revoke, replace. */
    {"POST", "/v1/keys/replace", .handle = api_post_replace_key},
    /* Joins a cluster. Body: token; for root also newKey, which takes effect at the next start. */
    {"POST", "/v1/join", .handle = api_post_join, .without_cluster = true},
    /* Moves a virtual IP to another node. Body: vip, to. */
    {"POST", "/v1/vips/move", .handle = api_post_move},
    /* Applies the head of the branch now. Query: remotes=1 fetches the Git remotes first. */
    {"POST", "/v1/sync", .handle = api_post_sync, .without_cluster = true},
    /* Drains or undrains a node. Body: drain (true or false), node (default: this one). */
    {"POST", "/v1/drain", .handle = api_post_drain},
    /* Restarts a workload on all nodes. Body: name; with node, only there. */
    {"POST", "/v1/restart", .handle = api_post_restart},
    /* Repeats the failed orders of certificates now, within the CA's rate limits. */
    {"POST", "/v1/certificates/renew", .handle = api_post_renew},
    /* Runs a CronWorkload now. Body: name. With node and id, it only reports on that run. */
    {"POST", "/v1/run", .handle = api_post_run},
    /* One exchange with a one-off command (proto/wire/one_off.h). */
    {"POST", "/v1/one-off", .handle = api_post_one_off},
    /* All nodes' data folders and copies. Query: all=1, brief=1, points=APP; root: name, path. */
    {"GET", "/v1/data", .handle = api_get_data},
    /* The progress of a data operation. Query: node, id. */
    {"GET", "/v1/data/operations", .handle = api_get_data_operation},
    /* Starts a data operation, such as a move or a restore (agent/data/machine/machine.h). */
    {"POST", "/v1/data/operations", .handle = api_post_data},
    /* Cancels a data operation. Body: node, id. */
    {"POST", "/v1/data/cancel", .handle = api_post_data},
    /* Forgets where the data of a removed workload's instance is. Body: name. */
    {"POST", "/v1/data/forget", .handle = api_post_data},
    /* Swaps the primary and the standby of a pair. Body: name, node. */
    {"POST", "/v1/data/switchover", .handle = api_post_data},
    /* Forces a copy of a pair to become the primary, which can lose data. Body: name, node. */
    {"POST", "/v1/data/promote", .handle = api_post_data},
    /* Makes or restores a restore point of an app (proto/wire/points.h). */
    {"POST", "/v1/points", .handle = api_post_points},
    /* Starts a trial of agentctl doctor on a node, or returns its result. */
    {"POST", "/v1/doctor", .handle = api_post_doctor},
    /* The CPU and memory use of nodes and instances. Query: node. */
    {"GET", "/v1/usage", .handle = api_get_usage},
    /* The network policy of a workload, and its refused connections. Query: name. */
    {"GET", "/v1/policies", .handle = api_get_policies},
    /* The builds and downloads of all live nodes. Query: node; unfinishedOr=ID,ID. */
    {"GET", "/v1/builds", .handle = api_get_builds},
    /* An image's digest and configuration. Body: image, architectures; login or workload. */
    {"POST", "/v1/images/describe", .handle = api_post_image},
    /* The digest that a tag has now, or the highest version. Body: image, workload, newerTag. */
    {"POST", "/v1/images/check", .handle = api_post_image_tag},
    /* The end of the log of a build or download. Query: node, id; from, an offset to read at. */
    {"GET", "/v1/builds/log", .handle = api_get_build_log},
};

static void run_route(struct api *api, const struct route *route, struct http_request *request)
{
    if (route->list != NULL) {
        struct status *status = self_status(api->self);

        api_reply_json(request, status != NULL ? route->list(api, status) : NULL);
        status_free(status);
        return;
    }
    api->body = json_loadb(request->body, request->size, 0, NULL);
    route->handle(api, request);
    json_decref(api->body);
    api->body = NULL;
}

static void handle_control(void *context, struct http_request *request)
{
    struct api *api = context;
    bool known = false;

    api_begin_request(api, request);
    if (api->self->stopping) {
        uv_http_text(request, 503, "agentd is stopping\n");
        return;
    }
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (strcmp(routes[i].path, request->path) != 0)
            continue;
        known = true;
        if (strcmp(routes[i].method, request->method) != 0)
            continue;
        if (!routes[i].without_cluster && api->self->revoked)
            uv_http_text(request, 403, TRUST_REVOKED_TEXT "\n");
        else if (!routes[i].without_cluster && api->self->node == NULL)
            uv_http_text(request, 409,
                         "this node is not in a cluster yet: " TRUST_NO_CLUSTER_ADVICE "\n");
        else
            run_route(api, &routes[i], request);
        return;
    }
    uv_http_text(request, known ? 405 : 404, "this agent has no endpoint %s %s\n", request->method,
                 request->path);
}

/* ---- opening ---- */

static int open_control(struct api *api, struct err *err)
{
    struct uv_http_config config = {.unix_socket = true, .handle = handle_control, .context = api};
    char path[4096];
    const struct group *group = getgrnam(GROUP);
    int rc;

    snprintf(path, sizeof path, "%s/agent.sock", api->self->config->run_dir);
    rc = os_unix_listen(path, 0660, &config.fd, err);
    if (rc != ERR_NONE)
        return rc;
    /* Without the group, only root can use the socket. */
    if (group != NULL && geteuid() == 0 && chown(path, (uid_t)-1, group->gr_gid) != 0)
        journal_report(api->journal, EFFECT_WARNING, "node",
                       "the group " GROUP " cannot use %s: %s", path, strerror(errno));
    return uv_http_create(api->self->loop, &config, &api->control, err);
}

static int serve_page(struct api *api, int fd, struct err *err)
{
    const struct uv_http_config config = {
        .fd = fd, .hosts = api->hosts, .handle = api_page, .context = api};

    return uv_http_create(api->self->loop, &config, &api->page, err);
}

/* Binds the configured address even if only loopback is served, to report a busy port at the
 * start. */
static int listen_page(struct api *api, struct err *err)
{
    struct addr at = api->self->config->web.listen;
    struct addr loopback;
    int fd;
    int rc = os_tcp_listen(&at, &fd, err);

    addr_parse("127.0.0.1", at.port, &loopback, NULL);
    if (rc == ERR_NONE && !api->self->open && (at.family != 4 || at.ip[0] != loopback.ip[0])) {
        close(fd);
        at = loopback;
        rc = os_tcp_listen(&at, &fd, err);
    }
    return rc == ERR_NONE ? serve_page(api, fd, err) : rc;
}

void api_retry_page(struct api *api)
{
    struct err err;

    if (api->page != NULL || !api->self->config->web.enabled || api->self->stopping)
        return;
    api->page_problem[0] = '\0';
    if (listen_page(api, &err) != ERR_NONE)
        shorten_format(api->page_problem, sizeof api->page_problem,
                       "the status page is not available: %s; ss -lntp shows what uses the port",
                       err.text);
}

int api_open(struct api *api, int fd_page, struct err *err)
{
    int rc = open_control(api, err);

    uv_timer_init(api->self->loop, &api->changed);
    uv_timer_init(api->self->loop, &api->view_timer);
    uv_timer_init(api->self->loop, &api->restart_timer);
    api->changed.data = api->view_timer.data = api->restart_timer.data = api;
    if (rc == ERR_NONE)
        rc = site_open(api, err);
    if (rc != ERR_NONE || (fd_page < 0 && !api->self->config->web.enabled))
        return rc;
    rc = api_hosts(api, err);
    if (rc != ERR_NONE)
        return rc;
    api->page_inherited = fd_page >= 0;
    if (api->page_inherited)
        return serve_page(api, fd_page, err);
    api_retry_page(api);
    return ERR_NONE;
}

int api_open_node(struct api *api, struct err *err)
{
    if (api->self->open)
        return ERR_NONE;
    api->self->open = true;
    wire_retry_listen(api->wire);
    if (api->wire->udp < 0) {
        api->self->open = false;
        return err_set(err, ERR_EXISTS, "%s", api->wire->problem);
    }
    if (!api->page_inherited) {
        uv_http_close(api->page, self_closed, NULL);
        api->page = NULL;
        api_retry_page(api);
    }
    return ERR_NONE;
}

void api_close(void *context)
{
    struct api *api = context;

    uv_http_close(api->control, self_closed, NULL);
    uv_http_close(api->page, self_closed, NULL);
    api->control = NULL;
    api->page = NULL;
    site_close(api);
    app_lists_close(&api->app_lists);
    free(api->exporters);
    api->exporters = NULL;
    json_decref(api->others);
    json_decref(api->others_cursors);
    json_decref(api->pods);
    json_decref(api->folders);
    json_decref(api->asides);
    json_decref(api->usage);
    json_decref(api->deployments);
    api->usage = api->deployments = NULL;
    json_decref(api->firing.alerts);
    api->pods = api->folders = api->asides = api->firing.alerts = NULL;
    api->others = api->others_cursors = NULL;
}
