/* Reports a host folder or a mount that has stopped answering, because its NAS is switched off or
 * its disk hangs. It stops no workload, because a share that returns goes on where it was. Loop
 * thread only. */
#ifndef COVEY_PREREQUISITES_UV_SHARES_H
#define COVEY_PREREQUISITES_UV_SHARES_H

#include <uv.h>

#include "agent/core/effect.h"
#include "agent/runtime/queue.h"

struct shares { /* all zero at first */
    struct queue *queue;
    uv_timer_t timer;
    struct share *first;
    bool has_reported;
};

/* Watches the folders and mounts among @needed, in place of the earlier ones. Errors: ERR_NOMEM. */
int shares_watch(struct shares *shares, uv_loop_t *loop, struct queue *queue,
                 const struct effect_prerequisites *needed, struct err *err);
void shares_close(struct shares *shares);

#endif
