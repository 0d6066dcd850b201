/* What task.c needs of a worker besides uv_worker.h. */
#ifndef COVEY_RUNTIME_UV_WORKER_INSIDE_H
#define COVEY_RUNTIME_UV_WORKER_INSIDE_H

#include "agent/runtime/uv_worker.h"

/* Like worker_submit, but a full queue takes @job too. It then gives up the first waiting job that
 * @job @supersedes, which becomes the caller's as *@replaced (else NULL) and is never done.
 * Errors: ERR_BUSY (the worker is stopping). */
int worker_submit_durable(struct worker *worker, struct worker_job *job,
                          bool (*supersedes)(const struct worker_job *job,
                                             const struct worker_job *waiting),
                          struct worker_job **replaced, struct err *err);

#endif
