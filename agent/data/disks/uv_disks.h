/* Has the disks of cluster.yaml mounted while they are plugged into this node, watches them, and
 * tells the node. It never waits for a disk. Loop thread only. */
#ifndef COVEY_DISKS_UV_DISKS_H
#define COVEY_DISKS_UV_DISKS_H

#include "agent/data/disks/os_disks.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct added_disk {
    struct disks *all;
    struct known_disk known;
    struct disk_watcher watcher;
    struct value_disk value;      /* as it was published */
    bool is_declared, is_mounted; /* at the last look */
    bool is_stored;
    struct disk_findings findings;
    unsigned probes;       /* since its roots were listed */
    struct worker *worker; /* for its probes */
    struct uv_job *helper;
    char failure[VALUE_REASON_MAX]; /* of the last mount */
};

struct disks {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program;            /* agent-disk */
    void (*changed)(void *context); /* data roots have come or gone */
    void *context;

    uv_timer_t timer;
    struct added_disk *items[NODE_DISKS_MAX];
    size_t count;
    struct root_link *links;
    size_t link_count;
    unsigned relocations; /* since the start */
};

/* Reports the disks as the last agent has left them. Call it before peers are admitted. */
void disks_open(struct disks *disks);
void disks_check(struct disks *disks); /* call periodically */
/* Call after a workload's data root has changed. Until the disks have been listed again, their
 * findings have no roots. */
void disks_note_relocation(struct disks *disks);
void disks_close(struct disks *disks);

const struct added_disk *disks_find_uuid(const struct disks *disks, const char *uuid); /* or NULL */
bool disks_is_declared(const struct disks *disks, const char *uuid);

#endif
