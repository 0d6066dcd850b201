/* Reads and writes the inventory, and deletes the objects that rules/prune.h selects. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/prune.h"
#include "proto/base/shorten.h"

#define NAME "covey-inventory"
#define NAMESPACE "kube-system"
#define PATH "/api/v1/namespaces/" NAMESPACE "/configmaps/" NAME
#define BATCH_MAX 16  /* objects deleted concurrently */
#define EVENTS_MAX 20 /* deletions reported by name, per commit */

/* ---- the inventory ---- */

bool kube_read_inventory(struct kube *kube)
{
    struct api_result result;
    json_t *map = api_get(kube->api, PATH, NULL, &result);
    struct err err = {0};

    if (map == NULL && result.status != 404) {
        snprintf(kube->trouble, sizeof kube->trouble, "the API server of k3s does not answer: %s",
                 result.why);
        return false;
    }
    inventory_free(&kube->inventory);
    free(kube->inventory_version);
    kube->inventory_version = strdup(object_text(map, "metadata.resourceVersion"));
    /* A damaged inventory is replaced by an empty one, so nothing is pruned because of it. */
    if (inventory_read(object_text(map, "data.objects"), &kube->inventory, &err) != ERR_NONE) {
        kube->event("error", err.text);
        inventory_read("", &kube->inventory, &err);
    }
    snprintf(kube->pruned_by, sizeof kube->pruned_by, "%s",
             map != NULL ? object_text(map, "data.prunedBy") : kube->build);
    json_decref(kube->chart_versions);
    kube->chart_versions = json_loads(object_text(map, "data.chartVersions"), 0, NULL);
    if (!json_is_object(kube->chart_versions)) {
        json_decref(kube->chart_versions);
        kube->chart_versions = json_object();
    }
    kube->extras_changed = false;
    json_decref(map);
    kube->has_inventory = true;
    return true;
}

/* If the API server responds but rejects writes, the connection stays open, because Services still
 * need its watches. */
static void handle_write_failure(struct kube *kube, const struct api_result *result)
{
    struct kube_write_failure *write_failure = &kube->write_failure;
    const char *why = result->why;

    if (result->status == 0 || result->status == 409) {
        shorten_format(kube->trouble, sizeof kube->trouble, "k3s rejects all writes: %s", why);
        *write_failure = (struct kube_write_failure){0};
        return;
    }
    shorten_format(write_failure->why, sizeof write_failure->why, "k3s rejects all writes: %s",
                   why);
    if (write_failure->pause_ms == 0)
        kube->event("warning", write_failure->why);
    write_failure->pause_ms = apply_next_backoff(write_failure->pause_ms);
    write_failure->due_ms = kube->now_ms + write_failure->pause_ms;
    kube->inventory_dirty = true;
}

static bool write_inventory(struct kube *kube, const char *text)
{
    struct api_call call = {.method = "PATCH",
                            .path = PATH "?fieldManager=" KUBE_MANAGER "&force=true",
                            .type = "application/apply-patch+yaml"};
    char *versions = json_dumps(kube->chart_versions, JSON_COMPACT);
    json_t *map =
        json_pack("{s:s, s:s, s:{s:s, s:s}, s:{s:s, s:s, s:s*}}", "apiVersion", "v1", "kind",
                  "ConfigMap", "metadata", "name", NAME, "namespace", NAMESPACE, "data", "objects",
                  text, "prunedBy", kube->pruned_by, "chartVersions", versions);
    struct api_result result;
    struct err err;
    bool ok;

    if (kube->inventory_version != NULL && kube->inventory_version[0] != '\0')
        json_object_set_new(json_object_get(map, "metadata"), "resourceVersion",
                            json_string(kube->inventory_version));
    call.body = json_dumps(map, JSON_COMPACT);
    json_decref(map);
    free(versions);
    ok = api_request(kube->api, &call, &map, &result);
    if (!ok) {
        handle_write_failure(kube, &result);
    } else {
        free(kube->inventory_version);
        kube->inventory_version = strdup(object_text(map, "metadata.resourceVersion"));
        kube->extras_changed = false;
        inventory_free(&kube->inventory);
        ok = inventory_read(text, &kube->inventory, &err) == ERR_NONE;
    }
    kube->has_inventory = ok; /* after a failure, reread it: another node may have written it */
    json_decref(map);
    free((char *)call.body);
    return ok;
}

bool kube_save_inventory(struct kube *kube, const bool *gone)
{
    char *text, *before;
    bool ok;

    if (kube->write_failure.due_ms > kube->now_ms)
        return false;
    text = inventory_write(&kube->plan.objects, &kube->inventory, gone);
    before = inventory_write(&(struct objects){0}, &kube->inventory, NULL);
    ok = text != NULL && before != NULL &&
         ((strcmp(text, before) == 0 && !kube->extras_changed) || write_inventory(kube, text));
    if (ok)
        kube->write_failure = (struct kube_write_failure){0};
    free(before);
    free(text);
    return ok;
}

