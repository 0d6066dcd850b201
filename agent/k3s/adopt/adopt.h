/* Decides what happens to the objects that Flux manages when Covey takes over the cluster. Pure. */
#ifndef COVEY_K3S_ADOPT_ADOPT_H
#define COVEY_K3S_ADOPT_ADOPT_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "agent/k3s/manifest/object.h"

#define ADOPT_NAME_MAX 256 /* bytes of a Kubernetes name, including the terminating zero */

/* Converts a Flux inventory entry ({"id": "web_api_apps_Deployment", "v": "v1"}) to a manifest with
 * only apiVersion, kind and metadata. Returns a new reference, or NULL if @entry is malformed. */
json_t *adopt_document(const json_t *entry);

enum adopt_outcome {
    ADOPT_MANAGED,
    ADOPT_MOVED,     /* the commit has it in another namespace */
    ADOPT_SKIPPED,   /* it is part of Flux or MetalLB */
    ADOPT_UNMANAGED, /* it stays in the cluster, unmanaged */
};

/* Classifies @document, an object that Flux has applied. Some parts of Flux are recognized only if
 * @document is the complete object. */
enum adopt_outcome adopt_outcome(const struct objects *objects, const json_t *document);

/* Returns whether changing @before to @after restarts its pods. @path receives the field that
 * causes the restart. */
bool adopt_restarts(const json_t *before, const json_t *after, char *path, size_t size);
/* Returns whether the objects differ outside metadata and status. @path receives the first field
 * that differs. */
bool adopt_differs(const json_t *before, const json_t *after, char *path, size_t size);

/* Returns whether @deployment is one of Flux's controllers. */
bool adopt_is_controller(const json_t *deployment);

struct adopt_release {
    char name[ADOPT_NAME_MAX]; /* the Helm release name */
    /* The namespace where Flux stores the release history, and the one where Helm expects it. */
    char from[ADOPT_NAME_MAX], to[ADOPT_NAME_MAX];
};

void adopt_release(const json_t *release, struct adopt_release *out);

/* Returns the HelmChart among @objects that takes @release over, or NULL. */
const struct object *adopt_find_chart(const struct objects *objects,
                                      const struct adopt_release *release);

/* Returns a new array of the ConfigMaps and Secrets that the Flux object @document refers to in its
 * own namespace. Each has only apiVersion, kind and metadata. */
json_t *adopt_references(const json_t *document);

/* Returns whether @live is suspended, and the field manager @manager has done that. */
bool adopt_is_suspended_by(const json_t *live, const char *manager);

/* Returns whether @a and @b have the same value at @path, or both have none. */
bool adopt_is_same(const json_t *a, const json_t *b, const char *path);

/* Returns the first field that decides what Helm installs, or where, in which the HelmRelease
 * @live differs from the manifest @wanted. NULL: there is none. */
const char *adopt_find_outdated(const json_t *wanted, const json_t *live);

#endif
