/* Changes one field of cluster.yaml, as a commit. */
#ifndef COVEY_AGENTCTL_APPS_CHANGE_CLUSTER_EDIT_H
#define COVEY_AGENTCTL_APPS_CHANGE_CLUSTER_EDIT_H

#include "tools/agentctl/lib/agentctl.h"

struct cluster_edit {
    const char *subject;
    const char *const *keys; /* NULL-terminated, and the first is "spec" */
    const char *yaml;        /* NULL: the field is removed */
};

/* @before is the answer to GET /v1/files. Returns the exit status. */
int cluster_edit_commit(const struct context *context, json_t *before,
                        const struct cluster_edit *edit);

#endif
