#include "agent/daemon/log_retention.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/runtime/task.h"
#include "agent/supervisor/logs/os_room.h"
#include "agent/sys/os_clock.h"

#define SCAN_MS 5000
#define SETTLE_MS 600000
#define WARN_S 3600 /* minimum time between warnings */
#define DAY_S 86400

struct scan {
    struct log_retention *retention;
    struct log_room limits;
    struct log_room_instances instances;
    char (*names)[INSTANCE_MAX]; /* malloc */
    struct log_room_found found;
    int64_t now_s;
    int rc;
    struct err err;
};

static void run_scan(void *value, struct store *store)
{
    struct scan *scan = value;
    const struct config *config = scan->retention->self->config;
    char logs[4096];
    char shims[4096];

    (void)store;
    snprintf(logs, sizeof logs, "%.4000s/logs", config->state_dir);
    snprintf(shims, sizeof shims, "%.4000s/shim", config->run_dir);
    scan->rc = os_room_make(logs, shims, &scan->limits, &scan->instances, scan->now_s, &scan->found,
                            &scan->err);
}

static void on_scanned(void *value)
{
    struct scan *scan = value;
    struct log_retention *retention = scan->retention;

    retention->scanning = false;
    if (scan->rc == ERR_NONE) {
        retention->bytes = scan->found.bytes;
        retention->removed_bytes += scan->found.removed_bytes;
    }
    if (scan->rc == ERR_NONE && scan->found.removed > scan->found.removed_gone &&
        retention->warned_s + WARN_S < scan->now_s) {
        retention->warned_s = scan->now_s;
        journal_report(retention->journal, EFFECT_WARNING, "node",
                       "the logs of this node have reached %" PRIu64
                       " MiB together (logs.max_total in agent.yaml): the oldest files are removed",
                       scan->limits.max_bytes >> 20);
    }
    free(scan->names);
}

/* Lists this node's instances, except soon after the start, when the list may be incomplete. */
static void find_instances(struct scan *scan)
{
    struct log_retention *retention = scan->retention;
    struct status *status;

    if (mono_diff(os_clock_now(), retention->began) < SETTLE_MS ||
        (status = self_status(retention->self)) == NULL)
        return;
    scan->names = calloc(status->instance_count + 1, sizeof *scan->names);
    for (size_t i = 0; scan->names != NULL && i < status->instance_count; i++)
        if (node_id_equal(status->instances[i].node, status->self))
            snprintf(scan->names[scan->instances.count++], INSTANCE_MAX, "%s",
                     status->instances[i].name);
    scan->instances.known = scan->names != NULL;
    scan->instances.names = (const char(*)[INSTANCE_MAX])scan->names;
    status_free(status);
}

static void on_timer(uv_timer_t *timer)
{
    struct log_retention *retention = timer->data;
    const struct config *config = retention->self->config;
    struct scan scan = {.retention = retention,
                        .limits.max_bytes = config->logs.max_total,
                        .limits.keep_s = (int64_t)config->logs.keep_days * DAY_S,
                        .now_s = os_clock_wall_ms() / 1000};

    if (retention->scanning)
        return;
    find_instances(&scan);
    retention->scanning = task_start(retention->repository->git, run_scan, on_scanned, &scan,
                                     sizeof scan, NULL) == ERR_NONE;
    if (!retention->scanning)
        free(scan.names);
}

void log_retention_open(struct log_retention *retention)
{
    uv_timer_init(retention->self->loop, &retention->timer);
    retention->timer.data = retention;
    retention->began = os_clock_now();
    uv_timer_start(&retention->timer, on_timer, SCAN_MS, SCAN_MS);
}
