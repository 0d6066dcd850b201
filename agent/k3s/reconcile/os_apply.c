/* Sends server-side applies, several at a time, and handles the responses. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/manifest/sops/redact.h"
#include "agent/k3s/reconcile/os_reconcile.h"
#include "agent/k3s/rules/kstatus.h"
#include "agent/sys/os_clock.h"
#include "proto/base/shorten.h"

#define QUERY "fieldManager=" KUBE_MANAGER "&force=true&fieldValidation=Strict"
#define METADATA "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json"

/* ---- failures ---- */

/* "spec.ports[0].port: Invalid value …" → "spec.ports[0].port" */
static void parse_field_path(const char *why, char *field, size_t size)
{
    size_t len = strcspn(why, ": ");

    snprintf(field, size, "%.*s", why[len] == ':' ? (int)len : 0, why);
}

static void handle_refusal(struct kube *kube, struct object *object, const char *advice)
{
    char place[RENDER_PATH_MAX + 16], field[128], why[OBJECT_WHY_MAX];

    snprintf(why, sizeof why, "%s", object->why);
    parse_field_path(why, field, sizeof field);
    render_locate(&kube->render, object->source, object->kind, object->name, field, place,
                  sizeof place);
    shorten_format(object->why, sizeof object->why, "%.100s: %s%s", place, why, advice);
    if (object->state != OBJECT_REFUSED)
        kube_report_event(kube, "error", object, "is rejected by k3s: %s", object->why);
    apply_record_refusal(object, kube->now_ms);
}

/* Handles a change of an immutable field, which only a new object can have. */
static void recreate_object(struct kube *kube, struct object *object)
{
    const struct kind *kind = kinds_find(&kube->kinds, object->api_version, object->kind);
    char path[KIND_PATH_MAX];
    const struct api_call call = {.method = "DELETE",
                                  .path = path,
                                  .type = "application/json",
                                  .body = "{\"propagationPolicy\":\"Background\"}"};

    if (kind == NULL || !apply_may_recreate(object)) {
        handle_refusal(kube, object,
                       "; it can only be recreated: delete it with kubectl, or annotate it with "
                       "covey.dev/force: enabled");
        return;
    }
    kind_path(kind, object->ns, object->name, "", path, sizeof path);
    (void)api_request(kube->api, &call, NULL, NULL);
    kube_report_event(kube, "warning", object, "is recreated, as its manifest allows: %s",
                      object->why);
    apply_schedule_recreate(object, kube->now_ms);
}

static void handle_failure(struct kube *kube, struct object *object, enum answer answer,
                           const struct api_reply *reply)
{
    bool new = object->state != OBJECT_FAILED;

    if (answer == ANSWER_REFUSED) {
        handle_refusal(kube, object, "");
    } else if (answer == ANSWER_IMMUTABLE) {
        recreate_object(kube, object);
    } else {
        apply_schedule_retry(object, kube->now_ms, reply->retry_s);
        object->failing = answer == ANSWER_ABSENT;
        if (reply->status == 0) { /* no response: do not try the other objects */
            kube->lost = true;
            snprintf(kube->trouble, sizeof kube->trouble,
                     "the API server of k3s does not answer: %s", object->why);
        } else if (new &&answer == ANSWER_RETRY) {
            kube_report_event(kube, "warning", object, "cannot be applied now: %s", object->why);
        }
    }
}

/* ---- requests ---- */

static const struct kind *resolve_kind(struct kube *kube, struct object *object)
{
    const struct kind *kind = kinds_find(&kube->kinds, object->api_version, object->kind);
    bool expected = kind == NULL && apply_expects_kind(&kube->plan.objects, object);
    char hint[128];
    struct err err;

    if (kind == NULL &&
        kube->now_ms - kube->discovered_ms >
            (expected ? APPLY_DISCOVER_SOON_MS : APPLY_DISCOVER_MS) &&
        kube_discover(kube, &err) == ERR_NONE)
        kind = kinds_find(&kube->kinds, object->api_version, object->kind);
    if (kind == NULL && expected) {
        apply_wait_for_kind(object, kube->now_ms);
    } else if (kind == NULL) {
        bool reported = apply_kind_has_failed(&kube->plan.objects, object);
        kinds_hint(&kube->kinds, object->kind, hint, sizeof hint);
        snprintf(object->why, sizeof object->why, "k3s knows no kind %s in %s%s", object->kind,
                 object->api_version, hint);
        apply_schedule_retry(object, kube->now_ms, 0);
        object->failing = true;
        if (!reported)
            kube_report_event(kube, "warning", object, "waits: %s", object->why);
    }
    return kind;
}

size_t kube_count_requests(const struct kube *kube)
{
    size_t count = 0;

    for (size_t i = 0; i < KUBE_REQUESTS_MAX; i++)
        count += kube->requests[i].size > 0;
    return count;
}

/* Returns NULL if the limit of requests or of bytes in flight is reached. */
static struct kube_request *find_free_request(struct kube *kube)
{
    struct kube_request *place = NULL;
    size_t bytes = 0;

