/* Containers of one data folder that stop at the same time do so in the order of Docker Compose:
 * one gets its signal after those that depend on it have ended. So they can save their work to it.
 */
#ifndef COVEY_CORE_WORK_STOP_ORDER_H
#define COVEY_CORE_WORK_STOP_ORDER_H

#include "agent/core/work/work.h"

#define STOP_ORDER_CHECK_MS 20 /* interval between looks at the dependents */

/* Whether @process, if it is to stop now, must first look at its dependents. Their own stops may
 * be decided later in the same step. */
bool stop_order_applies(const struct work *work, const struct process *process);

/* Whether @process would wait for @other, if both were to stop. */
bool stop_order_awaits(const struct work *work, const struct process *process,
                       const struct process *other);

/* Call when the notice of @process ends. Extends it while a dependent has yet to end. */
void stop_order_check(struct work *work, struct process *process);

#endif
