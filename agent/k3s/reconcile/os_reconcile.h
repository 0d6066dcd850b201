/* The reconciler: applies a commit's objects to k3s, watches them, reverts drift and prunes. The
 * decisions are in ../rules. Applies and watches run in the background; other requests block. */
#ifndef COVEY_K3S_RECONCILE_OS_RECONCILE_H
#define COVEY_K3S_RECONCILE_OS_RECONCILE_H

#include "agent/k3s/client/response.h"
#include "agent/k3s/rules/apply.h"
#include "agent/k3s/rules/charts.h"
#include "agent/k3s/rules/flux_view.h"
#include "agent/k3s/rules/ingresses.h"
#include "agent/k3s/rules/inventory.h"
#include "agent/k3s/client/discovery.h"
#include "agent/k3s/rules/nodes.h"
#include "agent/k3s/client/os_api.h"
#include "agent/k3s/manifest/os_render.h"
#include "agent/k3s/manifest/plan.h"
#include "agent/k3s/manifest/sops/age.h"
#include "agent/k3s/rules/policy.h"
#include "agent/k3s/rules/services.h"
#include "agent/k3s/rules/order.h"

#define KUBE_REQUESTS_MAX 16              /* applies in flight at a time */
#define KUBE_REQUESTS_BYTES (1024 * 1024) /* no further apply starts above this total size */
#define KUBE_HELM_KINDS 5
#define KUBE_FLUX_KINDS 10
#define KUBE_VALUE_SOURCE_KINDS 2

struct kube;

struct kube_informer;

struct kube_informer_spec {
    const char *kind;
    const char *path; /* must include a query string */
    bool metadata;    /* request only each object's metadata */
    void (*replace)(struct kube_informer *informer, const json_t *items);
    void (*observe)(struct kube_informer *informer, const json_t *live, bool gone);
};

/* Lists and then watches one kind. Starts as {0}. */
struct kube_informer {
    struct kube *kube;
    const struct kube_informer_spec *spec;
    bool listed;      /* the initial list is complete */
    char version[32]; /* the last resourceVersion seen */
    struct api_watch *watch;
    int64_t retry_ms;
    char fault[OBJECT_WHY_MAX]; /* why the list failed, or "" */
};

struct kube_watched; /* an informer for a kind in the commit */

#define REPORT_LINE_MAX 500 /* bytes; agentd rejects longer lines */

struct kube_pod_list { /* the commit's pods, by "NAMESPACE\tNAME" */
    json_t *current, *reported;
    struct kube_informer informer;
};

struct kube_request { /* an apply in flight */
    struct kube *kube;
    struct object *object; /* NULL if a newer commit no longer has it */
    uint64_t digest;
    size_t size;      /* bytes of the body; 0 marks a free slot */
    json_t *deferred; /* the latest watch event meanwhile, or NULL */
    bool removed;     /* the watch has reported a deletion meanwhile */
};

struct kube_write_failure { /* why the inventory cannot be written; {0} if it can */
    char why[OBJECT_WHY_MAX];
    int64_t due_ms, pause_ms;
};

struct kube_flux { /* used with sync.applier: flux */
    bool applies;
    struct flux_view view;
    struct kube_informer informers[KUBE_FLUX_KINDS];
    struct kube_informer_spec specs[KUBE_FLUX_KINDS];
    char paths[KUBE_FLUX_KINDS][128];
    int64_t hand_over_ms; /* when the rest of the inventory is offered to Flux again */
    json_t *behind;       /* by commit that Flux has applied: whether it lacks kube->commit */
};

enum kube_guard { /* what the built-in applier may do, given the Flux that it finds in k3s */
                  KUBE_GUARD_OPEN,
                  KUBE_GUARD_ADDRESSES, /* Flux is active, so Covey only serves LoadBalancer
                                           Services */
                  KUBE_GUARD_CLOSED,    /* something else serves those too, or k3s does not say */
};

