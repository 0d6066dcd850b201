#include "agent/network/proxy/uv_haproxy.h"

#include <stdlib.h>
#include <string.h>

#include <uv.h>

#include "agent/network/proxy/os_stalled.h"
#include "agent/network/proxy/uv_nat.h"
#include "agent/runtime/uv_worker.h"
#include "proto/base/backoff.h"

#define RETRY_MIN_MS 100
#define RETRY_MAX_MS 60000
#define STABLE_MS 60000 /* an exit after this uptime resets the backoff */

struct drain {
    struct worker_job job; /* must be first: the struct is freed through it */
    struct uv_haproxy *proxy;
    const struct os_shims *shims;
    struct addr vips[DESIRED_VIPS_MAX];
    size_t count;
    mono_t until;
    enum os_drain_step step; /* of a look, with its results: */
    struct text sessions;
    bool unlisted;
};

struct uv_haproxy {
    struct uv_haproxy_config config;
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
    bool changed;       /* @target is newer than the job's copy */
    struct err nat_err; /* the last result of @nat */
    struct uv_nat *nat; /* each target passes it first */
    struct proxy_target target;

    /* The worker thread owns these while a job runs. */
    struct worker_job job;
    struct os_haproxy *proxy;
    struct proxy_target job_target;
    struct err err;
    struct worker_job stats_job;
    struct proxy_stats stats;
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

static void submit_target(struct uv_haproxy *proxy);
static void on_stats_timer(uv_timer_t *timer);

static void free_handle(uv_handle_t *handle)
{
    free(handle);
}

static void stop_watching(struct uv_haproxy *proxy)
{
    if (proxy->ended != NULL)
        uv_close((uv_handle_t *)proxy->ended, free_handle);
    proxy->ended = NULL;
}

static void schedule_retry(struct uv_haproxy *proxy);

static void on_ended(uv_poll_t *poll, int status, int events)
{
    struct uv_haproxy *proxy = poll->data;

    (void)status;
    (void)events;
    proxy->runs = false;
    stop_watching(proxy);
    if (uv_now(proxy->loop) - proxy->applied_at > STABLE_MS)
        proxy->retry_ms = RETRY_MIN_MS;
    schedule_retry(proxy);
}

static void watch_exit(struct uv_haproxy *proxy)
{
    int fd = os_haproxy_fd(proxy->proxy);

    proxy->runs = fd >= 0;
    if (fd < 0 || proxy->closing)
        return;
    proxy->ended = malloc(sizeof *proxy->ended);
    if (proxy->ended == NULL)
        return;
    if (uv_poll_init(proxy->loop, proxy->ended, fd) != 0) {
        free(proxy->ended);
        proxy->ended = NULL;
        return;
    }
    proxy->ended->data = proxy;
    (void)uv_poll_start(proxy->ended, UV_READABLE, on_ended);
}

/* ---- jobs ---- */

static void run_apply(struct worker_job *job, struct store *store)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, job));

    (void)store;
    proxy->err = (struct err){.code = ERR_NONE};
    (void)os_haproxy_apply(proxy->proxy, &proxy->job_target, &proxy->err);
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
    const struct uv_haproxy_config *config = &look->proxy->config;

    if (!look->proxy->closing && look->step != OS_DRAIN_LAST)
        config->listed(config->context, look->sessions.data != NULL ? look->sessions.data : "",
                       look->unlisted);
    text_free(&look->sessions);
    free(look);
}

static void on_drain_done(struct worker_job *job)
{
    struct drain *drain = (struct drain *)job;
    struct uv_haproxy *proxy = drain->proxy;

    if (!proxy->closing)
        proxy->config.drained(proxy->config.context, drain->vips, drain->count);
    drain->step = OS_DRAIN_LAST; /* so that the addresses are served normally if they return */
    *job = (struct worker_job){.run = run_look, .done = on_look_done};
    if (proxy->closing || worker_submit(proxy->drain_worker, job, NULL) != ERR_NONE)
        free(drain);
}

static void on_drain_timer(uv_timer_t *timer)
{
    struct uv_haproxy *proxy = timer->data;
    struct drain *drain = proxy->drain;

    proxy->drain = NULL;
    if (worker_submit(proxy->drain_worker, &drain->job, NULL) != ERR_NONE)
        on_drain_done(&drain->job);
}

bool uv_haproxy_drain(struct uv_haproxy *proxy, const struct addr *vip, mono_t until)
{
    if (proxy == NULL || proxy->closing || !proxy->runs)
        return false;
    if (proxy->drain == NULL) {
        proxy->drain = calloc(1, sizeof *proxy->drain);
        if (proxy->drain == NULL)
            return false;
        *proxy->drain = (struct drain){.job = {.run = run_drain, .done = on_drain_done},
                                       .proxy = proxy,
                                       .shims = os_haproxy_shims(proxy->proxy),
                                       .until = until};
        uv_timer_start(&proxy->drain_timer, on_drain_timer, 0, 0);
    }
    if (proxy->drain->count == DESIRED_VIPS_MAX)
        return false;
    proxy->drain->vips[proxy->drain->count++] = *vip;
    proxy->drain->until = mono_min(proxy->drain->until, until);
    return true;
}

