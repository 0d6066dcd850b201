#include "agent/daemon/space/space_guard.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/core/node_troubles.h"
#include "agent/daemon/server_watch.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_file.h"
#include "proto/base/filler.h"

#define CHECK_MS 2000
#define CHECK_SOON_MS 200 /* when fewer than NEAR_RESERVES times the reserve are free */
#define NEAR_RESERVES 4
#define STOP_MS 3000 /* replaces the grace period, during which it may go on writing */
#define SPARE_MAX (UINT64_C(64) << 20)
#define STOPS_PATH "%s/disk-stops" /* in the state directory, with lines "FILLER VERSION" */

struct stopped_workload {
    struct stopped_workload *next;
    char name[FILLER_NAME_MAX];
    uint64_t version; /* see find_version */
};

struct measure_job {
    struct space_guard *guard;
    bool wants_spare;
    bool is_complete;
    struct os_space_disk disk; /* after the measurement */
};

struct save_job {
    struct space_guard *guard;
    bool is_saved;
};

/* One call of fallocate can fill a disk between two checks. The spare lets the others go on then.
 */
static uint64_t spare_bytes(const struct space *space)
{
    return space->reserve / 2 < SPARE_MAX ? space->reserve / 2 : SPARE_MAX;
}

static void free_spare(struct space_guard *guard)
{
    if (guard->spare >= 0)
        close(guard->spare);
    guard->spare = -1;
}

static bool has_room(const struct space *space, uint64_t available)
{
    return available >= space->reserve + space->reserve / SPACE_MARGIN_PART + spare_bytes(space);
}

/* ---- stopping and resuming ---- */

static void report_filler(struct space_guard *guard, const char *name,
                          const struct problem *problem)
{
    char subject[FILLER_SUBJECT_MAX];

    filler_format_subject(name, subject);
    queue_problem(guard->queue, subject, problem);
}

/* The size of a database changes the report at each stop, which space_peers needs. @bytes is 0 if
 * it is unknown. */
static void report_stop(struct space_guard *guard, const char *name, uint64_t bytes)
{
    const char *app = filler_find_app(name);
    struct problem problem;
    char size[32] = "";

    if (bytes > 0)
        snprintf(size, sizeof size, ", at %" PRIu64 " MiB", bytes >> 20);
    if (app != NULL) {
        problem_describe(&problem, "%s is stopped because its database was filling the disk%s", app,
                         size);
        advice_set(&problem.next, "Delete rows, then restart it: {}");
        advice_add_command(&problem.next, "ssh covey@%s.local db open %s", guard->self->name, app);
    } else {
        problem_describe(&problem, "%s " FILLER_REASON ". Its data is kept", name);
        advice_set(&problem.next, "To find large files: {}");
        advice_add_command(&problem.next, "ssh covey@%s.local run %s du -aht 10M ../",
                           guard->self->name, name);
    }
    report_filler(guard, name, &problem);
}

/* It changes with each workload that a stop of @name includes. 0: there is none. */
static uint64_t find_version(const struct desired *desired, const char *name)
{
    uint64_t version = 0;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (filler_includes(name, w->app, w->name, w->data_from))
            version += w->generation;
    }
    return version;
}

/* False: there is no memory. */
static bool add_stop(struct space_guard *guard, const char *name, uint64_t version)
{
    struct stopped_workload *stopped = calloc(1, sizeof *stopped);

    if (stopped == NULL)
        return false;
    snprintf(stopped->name, sizeof stopped->name, "%s", name);
    stopped->version = version;
    stopped->next = guard->stopped;
    guard->stopped = stopped;
    return true;
}

/* agentctl restart ends a stop in the node, by removing the trouble. */
static bool is_still_stopped(const struct space_guard *guard, const char *name)
{
    char subject[FILLER_SUBJECT_MAX];

    filler_format_subject(name, subject);
    return node_has_trouble(guard->self->node, subject);
}