struct kube {
    const char *kubeconfig;
    const char *socket;     /* agentd's control socket */
    struct api_client *api; /* NULL while not connected */
    struct kinds kinds;
    int64_t discovered_ms;
    struct kube_watched *watched; /* a linked list */
    struct kube_informer service_informers[SERVICES_KINDS];
    struct services services;
    struct kube_informer ingress_informer;
    struct ingresses ingresses;
    struct kube_pod_list pod_list;
    struct kube_informer helm[KUBE_HELM_KINDS];
    struct kube_informer value_sources[KUBE_VALUE_SOURCE_KINDS];
    bool stale;           /* a value source has changed, so the commit must be rendered again */
    bool services_listed; /* all Services have been listed */
    struct charts charts;
    struct nodes nodes;
    struct kube_informer node_informer;
    int64_t next_ms; /* when an informer, Service or node is due next */
    struct kube_request requests[KUBE_REQUESTS_MAX];
    struct inventory inventory;
    char *inventory_version;
    char build[64];         /* this program's version */
    char pruned_by[64];     /* stored with the inventory: the version that pruned last */
    json_t *chart_versions; /* stored with the inventory: see rules/helm.h */
    bool extras_changed;    /* one of these two must be written */
    json_t *excluded;       /* the set of objects that a watch has seen with object_is_excluded */
    int64_t prune_ms;       /* when unfinished pruning continues */
    struct kube_write_failure write_failure;
    struct render render;
    struct plan plan;
    json_t *releases; /* for plan.releases; borrowed */
    struct blame blame;
    struct age_keys age_keys; /* for SOPS, from agentd */
    struct policy policy;
    char commit[64]; /* the plan's commit, or "" */
    bool has_inventory;
    bool pruned;            /* pruning is complete for this commit */
    bool was_ready;         /* everything that the commit changed has been ready once */
    bool inventory_dirty;   /* the stored inventory is out of date */
    json_t *external_ready; /* readiness of dependencies outside k3s, cached for one step */
    int64_t now_ms;         /* the monotonic time of this step */
    int64_t pods_ms;        /* when pods were last diagnosed */
    size_t pods_next;       /* the object with which the next diagnosis starts */
    int64_t retry_ms;       /* when to reconnect to the API server */
    int64_t pause_ms;
    struct kube_flux flux;
    enum kube_guard guard;
    int64_t guard_ms;              /* until when that holds */
    bool lost;                     /* the API server did not respond in this step */
    bool fresh;                    /* k3s has never run on this node */
    char trouble[ERR_TEXT_MAX];    /* the problem that blocks all applies, or "" */
    char unlisted[OBJECT_WHY_MAX]; /* why a kind cannot be watched, or "" */
    void (*event)(const char *severity, const char *text);
};

/* Renders @commit and makes it the current plan. Errors: as plan_make; the previous plan then
 * stays. */
int kube_load(struct kube *kube, const char *commit, const char *cluster, struct err *err);
/* Records that kube_load has failed with @err. False: an earlier commit failed in the same way. */
bool kube_blame_load(struct kube *kube, const char *commit, const struct err *err);

/* Leaves the applying of @commit to Flux, instead of kube_load. */
void kube_leave_to_flux(struct kube *kube, const char *commit);

/* Works for up to @budget_ms. Returns the milliseconds until the next step is due. */
int kube_step(struct kube *kube, int budget_ms);
void kube_close(struct kube *kube);

/* ---- for the files of this folder and for adopt/ ----
 * Unless its comment says otherwise, a function that returns bool returns false if the step cannot
 * continue, and kube->trouble then has the reason. */