    for (size_t i = 0; i < KUBE_REQUESTS_MAX; i++) {
        bytes += kube->requests[i].size;
        if (kube->requests[i].size == 0)
            place = &kube->requests[i];
    }
    return bytes < KUBE_REQUESTS_BYTES ? place : NULL;
}

struct kube_request *kube_find_request(struct kube *kube, const struct object *object)
{
    for (size_t i = 0; i < KUBE_REQUESTS_MAX; i++)
        if (kube->requests[i].object == object)
            return &kube->requests[i];
    return NULL;
}

void kube_rebind_requests(struct kube *kube, const struct objects *objects)
{
    for (size_t i = 0; i < KUBE_REQUESTS_MAX; i++) {
        const struct object *old = kube->requests[i].object;
        if (old != NULL)
            kube->requests[i].object =
                objects_find(objects, old->api_version, old->kind, old->ns, old->name);
    }
}

void kube_drop_requests(struct kube *kube)
{
    for (size_t i = 0; i < KUBE_REQUESTS_MAX; i++) {
        json_decref(kube->requests[i].deferred);
        kube->requests[i] = (struct kube_request){0};
    }
}

static void handle_response(struct kube *kube, struct object *object, const struct api_reply *reply)
{
    enum answer answer =
        answer_classify(reply->status, reply->body, reply->size, object->why, sizeof object->why);
    json_t *live;

    if (answer != ANSWER_GOOD) {
        /* The other responses are about the connection, the namespace or the size. */
        if (object->secret && reply->status != 0 && reply->status != 401 && reply->status != 404 &&
            reply->status != 413 && reply->status != 429)
            redact_answer(object->why, sizeof object->why);
        handle_failure(kube, object, answer, reply);
        return;
    }
    live = json_loadb(reply->body, reply->size, 0, NULL);
    kube->inventory_dirty = true;
    /* A metadata-only response has the kind PartialObjectMetadata. */
    json_object_set_new(live, "kind", json_string(object->kind));
    apply_record_success(object, live, kube->now_ms);
    json_decref(live);
}

static void on_response(void *context, struct api_reply *reply)
{
    struct kube_request request = *(struct kube_request *)context;
    struct object *object = request.object;
    struct kube *kube = request.kube;

    *(struct kube_request *)context = (struct kube_request){0};
    kube->now_ms = os_clock_now().ms;
    /* If a newer commit has changed the object meanwhile, it stays due and is sent again. */
    if (object != NULL && object->digest == request.digest) {
        handle_response(kube, object, reply);
        if (request.removed) {
            object->state = OBJECT_DUE;
            object->due_ms = kube->now_ms;
        } else if (request.deferred != NULL) {
            kube_observe_object(kube, object, request.deferred);
        }
    }
    json_decref(request.deferred);
}

/* Looks for the object in the cluster, if that can forbid the apply. False: it is not sent now. */
static bool check_existing(struct kube *kube, struct object *object, const struct kind *kind)
{
    char path[KIND_PATH_MAX];
    struct api_result result;
    json_t *live;
    bool skipped;

    if (object->mode != OBJECT_MODE_IF_ABSENT && !kube_was_excluded(kube, object))
        return true;
    kind_path(kind, object->ns, object->name, "", path, sizeof path);
    live = api_get(kube->api, path, NULL, &result);
    if (live == NULL && result.status != 404) {
        shorten_format(object->why, sizeof object->why, "cannot read it from k3s: %s", result.why);
        apply_schedule_retry(object, kube->now_ms, 0);
        return false;
    }
    skipped = apply_skip_existing(object, live, kube->now_ms);
    kube->inventory_dirty = true;
    json_decref(live);
    return !skipped;
}

bool kube_apply(struct kube *kube, struct object *object)
{
    struct kube_request *request = find_free_request(kube);
    const struct kind *kind = request != NULL ? resolve_kind(kube, object) : NULL;
    char path[KIND_PATH_MAX], *chart = NULL;
    struct api_call call = {
        .method = "PATCH",
        .path = path,
        .accept = ready_has_status(object->api_version, object->kind) ? NULL : METADATA,
        .type = "application/apply-patch+yaml",
        .body = object->text};

    if (kind == NULL || !check_existing(kube, object, kind))
        return request != NULL;
    if (object_is_chart(object)) {
        call.body = chart = kube_prepare_chart(kube, object);
        if (chart == NULL) {
            apply_schedule_retry(object, kube->now_ms, 0);
            return true;
        }
    }
    kind_path(kind, object->ns, object->name, QUERY, path, sizeof path);
    *request =
        (struct kube_request){kube, object, object->digest, strlen(object->text), NULL, false};
    if (object->state == OBJECT_WAITING)
        object->state = OBJECT_DUE;
    if (!api_send(kube->api, &call, on_response, request))
        *request = (struct kube_request){0};
    free(chart);
    return true;
}
