/* The changed lines of workloads' files, in the unified format of diff(1). */
#ifndef COVEY_AGENTCTL_DEPLOY_DIFF_LINES_H
#define COVEY_AGENTCTL_DEPLOY_DIFF_LINES_H

#include <stddef.h>

#include "agent/desired/desired.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

struct diff_tree {
    const struct desired_file *files;
    size_t count;
    const struct desired *desired; /* parsed from them */
};

/* Appends to @out the differences of the files below apps/APP/files/, and of the manifests of
 * workloads whose files change. A binary file gets one line. Runs diff(1).
 * Errors: those of child_run. */
int diff_lines(const struct diff_tree *from, const struct diff_tree *to, struct text *out,
               struct err *err);

/* The same for two versions of one file. A version whose path is NULL does not exist. */
int diff_file(const struct desired_file *from, const struct desired_file *to, struct text *out,
              struct err *err);

#endif