/* Whether the data folders of the workload @name are now all on other nodes. */
static bool has_moved_away(const struct space_guard *guard, const char *name)
{
    size_t count, len = strlen(name);
    const struct data_claim *claims = node_claims(guard->self->node, &count);
    bool is_elsewhere = false;

    for (size_t i = 0; i < count; i++) {
        if (claims[i].state == DATA_RELEASED || !text_starts_with(claims[i].instance, name) ||
            claims[i].instance[len] != '.')
            continue;
        if (node_id_equal(claims[i].node, guard->self->identity.id))
            return false;
        is_elsewhere = true;
    }
    return is_elsewhere;
}

/* A new version may be the fix, so it gets its chance on a disk without room too. */
static void resume_fillers(struct space_guard *guard, const struct desired *desired, bool all)
{
    struct stopped_workload **at = &guard->stopped;

    while (*at != NULL) {
        struct stopped_workload *stopped = *at;
        bool is_unchanged = find_version(desired, stopped->name) == stopped->version;

        if (!all && is_unchanged && is_still_stopped(guard, stopped->name) &&
            !has_moved_away(guard, stopped->name)) {
            at = &stopped->next;
            continue;
        }
        *at = stopped->next;
        guard->has_unsaved_stops = true;
        report_filler(guard, stopped->name, &(struct problem){0});
        free(stopped);
    }
}

static void stop_filler(struct space_guard *guard, const struct desired *desired,
                        const struct space_user *filler)
{
    uint64_t version = find_version(desired, filler->name);

    /* This includes cron runs, release steps and one-off commands, also of an unapplied app. */
    uv_instances_stop_writers(guard->instances, desired, filler->name, STOP_MS);
    if (version == 0)
        return;
    guard->has_unsaved_stops = true;
    if (is_still_stopped(guard, filler->name) || add_stop(guard, filler->name, version))
        report_stop(guard, filler->name, filler->bytes);
}

/* Whether the newest stop is complete. Until then, that workload would take the spare too. */
static bool has_filler_ended(const struct space_guard *guard, const struct desired *desired)
{
    return guard->stopped != NULL &&
           !uv_instances_have_writer(guard->instances, desired, guard->stopped->name);
}

/* ---- the worker ---- */

static void start_job(struct space_guard *guard, void (*run)(void *job, struct store *store),
                      void (*done)(void *job), const void *job, size_t size)
{
    if (guard->worker == NULL &&
        worker_create(guard->self->loop, NULL, &guard->worker, NULL) != ERR_NONE)
        return;
    guard->is_working = task_start(guard->worker, run, done, job, size, NULL) == ERR_NONE;
}

/* ---- saving the stops, because each start would let a filler take more of the reserve ---- */

static void run_save(void *value, struct store *store)
{
    struct save_job *job = value;
    struct text lines = {0};
    char path[PATH_MAX];

    (void)store;
    if (os_path_format(path, NULL, STOPS_PATH, job->guard->self->config->state_dir) != ERR_NONE)
        return;
    for (const struct stopped_workload *one = job->guard->stopped; one != NULL; one = one->next)
        text_put(&lines, "%s %" PRIx64 "\n", one->name, one->version);
    job->is_saved =
        !lines.failed && os_file_replace(AT_FDCWD, path, lines.size > 0 ? lines.data : "",
                                         lines.size, 0600, OS_DURABLE, NULL) == ERR_NONE;
    text_free(&lines);
}

/* On a full disk the saving fails until the spare is freed. */
static void on_saved(void *value)
{
    const struct save_job *job = value;

    job->guard->is_working = false;
    job->guard->has_unsaved_stops = !job->is_saved;
}

static void load_stops(struct space_guard *guard)
{
    char path[PATH_MAX], name[FILLER_NAME_MAX], digits[17];
    FILE *file;

    if (os_path_format(path, NULL, STOPS_PATH, guard->self->config->state_dir) != ERR_NONE)
        return;
    file = fopen(path, "re");
    if (file == NULL)
        return;
    _Static_assert(sizeof name == 72 + 1, "the width below");
    while (fscanf(file, " %72[a-z0-9/-] %16[0-9a-f]", name, digits) == 2)
        if (add_stop(guard, name, strtoull(digits, NULL, 16)))
            report_stop(guard, name, 0);
    fclose(file);
}

