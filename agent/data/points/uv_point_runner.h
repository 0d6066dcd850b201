/* Runs the jobs that make and restore an app's restore points, and keeps the app stopped during a
 * restore. proto/wire/points.h has the requests. Loop thread only. */
#ifndef COVEY_DATA_POINTS_UV_POINT_RUNNER_H
#define COVEY_DATA_POINTS_UV_POINT_RUNNER_H

#include "agent/data/uv_data_runner.h"
#include "agent/runtime/jobs/uv_job_table.h"

struct point_runner {
    struct self *self;
    struct journal *journal;
    struct queue *queue;
    struct wire *wire;
    struct worker **worker; /* the one that lists the copies, so a list has each earlier label */
    struct job_table *table;
    struct data_machine *data; /* has the holds */

    bool is_open;
    uv_timer_t timer;
};

void point_runner_open(struct point_runner *runner); /* before the node has a commit */
void point_runner_close(struct point_runner *runner);

/* Call periodically, after a new commit, and for EFFECT_BACKUP. It may be within a step. */
void point_runner_wake(struct point_runner *runner);
void point_runner_note_start(struct point_runner *runner, const char *process);
bool point_runner_is_busy(const struct point_runner *runner);

json_t *point_runner_answer(struct point_runner *runner, const json_t *request); /* or NULL */

/* Whether @request starts a restore that does no more than one operation on one folder. */
bool point_runner_is_order_alone(const json_t *request);

#endif
