#include "agent/network/door/uv_door.h"

#include <stdlib.h>
#include <string.h>

#include <uv.h>

#include "agent/network/door/os_stalled.h"
#include "agent/runtime/uv_worker.h"
#include "proto/base/backoff.h"

#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 60000
#define STABLE_MS 60000 /* an exit after this uptime resets the backoff */

struct drain {
    struct worker_job job; /* must be first: the struct is freed through it */
    struct uv_door *door;
    const struct os_shims *shims;
    struct addr vips[DESIRED_VIPS_MAX];
    size_t count;
    mono_t until;
    enum os_drain_step step; /* of a look, with its results: */
    struct text sessions;
    bool unlisted;
};

struct uv_door {
    struct uv_door_config config;
    uv_loop_t *loop;
    struct worker *worker;
    uv_timer_t retry;
    uv_timer_t count;
    bool hurried; /* the statistics are read more often */
    uv_timer_t stalled_timer;
    bool check_requested; /* a target was applied since the last check */
    bool checking;        /* stalled_job is queued, or its timer runs */
    uint64_t retry_ms;    /* doubles with each failure or early exit of HAProxy */
    uint64_t applied_at;  /* when a target was last applied */
    uv_poll_t *ended;     /* watches for HAProxy's exit; NULL if none runs, or during a job */
    bool runs;            /* HAProxy is believed to run; stays true during a reload */
    bool busy;
    bool changed; /* @target is newer than the job's copy */
    struct door_target target;

    /* The worker thread owns these while a job runs. */
    struct worker_job job;
    struct os_door *door;
    struct door_target job_target;
    struct err err;
    struct worker_job stats_job;
    struct door_stats stats;
    struct worker_job stalled_job;
    bool check_again;
    struct proxied proxied;

    struct worker *drain_worker;
    uv_timer_t drain_timer; /* batches the addresses of one step */
    struct drain *drain;    /* the batch that waits for the timer */

    int open; /* handles and workers still to be closed */
    bool closing;
    bool adopted;
};

static void submit_target(struct uv_door *door);
static void on_stats_timer(uv_timer_t *timer);

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void stop_watching(struct uv_door *door)
{
    if (door->ended != NULL)
        uv_close((uv_handle_t *)door->ended, free_handle);
    door->ended = NULL;
}

static void schedule_retry(struct uv_door *door);

static void on_ended(uv_poll_t *poll, int status, int events)
{
    struct uv_door *door = poll->data;

    (void)status;
    (void)events;
    door->runs = false;
    stop_watching(door);
    if (uv_now(door->loop) - door->applied_at > STABLE_MS)
        door->retry_ms = RETRY_MIN_MS;
    schedule_retry(door);
}

static void watch_exit(struct uv_door *door)
{
    int fd = os_door_fd(door->door);

    door->runs = fd >= 0;
    if (fd < 0 || door->closing)
        return;
    door->ended = malloc(sizeof *door->ended);
    if (door->ended == NULL)
        return;
    if (uv_poll_init(door->loop, door->ended, fd) != 0) {
        free(door->ended);
        door->ended = NULL;
        return;
    }
    door->ended->data = door;
    (void)uv_poll_start(door->ended, UV_READABLE, on_ended);
}

/* ---- jobs ---- */

static void run_apply(struct worker_job *job, struct store *store)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, job));

    (void)store;
    door->err = (struct err){.code = ERR_NONE};
    (void)os_door_apply(door->door, &door->job_target, &door->err);
}

/* ---- draining, on a separate thread ---- */

static void run_drain(struct worker_job *job, struct store *store)
{
    struct drain *drain = (struct drain *)job;

    (void)store;
    os_drain(drain->shims, drain->vips, drain->count, drain->until);
}

static void run_look(struct worker_job *job, struct store *store)
{
    struct drain *look = (struct drain *)job;

    (void)store;
    look->unlisted =
        os_drain_look(look->shims, look->vips, look->count, look->step, &look->sessions);
}

static void on_look_done(struct worker_job *job)
{
    struct drain *look = (struct drain *)job;
    const struct uv_door_config *config = &look->door->config;

    if (!look->door->closing && look->step != OS_DRAIN_LAST)
        config->listed(config->context, look->sessions.data != NULL ? look->sessions.data : "",
                       look->unlisted);
    text_free(&look->sessions);
    free(look);
}

