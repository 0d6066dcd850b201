/* Classifies Flux objects and translates them for a cluster without Flux. Pure. */
#ifndef COVEY_K3S_MANIFEST_FLUX_H
#define COVEY_K3S_MANIFEST_FLUX_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "proto/base/err.h"

#define FLUX_NAMESPACE "flux-system"
#define METALLB_NAMESPACE "metallb-system"
/* Replaces flux-system, which may be deleted with its contents. */
#define FLUX_NEW_NAMESPACE "kube-system"
#define FLUX_LEFT_OUT "coveyLeftOut" /* marks a HelmRelease for which no other one waits */

enum flux_part {
    FLUX_NONE,          /* an ordinary object */
    FLUX_KUSTOMIZATION, /* names a folder that is applied */
    FLUX_RELEASE,       /* a HelmRelease, which becomes a HelmChart */
    FLUX_SOURCE,        /* a source of charts or folders */
    FLUX_OWN,           /* a component of Flux, which is not applied */
    FLUX_METALLB,       /* a component of MetalLB; Covey assigns addresses itself */
    FLUX_SEALED,        /* encrypted with SOPS */
};

enum flux_part flux_part(const json_t *document);

/* Whether a reference to @ns can mean an object in @actual, which is "" if it has none. An object
 * from Flux's namespace may already have been moved to FLUX_NEW_NAMESPACE. */
bool flux_is_same_namespace(const char *actual, const char *ns);

bool flux_is_document(const json_t *document, const char *kind, const char *ns, const char *name);

/* Finds a document in the array @known. Returns a borrowed reference or NULL. */
json_t *flux_find_document(const json_t *known, const char *kind, const char *ns, const char *name);

/* Writes the Helm release name of the HelmRelease @release. */
void flux_release_name(const json_t *release, char *name, size_t size);

/* Returns FLUX_OWN or FLUX_METALLB if @release installs their chart, otherwise FLUX_RELEASE. */
enum flux_part flux_release_part(const json_t *release, const json_t *known);

/* Sets *@chart to the k3s HelmChart for the HelmRelease @release, without values (values.h),
 * credentials (login.h) and the files of a local chart (os_checkout.h). The chart's repository is
 * looked up in @known. Errors: ERR_NOTFOUND; ERR_INVALID if the release cannot be translated. */
int flux_chart(const json_t *release, const json_t *known, json_t **chart, struct err *err);

/* Whether the chart of @release is a folder or archive of this repository. */
bool flux_chart_is_local(const json_t *release);

/* Returns the HelmRepository or OCIRepository of @release among @known (borrowed), or NULL. */
const json_t *flux_chart_repository(const json_t *release, const json_t *known);

/* Returns the root Kustomization that flux-operator creates for spec.sync of the FluxInstance
 * @instance (a new reference). NULL: it is another document, or its source is not Git. */
json_t *flux_instance_root(const json_t *instance);

/* Returns the GitRepository that belongs to that @root (a new reference). */
json_t *flux_instance_source(const json_t *instance, const json_t *root);

/* Adds "@kind/@name" to the dependencies of @chart. */
void flux_add_dependency(json_t *chart, const char *kind, const char *name);

/* Sets *@roots to the entry points of the cluster @name among the Kustomizations in @found
 * ([{"file", "document"}, …]). The others are included by these or belong to other clusters.
 * Errors: ERR_INVALID if there are several clusters and none is called @name. */
int flux_roots(const json_t *found, const char *name, json_t **roots, struct err *err);

/* Resolves the folder @path of the artifact @name, which @file refers to, to a path in the
 * repository. Among @generators ([{"file", "document"}, …]), the one closest to @file wins. Returns
 * false if none provides the folder. */
bool flux_artifact(const json_t *generators, const char *file, const char *name, const char *path,
                   char *plain, size_t size);

/* Returns how many bytes the paths @a and @b have in common at their start. */
size_t flux_common_prefix(const char *a, const char *b);

/* Normalizes a path: "./apps/base/" becomes "apps/base", and the repository's root "". */
void flux_path(const char *path, char *plain, size_t size);

#endif
