/* What the probes show beyond readiness: whether a program refuses the visitors of its Route, and
 * whether its liveness probe has ever passed.
 *
 * Both fail a version that is on trial. At other times they are only reported, because taking a
 * replica out of service for one page would help nobody. */
#ifndef COVEY_CORE_WORK_PROBES_H
#define COVEY_CORE_WORK_PROBES_H

#include "agent/core/work/work.h"

#define PROBES_AGAIN_MS 500      /* after a refusal during a trial, the probe is repeated so soon */
#define PROBES_REFUSED_MS 2000   /* refusals for so long are final, */
#define PROBES_ERROR_MS 10000    /* or for so long with status 500, which a slow start can cause */
#define PROBES_RESTARTS 2        /* so many restarts by the liveness probe are reported, */
#define PROBES_RESTART_MS 900000 /* until none has followed for this long */

void probes_forget_answer(struct process *process); /* when it starts a new run */

/* Call it when the readiness probe of @process is started. */
void probes_note_request(struct process *process);

/* Whether the latest request for the host of its Route got an answer that is no refusal. */
bool probes_has_served_visitor(const struct process *process);

/* Takes note of @event, and returns whether the probe counts as passed. */
bool probes_judge_result(struct work *work, struct process *process,
                         const struct node_event_probe *event);

/* Call it when the liveness probe has given @process up. */
void probes_note_restart(const struct work *work, const struct process *process);

/* Corrects @item, which is about the changed @instance, and schedules the probes whose answers are
 * missing. @disturbed: something that it may need is not ready, so that a failure is not final. */
void probes_examine(const struct work *work, struct instance *instance, bool disturbed,
                    struct evidence *item);

/* Whether the status must name @instance although it may be ready; @problem then says why. */
bool probes_describe_trouble(const struct work *work, const struct instance *instance,
                             struct problem *problem);

/* False: @event only repeats a success, so that nothing has to be judged again. Call before
 * probes_judge_result. */
bool probes_is_news(const struct process *process, const struct node_event_probe *event);

#endif
