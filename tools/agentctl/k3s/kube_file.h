/* Adds a cluster to a kubeconfig file. */
#ifndef COVEY_AGENTCTL_ADMIN_KUBE_FILE_H
#define COVEY_AGENTCTL_ADMIN_KUBE_FILE_H

#include "proto/base/err.h"

/* Merges the cluster, user and context of the kubeconfig @text into the file @path, replacing
 * entries of the same name, and makes that context the current one. The rest of the file is kept,
 * except for comments. @text is not changed. Errors: ERR_INVALID (the file is not a kubeconfig and
 * is left alone), ERR_IO, ERR_NOMEM. */
int kube_file_merge(const char *path, char *text, struct err *err);

#endif
