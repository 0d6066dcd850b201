#include "agent/core/commit/flux_note.h"

#include <stdio.h>
#include <string.h>

#define NOTE "k3s was not rolled back: it keeps what Flux has applied"

void flux_note_append(const struct desired *desired, struct value_commit *commit)
{
    size_t used = strnlen(commit->reason, sizeof commit->reason - sizeof ". " NOTE);

    if (desired != NULL && desired->sync.applier == DESIRED_APPLIER_FLUX &&
        commit->health == VALUE_HEALTH_BACK)
        snprintf(commit->reason + used, sizeof commit->reason - used, "%s" NOTE,
                 used > 0 ? ". " : "");
}