/* ---- pruning ---- */

static void report_entry_event(const struct kube *kube, const char *severity,
                               const struct inventory_entry *entry, const char *what)
{
    const struct object object = {
        .kind = (char *)entry->kind, .ns = (char *)entry->ns, .name = (char *)entry->name};

    kube_report_event(kube, severity, &object, "%s", what);
}

static bool is_chart(const struct inventory_entry *entry)
{
    return strcmp(entry->kind, "HelmChart") == 0;
}

static void report_kept_data(const struct kube *kube, const struct inventory_entry *entry,
                             const char *claim)
{
    bool itself = strcmp(entry->kind, "PersistentVolumeClaim") == 0;
    char data[300] = "its data", text[900];

    if (!itself)
        snprintf(data, sizeof data, "the data of PersistentVolumeClaim %s", claim);
    snprintf(text, sizeof text,
             "has left the repository and stays, for %s: kubectl delete %s %s%s%s removes both",
             data, itself ? "pvc" : entry->kind, entry->name, entry->ns[0] != '\0' ? " -n " : "",
             entry->ns);
    report_entry_event(kube, "warning", entry, text);
}

struct pruning { /* one attempt */
    struct kube *kube;
    json_t *charts; /* all HelmCharts, listed after phase 0 when they are first needed */
    size_t removed, kept;
    bool waiting; /* an entry must be retried, which does not hold up later phases */
};

static const json_t *list_charts(struct pruning *pruning)
{
    const struct kind *kind = kinds_served(&pruning->kube->kinds, "helm.cattle.io", "HelmChart");
    long status = 404;

    if (pruning->charts == NULL && kind != NULL)
        pruning->charts = kube_list(pruning->kube, kind, "", "", &status);
    if (pruning->charts == NULL && status == 404)
        pruning->charts = json_object();
    return pruning->charts;
}

static void report_kept(struct pruning *pruning, const struct inventory_entry *entry,
                        enum prune_action action, const char *name)
{
    char text[900];

    if (action == PRUNE_KEEP_DATA) {
        report_kept_data(pruning->kube, entry, name);
    } else if (action == PRUNE_KEEP_CHART) {
        snprintf(text, sizeof text, "has left the repository and stays, for the HelmChart %s",
                 name);
        report_entry_event(pruning->kube, "info", entry, text);
    } else if (action == PRUNE_KEEP_UPGRADE && ++pruning->kept <= EVENTS_MAX) {
        snprintf(text, sizeof text,
                 "is not in the commit as this version of Covey reads it. An upgrade removes "
                 "nothing, so it stays, unmanaged: kubectl delete %s %s%s%s removes it",
                 entry->kind, entry->name, entry->ns[0] != '\0' ? " -n " : "", entry->ns);
        report_entry_event(pruning->kube, "warning", entry, text);
    }
}

/* Whether @entry is to be deleted now. If not, *@done tells whether it leaves the inventory. */
static bool check_deletion(struct pruning *pruning, const struct inventory_entry *entry,
                           const json_t *live, bool *done)
{
    struct kube *kube = pruning->kube;
    const char *ns = prune_claim_namespace(entry, live), *name;
    json_t *claims = ns != NULL ? kube_list(kube, &kind_claims, ns, "", NULL) : NULL;
    enum prune_action action = prune_decide(entry, live, claims, &name);

    if (is_chart(entry) && object_at(live, "metadata.deletionTimestamp") != NULL)
        action = PRUNE_RETRY;
    if (action == PRUNE_DELETE)
        action = prune_check_version(kube->pruned_by, kube->build);
    if (action == PRUNE_DELETE && prune_needs_charts(entry))
        action = prune_check_charts(&kube->plan, entry, list_charts(pruning), &name);
    report_kept(pruning, entry, action, name);
    pruning->waiting = pruning->waiting || action == PRUNE_RETRY;
    json_decref(claims);
    *done = action != PRUNE_RETRY;
    return action == PRUNE_DELETE;
}

static void report_removal(struct pruning *pruning, const struct inventory_entry *entry)
{
    if (++pruning->removed <= EVENTS_MAX)
        report_entry_event(pruning->kube, "info", entry, "has left the repository and was removed");
}

struct removal {
    const struct inventory_entry *entry;
    bool *gone; /* set when the entry may leave the inventory */
    char path[KIND_PATH_MAX], body[256];
};

