#include "agent/k3s/rules/apply.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/k3s/rules/kstatus.h"
#include "proto/base/backoff.h"
#include "proto/base/id.h"

#define RECREATE_MS 200         /* between deleting an object and applying it again */
#define DEPENDENCY_POLL_MS 1000 /* between checks of what a waiting object depends on */

bool apply_is_entry_of(const json_t *entry, const char *manager)
{
    return object_is(entry, "manager", manager) && object_is(entry, "operation", "Apply") &&
           object_is(entry, "subresource", "");
}

uint64_t apply_hash_fields(const json_t *live)
{
    const json_t *entry;
    uint64_t hash = 0;
    size_t at;

    json_array_foreach(object_at(live, "metadata.managedFields"), at, entry)
    {
        char *text;
        if (!apply_is_entry_of(entry, KUBE_MANAGER))
            continue;
        text = json_dumps(json_object_get(entry, "fieldsV1"), JSON_COMPACT | JSON_SORT_KEYS);
        hash = text != NULL ? hash64_string(text) : 0;
        free(text);
    }
    return hash;
}

/* Whether @live is a Job with a TTL whose condition @type is true. */
static bool has_ended(const struct object *object, const json_t *live, const char *type)
{
    return object->expires && object_has_condition(live, type);
}

void apply_skip(struct object *object, enum object_skip reason, const json_t *live)
{
    static const char *const reasons[] = {
        [OBJECT_SKIP_EXISTS] = "it exists, so it is not applied (ssa: IfNotPresent)",
        [OBJECT_SKIP_MARKED] =
            ("it is not applied while it has the annotation or label " OBJECT_FLUX
             "reconcile: disabled, or ssa: Ignore"),
        [OBJECT_SKIP_FINISHED] = NULL};

    object->skip = reason;
    object->state = OBJECT_READY;
    object->left = OBJECT_DRIFT_NONE;
    object->changed = object->failing = object->terminating = false;
    object->fields = 0;
    object->due_ms = object->pause_ms = object->recheck_ms = 0;
    (void)ready_replicas(live, &object->replicas, &object->ready);
    snprintf(object->why, sizeof object->why, "%s", reasons[reason] != NULL ? reasons[reason] : "");
}

bool apply_leaves_alone(const struct object *object, const json_t *live)
{
    return object->mode == OBJECT_MODE_NEVER || object_is_excluded(live) ||
           (object->mode == OBJECT_MODE_IF_ABSENT && live != NULL);
}

bool apply_skip_existing(struct object *object, const json_t *live, int64_t now_ms)
{
    if (object_is_excluded(live)) {
        apply_skip(object, OBJECT_SKIP_MARKED, live);
    } else if (live != NULL && object->mode == OBJECT_MODE_IF_ABSENT) {
        apply_skip(object,
                   has_ended(object, live, "Complete") ? OBJECT_SKIP_FINISHED : OBJECT_SKIP_EXISTS,
                   live);
    } else {
        if (object->skip != OBJECT_SKIP_NONE)
            object->state = OBJECT_DUE;
        object->skip = OBJECT_SKIP_NONE;
        return false;
    }
    if (json_object_get(object_at(live, "metadata.labels"), OBJECT_APP) == NULL)
        object->recheck_ms = now_ms + APPLY_RECHECK_MS; /* watches select by that label */
    return true;
}

void apply_update_status(struct object *object, const json_t *live)
{
    static const enum object_state states[] = {[READY_YES] = OBJECT_READY,
                                               [READY_NOT_YET] = OBJECT_PROGRESS,
                                               [READY_FAILED] = OBJECT_UNHEALTHY,
                                               [READY_TERMINATING] = OBJECT_PROGRESS};
    char why[OBJECT_WHY_MAX];
    enum ready_state state = ready_evaluate(live, why, sizeof why);
    bool has_pods = ready_replicas(live, &object->replicas, &object->ready);

    if (has_ended(object, live, "Complete")) {
        apply_skip(object, OBJECT_SKIP_FINISHED, live);
        return;
    }
    if (state == READY_TERMINATING && has_ended(object, live, "Failed")) {
        state = READY_FAILED;
        snprintf(why, sizeof why, "the job has failed, and its TTL has removed it");
    }
    object->fields = apply_hash_fields(live);
    object->revision = strtoll(object_text(live, "metadata.resourceVersion"), NULL, 10);
    object->terminating = state == READY_TERMINATING;
    if (object_is_chart(object)) {
        object->chart.failed = state == READY_FAILED;
        has_pods = true;
    }
    /* While its pods do not run, the reason found in them is the more precise one. */
    if (!has_pods || state != READY_NOT_YET || object->state != OBJECT_PROGRESS || !object->failing)
        snprintf(object->why, sizeof object->why, "%s", why);
    object->state = states[state];
    object->failing = object->failing && object->state != OBJECT_READY;
}

