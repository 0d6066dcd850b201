/* Reserves disk space for agentd in preallocated files, which are deleted when a start finds the
 * disk full. The file system's own reserve is not enough: workloads that run as root can fill it,
 * and some file systems have none. */
#ifndef COVEY_SYS_OS_DISK_RESERVE_H
#define COVEY_SYS_OS_DISK_RESERVE_H

#include <stdbool.h>

#define OS_RESERVE_FILES 8 /* each also reserves an inode */
#define OS_RESERVE_BYTES (512 * 1024)

/* Frees the reserve if the disk of @dir is full. True: it did so. */
bool os_disk_reserve_release(const char *dir);

/* Frees one file, for a write that has found the disk full. False: only the half that is kept for
 * starts is left. */
bool os_disk_reserve_take(const char *dir);

/* Creates the missing reserve files, as far as they fit. Unless the reserve was just @used, it does
 * so only if they take a small part of the free space. */
void os_disk_reserve_refill(const char *dir, bool used);

#endif
