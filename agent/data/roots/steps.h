/* The order of the steps by which a workload's data moves to a disk, or back to the card. Pure:
 * uv_relocator.c performs the steps, and tests/sim/sim_relocation.c models them.
 *
 * A relocation is held only in memory, and may end at any point, because the old root is the whole
 * one until RELOCATION_SWITCH. That step follows a copy of each folder during which, and since
 * which, the workload has not run. */
#ifndef COVEY_DATA_ROOTS_STEPS_H
#define COVEY_DATA_ROOTS_STEPS_H

#include <stdbool.h>
#include <stddef.h>

enum relocation_step {
    RELOCATION_AWAIT_TRANSFERS,
    RELOCATION_PREPARE, /* the new root gets the backups and the current copies */
    RELOCATION_COPY,    /* each folder, while its workload runs */
    RELOCATION_STOP,
    RELOCATION_COPY_AGAIN,
    RELOCATION_SWITCH,
    RELOCATION_DONE,
};

struct relocation_steps { /* begins with only .folders */
    size_t folders;       /* how many are to be copied */
    enum relocation_step step;
    size_t copied; /* in this pass, and so the index of the next one */
};

struct relocation_view {
    bool has_transfer; /* one of the workload's is under way */
    bool is_stopped;   /* none of its instances runs */
};

/* Leaves a step that has nothing to do or to wait for, and returns whether it has. The caller then
 * sets the hold, and calls this again with a new view. */
bool relocation_pass(struct relocation_steps *steps, struct relocation_view view);

/* The work of the step has succeeded. After a failure, the relocation just ends. */
void relocation_advance(struct relocation_steps *steps);

bool relocation_is_waiting(const struct relocation_steps *steps); /* the step has no work */
bool relocation_needs_hold(const struct relocation_steps *steps);

#endif
