/* What plan.c, plan_say.c and plan_code.c share. */
#ifndef COVEY_AGENTCTL_POINTS_PLAN_INSIDE_H
#define COVEY_AGENTCTL_POINTS_PLAN_INSIDE_H

#include "tools/agentctl/worker/points/decide_plan.h"
#include "tools/agentctl/worker/points/job.h"

#define ROW "  %-9s "

struct plan {
    struct job *job;
    struct job_journal *journal;
    json_t *times; /* of the job's result: to which each part goes back */
    struct decision decision;
};

/* plan_say.c. The first three also note what they say in the job's result or in the journal. */
void plan_say_parts(const struct plan *plan);
void plan_say_source(const struct plan *plan, size_t index);
void plan_note_moments(const struct plan *plan);
void plan_say_other_pasts(const struct decision *d);

/* plan_code.c: says which release the app gets, and notes it in the journal. */
int plan_choose_code(const struct plan *plan, struct err *err);

#endif
