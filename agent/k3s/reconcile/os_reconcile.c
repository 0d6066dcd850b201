#include "agent/k3s/reconcile/os_reconcile.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/client/os_agent.h"
#include "agent/k3s/rules/drift.h"
#include "agent/k3s/rules/prune.h"
#include "agent/sys/os_clock.h"
#include "proto/base/backoff.h"

#define RETRY_MIN_MS 1000
#define RETRY_MAX_MS 8000
#define IDLE_MS 60000
#define DISCOVERY                                                                                  \
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,"                        \
    "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"

void kube_report_event(const struct kube *kube, const char *severity, const struct object *object,
                       const char *format, ...)
{
    char title[300], text[2 * OBJECT_WHY_MAX], whole[sizeof title + sizeof text];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (object != NULL)
        snprintf(whole, sizeof whole, "%s %s", object_title(object, title, sizeof title), text);
    kube->event(severity, object != NULL ? whole : text);
}

/* ---- discovery and reads ---- */

/* Puts namespaced objects without a namespace into "default", and clears the namespace of
 * cluster-scoped objects. */
static void default_namespaces(const struct kube *kube, struct objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) {
        struct object *object = &objects->list[i];
        const struct kind *kind = kinds_find(&kube->kinds, object->api_version, object->kind);
        char *ns;
        if (kind == NULL || kind->namespaced == (object->ns[0] != '\0'))
            continue;
        ns = strdup(kind->namespaced ? "default" : "");
        if (ns == NULL)
            continue;
        free(object->ns);
        object->ns = ns;
    }
}

int kube_discover(struct kube *kube, struct err *err)
{
    static const char *const paths[] = {"/api", "/apis"};
    struct kinds kinds = {0};
    int rc = ERR_NONE;

    kube->discovered_ms = kube->now_ms;
    for (size_t i = 0; i < 2 && rc == ERR_NONE; i++) {
        struct api_result result;
        json_t *answer = api_get(kube->api, paths[i], DISCOVERY, &result);
        if (answer == NULL)
            rc = err_set(err, ERR_IO, "the API server of k3s does not answer: %s", result.why);
        else
            rc = kinds_add(&kinds, answer, err);
        json_decref(answer);
    }
    if (rc != ERR_NONE) {
        kinds_free(&kinds);
        return rc;
    }
    kinds_free(&kube->kinds);
    kube->kinds = kinds;
    default_namespaces(kube, &kube->plan.objects);
    return ERR_NONE;
}

json_t *kube_get(struct kube *kube, const char *api_version, const char *kind, const char *ns,
                 const char *name, long *status)
{
    const struct kind *served = kinds_find(&kube->kinds, api_version, kind);
    char path[KIND_PATH_MAX];
    struct api_result result = {0};
    json_t *body = NULL;

    if (served != NULL) {
        kind_path(served, ns, name, "", path, sizeof path);
        body = api_get(kube->api, path, NULL, &result);
    }
    if (status != NULL)
        *status = result.status;
    return body;
}

json_t *kube_list(struct kube *kube, const struct kind *kind, const char *ns, const char *query,
                  long *status)
{
    char path[KIND_PATH_MAX];
    struct api_result result;
    json_t *list;

    kind_path(kind, ns, "", query, path, sizeof path);
    list = api_list(kube->api, path, NULL, &result);
    if (status != NULL)
        *status = result.status;
    return list;
}

/* ---- loading a commit ---- */

static int disconnect_api(struct kube *kube);

/* Connects, discovers the kinds and reads the inventory, unless that is already done. */
static bool connect_api(struct kube *kube)
{
    struct err err = {0};

    if (kube->api == NULL && api_client_open(kube->kubeconfig, &kube->api, &err) != ERR_NONE) {
        kube->fresh = kube->fresh || err.code == ERR_NOTFOUND;
        snprintf(kube->trouble, sizeof kube->trouble, "%s",
                 err.code == ERR_NOTFOUND ? "k3s has not started here yet" : err.text);
    } else if (kube->kinds.count == 0 && kube_discover(kube, &err) != ERR_NONE)
        snprintf(kube->trouble, sizeof kube->trouble, "%s", err.text);
    else if (kube->has_inventory || kube_read_inventory(kube))
        return true;
    return false;
}

static int read_plan(struct kube *kube, const char *commit, const char *cluster, struct plan *plan,
                     struct err *err)
{
    int rc = render_open(&kube->render, commit, err);

