/* An informer lists the objects of one kind and then watches them. */
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#include "agent/k3s/reconcile/os_reconcile.h"
#include "proto/base/shorten.h"

#define RETRY_MS 2000 /* minimum time between two starts of a watch */
#define METADATA(what) "application/json;as=" what ";g=meta.k8s.io;v=v1,application/json"

static void on_event(void *context, const json_t *event)
{
    struct kube_informer *informer = context;
    const char *type = object_text(event, "type");
    json_t *live = json_object_get(event, "object");

    if (strcmp(type, "ERROR") == 0) { /* the watch expired or broke, so list again */
        informer->listed = false;
        return;
    }
    snprintf(informer->version, sizeof informer->version, "%s",
             object_text(live, "metadata.resourceVersion"));
    if (strcmp(type, "BOOKMARK") == 0 || !json_is_object(live))
        return;
    /* A metadata-only event has the kind PartialObjectMetadata. */
    json_object_set_new(live, "kind", json_string(informer->spec->kind));
    informer->spec->observe(informer, live, strcmp(type, "DELETED") == 0);
}

static void on_ended(void *context)
{
    struct kube_informer *informer = context;

    informer->watch = NULL;
    informer->kube->next_ms = 0; /* a step may be running; make the next one due at once */
}

static bool list_objects(struct kube *kube, struct kube_informer *informer)
{
    const char *accept = informer->spec->metadata ? METADATA("PartialObjectMetadataList") : NULL;
    struct api_result result;
    json_t *answer = api_list(kube->api, informer->spec->path, accept, &result), *live;
    size_t at;

    kube->lost = kube->lost || result.status == 0;
    if (answer == NULL) {
        const char *plural = strrchr(informer->spec->path, '/') + 1;
        shorten_format(informer->fault, sizeof informer->fault, "k3s does not list %.*s: %s",
                       (int)strcspn(plural, "?"), plural, result.why);
        return false;
    }
    json_array_foreach(json_object_get(answer, "items"), at, live)
    {
        /* List items have no kind. */
        json_object_set_new(live, "kind", json_string(informer->spec->kind));
    }
    informer->spec->replace(informer, json_object_get(answer, "items"));
    snprintf(informer->version, sizeof informer->version, "%s",
             object_text(answer, "metadata.resourceVersion"));
    informer->listed = true;
    informer->fault[0] = '\0';
    json_decref(answer);
    malloc_trim(0); /* return the memory that held the list */
    return true;
}

bool kube_try_informer(struct kube *kube, struct kube_informer *informer,
                       const struct kube_informer_spec *spec)
{
    bool starts = informer->watch == NULL && informer->retry_ms <= kube->now_ms;
    char path[KIND_PATH_MAX];

    informer->kube = kube;
    informer->spec = spec;
    if (starts)
        informer->retry_ms = kube->now_ms + RETRY_MS;
    if (!informer->listed && (starts || informer->watch != NULL))
        starts = list_objects(kube, informer) && starts;
    if (starts) {
        snprintf(path, sizeof path, "%s&watch=1&allowWatchBookmarks=true&resourceVersion=%s",
                 spec->path, informer->version);
        informer->watch =
            api_watch(kube->api, path, spec->metadata ? METADATA("PartialObjectMetadata") : NULL,
                      on_event, on_ended, informer);
    }
    if (informer->watch == NULL && informer->retry_ms < kube->next_ms)
        kube->next_ms = informer->retry_ms;
    return informer->fault[0] == '\0';
}

bool kube_run_informer(struct kube *kube, struct kube_informer *informer,
                       const struct kube_informer_spec *spec)
{
    if (kube_try_informer(kube, informer, spec))
        return true;
    snprintf(kube->trouble, sizeof kube->trouble, "%s", informer->fault);
    return false;
}
