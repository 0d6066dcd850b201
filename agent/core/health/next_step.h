/* The next step of a condition, with the names of a finding in place of {node} and {name},
 * so that its command can be typed as it is. Pure. */
#ifndef COVEY_CORE_HEALTH_NEXT_STEP_H
#define COVEY_CORE_HEALTH_NEXT_STEP_H

#include "agent/core/health/conditions.h"

struct step_names { /* all that an alert has to keep for its next step */
    char node[NODE_NAME_MAX + 1];
    char name[INSTANCE_MAX];
};

struct step_names next_step_find_names(const struct finding *finding);
void next_step_make(const struct condition *condition, const struct step_names *names,
                    struct advice *advice);

#endif