    (void)connect_api(kube);
    *plan = (struct plan){.lookup = kube_lookup_value_source,
                          .context = kube,
                          .age_keys = &kube->age_keys,
                          .releases = kube->releases};
    if (rc == ERR_NONE)
        rc = plan_make(plan, &kube->render, cluster, err);
    if (rc != ERR_NONE) {
        plan_free(plan);
        return rc;
    }
    render_close(&kube->render);
    default_namespaces(kube, &plan->objects);
    return ERR_NONE;
}

/* Keeps each suspended app at the commit at which it was suspended. If that commit cannot be read
 * any more, the app follows the new commit, as agentd's own workloads do. */
static void pin_suspended_apps(struct kube *kube, const char *commit, const char *cluster,
                               struct plan *plan)
{
    struct err ignored;
    bool other = false;

    for (size_t i = 0; i < kube->policy.count; i++) {
        const struct policy_app *app = &kube->policy.list[i];
        struct plan old;
        if (app->commit[0] == '\0' || strcmp(app->commit, commit) == 0 ||
            read_plan(kube, app->commit, cluster, &old, &ignored) != ERR_NONE)
            continue;
        other = true;
        for (size_t k = 0; k < old.objects.count; k++) {
            int set = plan_set(plan, old.sets[old.objects.list[k].set].name);
            old.objects.list[k].set = set >= 0 ? (unsigned)set : 0;
        }
        plan->whole = objects_replace_app(&plan->objects, &old.objects, app->name) && old.whole &&
                      plan->whole;
        plan_free(&old);
    }
    if (!other)
        return;
    objects_sort(&plan->objects);
    (void)render_open(&kube->render, commit, &ignored); /* error locations refer to its files */
}

/* Settles which problems count against @commit, whose @plan is about to replace kube->plan. */
static void assign_blame(struct kube *kube, const char *commit, const struct plan *plan)
{
    json_t *messages = json_array();
    bool still_missing;

    if (kube->has_inventory && !kube->fresh) { /* otherwise they may only say that k3s is away */
        json_array_extend(messages, plan->faults);
        json_array_extend(messages, plan->missing);
    }
    blame_record(&kube->blame, commit, messages);
    json_decref(messages);
    still_missing =
        json_array_size(plan->missing) > 0 && blame_find_new(&kube->blame, plan->missing) == NULL;
    /* What breaks after its commit was ready, or waits as it did before, is not this commit's. */
    for (size_t i = 0; i < kube->plan.objects.count; i++) {
        struct object *object = &kube->plan.objects.list[i];
        if (kube->was_ready || (still_missing && object->state == OBJECT_WAITING))
            object->changed = false;
    }
}

bool kube_blame_load(struct kube *kube, const char *commit, const struct err *err)
{
    json_t *messages = json_pack("[s]", err->text);
    bool is_new;

    blame_record(&kube->blame, commit, messages);
    is_new = messages == NULL || blame_find_new(&kube->blame, messages) != NULL;
    json_decref(messages);
    return is_new;
}

/* After a change of the applier, nothing that the other one knew or watched is of use. */
static void set_applier(struct kube *kube, bool flux)
{
    if (kube->flux.applies == flux)
        return;
    (void)disconnect_api(kube);
    flux_view_free(&kube->flux.view);
    json_decref(kube->flux.behind);
    plan_free(&kube->plan);
    blame_free(&kube->blame);
    kube->flux = (struct kube_flux){.applies = flux};
    kube->retry_ms = kube->pause_ms = 0;
    kube->commit[0] = kube->unlisted[0] = kube->trouble[0] = '\0';
    kube->has_inventory = kube->inventory_dirty = kube->stale = false;
    kinds_free(&kube->kinds);
}

void kube_leave_to_flux(struct kube *kube, const char *commit)
{
    set_applier(kube, true);
    json_decref(kube->flux.behind);
    kube->flux.behind = json_object();
    snprintf(kube->commit, sizeof kube->commit, "%s", commit);
}

int kube_load(struct kube *kube, const char *commit, const char *cluster, struct err *err)
{
    struct plan plan;
    int rc;

    set_applier(kube, false);
    rc = read_plan(kube, commit, cluster, &plan, err);
    if (rc != ERR_NONE)
        return rc;
    pin_suspended_apps(kube, commit, cluster, &plan);
    assign_blame(kube, commit, &plan);
    apply_carry_over(&kube->plan.objects, &plan.objects);
    drift_resume_correction(&kube->policy, &plan.objects);
    kube_rebind_requests(kube, &plan.objects);
    plan_free(&kube->plan);
    kube->plan = plan;
    kube->pruned = kube->was_ready = kube->stale = false;
    kube->pod_list.informer.listed = false; /* the commit may have other workloads */
    for (size_t i = 0; i < KUBE_VALUE_SOURCE_KINDS; i++)
        kube->value_sources[i].listed =
            kube->value_sources[i].listed && kube->value_sources[i].watch != NULL;
    snprintf(kube->commit, sizeof kube->commit, "%s", commit);
    return ERR_NONE;
}

