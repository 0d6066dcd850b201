/* Reads and prints what the status says about disks and host folders. */
#ifndef COVEY_AGENTCTL_HARDWARE_DISK_VIEW_H
#define COVEY_AGENTCTL_HARDWARE_DISK_VIEW_H

#include "tools/agentctl/data/answers.h"
#include "tools/agentctl/lib/agentctl.h"

#define DISK_VIEW_SILENCE_MS 60000 /* for a wait on the status */

/* The text of the trouble whose subject is @prefix and @name, or NULL. It is borrowed. */
const char *disk_view_find_trouble(const json_t *status, const char *prefix, const char *name);

/* Whether @disk has the data or the copies of @workload. */
bool disk_view_has(const json_t *disk, const char *workload);

void disk_view_print_table(const struct context *context, const json_t *status);
void disk_view_print_added(const struct answer_disk *disk);

/* Says what protects the data of @workload, if that is on a disk. */
void disk_view_print_data(const json_t *status, const char *workload);
/* The same for each of the @workloads, with their host folders. */
void disk_view_print_app(const json_t *status, const json_t *workloads);

#endif