bool uv_haproxy_look(struct uv_haproxy *proxy, const struct addr *vips, size_t count,
                     enum os_drain_step step)
{
    struct drain *look =
        proxy != NULL && !proxy->closing && proxy->runs ? malloc(sizeof *look) : NULL;

    if (look == NULL)
        return false;
    *look = (struct drain){.job = {.run = run_look, .done = on_look_done},
                           .proxy = proxy,
                           .shims = os_haproxy_shims(proxy->proxy),
                           .count = count,
                           .step = step};
    memcpy(look->vips, vips, count * sizeof *vips);
    if (worker_submit(proxy->drain_worker, &look->job, NULL) == ERR_NONE)
        return true;
    free(look);
    return false;
}

static void run_stats(struct worker_job *job, struct store *store)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, stats_job));

    (void)store;
    (void)os_haproxy_read_stats(proxy->proxy, &proxy->stats, NULL);
}

static void on_stats_done(struct worker_job *job)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, stats_job));

    if (!proxy->closing && proxy->stats.list != NULL)
        proxy->config.stats_read(proxy->config.context, &proxy->stats);
    proxy_stats_free(&proxy->stats);
    if (!proxy->closing)
        uv_timer_start(&proxy->count, on_stats_timer,
                       proxy->hurried ? UV_HAPROXY_HURRIED_STATS_MS : UV_HAPROXY_STATS_MS, 0);
}

void uv_haproxy_hurry_stats(struct uv_haproxy *proxy, bool hurried)
{
    if (hurried != proxy->hurried && uv_is_active((uv_handle_t *)&proxy->count))
        uv_timer_start(&proxy->count, on_stats_timer, 0, 0);
    proxy->hurried = hurried;
}

static void on_stats_timer(uv_timer_t *timer)
{
    struct uv_haproxy *proxy = timer->data;

    if (worker_submit(proxy->worker, &proxy->stats_job, NULL) != ERR_NONE)
        uv_timer_start(&proxy->count, on_stats_timer, UV_HAPROXY_STATS_MS, 0);
}

static void run_stalled(struct worker_job *job, struct store *store)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, stalled_job));

    (void)store;
    proxy->check_again = os_haproxy_check_stalled(proxy->proxy, &proxy->proxied);
}

static void on_stalled_timer(uv_timer_t *timer)
{
    struct uv_haproxy *proxy = timer->data;

    proxy->checking = worker_submit(proxy->worker, &proxy->stalled_job, NULL) == ERR_NONE;
}

static void on_stalled_done(struct worker_job *job)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, stalled_job));

    if (!proxy->closing)
        proxy->config.proxied(proxy->config.context, &proxy->proxied);
    proxy->checking = !proxy->closing && (proxy->check_again || proxy->check_requested);
    proxy->check_requested = false;
    if (proxy->checking)
        uv_timer_start(&proxy->stalled_timer, on_stalled_timer, OS_STALLED_CHECK_MS, 0);
}

static void on_retry(uv_timer_t *timer)
{
    const struct uv_haproxy *proxy = timer->data;

    uv_nat_repeat(proxy->nat);
}

