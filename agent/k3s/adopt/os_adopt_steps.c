/* The steps of an adoption, in order: stop Flux's controllers, take ownership of the objects
 * unchanged, copy Helm's release history to where k3s expects it, and suspend Flux's objects. Covey
 * starts to apply only after the last step. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/adopt/managed_fields.h"
#include "agent/k3s/adopt/os_adopt_inside.h"
#include "agent/k3s/manifest/flux.h"
#include "agent/sys/os_clock.h"
#include "proto/base/text.h"

#define TRIES 5
#define POLL_MS 500
#define MERGE "application/merge-patch+json"

/* ---- requests ---- */

static int set_http_error(const struct api_result *result, struct err *err)
{
    int code = result->status == 404 ? ERR_NOTFOUND : result->status == 409 ? ERR_CONFLICT : ERR_IO;

    return err_set(err, code, "k3s says: %s", result->why);
}

int adopt_send(struct kube *kube, const char *method, const char *path, const json_t *body,
               struct err *err)
{
    char *text = body != NULL ? json_dumps(body, JSON_COMPACT) : NULL;
    const char *type = strcmp(method, "PATCH") == 0 ? MERGE : "application/json";
    const struct api_call call = {
        .method = method, .path = path, .type = text != NULL ? type : NULL, .body = text};
    struct api_result result;
    int rc = api_request(kube->api, &call, NULL, &result) ? ERR_NONE : set_http_error(&result, err);

    free(text);
    return rc;
}

int adopt_list(struct kube *kube, const char *group, const char *kind, const char *ns,
               const char *query, json_t **items, struct err *err)
{
    const struct kind *found = kinds_served(&kube->kinds, group, kind);
    char path[KIND_PATH_MAX];
    struct api_result result;
    json_t *answer, *item;
    size_t at;

    *items = json_array();
    if (found == NULL)
        return ERR_NONE;
    kind_path(found, ns, "", query, path, sizeof path);
    answer = api_list(kube->api, path, NULL, &result);
    if (answer == NULL)
        return set_http_error(&result, err);
    json_array_foreach(json_object_get(answer, "items"), at, item)
    {
        json_object_set_new(item, "kind",
                            json_string(kind)); /* list items have no kind or apiVersion */
        json_object_set_new(
            item, "apiVersion",
            json_sprintf("%s%s%s", group, group[0] != '\0' ? "/" : "", found->version));
        json_array_append(*items, item);
    }
    json_decref(answer);
    return ERR_NONE;
}

int adopt_patch(struct kube *kube, const json_t *document, const char *part, const char *manager,
                json_t *body, struct err *err)
{
    const struct kind *kind = kinds_find(&kube->kinds, object_text(document, "apiVersion"),
                                         object_text(document, "kind"));
    char path[KIND_PATH_MAX], name[ADOPT_NAME_MAX + 16], query[64];
    int rc = ERR_NOTFOUND;

    snprintf(name, sizeof name, "%s%s", object_name(document), part);
    snprintf(query, sizeof query, "fieldManager=%s", manager);
    if (kind != NULL) {
        kind_path(kind, object_namespace(document), name, query, path, sizeof path);
        rc = adopt_send(kube, "PATCH", path, body, err);
    }
    json_decref(body);
    return rc;
}

/* ---- Flux's controllers ---- */

/* A terminating controller first finishes the apply that it has started. */
int adopt_wait_for_pods(struct kube *kube, const json_t *deployment, struct err *err)
{
    int64_t end = os_clock_now().ms + ADOPT_WAIT_S * INT64_C(1000);
    char query[1024] = "labelSelector=";

    kube_format_selector(object_at(deployment, "spec.selector.matchLabels"), query + strlen(query),
                         sizeof query - strlen(query));
    for (;;) {
        json_t *pods;
        size_t left;
        int rc = adopt_list(kube, "", "Pod", object_namespace(deployment), query, &pods, err);
        left = json_array_size(pods);
        json_decref(pods);
        if (rc != ERR_NONE || left == 0)
            return rc;
        if (os_clock_now().ms > end)
            return err_set(err, ERR_TIMEOUT,
                           "the pods of %s do not terminate; see kubectl get pods -n %s",
                           object_name(deployment), object_namespace(deployment));
        poll(NULL, 0, POLL_MS);
    }
}

