#ifndef COVEY_AGENTCTL_DEPLOY_BUILDS_H
#define COVEY_AGENTCTL_DEPLOY_BUILDS_H

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

/* Prints to standard error the end of the log of the latest build or download that has failed on
 * @node, of @workload unless that is "". Each line begins with @prefix. The log is also appended to
 * @output. It is not printed again if its id is @shown_build. */
void builds_print_failure(const struct context *context, const char *node, const char *workload,
                          const char *prefix, const char *shown_build, struct text *output);

#endif
