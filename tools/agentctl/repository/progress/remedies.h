/* The commands that may get a pushed app to run, by provisioning/languages/failures.yaml. */
#ifndef COVEY_AGENTCTL_DEPLOY_PROGRESS_REMEDIES_H
#define COVEY_AGENTCTL_DEPLOY_PROGRESS_REMEDIES_H

#include "tools/agentctl/lib/agentctl.h"

#define HEALTH_TIMEOUT_MAX_S 3600 /* the most that cluster.yaml accepts */

/* Prints them to standard error for the failed commit of @record. @log is the output of what has
 * failed. It prints nothing for an app that is not pushed, or that has a version which runs. */
void remedies_print(const struct context *context, const json_t *status, const json_t *record,
                    const char *log, const char *prefix);

/* If the health timeout has ended the release of @record, names the command that raises it. */
void remedies_print_timeout(const struct context *context, const json_t *record,
                            const char *prefix);

#endif
