/* The commands that a workload runs beside its process. A part of desired.h. */
#ifndef COVEY_DESIRED_LIFECYCLE_HOOKS_H
#define COVEY_DESIRED_LIFECYCLE_HOOKS_H

#include <stdint.h>

struct desired_hook {
    const char *const *command; /* NULL: no hook */
    uint32_t timeout_s;
};

struct desired_pair_hooks { /* spec.pair: docs/reference/databases.md */
    struct desired_hook follow, pair, alone, keeps_up;
};

struct desired_data_format { /* spec.dataFormat: docs/design/data-formats.md */
    /* Both have a command, or neither. Without them, a later Debian opens the files as they are. */
    struct desired_hook export, import;
    struct desired_hook prepare; /* optional, and only with them */
};

struct desired_release {      /* spec.lifecycle.preUpdate */
    struct desired_hook hook; /* its command is NULL if the workload has no step */
    const char *owner; /* the workload whose step comes before this one's versions; or NULL */
    const struct earlier_steps *earlier; /* that may make this one needless; or NULL */
};

#endif
