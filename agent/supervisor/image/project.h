/* What becomes of a file of the project folder when a push brings another version of it. Pure. */
#ifndef COVEY_IMAGE_PROJECT_H
#define COVEY_IMAGE_PROJECT_H

#include <stdbool.h>
#include <stdint.h>

#define PROJECT_ABSENT 0

struct project_file { /* each version is a hash, or PROJECT_ABSENT */
    uint64_t before;  /* as it was pushed last */
    uint64_t pushed;  /* as it is pushed now */
    uint64_t present; /* as the containers have it */
    bool is_database; /* the present one has SQLite's header */
};

enum project_action {
    PROJECT_KEEP,
    PROJECT_REPLACE,   /* by the pushed version, or remove it if there is none */
    PROJECT_SET_ASIDE, /* and then replace it */
};

enum project_action project_choose_action(const struct project_file *file);

#endif
