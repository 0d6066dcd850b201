/* Singletons: workloads with one process in the whole cluster, on the node that holds the lease. */
#ifndef COVEY_CORE_WORK_SINGLETONS_H
#define COVEY_CORE_WORK_SINGLETONS_H

#include "agent/desired/desired.h"

struct instance;
struct process;
struct work;

#define SINGLETON_TEXT_MAX 448
/* Why @w, a singleton that should survive the loss of a Pi, would not; else NULL. */
const char *singleton_find_risk(const struct work *work, const struct desired_workload *w);
/* Says whose votes @w lacks, and what helps. False: it is no singleton, or a majority responds. */
bool singleton_describe_wait(const struct work *work, const struct desired_workload *w,
                             char text[SINGLETON_TEXT_MAX]);
void singletons_apply_changes(struct work *work); /* applies the queued lease changes */
void singletons_drop(struct work *work);   /* releases the leases that are no longer desired */
void singletons_settle(struct work *work); /* closes the leases whose processes have exited */
void singletons_found(struct work *work, struct process *process);
/* Sets the lease of @instance, after it has got its workload. */
void singletons_bind(struct work *work, struct instance *instance);
/* Gives up the lease of @instance, which has ended, unless another instance still needs it. */
void singletons_release(struct work *work, const struct instance *instance);

#endif