int adopt_scale(struct kube *kube, const json_t *deployments, bool run, struct err *err)
{
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(deployments); i++) {
        const json_t *deployment = json_array_get(deployments, i);
        if ((object_number(deployment, "spec.replicas", 1) != 0) != run)
            rc = adopt_patch(kube, deployment, "/scale", ADOPT_MANAGER,
                             json_pack("{s:{s:i}}", "spec", "replicas", (int)run), err);
    }
    return rc;
}

int adopt_stop_controllers(struct kube *kube, const json_t *deployments, struct err *err)
{
    int rc = adopt_scale(kube, deployments, false, err);

    for (size_t i = 0; rc == ERR_NONE && i < json_array_size(deployments); i++)
        rc = adopt_wait_for_pods(kube, json_array_get(deployments, i), err);
    return rc;
}

/* ---- objects ---- */

/* Transfers to @manager the fields that other tools have applied. Retries on a conflict, because
 * the object's status can change at any time. */
static int transfer_fields(struct kube *kube, const char *api_version, const char *kind,
                           const char *ns, const char *name, const char *manager, struct err *err)
{
    int rc = ERR_CONFLICT;

    for (int i = 0; i < TRIES && rc == ERR_CONFLICT; i++) {
        long status;
        json_t *live = kube_get(kube, api_version, kind, ns, name, &status);
        json_t *owners = live != NULL ? managed_fields_transfer(live, api_version, manager) : NULL;
        rc = live != NULL || status == 404 || status == 0
                 ? ERR_NONE
                 : err_set(err, ERR_IO, "k3s does not show %s %s/%s (%ld)", kind, ns, name, status);
        if (owners != NULL) {
            json_object_set_new(live, "apiVersion", json_string(api_version));
            json_object_set_new(live, "kind", json_string(kind));
            rc = adopt_patch(kube, live, "", manager,
                             json_pack("{s:{s:s, s:O}}", "metadata", "resourceVersion",
                                       object_text(live, "metadata.resourceVersion"),
                                       "managedFields", owners),
                             err);
        }
        json_decref(owners);
        json_decref(live);
    }
    return rc == ERR_NONE ? rc : err_wrap(err, "%s %s/%s", kind, ns, name);
}

json_t *adopt_dry_run(struct kube *kube, const struct object *object, const char *manager,
                      struct api_result *result)
{
    const struct kind *kind = kinds_find(&kube->kinds, object->api_version, object->kind);
    char path[KIND_PATH_MAX], query[256];
    const struct api_call call = {.method = "PATCH",
                                  .path = path,
                                  .type = "application/apply-patch+yaml",
                                  .body = object->text};
    json_t *after;

    if (kind == NULL)
        return NULL;
    snprintf(query, sizeof query, "fieldManager=%s&force=true&dryRun=All", manager);
    kind_path(kind, object->ns, object->name, query, path, sizeof path);
    (void)api_request(kube->api, &call, &after, result);
    return after;
}

/* Fails if applying @object would restart pods. A dry run is exact only after the fields have been
 * transferred. */
static int check_restart(struct adoption *adoption, const struct object *object, struct err *err)
{
    char path[256], title[300];
    json_t *live = kube_get(&adoption->kube, object->api_version, object->kind, object->ns,
                            object->name, NULL);
    json_t *after =
        live != NULL ? adopt_dry_run(&adoption->kube, object, KUBE_MANAGER, NULL) : NULL;
    int rc = ERR_NONE;

    if (object->mode != OBJECT_MODE_NEVER && object_is_excluded(live))
        /* agent-kube sees the exclusion only on an object that has Covey's label. */
        rc = adopt_patch(&adoption->kube, live, "", ADOPT_MANAGER,
                         json_pack("{s:{s:{s:s}}}", "metadata", "labels", OBJECT_APP, object->app),
                         err);
    else if (after != NULL && !apply_leaves_alone(object, live) && !adoption->restart &&
             adopt_restarts(live, after, path, sizeof path))
        rc = err_set(err, ERR_CONFLICT, "the pods of %s would restart, because of %.100s",
                     object_title(object, title, sizeof title), path);
    json_decref(live);
    json_decref(after);
    return rc;
}

