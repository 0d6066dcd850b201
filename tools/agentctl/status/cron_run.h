/* agentctl cron run: runs a CronWorkload now. */
#ifndef COVEY_AGENTCTL_DEPLOY_CRON_RUN_H
#define COVEY_AGENTCTL_DEPLOY_CRON_RUN_H

#include "tools/agentctl/lib/agentctl.h"

/* Waits until the run has started or, with --wait, ended. Returns the exit status. */
int cron_run(const struct context *context, const char *name);

/* Prints what the CronWorkloads in the list @apps (or NULL) wait for, one line each, and @before
 * ahead of the first line. Returns whether it has printed any. */
bool cron_print_waits(const json_t *apps, const char *before);

#endif
