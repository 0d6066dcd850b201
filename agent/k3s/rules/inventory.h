/* The inventory lists the objects that Covey has applied, and is stored in a ConfigMap. It shows
 * what to prune, and which objects need no apply after a restart. Pure. */
#ifndef COVEY_K3S_RULES_INVENTORY_H
#define COVEY_K3S_RULES_INVENTORY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "agent/k3s/manifest/object.h"
#include "proto/base/err.h"

struct inventory_entry {
    const char *api_version, *kind, *ns, *name; /* point into the inventory's text */
    uint64_t fingerprint; /* hash of the manifest, the managed fields and the status */
    bool keep;            /* the object is never pruned */
};

/* The field hash of a known object in which Covey manages no field. */
#define INVENTORY_NO_FIELDS 1

/* These values are hashed into stored fingerprints, so they must not change. */
enum inventory_status {
    INVENTORY_APPLIED,
    INVENTORY_DRIFTED,  /* somebody else's change is left in place */
    INVENTORY_PENDING,  /* not ready yet, which counts against its commit */
    INVENTORY_SKIPPED,  /* it is not applied, so it matches no object */
    INVENTORY_FINISHED, /* a Job with a TTL has completed; it must not run again */
};

struct inventory {
    char *text;
    struct inventory_entry *list;
    size_t count;
};

/* Parses one entry per line. A single bad line fails the whole inventory, so that nothing is pruned
 * by mistake. Errors: ERR_INVALID, ERR_NOMEM. */
int inventory_read(const char *text, struct inventory *inventory, struct err *err);
void inventory_free(struct inventory *inventory);

/* Formats @objects, followed by the other entries of @before except those whose index is set in
 * @gone, which may be NULL. The caller frees the result. NULL: out of memory. */
char *inventory_write(const struct objects *objects, const struct inventory *before,
                      const bool *gone);

/* Returns the entry of @object in any version of its API group, or NULL. */
const struct inventory_entry *inventory_find(const struct inventory *inventory,
                                             const struct object *object);

uint64_t inventory_fingerprint(const struct object *object);

/* Whether @entry, which may be NULL, was written for @object's current manifest, the field hash
 * @fields and @status. */
bool inventory_matches(const struct inventory_entry *entry, const struct object *object,
                       uint64_t fields, enum inventory_status status);

#endif
