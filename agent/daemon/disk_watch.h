/* Reports the disk of the state directory when it is full, refuses writes or hangs. The probes have
 * a thread of their own, so they wait for nothing but that disk. core/flock/disk.h decides. */
#ifndef COVEY_DAEMON_DISK_WATCH_H
#define COVEY_DAEMON_DISK_WATCH_H

#include "agent/cluster/persist/persist.h"
#include "agent/core/flock/disk.h"
#include "agent/supervisor/instance/uv_instances.h"
#include "agent/sys/os_disk_probe.h"

struct disk_watch {
    struct self *self;
    struct queue *queue;
    struct uv_instances **instances;
    void (*rebuild_store)(void *context);
    void *context;
    struct worker *worker; /* the agent stops it, and closes the timer */
    uv_timer_t timer;
    struct os_disk_counters counters;
    struct disk_health health;
    bool full;
    bool is_store_damaged;
    uint8_t reported; /* the enum problem_code that the node has for the disk */
};

int disk_watch_open(struct disk_watch *watch, struct err *err); /* Errors: as worker_create */

/* Calls .rebuild_store as soon as the disk has passed a probe. On a disk that has failed, agentd
 * could not start again, and is needed to hand over the work and the data. */
void disk_watch_note_damage(void *watch);

#endif
