/* The order of the steps of one off-site backup. Pure: backup.c performs the steps with restic, and
 * tests/sim/sim_offsite.c on a model of a repository. */
#ifndef COVEY_AGENTCTL_OFFSITE_ROUTINE_H
#define COVEY_AGENTCTL_OFFSITE_ROUTINE_H

#include <stdbool.h>

#include "proto/base/err.h"

/* Each step may fail with ERR_NOSPACE. The first three fail with ERR_CORRUPT if they find damage.
 */
enum routine_step {
    ROUTINE_SAVE,       /* make a snapshot */
    ROUTINE_CHECK,      /* check the structure, and read the next part of the data */
    ROUTINE_ASSESS,     /* find the snapshots that lack files, and record whether there are any */
    ROUTINE_MEND,       /* read all data, and take the damaged files out of the repository */
    ROUTINE_SAVE_AGAIN, /* make a snapshot from the files alone, which uploads what is missing */
    ROUTINE_THIN,       /* remove the snapshots that no history needs, and their data */
    ROUTINE_FREE,       /* the same on a full disk, and remove what failed backups have left */
    ROUTINE_FINISH,     /* record that the weekly work is done */
};

struct routine {
    bool is_weekly;    /* the check and the thinning are due */
    bool wants_repair; /* the owner has asked for one, or one was interrupted */
    bool was_damaged;  /* some snapshots may lack files */
    int (*perform)(void *context, enum routine_step step, struct err *err);
    void *context;
};

/* Snapshots that lack files are no error. They are not deleted, and while they exist no other is.
 */
int routine_run(const struct routine *routine, struct err *err);

#endif
