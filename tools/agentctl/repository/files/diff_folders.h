/* A kustomize folder is applied as a whole: every file next to its kustomization.yaml, and the
 * paths that it references elsewhere in the repository. These functions let agentctl diff see a
 * change in any of them. */
#ifndef COVEY_AGENTCTL_DEPLOY_DIFF_FOLDERS_H
#define COVEY_AGENTCTL_DEPLOY_DIFF_FOLDERS_H

#include <jansson.h>
#include <stddef.h>

#include "agent/desired/desired.h"

/* Whether one of @files is a kustomization.yaml. */
bool folders_any(const struct desired_file *files, size_t count);

/* The paths that each folder references outside itself: {"apps/web": ["lib/common"]}. */
json_t *folders_references(const struct desired_file *files, size_t count);

/* The Git blob id of each file in @folder that Git does not ignore: {"lib/common/cm.yaml": "<id>"}.
 * NULL: git failed, and only YAML files are compared. */
json_t *folders_blobs(const char *folder);

/* Mixes the hashes of everything that a kustomize folder includes into its digest in @desired. */
void folders_mix(struct desired *desired, const json_t *references, const json_t *blobs);

#endif