/* os_reconcile.c */
/* Sends an event whose text starts with the kind and name of @object, unless that is NULL. */
void kube_report_event(const struct kube *kube, const char *severity, const struct object *object,
                       const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Reloads kube->kinds from the API server. Errors: ERR_IO, ERR_NOMEM. */
int kube_discover(struct kube *kube, struct err *err);
/* Gets one object. Returns a new reference, or NULL. *@status is the HTTP status, or 0 if the kind
 * is unknown or no response came. @status may be NULL. */
json_t *kube_get(struct kube *kube, const char *api_version, const char *kind, const char *ns,
                 const char *name, long *status);
/* Gets all pages of a list, likewise. */
json_t *kube_list(struct kube *kube, const struct kind *kind, const char *ns, const char *query,
                  long *status);

/* os_apply.c */
/* Starts applying @object. False: too many requests are in flight. */
bool kube_apply(struct kube *kube, struct object *object);
/* Returns the request in flight for @object, or NULL. */
struct kube_request *kube_find_request(struct kube *kube, const struct object *object);
size_t kube_count_requests(const struct kube *kube);
/* Points the requests in flight at the same objects in the next commit's list. */
void kube_rebind_requests(struct kube *kube, const struct objects *objects);
void kube_drop_requests(struct kube *kube); /* after the connection was closed */

/* os_informer.c */
/* Lists and starts the watch if necessary. False: the list failed, and informer->fault says why. */
bool kube_try_informer(struct kube *kube, struct kube_informer *informer,
                       const struct kube_informer_spec *spec);
/* The same, but a failure is also copied to kube->trouble. */
bool kube_run_informer(struct kube *kube, struct kube_informer *informer,
                       const struct kube_informer_spec *spec);

/* os_watch.c */
bool kube_watch_objects(struct kube *kube);
void kube_free_watches(struct kube *kube);
void kube_observe_object(struct kube *kube, struct object *object, const json_t *live);
bool kube_was_excluded(const struct kube *kube, const struct object *object);

/* os_prune.c. After false, the caller tries again in a later step. */
bool kube_read_inventory(struct kube *kube);
/* Writes the inventory if it has changed. @gone is as in inventory_write, or NULL. */
bool kube_save_inventory(struct kube *kube, const bool *gone);
bool kube_prune(struct kube *kube);

/* os_charts.c */
bool kube_watch_charts(struct kube *kube);
/* Call before @chart is applied. Returns the text to apply, which the caller frees, or NULL if the
 * apply must be retried; chart->why then has the reason. */
char *kube_prepare_chart(struct kube *kube, struct object *chart);
/* Lists the metadata of the Secrets that hold the revisions of @chart with @status, or NULL. */
json_t *kube_list_revisions(struct kube *kube, const struct object *chart, const char *status);
/* Reads one item of that list as helm_decode_release returns it. */
json_t *kube_read_revision(struct kube *kube, const struct object *chart, const json_t *item);

/* os_chart_move.c */
/* Deletes an object, or sends it the merge patch @patch. Also true if it does not exist. */
bool kube_send(struct kube *kube, const char *method, const struct kind *kind, const char *ns,
               const char *name, const char *patch);
/* Makes k3s ignore a HelmChart from now on, so that its release stays whatever becomes of it. */
bool kube_release_chart(struct kube *kube, const char *ns, const char *name);
/* Clears the way for @chart, whose HelmChart in the cluster is *@live. If that is NULL, it becomes
 * the HelmChart that had the release before. False: @chart must be tried again later. */
bool kube_move_chart(struct kube *kube, struct object *chart, json_t **live);

/* os_chart_job.c: unless Helm has installed @chart, deletes the failed revisions and the Job that
 * block it. Returns true if it is known to fail; the chart then has the reason. */
bool kube_repair_chart(struct kube *kube, struct object *chart);

/* os_value_sources.c */
bool kube_watch_value_sources(struct kube *kube);
/* Implements plan->lookup; plan->context is a struct kube. */
json_t *kube_lookup_value_source(struct plan *plan, const char *kind, const char *ns,
                                 const char *name);

/* os_pod_list.c */
bool kube_watch_pods(struct kube *kube);
/* Emits the "pod" and "unpod" lines (os_report.h) for what has changed since the last call. */
void pod_list_report(struct kube_pod_list *pod_list, void (*emit)(const char *line));
void pod_list_free(struct kube_pod_list *pod_list);

/* os_pod_reasons.c: finds out from their pods why objects are not ready. Returns the milliseconds
 * until the next check, or -1 if none is needed. */
int kube_diagnose_pods(struct kube *kube);
/* Writes matchLabels as a URL-encoded selector such as "app%3Dweb%2Ctier%3Dfront", or "". */
void kube_format_selector(const json_t *labels, char *text, size_t size);

/* os_flux_guard.c: updates kube->guard. Unless that is open, kube->trouble has the reason. */
void kube_check_guard(struct kube *kube);

/* os_flux_follow.c: fills kube->plan with what Flux has applied. */
bool kube_follow_flux(struct kube *kube);

/* os_services.c */
bool kube_sync_services(struct kube *kube);

/* os_node_down.c */
void kube_sync_nodes(struct kube *kube);

#endif