int adopt_transfer_objects(struct adoption *adoption, struct err *err)
{
    const struct objects *objects = &adoption->kube.plan.objects;
    int rc = ERR_NONE;

    for (size_t i = 0; i < objects->count && rc == ERR_NONE; i++) {
        const struct object *object = &objects->list[i];
        rc = transfer_fields(&adoption->kube, object->api_version, object->kind, object->ns,
                             object->name, KUBE_MANAGER, err);
        if (rc == ERR_NONE)
            rc = check_restart(adoption, object, err);
    }
    return rc;
}

/* ---- charts ---- */

/* Copies the object that @document names from the namespace @from to @to, unless it exists
 * there. */
static int copy_object(struct kube *kube, const json_t *document, const char *from, const char *to,
                       struct err *err)
{
    const char *kind = object_text(document, "kind"), *name = object_name(document);
    long status;
    json_t *live = kube_get(kube, "v1", kind, from, name, &status), *body;
    char path[KIND_PATH_MAX];
    int rc;

    if (live == NULL)
        return status == 404 ? ERR_NONE
                             : err_set(err, ERR_IO, "k3s does not show %s %s/%s", kind, from, name);
    body = json_copy(live);
    json_object_set_new(body, "metadata",
                        json_pack("{s:s, s:s, s:O*}", "name", name, "namespace", to, "labels",
                                  object_at(live, "metadata.labels")));
    kind_path(kinds_find(&kube->kinds, "v1", kind), to, "", "fieldManager=" ADOPT_MANAGER, path,
              sizeof path);
    rc = adopt_send(kube, "POST", path, body, err);
    json_decref(body);
    json_decref(live);
    if (rc == ERR_CONFLICT) /* it exists already */
        return ERR_NONE;
    return rc == ERR_NONE ? rc : err_wrap(err, "copy %s %s/%s to %s", kind, from, name, to);
}

static long get_version(const json_t *revision)
{
    return strtol(object_label(revision, "version"), NULL, 10);
}

static const json_t *find_newest(const json_t *revisions)
{
    const json_t *revision, *newest = NULL;
    size_t at;

    json_array_foreach(revisions, at, revision)
    {
        if (newest == NULL || get_version(revision) > get_version(newest))
            newest = revision;
    }
    return newest;
}

static int list_history(struct kube *kube, const char *name, const char *ns, json_t **revisions,
                        struct err *err)
{
    char query[ADOPT_NAME_MAX + 64];

    snprintf(query, sizeof query, "labelSelector=owner%%3Dhelm%%2Cname%%3D%s", name);
    return adopt_list(kube, "", "Secret", ns, query, revisions, err);
}

int adopt_check_idle(struct kube *kube, const struct adopt_release *release, struct err *err)
{
    json_t *revisions = NULL;
    int rc = list_history(kube, release->name, release->to, &revisions, err);

    if (text_starts_with(object_label(find_newest(revisions), "status"), "pending"))
        rc = err_set(err, ERR_CONFLICT,
                     "Helm is still changing the chart %.53s in %.63s: run this again when it has "
                     "finished",
                     release->name, release->to);
    json_decref(revisions);
    return rc;
}

/* Helm expects a release's history in the release's namespace, but Flux stores it in the
 * HelmRelease's. Without the copy, k3s would install the chart a second time. */
int adopt_copy_history(struct kube *kube, const struct adopt_release *release, struct err *err)
{
    json_t *from = NULL, *to = NULL;
    const json_t *newest;
    int rc;

    if (strcmp(release->from, release->to) == 0)
        return ERR_NONE;
    rc = list_history(kube, release->name, release->from, &from, err);
    if (rc == ERR_NONE)
        rc = list_history(kube, release->name, release->to, &to, err);
    newest = find_newest(from);
    /* The newest revision is copied last. If it or a later one by k3s exists, the copy is
     * complete. */
    if (newest != NULL &&
        (json_array_size(to) == 0 || get_version(find_newest(to)) < get_version(newest))) {
        for (size_t i = 0; rc == ERR_NONE && i < json_array_size(from); i++)
            if (json_array_get(from, i) != newest)
                rc = copy_object(kube, json_array_get(from, i), release->from, release->to, err);
        if (rc == ERR_NONE)
            rc = copy_object(kube, newest, release->from, release->to, err);
    }
    json_decref(from);
    json_decref(to);
    return rc;
}