static void schedule_retry(struct uv_haproxy *proxy)
{
    uv_timer_start(&proxy->retry, on_retry, proxy->retry_ms, 0);
    proxy->retry_ms = (uint64_t)backoff_next((int64_t)proxy->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
}

static void on_apply_done(struct worker_job *job)
{
    struct uv_haproxy *proxy =
        (struct uv_haproxy *)((char *)job - offsetof(struct uv_haproxy, job));

    proxy->busy = false;
    if (proxy->closing)
        return;
    proxy->check_requested = proxy->checking && !uv_is_active((uv_handle_t *)&proxy->stalled_timer);
    if (!proxy->check_requested) { /* a replica may be waiting for the result */
        uv_timer_stop(&proxy->stalled_timer);
        on_stalled_timer(&proxy->stalled_timer);
    }
    if (proxy->changed) {
        submit_target(proxy);
        return;
    }
    if (uv_nat_is_busy(proxy->nat)) /* another job follows */
        return;
    if (proxy->err.code == ERR_NONE && proxy->nat_err.code != ERR_NONE)
        proxy->err = proxy->nat_err;
    if (proxy->err.code != ERR_NONE)
        schedule_retry(proxy);
    else
        proxy->applied_at = uv_now(proxy->loop);
    watch_exit(proxy);
    proxy->config.done(proxy->config.context, &proxy->err);
}

static void submit_target(struct uv_haproxy *proxy)
{
    if (proxy->busy || proxy->closing)
        return;
    uv_timer_stop(&proxy->retry);
    stop_watching(proxy);
    if (proxy->changed) {
        proxy_target_free(&proxy->job_target);
        proxy->job_target = proxy->target;
        proxy->target = (struct proxy_target){0};
        proxy->changed = false;
    }
    if (worker_submit(proxy->worker, &proxy->job, NULL) == ERR_NONE)
        proxy->busy = true;
    else
        schedule_retry(proxy);
}

static void on_nat_applied(void *context, struct proxy_target *target, const struct err *err)
{
    struct uv_haproxy *proxy = context;

    proxy->nat_err = *err;
    if (target != NULL) {
        proxy_target_free(&proxy->target);
        proxy->target = *target;
        proxy->changed = true;
    }
    submit_target(proxy);
}

void uv_haproxy_restore_rules(struct uv_haproxy *proxy)
{
    if (proxy->busy || uv_nat_is_busy(proxy->nat))
        return;
    uv_nat_forget_rules(proxy->nat);
    os_haproxy_forget_rules(proxy->proxy);
    if (!uv_is_active((uv_handle_t *)&proxy->retry))
        uv_nat_repeat(proxy->nat);
}

bool uv_haproxy_adopted(const struct uv_haproxy *proxy)
{
    return proxy->adopted;
}

const struct proxy_certificates *uv_haproxy_certificates(const struct uv_haproxy *proxy)
{
    return os_haproxy_certificates(proxy->proxy);
}

void uv_haproxy_set_target(struct uv_haproxy *proxy, struct proxy_target *target)
{
    proxy->retry_ms = RETRY_MIN_MS;
    uv_nat_set_target(proxy->nat, target);
}

/* ---- creating and closing ---- */

static void part_closed(void *context)
{
    struct uv_haproxy *proxy = context;

    if (--proxy->open > 0)
        return;
    os_haproxy_close(proxy->proxy);
    proxy_target_free(&proxy->target);
    proxy_target_free(&proxy->job_target);
    free(proxy);
}

int uv_haproxy_create(struct uv_loop_s *loop, const struct uv_haproxy_config *config,
                      struct uv_haproxy **result, struct err *err)
{
    struct uv_haproxy *proxy = calloc(1, sizeof *proxy);
    int rc;

    if (proxy == NULL)
        return err_set(err, ERR_NOMEM, "open the reverse proxy");
    proxy->config = *config;
    proxy->loop = loop;
    proxy->retry_ms = RETRY_MIN_MS;
    proxy->job = (struct worker_job){.run = run_apply, .done = on_apply_done};
    proxy->stats_job = (struct worker_job){.run = run_stats, .done = on_stats_done};
    proxy->stalled_job = (struct worker_job){.run = run_stalled, .done = on_stalled_done};
    rc = os_haproxy_open(config->shim, config->run_dir, &proxy->proxy, err);
    if (rc != ERR_NONE)
        goto err_after_alloc;
    proxy->adopted = proxy->runs = os_haproxy_is_running(proxy->proxy);
    rc = worker_create(loop, NULL, &proxy->worker, err);
    if (rc != ERR_NONE)
        goto err_after_open;
    rc = worker_create(loop, NULL, &proxy->drain_worker, err);
    if (rc != ERR_NONE)
        goto err_after_worker;
    rc = uv_nat_create(loop, os_haproxy_shims(proxy->proxy)->run_dir, on_nat_applied, proxy,
                       &proxy->nat, err);
    if (rc != ERR_NONE)
        goto err_after_drain_worker;
    uv_timer_init(loop, &proxy->retry);
    uv_timer_init(loop, &proxy->count);
    uv_timer_init(loop, &proxy->drain_timer);
    uv_timer_init(loop, &proxy->stalled_timer);
    proxy->stalled_timer.data = proxy;
    proxy->retry.data = proxy->count.data = proxy->drain_timer.data = proxy;
    uv_timer_start(&proxy->count, on_stats_timer, UV_HAPROXY_STATS_MS, 0);
    *result = proxy;
    return ERR_NONE;

err_after_drain_worker:
    proxy->open++;
    worker_stop(proxy->drain_worker, part_closed, proxy);
err_after_worker:
    proxy->open++;
    worker_stop(proxy->worker, part_closed, proxy);
    return rc;
err_after_open:
    os_haproxy_close(proxy->proxy);
err_after_alloc:
    free(proxy);
    return rc;
}

static void on_timer_closed(uv_handle_t *handle)
{
    part_closed(handle->data);
}

void uv_haproxy_close(struct uv_haproxy *proxy)
{
    if (proxy == NULL)
        return;
    proxy->closing = true;
    proxy->open = 7;
    stop_watching(proxy);
    uv_close((uv_handle_t *)&proxy->retry, on_timer_closed);
    uv_close((uv_handle_t *)&proxy->count, on_timer_closed);
    uv_close((uv_handle_t *)&proxy->drain_timer, on_timer_closed);
    uv_close((uv_handle_t *)&proxy->stalled_timer, on_timer_closed);
    free(proxy->drain);
    proxy->drain = NULL;
    uv_nat_close(proxy->nat, part_closed);
    worker_stop(proxy->drain_worker, part_closed, proxy);
    worker_stop(proxy->worker, part_closed, proxy);
}
