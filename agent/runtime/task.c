#include "agent/runtime/task.h"

#include <assert.h>
#include <stdalign.h>
#include <stdlib.h>
#include <string.h>

#include "agent/runtime/uv_worker_inside.h"
#include "proto/wire/keys.h"

struct task {
    struct worker_job job; /* must be the first member */
    void (*run)(void *value, struct store *store);
    void (*done)(void *value);
    uint64_t subject; /* 0: a full queue refuses the task */
    size_t size;
    alignas(max_align_t) char value[];
};

static void run_task(struct worker_job *job, struct store *store)
{
    struct task *task = (struct task *)job;

    task->run(task->value, store);
}

static void free_task(struct task *task)
{
    keys_wipe(task->value, task->size); /* it may be a key */
    free(task);
}

static void task_done(struct worker_job *job)
{
    struct task *task = (struct task *)job;

    if (task->done != NULL)
        task->done(task->value);
    free_task(task);
}

static bool supersedes(const struct worker_job *job, const struct worker_job *waiting)
{
    return waiting->run == run_task &&
           ((const struct task *)waiting)->subject == ((const struct task *)job)->subject;
}

static int submit_task(struct worker *worker, const struct task *how, const void *value,
                       struct err *err)
{
    struct worker_job *replaced = NULL;
    struct task *task;
    int rc;

    if (worker == NULL)
        return err_set(err, ERR_BUSY, "agentd is stopping");
    task = malloc(sizeof *task + how->size);
    if (task == NULL)
        return err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    *task = *how;
    task->job = (struct worker_job){.run = run_task, .done = task_done};
    memcpy(task->value, value, how->size);
    rc = how->subject != 0 ? worker_submit_durable(worker, &task->job, supersedes, &replaced, err)
                           : worker_submit(worker, &task->job, err);
    if (replaced != NULL)
        free_task((struct task *)replaced);
    if (rc != ERR_NONE)
        free_task(task);
    return rc;
}

int task_start(struct worker *worker, void (*run)(void *value, struct store *store),
               void (*done)(void *value), const void *value, size_t size, struct err *err)
{
    return submit_task(worker, &(struct task){.run = run, .done = done, .size = size}, value, err);
}

int task_start_durable(struct worker *worker, uint64_t subject,
                       void (*run)(void *value, struct store *store), void (*done)(void *value),
                       const void *value, size_t size, struct err *err)
{
    const struct task how = {.run = run, .done = done, .subject = subject, .size = size};

    assert(subject != 0);
    return submit_task(worker, &how, value, err);
}