static void on_drain_done(struct worker_job *job)
{
    struct drain *drain = (struct drain *)job;
    struct uv_door *door = drain->door;

    if (!door->closing)
        door->config.drained(door->config.context, drain->vips, drain->count);
    drain->step = OS_DRAIN_LAST; /* so that the addresses are served normally if they return */
    *job = (struct worker_job){.run = run_look, .done = on_look_done};
    if (door->closing || worker_submit(door->drain_worker, job, NULL) != ERR_NONE)
        free(drain);
}

static void on_drain_timer(uv_timer_t *timer)
{
    struct uv_door *door = timer->data;
    struct drain *drain = door->drain;

    door->drain = NULL;
    if (worker_submit(door->drain_worker, &drain->job, NULL) != ERR_NONE)
        on_drain_done(&drain->job);
}

bool uv_door_drain(struct uv_door *door, const struct addr *vip, mono_t until)
{
    if (door == NULL || door->closing || !door->runs)
        return false;
    if (door->drain == NULL) {
        door->drain = calloc(1, sizeof *door->drain);
        if (door->drain == NULL)
            return false;
        *door->drain = (struct drain){.job = {.run = run_drain, .done = on_drain_done},
                                      .door = door,
                                      .shims = os_door_shims(door->door),
                                      .until = until};
        uv_timer_start(&door->drain_timer, on_drain_timer, 0, 0);
    }
    if (door->drain->count == DESIRED_VIPS_MAX)
        return false;
    door->drain->vips[door->drain->count++] = *vip;
    door->drain->until = mono_min(door->drain->until, until);
    return true;
}

bool uv_door_look(struct uv_door *door, const struct addr *vips, size_t count,
                  enum os_drain_step step)
{
    struct drain *look = door != NULL && !door->closing && door->runs ? malloc(sizeof *look) : NULL;

    if (look == NULL)
        return false;
    *look = (struct drain){.job = {.run = run_look, .done = on_look_done},
                           .door = door,
                           .shims = os_door_shims(door->door),
                           .count = count,
                           .step = step};
    memcpy(look->vips, vips, count * sizeof *vips);
    if (worker_submit(door->drain_worker, &look->job, NULL) == ERR_NONE)
        return true;
    free(look);
    return false;
}

static void run_stats(struct worker_job *job, struct store *store)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, stats_job));

    (void)store;
    (void)os_door_read_stats(door->door, &door->stats, NULL);
}

static void on_stats_done(struct worker_job *job)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, stats_job));

    if (!door->closing && door->stats.list != NULL)
        door->config.stats_read(door->config.context, &door->stats);
    door_stats_free(&door->stats);
    if (!door->closing)
        uv_timer_start(&door->count, on_stats_timer,
                       door->hurried ? UV_DOOR_HURRIED_STATS_MS : UV_DOOR_STATS_MS, 0);
}

void uv_door_hurry_stats(struct uv_door *door, bool hurried)
{
    if (hurried != door->hurried && uv_is_active((uv_handle_t *)&door->count))
        uv_timer_start(&door->count, on_stats_timer, 0, 0);
    door->hurried = hurried;
}

static void on_stats_timer(uv_timer_t *timer)
{
    struct uv_door *door = timer->data;

    if (worker_submit(door->worker, &door->stats_job, NULL) != ERR_NONE)
        uv_timer_start(&door->count, on_stats_timer, UV_DOOR_STATS_MS, 0);
}

static void run_stalled(struct worker_job *job, struct store *store)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, stalled_job));

    (void)store;
    door->check_again = os_door_check_stalled(door->door, &door->proxied);
}

static void on_stalled_timer(uv_timer_t *timer)
{
    struct uv_door *door = timer->data;

    door->checking = worker_submit(door->worker, &door->stalled_job, NULL) == ERR_NONE;
}

static void on_stalled_done(struct worker_job *job)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, stalled_job));

    if (!door->closing)
        door->config.proxied(door->config.context, &door->proxied);
    door->checking = !door->closing && (door->check_again || door->check_requested);
    door->check_requested = false;
    if (door->checking)
        uv_timer_start(&door->stalled_timer, on_stalled_timer, OS_STALLED_CHECK_MS, 0);
}

static void on_retry(uv_timer_t *timer)
{
    submit_target(timer->data);
}

