/* Decides when one disk of cluster.yaml is mounted, probed and unmounted, and what its state is. No
 * step reads from the device, so an idle disk can sleep. Pure; docs/design/disks.md has the rules.
 */
#ifndef COVEY_DISKS_WATCH_H
#define COVEY_DISKS_WATCH_H

#include "proto/record/value_disks.h"

#define WATCH_LOOK_MS 1000
/* Times are counted in looks, so that a pause of the machine is none. A disk that spins up may need
 * 15 s. */
#define WATCH_HANG_LOOKS 20
#define WATCH_RETRY_LOOKS 60 /* after a mount or an unmount has failed */

enum watch_action { WATCH_NOTHING, WATCH_MOUNT, WATCH_UNMOUNT, WATCH_PROBE };

struct watch_view {
    bool is_declared;
    uint64_t device;   /* its number; 0: it is not plugged in */
    bool is_mounted;   /* something is, at its place */
    uint64_t mounted;  /* the number of that device; 0: it has gone */
    bool has_requests; /* the device is working on some */
    uint64_t finished; /* requests, by the kernel's counters */
};

struct disk_watcher {         /* all zero at first */
    uint8_t state;            /* enum value_disk_state */
    enum watch_action helper; /* the mount or unmount that is under way */
    bool is_probing;
    bool is_probe_outdated;    /* it began on an earlier mount */
    uint64_t device, finished; /* at the last look */
    unsigned stalled_looks, retry_looks;
};

/* Call every WATCH_LOOK_MS. Returns what to begin, whose end is for one of the next two functions.
 */
enum watch_action watch_look(struct disk_watcher *watcher, const struct watch_view *view);
void watch_end_helper(struct disk_watcher *watcher, bool has_succeeded);
/* False: the result is outdated. */
bool watch_end_probe(struct disk_watcher *watcher, bool is_writable);

#endif