/* ---- a step ---- */

/* Closes the connection, because the server may come back with other certificates. Returns the
 * delay before reconnecting. */
static int disconnect_api(struct kube *kube)
{
    kube->pause_ms = backoff_next(kube->pause_ms, RETRY_MIN_MS, RETRY_MAX_MS);
    kube->retry_ms = kube->now_ms + kube->pause_ms;
    api_client_close(kube->api);
    kube->api = NULL;
    kube->guard_ms = 0;
    kube_drop_requests(kube);
    kube_free_watches(kube);
    memset(kube->service_informers, 0, sizeof kube->service_informers);
    memset(kube->helm, 0, sizeof kube->helm);
    memset(kube->flux.informers, 0, sizeof kube->flux.informers);
    memset(kube->value_sources, 0, sizeof kube->value_sources);
    kube->pod_list.informer = kube->node_informer = (struct kube_informer){0};
    kube->ingress_informer = (struct kube_informer){0};
    kube->services_listed = false;
    return (int)kube->pause_ms;
}

/* Queries agentd at most once per name and step. */
static bool is_external_ready(void *context, const char *name)
{
    struct kube *kube = context;

    if (json_object_get(kube->external_ready, name) == NULL)
        json_object_set_new(kube->external_ready, name,
                            json_boolean(agent_is_ready(kube->socket, name)));
    return json_is_true(json_object_get(kube->external_ready, name));
}

/* Starts the applies that are due, in order. False: some found no free request slot. */
static bool send_due(struct kube *kube)
{
    struct order_barrier barrier = order_find_barrier(&kube->plan.objects);
    unsigned stage = barrier.stage;

    for (size_t i = 0; i < kube->plan.objects.count; i++) {
        struct object *object = &kube->plan.objects.list[i];
        if (!apply_is_due(object, kube->now_ms) || kube_find_request(kube, object) != NULL)
            continue;
        if (order_must_wait(&kube->plan, &barrier, object, is_external_ready, kube)) {
            object->state = OBJECT_WAITING;
        } else if (kube->write_failure.why[0] != '\0' &&
                   inventory_find(&kube->inventory, object) == NULL) {
            object->state = OBJECT_FAILED;
            object->due_ms = kube->write_failure.due_ms;
            memcpy(object->why, kube->write_failure.why, sizeof object->why);
        } else if (!kube_apply(kube, object)) {
            return false;
        }
    }
    /* If every object of a stage turned out to be held, the next stage may start. */
    return order_find_barrier(&kube->plan.objects).stage <= stage || send_due(kube);
}

/* Applies due objects until @until_ms. False: the time ran out first. */
static bool apply_due(struct kube *kube, int64_t until_ms)
{
    bool all = send_due(kube);

    while (kube_count_requests(kube) > 0 && kube->now_ms < until_ms) {
        api_wait(kube->api, -1, (int)(until_ms - kube->now_ms));
        kube->now_ms = os_clock_now().ms;
        if (kube->lost)
            return true;
        all = send_due(kube);
    }
    return all;
}

/* Adds objects to the inventory before they are applied, so that a crash leaves no orphans. False:
 * the caller must reconnect. */
static bool record_new_objects(struct kube *kube)
{
    for (size_t i = 0; i < kube->plan.objects.count; i++)
        if (inventory_find(&kube->inventory, &kube->plan.objects.list[i]) == NULL)
            return kube_save_inventory(kube, NULL) || kube->write_failure.why[0] != '\0';
    return true;
}

static int time_until_next_step(const struct kube *kube, int pods_ms)
{
    int64_t next = apply_next_due(&kube->plan.objects, kube->now_ms,
                                  kube->now_ms + (pods_ms >= 0 ? pods_ms : IDLE_MS));

    if (kube->write_failure.why[0] != '\0' && kube->write_failure.due_ms < next)
        next = kube->write_failure.due_ms;
    if (kube->prune_ms > kube->now_ms && kube->prune_ms < next)
        next = kube->prune_ms;
    if (kube->next_ms < next)
        next = kube->next_ms;
    return next > kube->now_ms ? (int)(next - kube->now_ms) : 0;
}

