/* Keeps defaults.diskReserve free: stops the workload that is filling the disk, and lets it start
 * again when there is room. folders/space.h decides which one that is. */
#ifndef COVEY_DAEMON_SPACE_GUARD_H
#define COVEY_DAEMON_SPACE_GUARD_H

#include "agent/daemon/space/space_peers.h"
#include "agent/daemon/space/space_report.h"
#include "agent/data/folders/os_space.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/supervisor/instance/uv_instances.h"

struct space_guard {
    struct self *self;
    struct queue *queue;
    struct uv_instances *instances;
    uv_timer_t timer;
    struct worker *worker; /* NULL until the first measurement, which may take minutes */
    atomic_bool is_closed;
    bool is_working; /* the worker owns the next three members */
    struct space space;
    int spare; /* holds some space that is freed after a stop; -1: none */
    struct stopped_workload *stopped;
    bool has_unsaved_stops;
    struct space_peers peers;
    struct space_report report;
};

void space_guard_open(struct space_guard *guard, struct self *self, struct queue *queue,
                      struct uv_instances *instances);
void space_guard_close(struct space_guard *guard); /* also one that is {0} */

#endif
