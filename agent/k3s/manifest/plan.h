/* The plan of a commit: its Kubernetes objects in apply order, and what was skipped and why.
 *
 * In a Flux repository, the Kustomizations select the folders. Otherwise everything under apps/ is
 * applied. */
#ifndef COVEY_K3S_MANIFEST_PLAN_H
#define COVEY_K3S_MANIFEST_PLAN_H

#include "agent/k3s/manifest/object.h"

#define PLAN_MEMORY_MAX ((size_t)96 << 20) /* bytes that the documents of a commit may occupy */

struct age_keys;
struct render;

struct set {    /* the objects of one Flux Kustomization; set 0 holds those that belong to none */
    char *name; /* "flux-system/apps"; "" for set 0 */
    char *path;
    json_t *document; /* the Kustomization; NULL for set 0 */
    bool unread;      /* its variables are missing, so its objects have not been read */
};

struct plan {
    struct objects objects;
    struct set *sets;
    size_t set_count;
    json_t *known;     /* documents that others refer to: ConfigMaps, Secrets, sources, releases */
    json_t *artifacts; /* Flux's sources, in any folder: [{"file", "document"}, …] */
    json_t *releases;  /* the caller's array for all HelmReleases, supported or not; or NULL */
    json_t *faults;    /* messages ("file:line: reason") about what could not be read */
    json_t *notes;     /* messages about what was skipped on purpose */
    json_t *missing;   /* messages about what the cluster still lacks; the plan is rebuilt later */
    json_t *unsupported; /* messages ("file:line: what") about features that Covey lacks */
    /* Objects that are left out but not pruned, such as those that SOPS cannot decrypt:
     * {KIND: {NAME: true}}. */
    json_t *sealed;
    json_t *secrets;         /* the values that no message may contain (sops/redact.h) */
    json_t *encrypted_files; /* while the plan is built: [{"path", "text", "values"}, …] or NULL */
    const struct age_keys *age_keys; /* the sealed keys; NULL: this is a check without a cluster */
    bool expects_age_key;   /* in such a check, count encrypted objects and do not name them */
    size_t encrypted;       /* that count */
    bool may_lack_renderer; /* in such a check, that is no fault of each folder */
    bool lacks_renderer;    /* then it says that folders were left out */
    json_t *borrowed;       /* what lookup has read: {KIND: {"NAMESPACE/NAME": VERSION or ""}} */
    size_t memory;          /* bytes counted against PLAN_MEMORY_MAX */
    bool whole;             /* every folder was rendered, so it is safe to prune */
    unsigned flux, metallb; /* numbers of their components that were skipped */
    /* Reads a "v1" object from the cluster. Returns a new reference, NULL if the object does not
     * exist, or JSON null if the cluster cannot be queried now. */
    json_t *(*lookup)(struct plan *plan, const char *kind, const char *ns, const char *name);
    void *context;
};

/* Builds the plan of the commit that @render has checked out. Blocks. @cluster is the name in
 * cluster.yaml. Problems with single files go to plan->faults. Errors: ERR_NOMEM; ERR_LIMIT;
 * ERR_INVALID if it is unclear which folders belong to the cluster. */
int plan_make(struct plan *plan, struct render *render, const char *cluster, struct err *err);
void plan_free(struct plan *plan);

/* Returns the index of the set called "NAMESPACE/NAME", or -1. */
int plan_set(const struct plan *plan, const char *name);

#endif
