#include "agent/core/work/trial/state.h"

#include <stdlib.h>

#include "agent/core/work/trial/trial.h"

struct trials *trials_create(void)
{
    return calloc(1, sizeof(struct trials));
}

void trials_free(struct trials *trials)
{
    if (trials != NULL)
        free(trials->traffic);
    free(trials);
}

struct instance_trial *trial_create_for_instance(void)
{
    return calloc(1, sizeof(struct instance_trial));
}

struct process_trial *trial_create_for_process(void)
{
    return calloc(1, sizeof(struct process_trial));
}