/* ---- measuring ---- */

static void run_measure(void *value, struct store *store)
{
    struct measure_job *job = value;
    struct space_guard *guard = job->guard;
    const char *dir = guard->self->config->state_dir;

    (void)store;
    if (job->wants_spare)
        guard->spare = os_space_hold(dir, spare_bytes(&guard->space));
    job->is_complete =
        os_space_measure(dir, &guard->is_closed, &guard->space) && os_space_read(dir, &job->disk);
}

/* A server is exempt, because it must run for anybody to delete its data. */
static void on_measured(void *value)
{
    const struct measure_job *job = value;
    struct space_guard *guard = job->guard;
    struct space *space = &guard->space;
    const struct space_user *filler;
    const struct desired *desired;

    guard->is_working = false;
    if (!job->is_complete || guard->self->stopping)
        return;
    desired = node_desired(guard->self->node);
    for (size_t i = 0; i < space->count; i++)
        space->users[i].is_exempt =
            server_watch_is_server(desired_workload(desired, space->users[i].name));
    filler = space_judge(space, job->disk.available);
    if (filler != NULL)
        stop_filler(guard, desired, filler);
}

static void start_measuring(struct space_guard *guard, uint64_t available)
{
    struct measure_job job = {guard, .wants_spare =
                                         guard->spare < 0 && has_room(&guard->space, available)};

    start_job(guard, run_measure, on_measured, &job, sizeof job);
}

static void on_timer(uv_timer_t *timer)
{
    struct space_guard *guard = timer->data;
    const struct desired *desired = node_desired(guard->self->node);
    struct space *space = &guard->space;
    struct os_space_disk disk;

    if (desired == NULL)
        return;
    space_peers_follow(&guard->peers, guard->self->node, guard->instances, STOP_MS);
    if (guard->is_working || !os_space_read(guard->self->config->state_dir, &disk))
        return;
    space->reserve = desired->disk_reserve;
    if (space->reserve > disk.size / SPACE_RESERVE_PART)
        space->reserve = disk.size / SPACE_RESERVE_PART;
    uv_timer_set_repeat(timer,
                        disk.available < NEAR_RESERVES * space->reserve ? CHECK_SOON_MS : CHECK_MS);
    uv_timer_again(timer);
    if (space->reserve == 0 || has_filler_ended(guard, desired))
        free_spare(guard);
    resume_fillers(guard, desired, has_room(space, disk.available));
    if (space->reserve > 0 && space_needs_measuring(space, disk.available)) {
        start_measuring(guard, disk.available);
        return;
    }
    space_report_update(&guard->report, &disk, space->reserve);
    if (guard->has_unsaved_stops)
        start_job(guard, run_save, on_saved, &(struct save_job){.guard = guard},
                  sizeof(struct save_job));
}

void space_guard_open(struct space_guard *guard, struct self *self, struct queue *queue,
                      struct uv_instances *instances)
{
    *guard =
        (struct space_guard){self, queue, instances, .spare = -1, .report = {self, .queue = queue}};
    uv_timer_init(self->loop, &guard->timer);
    guard->timer.data = guard;
    uv_timer_start(&guard->timer, on_timer, CHECK_MS, CHECK_MS);
    load_stops(guard);
}

static void on_worker_stopped(void *context)
{
    struct space_guard *guard = context;

    free_spare(guard);
    space_free(&guard->space);
    space_peers_free(&guard->peers);
    while (guard->stopped != NULL) {
        struct stopped_workload *stopped = guard->stopped;

        guard->stopped = stopped->next;
        free(stopped);
    }
}

void space_guard_close(struct space_guard *guard)
{
    if (guard->self == NULL)
        return;
    atomic_store(&guard->is_closed, true);
    space_report_close(&guard->report);
    uv_close((uv_handle_t *)&guard->timer, NULL);
    if (guard->worker != NULL)
        worker_stop(guard->worker, on_worker_stopped, guard);
    else
        on_worker_stopped(guard);
}
