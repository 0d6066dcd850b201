/* Runs a function on a worker thread, with a copy of its argument. */
#ifndef COVEY_RUNTIME_TASK_H
#define COVEY_RUNTIME_TASK_H

#include "agent/runtime/uv_worker.h"

/* Copies @size bytes of @value, calls @run with the copy on the thread of @worker, then @done (may
 * be NULL) on the loop thread, and wipes the copy. After an error neither is called. Errors:
 * ERR_NOMEM; ERR_BUSY, also if @worker is NULL, as it is during shutdown. */
int task_start(struct worker *worker, void (*run)(void *value, struct store *store),
               void (*done)(void *value), const void *value, size_t size, struct err *err);

/* The same for a write that must not be lost: a full queue takes it too. It then replaces a waiting
 * task with the same @subject (not 0), whose functions are never called. So the queue exceeds its
 * limit by no more than the number of subjects. */
int task_start_durable(struct worker *worker, uint64_t subject,
                       void (*run)(void *value, struct store *store), void (*done)(void *value),
                       const void *value, size_t size, struct err *err);

#endif
