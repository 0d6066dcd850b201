/* Measures the disk of the state directory and the data folders on it, for space.h.
 *
 * A disk is also full when it has no inodes left. So an inode counts as its share of the disk's
 * bytes: each file is at least that large, and no more space is free than the free inodes stand
 * for. */
#ifndef COVEY_FOLDERS_OS_SPACE_H
#define COVEY_FOLDERS_OS_SPACE_H

#include <stdatomic.h>

#include "agent/data/folders/space.h"
#include "agent/data/folders/space_shares.h"

struct os_space_disk { /* bytes */
    uint64_t size;
    uint64_t used;
    uint64_t available; /* to users other than root */
    uint64_t per_inode; /* 0: the number of inodes has no limit */
    bool lacks_inodes;  /* they are scarcer than blocks, so they determine .available */
};

bool os_space_read(const char *state_dir, struct os_space_disk *disk); /* false: it is unknown */

/* Calls space_begin, and space_add for each data folder, with its deleted files that are still
 * open. A workload that @space has as exempt is a server, and the databases that it lists
 * (docs/reference/shortages.md) are added too. It blocks until then, or until another thread sets
 * @cancelled. False: the sizes are incomplete. */
bool os_space_measure(const char *state_dir, const atomic_bool *cancelled, struct space *space);

/* Finds what takes the most room, also outside the data folders. It blocks and fails likewise. */
bool os_space_survey(const char *state_dir, const atomic_bool *cancelled,
                     struct space_shares *shares);

/* Takes @bytes of the disk until the returned descriptor is closed. -1: that has failed. */
int os_space_hold(const char *state_dir, uint64_t bytes);

#endif
