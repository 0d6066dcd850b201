/* Records the last 24 hours for the status page. It gossips this machine's load, and samples the
 * load of all nodes and the state of workloads and addresses. The history is saved in run_dir, and
 * only hourly in state_dir to limit flash wear. Loop thread only. */
#ifndef COVEY_DAEMON_HISTORY_H
#define COVEY_DAEMON_HISTORY_H

#include "agent/core/history.h"
#include "agent/daemon/repository.h"
#include "agent/runtime/queue.h"
#include "agent/runtime/self.h"

struct history_recorder {
    struct self *self;
    struct queue *queue;
    struct repository *repository; /* its worker writes the files */
    struct history history;
    uv_timer_t timer;
    double busy_s, all_s; /* CPU times at the last sample */
    unsigned samples;
    bool is_filled;      /* a peer has told what it saw while this agent was not running */
    unsigned fill_tries; /* the peers take turns */
};

void history_recorder_open(struct history_recorder *recorder); /* loads the saved history */
void history_recorder_free(
    struct history_recorder *recorder); /* after the loop; close the timer first */

#endif
