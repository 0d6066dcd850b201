/* Runs agent-ship, which sends this node's logs to the server named by logsTo in cluster.yaml. Call
 * these functions on the loop's thread. */
#ifndef COVEY_LOGS_SHIP_UV_SHIP_H
#define COVEY_LOGS_SHIP_UV_SHIP_H

#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"
#include "agent/runtime/uv_helper.h"

struct ship {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program;      /* agent-ship */
    struct uv_helper *helper; /* NULL until this node is in a cluster */
};

int ship_open(struct ship *ship, struct err *err);
void ship_sync(struct ship *ship);  /* call when the desired state has changed */
void ship_close(struct ship *ship); /* may be opened again */

#endif
