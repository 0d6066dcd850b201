/* Finds out whether a disk accepts writes, by trying. Mount flags cannot tell: after an ext4 error,
 * Linux 6.12 and later refuse writes while the mount still says "rw". Blocks. */
#ifndef COVEY_SYS_OS_DISK_PROBE_H
#define COVEY_SYS_OS_DISK_PROBE_H

#include <stdbool.h>
#include <stdint.h>

enum disk_probe {
    /* Opens the probe file for writing and writes no byte. That costs no flash, and fails once the
     * file system has stopped writing. Without the file it is like DISK_PROBE_WRITE. */
    DISK_PROBE_OPEN,
    DISK_PROBE_READ, /* the same, and reads its block from the disk */
    /* Overwrites one block of the probe file, syncs it, and reads it back from the disk. */
    DISK_PROBE_WRITE,
    DISK_PROBE_TEMPORARY, /* the same with a file that has no name */
};

/* Probes the file system of the directory @dir. Returns 0 or an errno; EBADMSG: the disk returned
 * other bytes than were written. */
int os_disk_probe(const char *dir, enum disk_probe probe);

/* Describes a result that means that the disk is failing. NULL for all others, such as a full disk
 * or a missing permission. */
const char *os_disk_failure(int result);

/* The kernel's counters. They stay open, because opening them costs more than reading them. None of
 * the functions below waits for a disk. */
struct os_disk_counters {
    int device, processes; /* -1: there are none */
};

/* @device is an st_dev. They are never closed. */
struct os_disk_counters os_disk_open_counters(uint64_t device);

/* Reads how many requests the block device has finished. False: there is no such device, as for
 * tmpfs, overlayfs and btrfs. */
bool os_disk_count_requests(const struct os_disk_counters *counters, uint64_t *reads,
                            uint64_t *writes);

/* Whether any process waits for any disk. */
bool os_disk_has_waiters(const struct os_disk_counters *counters);

/* Whether @device is working on a request. *@finished counts those of all kinds. */
bool os_disk_has_requests(uint64_t device, uint64_t *finished);

#endif
