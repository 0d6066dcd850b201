/* The jobs of agent-packages for the package lists that this node needs, and what their output
 * means. Pure. */
#ifndef COVEY_PREREQUISITES_INSTALLS_H
#define COVEY_PREREQUISITES_INSTALLS_H

#include "agent/core/effect.h"
#include "agent/runtime/jobs/job_queue.h"

struct install {
    struct queued_job job;          /* JOB_CHECK, and then JOB_INSTALL if a package is missing */
    struct prerequisite shown;      /* for NODE_PREREQUISITE */
    char *names;                    /* separated by spaces */
    char failure[VALUE_REASON_MAX]; /* of the last attempt; "": none */
    uint64_t dpkg_stamp;            /* as it was before the last check began */
};

struct installs { /* starts as {0}, but for the queue */
    struct job_queue *queue;
    struct install *items;
    size_t count;
};

/* Replaces the lists with those among @needed, and checks them again. A running job goes on if its
 * list is still needed. @dpkg_stamp changes whenever dpkg's database does, and until then an
 * installed list gets no job. Errors: ERR_NOMEM, which changes nothing. */
int installs_set(struct installs *installs, const struct effect_prerequisites *needed,
                 uint64_t dpkg_stamp);
void installs_free(struct installs *installs);

/* Returns the list that @report is about, whose .shown may have changed. */
const struct install *installs_take_report(const struct job_report *report);

/* Why the first list that has failed is not installed; NULL: none has failed. */
const char *installs_failure(const struct installs *installs);

#endif
