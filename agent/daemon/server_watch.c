#include "agent/daemon/server_watch.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/data/folders/uv_folders_reports.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_data_root.h"
#include "agent/sys/os_file.h"
#include "proto/base/shorten.h"

#define CHECK_MS 3000
#define PROBLEM_BYTES_MAX 256 /* the rest of the file is ignored */
#define SUBJECT "server"

struct reading {
    struct server_watch *watch;
    struct text instances;       /* a line for each */
    char what[VALUE_REASON_MAX]; /* the first problem, or "" */
    struct app_reports reports;
};

bool server_watch_is_server(const struct desired_workload *w)
{
    return w != NULL && (w->pair != NULL || w->oom_score_adjust < 0);
}

/* A server pads the line with spaces, so that it can overwrite it on a full disk. */
static void read_problem(struct reading *reading, const char *instance)
{
    char path[PATH_MAX], line[PROBLEM_BYTES_MAX + 1] = "", clean[sizeof line];
    size_t len;

    if (os_data_path(path, NULL, reading->watch->self->config->state_dir,
                     "instances/%s/.covey-problem", instance) != ERR_NONE)
        return;
    (void)os_file_read_into(AT_FDCWD, path, O_NOFOLLOW | O_NONBLOCK, line, PROBLEM_BYTES_MAX);
    shorten_line(clean, sizeof clean, line);
    len = strlen(clean);
    while (len > 0 && clean[len - 1] == ' ')
        len--;
    if (len > 0)
        shorten_format(reading->what, sizeof reading->what, "%.*s: %.*s",
                       (int)strcspn(instance, "."), instance, (int)len, clean);
}

static void run_reading(void *value, struct store *store)
{
    struct reading *reading = value;
    char *rest = reading->instances.data;

    (void)store;
    while (rest != NULL && rest[0] != '\0') {
        const char *instance = strsep(&rest, "\n");

        if (reading->what[0] == '\0')
            read_problem(reading, instance);
        app_reports_read(&reading->reports, reading->watch->self->config->state_dir, instance);
    }
}

static void on_read(void *value)
{
    struct reading *reading = value;
    struct server_watch *watch = reading->watch;

    watch->is_reading = false;
    text_free(&reading->instances);
    if (watch->self->stopping)
        return;
    if (reading->what[0] != '\0' || node_has_trouble(watch->self->node, SUBJECT))
        queue_trouble(watch->queue, SUBJECT, reading->what);
    app_reports_publish(&reading->reports, watch->queue, watch->journal);
}

static void add_if_server(void *context, const char *name, struct replica *process)
{
    struct reading *reading = context;
    const struct desired *desired = node_desired(reading->watch->self->node);
    char workload[NODE_NAME_MAX + 1];

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    if (process->running && server_watch_is_server(desired_workload(desired, workload)))
        text_put(&reading->instances, "%s\n", name);
}

static void on_timer(uv_timer_t *timer)
{
    struct server_watch *watch = timer->data;
    struct reading reading = {.watch = watch};

    if (watch->is_reading || node_desired(watch->self->node) == NULL)
        return;
    uv_instances_visit_ports(watch->instances, add_if_server, &reading);
    if (reading.instances.size == 0 && !reading.instances.failed) {
        on_read(&reading);
        return;
    }
    if (watch->worker == NULL) /* without one, task_start fails */
        (void)worker_create(watch->self->loop, NULL, &watch->worker, NULL);
    if (!reading.instances.failed &&
        task_start(watch->worker, run_reading, on_read, &reading, sizeof reading, NULL) == ERR_NONE)
        watch->is_reading = true;
    else
        text_free(&reading.instances);
}

void server_watch_open(struct server_watch *watch, struct self *self, struct queue *queue,
                       struct journal *journal, struct uv_instances *instances)
{
    *watch = (struct server_watch){
        .self = self, .queue = queue, .journal = journal, .instances = instances};
    uv_timer_init(self->loop, &watch->timer);
    watch->timer.data = watch;
    uv_timer_start(&watch->timer, on_timer, CHECK_MS, CHECK_MS);
}

static void on_worker_stopped(void *context)
{
    struct server_watch *watch = context;

    watch->worker = NULL;
}

void server_watch_close(struct server_watch *watch)
{
    if (watch->self == NULL)
        return;
    uv_close((uv_handle_t *)&watch->timer, NULL);
    if (watch->worker != NULL)
        worker_stop(watch->worker, on_worker_stopped, watch);
}
