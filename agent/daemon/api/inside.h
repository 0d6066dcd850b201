/* Declarations private to api/. */
#ifndef COVEY_DAEMON_API_INSIDE_H
#define COVEY_DAEMON_API_INSIDE_H

#include <jansson.h>

#include "agent/daemon/api/api.h"
#include "agent/daemon/web/status_json.h"
#include "agent/daemon/web/uv_http.h"

#define API_PARALLEL_MAX 12 /* nodes asked at a time; the link has 32 connections in total */
#define API_LIST_DEFAULT 50

/* These complete the request. api_reply_json takes ownership of @document; NULL means out of
 * memory. */
void api_reply_json(struct http_request *request, json_t *document);
void api_reply_error(struct http_request *request, const struct err *err);
/* With @document, or with @err if that says why there is none. */
void api_reply_outcome(struct http_request *request, json_t *document, const struct err *err);
void api_reply_nomem(struct http_request *request);

/* Builds the reply to a change, with a message for the user. NULL: out of memory. */
json_t *api_message(const char *kind, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Returns the string @name of api->body. If it is missing, replies and returns NULL. */
const char *api_body_string(const struct api *api, struct http_request *request, const char *name,
                            const char *example);

/* Returns the query parameter @name, or @otherwise if it is missing or not a number. */
long api_query_number(const struct http_request *request, const char *name, long otherwise);

/* Builds the reply on the thread of @worker, after its earlier jobs. @run gets a copy of @value and
 * returns the document, or NULL and @err. After a success, @then (may be NULL) runs on the loop
 * thread. */
void api_run(struct api *api, struct http_request *request, struct worker *worker,
             json_t *(*run)(struct api *api, void *value, struct store *store, struct err *err),
             void (*then)(struct api *api, void *value), const void *value, size_t size);

/* Returns the current status (status_free). Without memory, replies and returns NULL. */
struct status *api_take_status(struct api *api, struct http_request *request);

/* query.c: sends the query @what to the node @only, or to all live nodes if that is NULL. @done
 * answers @request, which may be NULL, from the results that arrived in time: [{node, answer} or
 * {node, problem}]. Takes ownership of @arguments. If an argument is an object, each node gets only
 * the member with its name. */
typedef void api_answered(struct api *api, struct http_request *request, const json_t *answers);
void api_query_nodes(struct api *api, struct http_request *request, const char *what,
                     json_t *arguments, const char *only, api_answered *done);

/* Returns the answer (borrowed) of a query to one node. If it failed, replies and returns NULL. */
json_t *api_only_answer(struct http_request *request, const json_t *answers);

/* Sends a query to @node, and replies to @request with the answer as it is. */
void api_relay_query(struct api *api, struct http_request *request, const char *what,
                     json_t *arguments, const char *node);

/* Returns the cached events of other nodes for the page, oldest first; borrowed, may be NULL.
 * Starts a refresh if the cache is old. */
const json_t *api_others_events(struct api *api);

/* Answers a query on this node. Returns NULL and @err on failure. */
typedef json_t *api_answer(struct api *api, const json_t *arguments, struct err *err);
api_answer api_answer_events, api_answer_usage, api_answer_restart, api_answer_drain;
api_answer api_answer_run, api_answer_one_off, api_answer_availability;

/* Passes @document (taken over) to @done, or @err if it is NULL. */
void api_finish_query(json_t *document, const struct err *err, wire_done *done, void *context);

/* Builds the status document, even for a node that is in no cluster. */
json_t *api_status(struct api *api);
/* events.c: the newest @limit events after number @since, oldest first. */
json_t *api_events(const struct api *api, uint64_t since, uint64_t limit);

/* hosts.c: fills api->hosts. ERR_NOMEM. */
int api_hosts(struct api *api, struct err *err);

/* page.c */
void api_page(void *api, struct http_request *request);
/* What both port 8800 and the page's own name serve: the views, logs and assets. */
void api_get_page(struct api *api, struct http_request *request);
/* Each starts to refresh what one view shows: api->folders, api->usage or api->deployments. It then
 * passes @request, which may be NULL, to api_refreshed. False: no refresh is due. */
bool api_refresh_data(struct api *api, struct http_request *request);
bool api_refresh_usage(struct api *api, struct http_request *request);
bool api_refresh_deployments(struct api *api, struct http_request *request);
void api_refreshed(struct api *api, struct http_request *request); /* replies with its view */
/* Replies to GET /log?name=NAME with @lines or, if that is NULL, with @problem. */
void api_log_page(struct api *api, struct http_request *request, const char *name,
                  const char *lines, const char *problem);

/* ---- handlers of the control socket's routes ---- */

typedef void api_handler(struct api *api, struct http_request *request);
/* Builds a reply that depends on nothing in the request. NULL: out of memory. */
typedef json_t *api_lister(struct api *api, const struct status *status);

/* flock.c */
api_lister api_nodes, api_keys;
api_handler api_post_approve, api_post_revoke, api_post_rotate, api_get_network;
api_handler api_post_replace_key;
/* Revokes the member @id, if it still is one, after trust_allow_keys for @name. Errors: those of
 * trust_revoke and trust_allow_keys. */
int api_replace_node(struct api *api, const char *id, const char *name, struct err *err);
/* Waits for a revocation to be stored. On the store's thread. */
int api_store_revocation(struct api *api, struct store *store, struct err *err);
/* join.c */
api_handler api_post_init, api_post_join, api_post_tokens, api_get_tokens, api_post_token_revoke;
/* backup.c */
api_handler api_post_backup, api_get_offsite, api_post_offsite;
api_handler api_post_offsite_request, api_get_offsite_request, api_post_offsite_claim;
api_handler api_get_offsite_index;
api_answer api_answer_offsite_index;
/* False: the client may not use the off-site backups, and has been told so. */
bool api_admit_to_offsite(const struct api *api, struct http_request *request);
/* operations.c */
api_handler api_post_sync, api_post_move, api_post_suspend, api_post_resume;
api_handler api_get_upgrade, api_post_upgrade;
api_handler api_get_system, api_post_system_update, api_post_system_cancel;
/* operations.c: {"drain": true[, "node": "pi2"]}
 * restart.c: {"name": "rest-api"[, "node": "pi2"]} */
api_handler api_post_drain, api_post_restart, api_post_run, api_post_one_off;

/* site_devices.c and site_copies.c */
api_handler api_post_page_link, api_post_page_lock, api_get_page_devices;
api_answer api_answer_devices;
/* verdict.c */
api_handler api_get_verdict;
/* certificates.c */
api_handler api_post_renew;
/* data.c: GET /v1/data[?all=1], GET /v1/data/operations?node=NODE&id=ID, and the POST requests of
 * agent/data/machine/machine.h */
api_handler api_get_data, api_get_data_operation, api_post_data;
/* Whether the client may run one-off commands and read dumps. If not, @request is answered. */
bool api_admit_to_data(struct api *api, struct http_request *request);
api_handler api_post_points;
api_answer api_answer_data, api_answer_points;
void api_answer_inventory(struct api *api, const char *arguments, wire_done *done, void *context);
/* apps.c: GET /v1/apps[?name=NAME][&pods=1]; pods=1 adds the pods of k3s objects */
api_handler api_get_apps;
api_answer api_answer_pods;
/* Returns the cached pods of all nodes for the page; borrowed, may be NULL. */
const json_t *api_pods(struct api *api);
/* usage.c: resource usage of all live nodes and their instances */
api_handler api_get_usage;
/* proxy.c: GET /v1/policies?name=WORKLOAD */
api_handler api_get_policies;
api_answer api_answer_refusals;
/* pending.c: GET /v1/pending[?node=NODE] */
api_handler api_get_pending;
api_answer api_answer_pending;
/* builds.c: GET /v1/builds[?node=NODE], GET /v1/builds/log?node=NODE&id=ID */
api_handler api_get_builds, api_get_build_log, api_post_image, api_post_image_tag;
api_answer api_answer_builds, api_answer_build_log;
/* secret.c */
api_lister api_secret_keys;
api_handler api_post_reseal, api_post_compare;
/* proxy.c */
api_lister api_routes;
api_handler api_get_names, api_get_ca;
struct exposition;
void api_proxy_metrics(const struct api *api, struct exposition *e);
/* events.c: GET /v1/events[?limit=N][&since=NUMBER] lists this node's events. With
 * flock=1[&node=NODE][&near=1][&after=PLACES] it lists those of all nodes by time (near=1: only
 * this node's), with a cursor for the next request. */
api_handler api_get_events;
/* state.c */
api_handler api_get_files, api_get_objects, api_get_history;
/* doctor.c: POST /v1/doctor {"node", "trial"} starts a job; with its "id", it returns the state. */
api_handler api_post_doctor;
api_answer api_answer_doctor;
/* k3s.c */
api_handler api_get_kubeconfig;
api_handler api_get_applier;
api_answer api_answer_k3s;
/* k3s_data.c: POST /v1/k3s/job {"node"[, "verb", "name", "copy"]} starts a job or returns the state
 * of the last one. The other two are for the jobs, and only for root. */
api_handler api_post_k3s_job, api_post_k3s_key, api_post_k3s_copy;
api_answer api_answer_k3s_job, api_answer_k3s_key;
json_t *api_k3s(const struct api *api, const struct status *status); /* the state on each node */
/* trust.c */
api_handler api_get_trust, api_post_trust, api_get_rollback, api_post_commit, api_post_webhook;
api_handler api_get_releases, api_get_app_rollback, api_post_app_rollback; /* releases.c */
api_handler api_get_removed;                                               /* releases.c */
api_handler api_get_brief_status; /* status.c; only with a node */
api_handler api_get_repository;
api_handler api_get_remote, api_post_remote_survey;
/* {"path", "content", "subject"}: returns the text of a commit that adds the file, as rollback
 * does */
api_handler api_post_files;
/* turn.c */
api_handler api_post_turn;
api_answer api_answer_turn;
/* metrics.c */
api_handler api_get_metrics;
api_handler api_get_k3s_metrics;
/* alerts.c */
api_handler api_get_alerts;
/* alertmanager.c: returns Alertmanager's last answer for struct page; borrowed, may be NULL. */
const json_t *api_firing(struct api *api, const struct status *status);
/* targets.c */
api_handler api_get_targets;
/* Finds the IPv4 address of @port of a running instance of @workload. False: none is reachable. */
bool api_find_port(const struct api *api, const struct status *status, const char *workload,
                   const char *port, struct addr *address);
/* logs.c: GET
 * /v1/logs?name=NAME[&lines=N][&since=MS][&level=LEVEL][&node=NODE][&follow=1][&after=CURSOR]
 * replies in JSON Lines: one object per log line, then a LogPage with the next cursor, whether more
 * lines are ready, and any problems. lines=0 starts at the beginning. */
api_handler api_get_logs;

/* Lets the leases go first. Before a command, which decides by the node's state, the node settles.
 */
void api_begin_request(struct api *api, const struct http_request *request);

#endif
