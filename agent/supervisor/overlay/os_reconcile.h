/* Makes a layer that is not mounted ready for a build. Each step is one atomic call, and the new
 * base is recorded last, so the next call completes what a power cut has interrupted. */
#ifndef COVEY_OVERLAY_OS_RECONCILE_H
#define COVEY_OVERLAY_OS_RECONCILE_H

#include "agent/supervisor/overlay/os_layer.h"
#include "agent/supervisor/overlay/spec.h"

struct reconciliation {
    const struct overlay_spec *spec;
    int home; /* the open data folder; it belongs to the program's user */
    struct overlay_conflicts *conflicts; /* gains the files that were in conflict */
};

/* Whether the open @layer was made ready for this build and user, on this node. */
bool os_reconcile_is_done(const struct reconciliation *job, int layer);

/* Makes the layer @index if it is missing, and applies overlay_judge_file to it. Blocks. Errors:
 * ERR_DENIED (the file system cannot hold a layer), ERR_IO, ERR_NOSPACE, ERR_LIMIT. */
int os_reconcile_layer(const struct reconciliation *job, size_t index, struct err *err);

/* The same for both layers. It then moves into the main one the files of the second, and those that
 * were set aside when this build was replaced. */
int os_reconcile_all(const struct reconciliation *job, struct err *err);

#endif