/* Transfers the chart's objects to the manager "helm", because Helm 4 refuses to change fields that
 * another manager owns. */
static int transfer_chart_objects(struct kube *kube, const json_t *release, struct err *err)
{
    const json_t *entry;
    int rc = ERR_NONE;
    size_t at;

    json_array_foreach(object_at(release, "status.inventory.entries"), at, entry)
    {
        json_t *part = adopt_document(entry);
        if (part != NULL && rc == ERR_NONE)
            rc = transfer_fields(kube, object_text(part, "apiVersion"), object_text(part, "kind"),
                                 object_namespace(part), object_name(part), "helm", err);
        json_decref(part);
    }
    return rc;
}

/* Copies the ConfigMaps and Secrets that charts or variables need out of Flux's namespace. Users
 * often create them by hand. */
static int copy_references(struct kube *kube, const json_t *documents, struct err *err)
{
    const json_t *document;
    int rc = ERR_NONE;
    size_t at, k;

    json_array_foreach(documents, at, document)
    {
        json_t *needed = adopt_references(document), *item;
        json_array_foreach(needed, k, item)
        {
            if (rc == ERR_NONE && strcmp(object_namespace(item), FLUX_NAMESPACE) == 0)
                rc = copy_object(kube, item, FLUX_NAMESPACE, FLUX_NEW_NAMESPACE, err);
        }
        json_decref(needed);
    }
    return rc;
}

int adopt_transfer_releases(struct adoption *adoption, struct err *err)
{
    const json_t *release;
    struct kube *kube = &adoption->kube;
    int rc = ERR_NONE;
    size_t at;

    json_array_foreach(adoption->releases, at, release)
    {
        struct adopt_release
            found; /* includes releases that the commit lacks, which outlive Flux */
        adopt_release(release, &found);
        if (rc == ERR_NONE)
            rc = adopt_copy_history(kube, &found, err);
        if (rc == ERR_NONE)
            rc = transfer_chart_objects(kube, release, err);
    }
    if (rc == ERR_NONE)
        rc = copy_references(kube, adoption->releases, err);
    if (rc == ERR_NONE)
        rc = copy_references(kube, adoption->repositories, err);
    return rc == ERR_NONE ? copy_references(kube, adoption->kustomizations, err) : rc;
}

/* ---- handover ---- */

/* The Kustomizations are suspended last, because Covey starts to apply once all of them are. */
int adopt_suspend(struct adoption *adoption, struct err *err)
{
    const json_t *const lists[] = {adoption->releases, adoption->kustomizations};
    const json_t *document;
    int rc = ERR_NONE;
    size_t at;

    for (size_t i = 0; i < 2; i++)
        json_array_foreach(lists[i], at, document)
        {
            if (rc == ERR_NONE && !json_is_true(object_at(document, "spec.suspend")))
                rc = adopt_patch(&adoption->kube, document, "", ADOPT_MANAGER,
                                 json_pack("{s:{s:b}}", "spec", "suspend", 1), err);
        }
    return rc;
}

bool adopt_wait(struct adoption *adoption, int timeout_s)
{
    struct kube *kube = &adoption->kube;
    int64_t end = os_clock_now().ms + timeout_s * INT64_C(1000);

    for (;;) {
        size_t missing = 0;
        if (!kube_read_inventory(kube))
            return false;
        for (size_t i = 0; i < kube->plan.objects.count; i++) {
            const struct inventory_entry *entry =
                inventory_find(&kube->inventory, &kube->plan.objects.list[i]);
            missing += entry == NULL || entry->fingerprint == 0;
        }
        if (missing == 0 || os_clock_now().ms > end)
            return missing == 0;
        poll(NULL, 0, POLL_MS);
    }
}
