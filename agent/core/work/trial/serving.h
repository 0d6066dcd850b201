/* Faults that keep a workload from serving although no probe fails: it listens where no client can
 * reach it, or it crashes again and again after its trial. */
#ifndef COVEY_CORE_WORK_SERVING_H
#define COVEY_CORE_WORK_SERVING_H

#include "agent/core/work/work.h"

#define SERVING_CRASHES 3         /* so many crashes in a row are a problem of the cluster, */
#define SERVING_RUN_MAX_MS 300000 /* unless a run between them has lasted this long */
#define SERVING_ASK_MS 1000       /* between checks of where a new version listens */

void serving_ask_listeners(struct work *work); /* of the changed workloads, during a trial */
/* Corrects @item if the newest process of @instance listens only at loopback, or not at all. */
void serving_examine_listener(const struct work *work, const struct instance *instance,
                              struct evidence *item);

/* Call it before the supervisor gets the exit. */
void serving_exited(const struct work *work, const struct process *process,
                    const struct node_event_instance *event);
/* Reports a replica that keeps crashing, or whose files were refused. */
void serving_report_trouble(struct work *work);

#endif
