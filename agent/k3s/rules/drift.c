#include "agent/k3s/rules/drift.h"

#include <stdlib.h>
#include <string.h>

#include "agent/k3s/rules/apply.h"
#include "proto/base/backoff.h"

static int64_t lengthen_pause(int64_t last_ms)
{
    return backoff_after(last_ms, 1, DRIFT_REPEAT_MS - DRIFT_BACKOFF_MS) + DRIFT_BACKOFF_MS;
}

/* @live is NULL if the object was deleted. */
static enum drift_action handle_drift(const struct drift_context *context, struct object *object,
                                      const json_t *live)
{
    enum policy_drift mode = policy_drift(context->policy, object->app);
    bool repeated =
        object->drifted_ms != 0 && context->now_ms - object->drifted_ms < DRIFT_REPEAT_MS;

    if (mode != POLICY_CORRECT) {
        object->left = live != NULL ? OBJECT_DRIFT_CHANGED : OBJECT_DRIFT_REMOVED;
        object->state = OBJECT_READY;
        if (live != NULL)
            apply_update_status(object, live);
        if (live == NULL || object->fields == 0)
            object->fields = INVENTORY_NO_FIELDS;
        return mode == POLICY_WARN ? DRIFT_WARN : DRIFT_IGNORE;
    }
    object->drifted_ms = context->now_ms;
    object->state = OBJECT_DUE;
    object->pause_ms = repeated ? lengthen_pause(object->pause_ms) : 0;
    object->due_ms = context->now_ms + object->pause_ms;
    return repeated ? DRIFT_REVERT_LATER : DRIFT_REVERT;
}

/* Recognizes an object that an earlier agent-kube process applied. */
static void restore_from_inventory(const struct drift_context *context, struct object *object,
                                   const json_t *live, uint64_t fields)
{
    const struct inventory_entry *entry = inventory_find(context->inventory, object);
    uint64_t known_fields = fields != 0 ? fields : INVENTORY_NO_FIELDS;
    bool drifted = inventory_matches(entry, object, known_fields, INVENTORY_DRIFTED) &&
                   policy_drift(context->policy, object->app) != POLICY_CORRECT;
    bool pending = inventory_matches(entry, object, fields, INVENTORY_PENDING);

    if (!drifted && !pending && !inventory_matches(entry, object, fields, INVENTORY_APPLIED))
        return;
    object->left = drifted ? OBJECT_DRIFT_CHANGED : OBJECT_DRIFT_NONE;
    object->changed = pending;
    object->state = OBJECT_READY;
    apply_update_status(object, live);
    object->fields = known_fields;
}

/* Whether nothing that happens in the cluster concerns @object. */
static bool is_settled(const struct object *object)
{
    return object->skip == OBJECT_SKIP_MANIFEST || object->skip == OBJECT_SKIP_FINISHED;
}

/* Handles an object that is no longer in the cluster. */
static enum drift_action handle_absence(const struct drift_context *context, struct object *object)
{
    if (is_settled(object) || (object_is_applied(object) && object->recheck_ms != 0))
        return DRIFT_NONE;
    if (object->expires && object->state == OBJECT_UNHEALTHY) {
        object->recheck_ms = context->now_ms + APPLY_RERUN_MS;
        return DRIFT_NONE;
    }
    object->skip = OBJECT_SKIP_NONE;
    return handle_drift(context, object, NULL);
}

void drift_restore_finished(const struct inventory *inventory, struct objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) {
        struct object *object = &objects->list[i];
        if (object->expires && !object_is_applied(object) &&
            inventory_matches(inventory_find(inventory, object), object, INVENTORY_NO_FIELDS,
                              INVENTORY_FINISHED))
            apply_skip(object, OBJECT_SKIP_FINISHED, NULL);
    }
}

enum drift_action drift_check_live(const struct drift_context *context, struct object *object,
                                   const json_t *live)
{
    uint64_t fields = apply_hash_fields(live);

    if (strtoll(object_text(live, "metadata.resourceVersion"), NULL, 10) < object->revision)
        return DRIFT_NONE; /* the event is older than Covey's last apply */
    if (is_settled(object))
        return DRIFT_NONE;
    if (object->mode == OBJECT_MODE_IF_ABSENT && object->fields != 0 && object_is_applied(object) &&
        !object_is_excluded(live)) {
        apply_update_status(object, live); /* Covey has created it, and follows its readiness */
    } else if (apply_skip_existing(object, live, context->now_ms)) {
        return DRIFT_NONE;
    } else if (object->fields == 0) {
        restore_from_inventory(context, object, live, fields);
    } else if (fields == object->fields || (fields == 0 && object->left == OBJECT_DRIFT_CHANGED)) {
        if (object->state != OBJECT_DUE && object->state != OBJECT_FAILED)
            apply_update_status(object, live);
    } else if (object->state != OBJECT_DUE) {
        return handle_drift(context, object, live);
    }
    return DRIFT_NONE;
}

enum drift_action drift_check_deleted(const struct drift_context *context, struct object *object)
{
    object->terminating = false;
    object->revision = 0;
    if (object->state == OBJECT_FAILED)
        object->due_ms = context->now_ms; /* the old object no longer blocks the name */
    else if (object->state != OBJECT_DUE && !object->incomplete)
        return handle_absence(context, object);
    return DRIFT_NONE;
}

enum drift_action drift_check_unlisted(const struct drift_context *context, struct object *object)
{
    if (object->state == OBJECT_DUE || object->left == OBJECT_DRIFT_REMOVED)
        return DRIFT_NONE;
    if (object->fields == 0 && object->skip == OBJECT_SKIP_NONE &&
        !inventory_matches(inventory_find(context->inventory, object), object, INVENTORY_NO_FIELDS,
                           INVENTORY_DRIFTED))
        return DRIFT_NONE;
    return handle_absence(context, object);
}

void drift_resume_correction(const struct policy *policy, struct objects *objects)
{
    for (size_t i = 0; i < objects->count; i++) {
        struct object *object = &objects->list[i];
        if (object->left == OBJECT_DRIFT_NONE ||
            policy_drift(policy, object->app) != POLICY_CORRECT)
            continue;
        object->left = OBJECT_DRIFT_NONE;
        object->state = OBJECT_DUE;
        object->due_ms = 0;
    }
}

const char *drift_find_manager(const json_t *live)
{
    const char *manager = "", *last = "";
    const json_t *entry;
    size_t at;

    json_array_foreach(object_at(live, "metadata.managedFields"), at, entry)
    {
        if (object_text(entry, "subresource")[0] == '\0' &&
            !object_is(entry, "manager", KUBE_MANAGER) &&
            strcmp(object_text(entry, "time"), last) >= 0) {
            manager = object_text(entry, "manager");
            last = object_text(entry, "time");
        }
    }
    return manager;
}
