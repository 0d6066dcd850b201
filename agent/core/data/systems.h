/* Which node can open which data folder. docs/design/data-formats.md has the rules. A system that
 * is not known refuses nothing. */
#ifndef COVEY_CORE_DATA_SYSTEMS_H
#define COVEY_CORE_DATA_SYSTEMS_H

#include "agent/core/data/data.h"

void systems_publish_folder(struct data *data, const struct data_folder *folder);

/* The record "upgrade/INSTANCE" exists while its author upgrades the data of that instance. */
void systems_publish_upgrade(struct flock *flock, const char *instance, bool is_running);
/* The present node that has that record, or NULL. */
const struct peer *systems_find_upgrade(const struct flock *flock, const char *instance);

struct debian systems_of_node(const struct flock *flock, node_id node);
/* What the folder of @claim says of itself, or else the system of its node. */
struct debian systems_of_folder(const struct data *data, const struct data_claim *claim);

/* In the next two, @claim is that of an instance of @w, or NULL. */

/* Whether the program of @node can start on the files of that folder. */
bool systems_can_open(const struct data *data, const struct desired_workload *w,
                      const struct data_claim *claim, node_id node);
/* Whether @node has the programs that serve that folder now. A standby needs those, and so does
 * whatever makes or verifies a dump. */
bool systems_match(const struct data *data, const struct desired_workload *w,
                   const struct data_claim *claim, node_id node);

#endif