void apply_carry_over(const struct objects *from, struct objects *to)
{
    for (size_t i = 0; i < to->count; i++) {
        struct object *new = &to->list[i];
        const struct object *old =
            objects_find(from, new->api_version, new->kind, new->ns, new->name);
        new->changed = true;
        if (old == NULL)
            continue;
        new->revision = old->revision;
        new->drifted_ms = old->drifted_ms;
        if (old->digest != new->digest)
            continue;
        new->changed = old->changed && old->state != OBJECT_READY;
        if (old->state == OBJECT_WAITING || new->incomplete)
            continue;
        new->fields = old->fields;
        new->state = old->state;
        new->due_ms = old->due_ms;
        new->pause_ms = old->pause_ms;
        new->replicas = old->replicas;
        new->ready = old->ready;
        new->left = old->left;
        new->skip = old->skip;
        new->recheck_ms = old->recheck_ms;
        new->failing = old->failing;
        new->chart = old->chart;
        snprintf(new->why, sizeof new->why, "%s", old->why);
    }
}

bool apply_is_due(const struct object *object, int64_t now_ms)
{
    if (object->state == OBJECT_WAITING)
        return true;
    if (object_is_applied(object))
        return object->recheck_ms != 0 && object->recheck_ms <= now_ms;
    return object->due_ms <= now_ms;
}

int64_t apply_next_due(const struct objects *objects, int64_t now_ms, int64_t latest_ms)
{
    int64_t next = latest_ms;

    for (size_t i = 0; i < objects->count; i++) {
        const struct object *object = &objects->list[i];
        if (object->state != OBJECT_READY && object->due_ms > now_ms && object->due_ms < next)
            next = object->due_ms;
        if (object->state == OBJECT_WAITING && next > now_ms + DEPENDENCY_POLL_MS)
            next = now_ms + DEPENDENCY_POLL_MS;
    }
    return next;
}

int64_t apply_next_backoff(int64_t last_ms)
{
    return last_ms == 0 ? APPLY_BACKOFF_MIN_MS : backoff_after(last_ms, 1, APPLY_BACKOFF_MAX_MS);
}

void apply_record_success(struct object *object, const json_t *live, int64_t now_ms)
{
    object->pause_ms = object->due_ms = object->recheck_ms = 0;
    object->failing = false;
    apply_update_status(object, live);
    if (object->terminating) { /* the pending deletion also removes what was just applied */
        apply_schedule_retry(object, now_ms, 0);
        snprintf(object->why, sizeof object->why, "it is being deleted and will be recreated");
    }
}

void apply_schedule_retry(struct object *object, int64_t now_ms, int retry_after_s)
{
    int64_t requested_ms = (int64_t)retry_after_s * 1000;

    object->pause_ms = apply_next_backoff(object->pause_ms);
    object->state = OBJECT_FAILED;
    object->due_ms = now_ms + (requested_ms > object->pause_ms ? requested_ms : object->pause_ms);
}

void apply_record_refusal(struct object *object, int64_t now_ms)
{
    object->state = OBJECT_REFUSED;
    object->due_ms = now_ms + APPLY_REFUSED_MS;
}

bool apply_may_recreate(const struct object *object)
{
    return object->force && strcmp(object->kind, "PersistentVolumeClaim") != 0;
}

void apply_schedule_recreate(struct object *object, int64_t now_ms)
{
    object->state = OBJECT_DUE;
    object->due_ms = now_ms + RECREATE_MS;
}

void apply_wait_for_kind(struct object *object, int64_t now_ms)
{
    object->pause_ms =
        backoff_after(object->pause_ms, 1, APPLY_BACKOFF_MAX_MS) + APPLY_DISCOVER_SOON_MS;
    object->state = OBJECT_DUE;
    object->due_ms = now_ms + object->pause_ms;
}

bool apply_expects_kind(const struct objects *objects, const struct object *object)
{
    for (size_t i = 0; i < objects->count; i++) {
        const struct object *other = &objects->list[i];
        const char *dot = strchr(other->name, '.');
        if (strcmp(other->kind, "CustomResourceDefinition") == 0 && other->state == OBJECT_READY &&
            dot != NULL && object_in_group(object->api_version, dot + 1))
            return object->pause_ms < APPLY_DISCOVER_MS;
    }
    return false;
}

bool apply_kind_has_failed(const struct objects *objects, const struct object *object)
{
    for (size_t i = 0; i < objects->count; i++) {
        const struct object *other = &objects->list[i];
        if (other->state == OBJECT_FAILED && strcmp(other->kind, object->kind) == 0 &&
            strcmp(other->api_version, object->api_version) == 0)
            return true;
    }
    return false;
}
