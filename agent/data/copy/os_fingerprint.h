/* Tells whether a data folder has changed, without reading a file. These functions block. */
#ifndef COVEY_DATA_COPY_OS_FINGERPRINT_H
#define COVEY_DATA_COPY_OS_FINGERPRINT_H

#include "agent/sys/os_folder.h"

#define FINGERPRINT_EMPTY 1 /* of a folder without entries; no fingerprint is 0 */

/* Whether a SQLite connection that only reads may create, change or remove @entry. */
bool fingerprint_ignores(const struct tree_entry *entry);

/* Adds @entry to a fingerprint. The order of the entries does not matter. */
uint64_t fingerprint_add(uint64_t fingerprint, const struct tree_entry *entry);

/* Another valid fingerprint, which no folder is likely to have. */
static inline uint64_t fingerprint_spoil(uint64_t fingerprint)
{
    return fingerprint ^ 2;
}

/* The fingerprint of all that a copy of the data folder @path has. Errors: ERR_IO, ERR_LIMIT. */
int os_fingerprint_read(const char *path, uint64_t *fingerprint, struct err *err);

static inline int64_t fingerprint_nanoseconds(struct timespec time)
{
    return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

#endif
