/* Decides which workload is filling the disk, from the free space and the sizes of the data
 * folders. Pure. docs/reference/shortages.md has the rules for users.
 *
 * Growth counts, not size: a large folder that stays as it is harms nobody. It is counted from the
 * last measurement at which the reserve was still free. */
#ifndef COVEY_FOLDERS_SPACE_H
#define COVEY_FOLDERS_SPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "proto/base/filler.h"

#define SPACE_RESERVE_PART 4   /* the reserve is at most this part of the disk */
#define SPACE_MARGIN_PART 4    /* of the reserve, which must be free beyond it to end a shortage */
#define SPACE_ALLOWANCE_PART 8 /* of the reserve, by which a workload may grow into it */

struct space_user { /* the data folders of one workload, or the database of one app */
    char name[FILLER_NAME_MAX];
    bool is_new;    /* no measurement of it has been judged yet */
    bool is_exempt; /* it is never chosen */
    uint64_t bytes; /* as last measured */
    uint64_t base;  /* from which its growth is counted */
};

struct space { /* starts as {0}; all sizes are bytes */
    uint64_t reserve;
    struct space_user *users;
    size_t count, capacity;
    bool has_base;
    uint64_t base_free; /* when the bases were taken */
    uint64_t most_free; /* since the last measurement began */
};

/* Takes a reading of the free space. True: the folders must be measured now. */
bool space_needs_measuring(struct space *space, uint64_t available);

/* A measurement is space_begin, space_add for each folder, and space_judge. */
void space_begin(struct space *space);
bool space_add(struct space *space, const char *name, uint64_t bytes); /* false: no memory */
/* @available is the free space after the measurement. Returns whom to stop, or NULL. */
const struct space_user *space_judge(struct space *space, uint64_t available);

bool space_is_exempt(const struct space *space, const char *name);
void space_free(struct space *space); /* leaves {0} */

#endif
