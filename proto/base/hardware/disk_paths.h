/* Where the disks of cluster.yaml are. docs/design/disks.md */
#ifndef COVEY_BASE_HARDWARE_DISK_PATHS_H
#define COVEY_BASE_HARDWARE_DISK_PATHS_H

#define DISKS_FOLDER "/media/covey"      /* each is mounted here, under its name */
#define DISK_DATA_FOLDER "covey-data"    /* at the top of a disk; it has the workloads' data */
#define DISK_DEVICES "/dev/disk/by-uuid" /* udev's links to what is plugged in */
#define DISK_UUID_MAX 37                 /* bytes, terminating zero included */
#define NODE_DISKS_MAX 6

/* What is staged under a name with this prefix is in the root to which a relocation is copying. */
#define DATA_NEXT_PREFIX "next_"

#endif
