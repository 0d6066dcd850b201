/* What follows from the nodes' disks: where a workload can run, who can store its copies, and when
 * it must wait. docs/design/disks.md has the rules. */
#ifndef COVEY_CORE_DATA_DISKS_H
#define COVEY_CORE_DATA_DISKS_H

#include "agent/core/flock/flock.h"
#include "agent/core/machine/place.h"
#include "agent/desired/hardware/storage.h"

void disks_publish(struct flock *flock, const struct node_event_disks *event);

/* Finds what @member says about the disk @name. False: nothing, and @disk is then missing. */
bool disks_find(const struct flock *flock, node_id member, const char *name,
                struct value_disk *disk);

/* The present node, other than @except, into which the disk @name is plugged; or NULL. */
const struct peer *disks_find_plugged(const struct flock *flock, const char *name, node_id except);

/* Finds the disk on which @member keeps the data of the workload @name. False: it has none there.
 */
bool disks_find_used(const struct flock *flock, node_id member, const char *name,
                     struct value_disk *disk);

/* Whether @member has the disks that @w needs. One that is out of order still counts, so that a
 * loose cable moves nothing. */
bool disks_suit(const struct flock *flock, node_id member, const struct desired_workload *w);

/* Marks the @nodes that do not suit @w. Until it @has_data, it goes to the disk that it names. */
void disks_exclude_nodes(const struct flock *flock, const struct desired_workload *w, bool has_data,
                         struct place_node *nodes, size_t count);

/* Whether @member has a place for the copies of @w, which may be NULL, and whether that works. */
bool disks_have_place(const struct flock *flock, node_id member, const struct desired_workload *w);
bool disks_can_store(const struct flock *flock, node_id member, const struct desired_workload *w);

/* False: @w cannot run on this node now, and @reason says which disk it lacks. */
bool disks_allow_run(const struct flock *flock, const struct desired_workload *w, char *reason,
                     size_t size);

/* describe.c: the node to which the folder of @claim, which its own node lacks, has come with the
 * disk @found; or NULL. */
struct data;
struct data_claim;
const struct peer *data_find_moved_disk(const struct data *data, const struct data_claim *claim,
                                        struct value_disk *found);

#endif