/* Prunes the objects of @list concurrently. A chart stays in the inventory until k3s has
 * uninstalled it. False: a request failed. */
static bool prune_batch(struct pruning *pruning, struct removal *list, size_t count)
{
    struct kube *kube = pruning->kube;
    struct api_call calls[BATCH_MAX] = {0};
    struct api_reply replies[BATCH_MAX];
    size_t deletions = 0;
    bool ok = true;

    for (size_t i = 0; i < count; i++)
        calls[i] = (struct api_call){.method = "GET", .path = list[i].path};
    api_call_all(kube->api, calls, replies, count);
    for (size_t i = 0; i < count; i++) {
        json_t *live =
            replies[i].status == 200 ? json_loadb(replies[i].body, replies[i].size, 0, NULL) : NULL;
        *list[i].gone = replies[i].status == 404;
        ok = ok && (live != NULL || *list[i].gone);
        if (*list[i].gone && is_chart(list[i].entry) && list[i].entry->fingerprint != 0 &&
            !objects_have_chart(&kube->plan.objects, list[i].entry->name))
            report_removal(pruning, list[i].entry);
        api_reply_free(&replies[i]);
        if (live != NULL && check_deletion(pruning, list[i].entry, live, list[i].gone)) {
            /* The server ignores query options if a DELETE has a body. */
            snprintf(list[i].body, sizeof list[i].body,
                     "{\"propagationPolicy\":\"Background\",\"preconditions\":{\"uid\":\"%s\"}}",
                     object_text(live, "metadata.uid"));
            list[deletions++] = list[i];
        }
        json_decref(live);
    }
    for (size_t i = 0; i < deletions; i++)
        calls[i] = (struct api_call){.method = "DELETE",
                                     .path = list[i].path,
                                     .type = "application/json",
                                     .body = list[i].body};
    api_call_all(kube->api, calls, replies, deletions);
    for (size_t i = 0; i < deletions; i++) {
        bool accepted = replies[i].status / 100 == 2, chart = is_chart(list[i].entry);
        *list[i].gone = (accepted && !chart) || replies[i].status == 404;
        if (accepted && chart)
            report_entry_event(kube, "info", list[i].entry,
                               "has left the repository; k3s uninstalls it");
        else if (accepted)
            report_removal(pruning, list[i].entry);
        pruning->waiting = pruning->waiting || (accepted && chart);
        ok = ok && (accepted || *list[i].gone);
        api_reply_free(&replies[i]);
    }
    return ok;
}

/* Prunes the obsolete objects of one phase. False: a request failed. */
static bool run_phase(struct pruning *pruning, unsigned phase, bool *gone)
{
    const struct kube *kube = pruning->kube;
    struct removal list[BATCH_MAX];
    size_t count = 0;
    bool ok = true;

    for (size_t i = kube->inventory.count; i-- > 0;) {
        const struct inventory_entry *entry = &kube->inventory.list[i];
        const struct kind *kind = kinds_find(&kube->kinds, entry->api_version, entry->kind);
        if (prune_phase(entry->kind) != phase || !prune_is_obsolete(&kube->plan, entry))
            continue;
        gone[i] = kind == NULL; /* the object was deleted along with its CRD */
        if (kind == NULL)
            continue;
        kind_path(kind, entry->ns, entry->name, "", list[count].path, sizeof list[count].path);
        list[count].entry = entry;
        list[count++].gone = &gone[i];
        if (count == BATCH_MAX) {
            ok = prune_batch(pruning, list, count) && ok;
            count = 0;
        }
    }
    return prune_batch(pruning, list, count) && ok;
}

bool kube_prune(struct kube *kube)
{
    bool *gone = calloc(kube->inventory.count + 1, sizeof *gone), ok = gone != NULL;
    struct pruning pruning = {.kube = kube};

    for (unsigned phase = 0; ok && phase < PRUNE_PHASES; phase++)
        ok = run_phase(&pruning, phase, gone);
    json_decref(pruning.charts);
    if (pruning.removed > EVENTS_MAX)
        kube_report_event(kube, "info", NULL,
                          "%zu more objects have left the repository and were removed",
                          pruning.removed - EVENTS_MAX);
    if (pruning.kept > EVENTS_MAX)
        kube_report_event(kube, "warning", NULL,
                          "%zu more objects stay, because an upgrade removes nothing",
                          pruning.kept - EVENTS_MAX);
    ok = ok && !pruning.waiting;
    if (ok && strcmp(kube->pruned_by, kube->build) != 0) {
        memcpy(kube->pruned_by, kube->build, sizeof kube->pruned_by);
        kube->extras_changed = true;
    }
    if (gone != NULL && !kube_save_inventory(kube, gone))
        ok = false;
    free(gone);
    return ok;
}
