/* Has agent-kube check Kubernetes manifests (agent/k3s/manifest/support/os_check.h). */
#ifndef COVEY_AGENTCTL_DEPLOY_KUBE_CHECK_H
#define COVEY_AGENTCTL_DEPLOY_KUBE_CHECK_H

#include <jansson.h>

#include "proto/base/text.h"

#define KUBE_CHECK_WORDS 5
#define KUBE_CHECK_COUNT_TEXT 80
#define KUBE_CHECK_FIX                                                                             \
    "for all of Flux's features, let Flux itself apply: set sync.applier: flux in cluster.yaml"
#define KUBE_CHECK_BY_FLUX                                                                         \
    "sync.applier is flux: Flux applies the Kubernetes manifests when its own source has them, "   \
    "and Covey does not check them"

/* Runs agent-kube with @words, of which the last may be NULL. Returns {"objects": N, "more": …,
 * "warning": [text, …], "note": […], "unsupported": […]}, or NULL if it cannot be run. */
json_t *kube_check(const char *const words[KUBE_CHECK_WORDS], int timeout_ms);

/* These take that result, or NULL. Each warning starts with @prefix. */
size_t kube_check_count(const json_t *result); /* of unsupported features */
void kube_check_print_unsupported(const json_t *result, const char *prefix);

/* Writes "3 features of Flux are not supported", or "" for none. */
void kube_check_format_count(size_t count, char text[KUBE_CHECK_COUNT_TEXT]);

/* Both name the apps whose manifests do not run for lack of k3s, by the agent's @status. */
void kube_check_list_waiting(const json_t *status, struct text *names);
void kube_check_print_waiting(const json_t *status, const char *prefix);

#endif
