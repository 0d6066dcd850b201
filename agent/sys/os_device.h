/* Whether a workload can be given a device of this machine, and by which groups. It opens no
 * device, so it neither blocks nor disturbs one. */
#ifndef COVEY_SYS_HARDWARE_OS_DEVICE_H
#define COVEY_SYS_HARDWARE_OS_DEVICE_H

#include <stddef.h>
#include <stdint.h>

#include "proto/base/err.h"

#define OS_DEVICE_GROUPS_MAX 8

struct os_device {
    uint64_t identity; /* it changes when the device is plugged in again */
    uint32_t groups[OS_DEVICE_GROUPS_MAX];
    size_t group_count; /* 0: everybody may open it */
};

/* @path is a character device, a link to one, or a folder of them, of which those count that are
 * not only for root. Errors: ERR_NOTFOUND, ERR_DENIED (it is only for root, or a disk). */
int os_device_inspect(const char *path, struct os_device *device, struct err *err);

/* The number of the block device that @path is, or leads to. 0: it is none. */
uint64_t os_device_find_block(const char *path);

#endif
