/* The machine itself: what it measures of its own state. */
#ifndef COVEY_SYS_OS_HOST_H
#define COVEY_SYS_OS_HOST_H

#include <stdbool.h>
#include <stdint.h>
#include <stdint.h>

struct os_host { /* NAN: this machine does not say */
    double temperature_c;
    double throttled;        /* bits of the Pi's firmware (vcgencmd get_throttled) */
    double undervoltage;     /* 1 now, 0 not */
    double card_life_used;   /* 0..1 of the card's or eMMC's life, as it estimates it itself */
    double card_written;     /* bytes written to the device of / since boot */
    double card_writes;      /* completed write requests of that device, */
    double card_write_s;     /* and the time that they took together */
    double cpu_busy_s;       /* of all processors together, since boot, */
    double cpu_all_s;        /* and what they could have been */
    double load1;            /* runnable processes, mean of a minute */
    double memory_total;     /* bytes */
    double memory_available; /* bytes */
    double disk_total;       /* bytes of the file system of a folder */
    double disk_free;        /* bytes of it that are left */
    double uptime_s;
    double self_cpu_s;    /* this process */
    double self_resident; /* bytes */
    double self_files;    /* open descriptors */
};

/* @root: "", or a folder whose "sys" is read instead of /sys. @folder: whose file system disk_* is
 * about. */
void os_host_read(const char *root, const char *folder, struct os_host *host);

/* Only the memory, in bytes. Both are 0 if it is unknown. */
void os_host_read_memory(uint64_t *total, uint64_t *available);

/* The block device that "/" lies on: "mmcblk0" of mmcblk0p2. False: it is not known. */
bool os_host_root_device(const char *root, char name[64]);

#endif
