/* Provides what workloads need on this node before they start: it has agent-packages install their
 * packages, and watches their mounts, shares and devices. Loop thread only. */
#ifndef COVEY_PREREQUISITES_UV_PROVIDER_H
#define COVEY_PREREQUISITES_UV_PROVIDER_H

#include "agent/deploy/prerequisites/installs.h"
#include "agent/deploy/prerequisites/uv_shares.h"
#include "agent/runtime/jobs/uv_jobs.h"
#include "agent/runtime/journal.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct provider {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct uv_jobs *jobs;
    const char *program; /* agent-packages */

    struct installs installs;
    struct uv_mounts *mounts;
    struct uv_devices *devices;
    struct shares shares;
};

void provider_set(struct provider *provider, const struct effect_prerequisites *needed);
void provider_close(struct provider *provider); /* a running installation goes on by itself */

#endif
