/* Relocation: brings each workload's data root on this node to where plan.h wants it, one at a
 * time. Until the link changes, the old root is the whole one. Loop thread only. */
#ifndef COVEY_DATA_ROOTS_UV_RELOCATOR_H
#define COVEY_DATA_ROOTS_UV_RELOCATOR_H

#include "agent/data/disks/uv_disks.h"
#include "agent/data/uv_data_runner.h"

struct relocator {
    struct self *self;
    struct journal *journal;
    struct disks *disks;
    struct data_runner *data;

    uv_timer_t timer;
    struct relocation *running; /* or NULL */
    struct failed_relocation *failures;
    bool is_due;      /* one is waiting for its turn */
    bool needs_sweep; /* an interrupted one may have left files */
    bool is_sweeping;
};

/* Completes a relocation that was interrupted after its link had changed. Call it before any folder
 * is read. */
void relocator_open(struct relocator *relocator);
void relocator_check(struct relocator *relocator); /* call periodically */
bool relocator_is_busy(const struct relocator *relocator);
void relocator_close(struct relocator *relocator);
void relocator_free(struct relocator *relocator); /* after the copier has closed */

#endif
