/* The file systems that are plugged into this machine, by udev's links. It needs no root. */
#ifndef COVEY_AGENTCTL_HARDWARE_OS_PLUGGED_H
#define COVEY_AGENTCTL_HARDWARE_OS_PLUGGED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/disk_paths.h"

#define PLUGGED_MAX 64
#define PLUGGED_LABEL_MAX 256

struct plugged_disk {
    char uuid[DISK_UUID_MAX];
    char label[PLUGGED_LABEL_MAX]; /* "": it has none, or another disk has the same */
    uint64_t device, bytes;
    bool is_of_system;
};

struct plugged_disks {
    struct plugged_disk items[PLUGGED_MAX];
    size_t count;
};

void os_plugged_list(const char *state_dir, struct plugged_disks *disks);

#endif
