/* An app need not have a workload of its own name, as smartbiz has smartbiz-api and smartbiz-ui. */
#ifndef COVEY_AGENTCTL_LIB_APP_WORKLOADS_H
#define COVEY_AGENTCTL_LIB_APP_WORKLOADS_H

#include "tools/agentctl/lib/agentctl.h"

/* For a command that has not found the workload @name. If @err is ERR_NOTFOUND and @name is such an
 * app, replaces its text by one that lists the app's workloads. */
void app_workloads_suggest(const struct context *context, const char *name, struct err *err);

/* If @name is a workload whose app of the same name has others, names them on standard error. */
void app_workloads_name_other_logs(const struct context *context, const char *name);

#endif
