/* data list --file and data export --file: the versions of one path in the copies on the Pis and in
 * the off-site snapshots. They never write to a workload's folder, and overwrite nothing. */
#ifndef COVEY_AGENTCTL_OFFSITE_FILE_VERSIONS_H
#define COVEY_AGENTCTL_OFFSITE_FILE_VERSIONS_H

#include "tools/agentctl/lib/agentctl.h"

/* @argv is "list NAME" or "export NAME [VERSION]". Returns the exit status. */
int file_versions_run(const struct context *context, int argc, char **argv);

/* Whether the command line has an option that says how to open the off-site repository. */
bool file_versions_has_option(const struct context *context);

#endif
