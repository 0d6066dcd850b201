#ifndef COVEY_AGENTCTL_INSPECT_APP_TABLE_H
#define COVEY_AGENTCTL_INSPECT_APP_TABLE_H

#include "tools/agentctl/lib/agentctl.h"

/* Prints an empty line and a table with the release, last backup and URLs of each app that has one
 * of @workloads switched on. It prints nothing for an agent that reports no releases. */
void app_table_print(const struct context *context, const json_t *workloads);

#endif