/* Records when the commit first becomes ready, and prunes once all its objects are applied. */
static void finish_commit(struct kube *kube)
{
    struct order_summary summary;
    enum prune_start start;

    order_summarize(&kube->plan, &kube->blame, &summary);
    if (!kube->was_ready && summary.state == ORDER_READY)
        kube->was_ready = kube->inventory_dirty = true;
    if (kube->pruned || kube_count_requests(kube) > 0 ||
        kube->write_failure.due_ms > kube->now_ms || kube->prune_ms > kube->now_ms)
        return;
    start = prune_decide_start(&kube->plan, &kube->inventory);
    if (start == PRUNE_EMPTY_COMMIT) {
        kube->event("warning",
                    "the commit has nothing for k3s; what runs there stays. Remove it with kubectl "
                    "if that is meant");
        kube->pruned = true;
    } else if (start == PRUNE_START) {
        kube->pruned = kube_prune(kube);
        kube->prune_ms = kube->pruned ? 0 : kube->now_ms + PRUNE_RETRY_MS;
    }
}

static void note_connected(struct kube *kube)
{
    kube->trouble[0] = '\0';
    kube->fresh = false;
    kube->pause_ms = 0;
}

static int step_with_flux(struct kube *kube)
{
    if (!kube_sync_services(kube) || !kube_follow_flux(kube) || !kube_watch_pods(kube))
        return disconnect_api(kube);
    note_connected(kube);
    return time_until_next_step(kube, kube_diagnose_pods(kube));
}

/* Flux is active although the built-in applier is chosen. That stays in kube->trouble. */
static int step_guarded(struct kube *kube, bool was_open)
{
    /* The watches of the commit's objects would report Flux's changes as drift. */
    if (was_open || kube->guard == KUBE_GUARD_CLOSED || !kube_sync_services(kube))
        return disconnect_api(kube);
    kube->fresh = false;
    if (kube->guard_ms < kube->next_ms)
        kube->next_ms = kube->guard_ms;
    return kube->next_ms > kube->now_ms ? (int)(kube->next_ms - kube->now_ms) : 0;
}

int kube_step(struct kube *kube, int budget_ms)
{
    bool was_open = kube->guard == KUBE_GUARD_OPEN;
    bool done;

    kube->lost = false;
    kube->now_ms = os_clock_now().ms;
    if (kube->retry_ms > kube->now_ms)
        return (int)(kube->retry_ms - kube->now_ms);
    if (kube->commit[0] == '\0')
        return IDLE_MS;
    kube->next_ms = kube->now_ms + IDLE_MS;
    if (!connect_api(kube))
        return disconnect_api(kube);
    drift_restore_finished(&kube->inventory, &kube->plan.objects);
    kube_sync_nodes(kube);
    if (kube->flux.applies)
        return step_with_flux(kube);
    kube_check_guard(kube);
    if (kube->guard != KUBE_GUARD_OPEN)
        return step_guarded(kube, was_open);
    if (!kube_sync_services(kube) || !kube_watch_objects(kube) || !kube_watch_charts(kube) ||
        !kube_watch_value_sources(kube) || !kube_watch_pods(kube) || !record_new_objects(kube))
        return disconnect_api(kube);
    kube->external_ready = json_object();
    done = apply_due(kube, kube->now_ms + budget_ms);
    json_decref(kube->external_ready);
    if (kube->lost || !kube_watch_charts(kube)) /* watch events arrived meanwhile */
        return disconnect_api(kube);
    note_connected(kube);
    if (!done)
        return 0;
    finish_commit(kube);
    if (kube->inventory_dirty && kube_save_inventory(kube, NULL))
        kube->inventory_dirty = false;
    return time_until_next_step(kube, kube_diagnose_pods(kube));
}

void kube_close(struct kube *kube)
{
    api_client_close(kube->api); /* first, because its watches point to the informers */
    kube_free_watches(kube);
    services_free(&kube->services);
    ingresses_free(&kube->ingresses);
    charts_free(&kube->charts);
    flux_view_free(&kube->flux.view);
    json_decref(kube->flux.behind);
    nodes_free(&kube->nodes);
    kinds_free(&kube->kinds);
    inventory_free(&kube->inventory);
    free(kube->inventory_version);
    json_decref(kube->chart_versions);
    json_decref(kube->excluded);
    plan_free(&kube->plan);
    blame_free(&kube->blame);
    policy_free(&kube->policy);
    pod_list_free(&kube->pod_list);
}
