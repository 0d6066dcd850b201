/* Private interface of this folder's os_*.c files. */
#ifndef COVEY_K3S_ADOPT_ADOPT_INSIDE_H
#define COVEY_K3S_ADOPT_ADOPT_INSIDE_H

#include "agent/k3s/adopt/adopt.h"
#include "agent/k3s/reconcile/os_reconcile.h"

#define ADOPT_KUSTOMIZATIONS "kustomize.toolkit.fluxcd.io", "Kustomization"
#define ADOPT_RELEASES "helm.toolkit.fluxcd.io", "HelmRelease"
#define ADOPT_REPOSITORIES "source.toolkit.fluxcd.io", "HelmRepository"
#define ADOPT_REGISTRIES "source.toolkit.fluxcd.io", "OCIRepository"
/* Our field manager. Flux would revert fields that kubectl owns. */
#define ADOPT_MANAGER "covey-switch"
#define ADOPT_WAIT_S 120 /* time for pods to terminate; Flux's pods have a grace period of 60 s */

struct adoption {
    struct kube kube;
    json_t *kustomizations, *releases, *repositories; /* the live objects */
    json_t *controllers;                              /* Flux's Deployments */
    bool restart;                                     /* the user allows pod restarts */
};

/* Sends a request with @body, which may be NULL. Errors: ERR_NOTFOUND (404), ERR_CONFLICT (409),
 * otherwise ERR_IO, each with the server's message. */
int adopt_send(struct kube *kube, const char *method, const char *path, const json_t *body,
               struct err *err);

/* Sets *@items to a new array of the objects of @kind in @ns ("": all namespaces), each with its
 * kind and apiVersion. The array is empty if the cluster does not serve the kind. */
int adopt_list(struct kube *kube, const char *group, const char *kind, const char *ns,
               const char *query, json_t **items, struct err *err);

/* Sends the merge patch @body, which it frees, to the subresource @part ("" or "/status") of
 * @document. Errors: as adopt_send. */
int adopt_patch(struct kube *kube, const json_t *document, const char *part, const char *manager,
                json_t *body, struct err *err);

/* Copies Helm's history from release->from to release->to, unless it is as new there. */
int adopt_copy_history(struct kube *kube, const struct adopt_release *release, struct err *err);
/* ERR_CONFLICT: by its history in release->to, Helm is changing the release. */
int adopt_check_idle(struct kube *kube, const struct adopt_release *release, struct err *err);

/* os_adopt_steps.c. Every step is idempotent. */
/* Scales those of @deployments to one replica that have none, or with @run false to none. */
int adopt_scale(struct kube *kube, const json_t *deployments, bool run, struct err *err);
int adopt_stop_controllers(struct kube *kube, const json_t *deployments, struct err *err);
/* Waits until the pods of @deployment, which may also be a DaemonSet, have terminated. */
int adopt_wait_for_pods(struct kube *kube, const json_t *deployment, struct err *err);
int adopt_transfer_objects(struct adoption *adoption, struct err *err);
int adopt_transfer_releases(struct adoption *adoption, struct err *err);
int adopt_suspend(struct adoption *adoption, struct err *err);
/* Waits until agentd has applied the commit. Returns false on timeout. */
bool adopt_wait(struct adoption *adoption, int timeout_s);

/* Applies @object as @manager in a server-side dry run. Returns the resulting object as a new
 * reference, or NULL with the reason in @result, which may be NULL. */
json_t *adopt_dry_run(struct kube *kube, const struct object *object, const char *manager,
                      struct api_result *result);

/* os_adopt_remove.c */
int adopt_remove_flux(struct adoption *adoption, struct err *err);
int adopt_remove_metallb(struct adoption *adoption, struct err *err);

/* os_hand_over.c. The preview prints its findings, and fails if data would be left behind. */
int adopt_preview_hand_over(struct adoption *adoption, struct err *err);
/* ERR_TIMEOUT: Flux has not applied the commit within @timeout_s. */
int adopt_hand_over(struct adoption *adoption, int timeout_s, struct err *err);

#endif
