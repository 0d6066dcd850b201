/* Decides when an object is applied, retried or recreated, and what a response means for its state.
 * Pure: reconcile/os_apply.c sends the requests. Times are monotonic milliseconds. A "live" object
 * is the JSON that the API server returns for it. */
#ifndef COVEY_K3S_RULES_APPLY_H
#define COVEY_K3S_RULES_APPLY_H

#include "agent/k3s/manifest/object.h"

#define KUBE_MANAGER "covey" /* Covey's field manager in server-side apply */
#define APPLY_BACKOFF_MIN_MS 1000
#define APPLY_BACKOFF_MAX_MS 60000
#define APPLY_REFUSED_MS 300000   /* then a webhook or a CRD may have been fixed */
#define APPLY_RECHECK_MS 300000   /* between lookups of a skipped object that no watch sees */
#define APPLY_RERUN_MS 600000     /* until a failed Job that its TTL has removed runs again */
#define APPLY_DISCOVER_MS 2000    /* between discoveries while a kind is unknown */
#define APPLY_DISCOVER_SOON_MS 50 /* the same, when the commit has just added the kind */

/* Whether the @entry of managedFields is from a server-side apply of the object by @manager. */
bool apply_is_entry_of(const json_t *entry, const char *manager);

/* Hashes the set of fields that Covey manages in @live; 0 if there are none. A client that changes
 * a field becomes its manager, so the hash changes on drift. */
uint64_t apply_hash_fields(const json_t *live);

/* Sets the state, reason, replica counts, field hash and revision of @object from @live. */
void apply_update_status(struct object *object, const json_t *live);

/* Makes @object count as ready without an apply. @live may be NULL. */
void apply_skip(struct object *object, enum object_skip reason, const json_t *live);

/* Whether @object is not applied, by its own manifest or because of @live, which may be NULL. */
bool apply_leaves_alone(const struct object *object, const json_t *live);

/* Skips @object if @live, the object of its name in the cluster, must not be overwritten. Otherwise
 * an earlier skip ends. Returns whether it is skipped. */
bool apply_skip_existing(struct object *object, const json_t *live, int64_t now_ms);

/* Copies the state of unchanged objects from the previous commit's list, so that they are not
 * applied again. Marks the others as changed, and also changed ones that are not ready yet. */
void apply_carry_over(const struct objects *from, struct objects *to);

/* Whether @object should be applied now, provided that its dependencies allow it (order.h). */
bool apply_is_due(const struct object *object, int64_t now_ms);

/* Returns when the next of @objects must be checked, at most @latest_ms. */
int64_t apply_next_due(const struct objects *objects, int64_t now_ms, int64_t latest_ms);

/* Returns the delay that follows @last_ms, which is 0 before the first failure. */
int64_t apply_next_backoff(int64_t last_ms);

/* Records that the API server accepted @object and returned @live. */
void apply_record_success(struct object *object, const json_t *live, int64_t now_ms);

/* Records a temporary failure. @retry_after_s is the server's Retry-After, or 0. */
void apply_schedule_retry(struct object *object, int64_t now_ms, int retry_after_s);

/* Records that the API server rejected @object as invalid. */
void apply_record_refusal(struct object *object, int64_t now_ms);

/* Whether @object may be deleted and created again to change an immutable field. Its manifest must
 * allow that, and a PersistentVolumeClaim is never recreated. */
bool apply_may_recreate(const struct object *object);

/* Schedules the apply that follows the deletion. */
void apply_schedule_recreate(struct object *object, int64_t now_ms);

/* Whether the unknown kind of @object should appear soon, because a CustomResourceDefinition of its
 * group is ready among @objects. Becomes false after a few calls of apply_wait_for_kind. */
bool apply_expects_kind(const struct objects *objects, const struct object *object);
void apply_wait_for_kind(struct object *object, int64_t now_ms);

/* Whether an object of @object's kind has already failed. A missing kind is then not reported
 * again, because many objects can wait for the same chart. */
bool apply_kind_has_failed(const struct objects *objects, const struct object *object);

#endif
