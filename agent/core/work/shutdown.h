/* Stops this node's workloads in order before the machine reboots or powers off. Pure.
 *
 * First the node drains, if another one can take over: virtual IPs move, pairs switch over, and
 * replicas start elsewhere while they still run here. Workloads with a current copy move to it.
 * Then each workload finishes its requests and stops, after the local workloads that depend on it.
 * What must not run twice starts elsewhere only then. The drain is not stored, so a boot ends it.
 */
#ifndef COVEY_CORE_WORK_SHUTDOWN_H
#define COVEY_CORE_WORK_SHUTDOWN_H

#include <stdbool.h>

#include "proto/base/mono.h"

#define SHUTDOWN_HANDOVER_MS 20000 /* the longest wait for other nodes to take over */
#define SHUTDOWN_MOVES_MS 150000   /* and for data folders to move: half of what systemd allows */
#define SHUTDOWN_DRAINING_MS 10000 /* the longest wait for the requests of a process or address */

enum shutdown_phase { SHUTDOWN_NONE, SHUTDOWN_HANDING_OVER, SHUTDOWN_STOPPING, SHUTDOWN_DONE };

struct shutdown {
    enum shutdown_phase phase;
    mono_t handover_end;
    mono_t release_at; /* of the virtual IPs, unless a NODE_DRAIN says sooner that they are idle */
    mono_t moves_end;
};

struct instance;
struct work;

void shutdown_begin(struct work *work);  /* a second call changes nothing */
void shutdown_update(struct work *work); /* after the instances were updated */
mono_t shutdown_deadline(const struct work *work);

/* Whether this node answers for a virtual IP other than a pair's. */
bool shutdown_has_addresses(const struct work *work);

/* Whether @instance is left to the shutdown, so that its placement no longer starts or stops it. */
bool shutdown_controls(const struct work *work, const struct instance *instance);

#endif
