/* Where the disks of cluster.yaml are. docs/design/disks.md */
#ifndef COVEY_BASE_HARDWARE_DISK_PATHS_H
#define COVEY_BASE_HARDWARE_DISK_PATHS_H

#include <stdbool.h>
#include <stddef.h>

#define DISKS_FOLDER "/media/covey"      /* each is mounted here, under its name */
#define DISK_DATA_FOLDER "covey-data"    /* at the top of a disk; it has the workloads' data */
#define DISK_DEVICES "/dev/disk/by-uuid" /* udev's links to what is plugged in */
#define DISK_UUID_MAX 37                 /* bytes, terminating zero included */
#define NODE_DISKS_MAX 6

/* What is staged under a name with this prefix is in the root to which a relocation is copying. */
#define DATA_NEXT_PREFIX "next_"

/* Sets @workload for a @name such as "shop.0", "shop.0.restore" or "export_shop.0". False: the name
 * is of no instance, as "shop.points" is, and stays on the card. */
bool data_find_workload(const char *name, char *workload, size_t size);

#endif
