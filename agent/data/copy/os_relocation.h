/* The steps on the file systems by which a workload gets another data root
 * (sys/os_data_root.h). They block.
 *
 *   covey-data/WORKLOAD.RANDOM.part   a root that is being filled
 *   covey-data/WORKLOAD.RANDOM.old    one that has been left
 *   STATE/data/discarded/             what the card had of a workload that is now on a disk
 *
 * Only these three are ever deleted. While a workload has a link, nothing that the card has of it
 * counts. So a power cut leaves it with the old root or with the new one. */
#ifndef COVEY_DATA_COPY_OS_RELOCATION_H
#define COVEY_DATA_COPY_OS_RELOCATION_H

#include "proto/base/err.h"

#define RELOCATION_ORDER_MAX 256

enum relocation_mode {
    RELOCATION_COPIES,     /* everything, to a new root or to the card */
    RELOCATION_ADOPTS,     /* the root exists, and gets the card's backups */
    RELOCATION_ONLY_LINKS, /* both roots stay; on one disk, the backups go to the new one */
};

/* Without a @uuid, the target is the card. */
void relocation_write_order(char order[RELOCATION_ORDER_MAX], enum relocation_mode mode,
                            const char *workload, const char *uuid, const char *root);

/* Copies all but the folders, which the caller then stages under DATA_NEXT_PREFIX. Errors:
 * ERR_INVALID, ERR_NOSPACE, ERR_IO. */
int os_relocation_prepare(const char *state_dir, const char *run_dir, const char *order,
                          struct err *err);

/* Makes the target the workload's root. The workload must be stopped. Errors: as above, and
 * ERR_CONFLICT (a folder is not staged). */
int os_relocation_switch(const char *state_dir, const char *run_dir, const char *order,
                         struct err *err);

/* Discards what the card has of @workload, if that has a link. It touches no disk. */
int os_relocation_clear_card(const char *state_dir, const char *workload, struct err *err);

/* Removes what relocations have left. None may be running. Best effort. */
void os_relocation_sweep(const char *state_dir, const char *run_dir);

#endif
