/* Provides what workloads need on this node before they start: it has agent-packages install their
 * packages, and watches their mounts. Once all is there, it has no process and no timer. Loop
 * thread only. */
#ifndef COVEY_PREREQUISITES_OWNER_H
#define COVEY_PREREQUISITES_OWNER_H

#include "agent/prerequisites/installs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct provider {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    const char *program; /* agent-packages */

    struct installs installs;
    struct uv_job *job; /* until agent-packages has exited; else NULL */
    uv_timer_t *timer;  /* for retries; NULL until first needed */
    struct uv_mounts *mounts;
    bool troubled; /* a failure has been reported */
};

void provider_set(struct provider *provider, const struct effect_prerequisites *needed);

/* A running installation goes on by itself. The provider can be used again afterwards. */
void provider_close(struct provider *provider);

#endif