static void schedule_retry(struct uv_door *door)
{
    uv_timer_start(&door->retry, on_retry, door->retry_ms, 0);
    door->retry_ms = (uint64_t)backoff_next((int64_t)door->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
}

static void on_apply_done(struct worker_job *job)
{
    struct uv_door *door = (struct uv_door *)((char *)job - offsetof(struct uv_door, job));

    door->busy = false;
    if (door->closing)
        return;
    door->check_requested = door->checking && !uv_is_active((uv_handle_t *)&door->stalled_timer);
    if (!door->check_requested) { /* a replica may be waiting for the result */
        uv_timer_stop(&door->stalled_timer);
        on_stalled_timer(&door->stalled_timer);
    }
    if (door->changed) {
        submit_target(door);
        return;
    }
    if (door->err.code != ERR_NONE)
        schedule_retry(door);
    else
        door->applied_at = uv_now(door->loop);
    watch_exit(door);
    door->config.done(door->config.context, &door->err);
}

static void submit_target(struct uv_door *door)
{
    if (door->busy || door->closing)
        return;
    uv_timer_stop(&door->retry);
    stop_watching(door);
    if (door->changed) {
        door_target_free(&door->job_target);
        door->job_target = door->target;
        door->target = (struct door_target){0};
        door->changed = false;
    }
    if (worker_submit(door->worker, &door->job, NULL) == ERR_NONE)
        door->busy = true;
    else
        schedule_retry(door);
}

void uv_door_restore_rules(struct uv_door *door)
{
    if (door->busy)
        return;
    os_door_forget_rules(door->door);
    if (!uv_is_active((uv_handle_t *)&door->retry))
        submit_target(door);
}

bool uv_door_adopted(const struct uv_door *door)
{
    return door->adopted;
}

const struct door_certificates *uv_door_certificates(const struct uv_door *door)
{
    return os_door_certificates(door->door);
}

void uv_door_set_target(struct uv_door *door, struct door_target *target)
{
    door_target_free(&door->target);
    door->target = *target;
    *target = (struct door_target){0};
    door->changed = true;
    door->retry_ms = RETRY_MIN_MS;
    submit_target(door);
}

/* ---- creating and closing ---- */

static void part_closed(void *context)
{
    struct uv_door *door = context;

    if (--door->open > 0)
        return;
    os_door_close(door->door);
    door_target_free(&door->target);
    door_target_free(&door->job_target);
    free(door);
}

int uv_door_create(struct uv_loop_s *loop, const struct uv_door_config *config,
                   struct uv_door **result, struct err *err)
{
    struct uv_door *door = calloc(1, sizeof *door);
    int rc;

    if (door == NULL)
        return err_set(err, ERR_NOMEM, "open the reverse proxy");
    door->config = *config;
    door->loop = loop;
    door->retry_ms = RETRY_MIN_MS;
    door->job = (struct worker_job){.run = run_apply, .done = on_apply_done};
    door->stats_job = (struct worker_job){.run = run_stats, .done = on_stats_done};
    door->stalled_job = (struct worker_job){.run = run_stalled, .done = on_stalled_done};
    rc = os_door_open(config->shim, config->run_dir, &door->door, err);
    if (rc != ERR_NONE)
        goto err_after_alloc;
    door->adopted = door->runs = os_door_is_running(door->door);
    rc = worker_create(loop, NULL, &door->worker, err);
    if (rc != ERR_NONE)
        goto err_after_open;
    rc = worker_create(loop, NULL, &door->drain_worker, err);
    if (rc != ERR_NONE)
        goto err_after_worker;
    uv_timer_init(loop, &door->retry);
    uv_timer_init(loop, &door->count);
    uv_timer_init(loop, &door->drain_timer);
    uv_timer_init(loop, &door->stalled_timer);
    door->stalled_timer.data = door;
    door->retry.data = door->count.data = door->drain_timer.data = door;
    uv_timer_start(&door->count, on_stats_timer, UV_DOOR_STATS_MS, 0);
    *result = door;
    return ERR_NONE;

err_after_worker:
    door->open = 1;
    worker_stop(door->worker, part_closed, door);
    return rc;
err_after_open:
    os_door_close(door->door);
err_after_alloc:
    free(door);
    return rc;
}

static void on_timer_closed(uv_handle_t *handle)
{
    part_closed(handle->data);
}

void uv_door_close(struct uv_door *door)
{
    if (door == NULL)
        return;
    door->closing = true;
    door->open = 6;
    stop_watching(door);
    uv_close((uv_handle_t *)&door->retry, on_timer_closed);
    uv_close((uv_handle_t *)&door->count, on_timer_closed);
    uv_close((uv_handle_t *)&door->drain_timer, on_timer_closed);
    uv_close((uv_handle_t *)&door->stalled_timer, on_timer_closed);
    free(door->drain);
    door->drain = NULL;
    worker_stop(door->drain_worker, part_closed, door);
    worker_stop(door->worker, part_closed, door);
}
