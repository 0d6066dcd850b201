#include "agent/daemon/disk_watch.h"

#include <errno.h>
#include <sys/statvfs.h>

#include "agent/runtime/os_resident.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_disk_reserve.h"
#include "agent/sys/os_file.h"

#define FULL_PART 100     /* a disk with less than 1/100 free is full, */
#define RECOVERED_PART 50 /* until more than 1/50 is free */

struct probe_job {
    struct disk_watch *watch;
    enum disk_probe probe;
    bool follows_damage;
    bool full; /* before the probe, then after it */
    int result;
};

static void report_disk(struct disk_watch *watch)
{
    const char *dir = watch->self->config->state_dir;
    struct problem problem;

    disk_describe(&watch->health, dir, &problem);
    if (problem.code == PROBLEM_GENERAL && watch->full) {
        problem_describe(
            &problem,
            "the disk of %.40s is full: commits, events and log lines are lost until you free "
            "some space",
            dir);
        problem.code = PROBLEM_DISK_FULL;
    }
    if (watch->self->node == NULL || watch->self->stopping || problem.code == watch->reported)
        return;
    watch->reported = problem.code;
    queue_problem(watch->queue, "disk", &problem);
}

static void run_probe(void *value, struct store *store)
{
    struct probe_job *job = value;
    const char *dir = job->watch->self->config->state_dir;
    fsblkcnt_t part = job->full ? RECOVERED_PART : FULL_PART;
    struct statvfs disk;

    (void)store;
    job->result = os_disk_probe(dir, job->probe);
    job->full = statvfs(dir, &disk) == 0 &&
                (disk.f_bavail < disk.f_blocks / part || (disk.f_files > 0 && disk.f_favail == 0));
    if (!job->full && job->result == 0 && job->probe == DISK_PROBE_READ)
        os_disk_reserve_refill(dir, false);
}

static void on_probed(void *value)
{
    const struct probe_job *job = value;
    struct disk_watch *watch = job->watch;
    enum problem_code failure = PROBLEM_GENERAL;

    if (os_disk_failure(job->result) != NULL)
        failure = job->result == EROFS ? PROBLEM_DISK_READ_ONLY : PROBLEM_DISK_ERRORS;
    disk_take_result(&watch->health, os_clock_now(), failure);
    watch->full = job->full;
    report_disk(watch);
    if (job->follows_damage && !problem_is_disk_failure(watch->health.problem))
        watch->rebuild_store(watch->context);
}

static void start_probe(struct disk_watch *watch, enum disk_test test)
{
    static const enum disk_probe probes[] = {[DISK_TEST_OPEN] = DISK_PROBE_OPEN,
                                             [DISK_TEST_READ] = DISK_PROBE_READ,
                                             [DISK_TEST_WRITE] = DISK_PROBE_WRITE};
    struct probe_job job = {watch, probes[test], watch->is_store_damaged, .full = watch->full};

    if (task_start(watch->worker, run_probe, on_probed, &job, sizeof job, NULL) != ERR_NONE)
        watch->health.running = DISK_TEST_NONE;
}

static void on_look(uv_timer_t *timer)
{
    struct disk_watch *watch = timer->data;
    const struct node *node = watch->self->node;
    struct disk_activity activity = {.has_waiters = os_disk_has_waiters(&watch->counters)};
    enum disk_test test;

    activity.is_known = os_disk_count_requests(&watch->counters, &activity.reads, &activity.writes);
    test = disk_look(&watch->health, os_clock_now(), &activity);
    if (test != DISK_TEST_NONE)
        start_probe(watch, test);
    report_disk(watch);
    if (watch->health.problem == PROBLEM_DISK_HANGS && node != NULL && node_yields(node))
        uv_instances_abandon_stopping(*watch->instances);
}

static void lock_code(void *value, struct store *store)
{
    (void)value;
    (void)store;
    os_resident_lock_code();
}

int disk_watch_open(struct disk_watch *watch, struct err *err)
{
    int rc = worker_create(watch->self->loop, NULL, &watch->worker, err);
    struct stat st;

    if (rc != ERR_NONE)
        return rc;
    watch->counters =
        os_disk_open_counters(os_stat(watch->self->config->state_dir, &st) == 0 ? st.st_dev : 0);
    uv_timer_init(watch->self->loop, &watch->timer);
    watch->timer.data = watch;
    uv_timer_start(&watch->timer, on_look, 0, DISK_LOOK_MS);
    return task_start(watch->worker, lock_code, NULL, "", 0, err);
}

void disk_watch_note_damage(void *watch)
{
    ((struct disk_watch *)watch)->is_store_damaged = true;
}
