/* What plan.c and plan_code.c share. */
#ifndef COVEY_AGENTCTL_POINTS_PLAN_INSIDE_H
#define COVEY_AGENTCTL_POINTS_PLAN_INSIDE_H

#include "tools/agentctl/worker/points/job.h"

#define ROW "  %-9s "

struct plan {
    struct job *job;
    struct survey *from; /* the job's own, unless another app is filled */
    struct point point;
    const char *only, *file; /* each may be NULL */
    struct job_journal *journal;
    json_t *times; /* of the job's result: to which each part goes back */
    struct restore_sources sources;
    struct restore_request request;
    struct restore_plan chosen;            /* by the parts of .from */
    const struct part *targets[PARTS_MAX]; /* likewise; NULL: it is not restored */
};

static inline bool fills_other(const struct plan *plan)
{
    return plan->from != &plan->job->survey;
}

/* Whether @word is in @list, which has commas between its words. */
bool plan_list_has(const char *list, const char *word);

/* Says which release the app gets, and notes it in the journal. */
int plan_choose_code(const struct plan *plan, struct err *err);

#endif
