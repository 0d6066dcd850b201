/* Names the setting that a pushed app needs if it opens another port than $PORT, or none.
 *
 * It fails no commit, because a slow program may open its port later. */
#ifndef COVEY_CORE_WORK_PORT_ADVICE_H
#define COVEY_CORE_WORK_PORT_ADVICE_H

#include "agent/core/work/work.h"

#define PORT_ADVICE_OTHER_MS 2000 /* another port counts after so long, */
#define PORT_ADVICE_IDLE_MS 6000  /* and no port when the program has been idle so long */
#define PORT_ADVICE_MAX 4         /* apps on one node that are advised at a time */

void port_advice_take_probe(const struct work *work, struct process *process,
                            const struct node_event_probe *event);

/* Reports the trouble "failing/port/APP" of each such app that is on trial, and ends the others. */
void port_advice_report(struct work *work);

#endif
