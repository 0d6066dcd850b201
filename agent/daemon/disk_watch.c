#include "agent/daemon/disk_watch.h"

#include <stdio.h>
#include <sys/statvfs.h>

#include "agent/sys/os_disk_reserve.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_disk_probe.h"

#define WRITE_MS 3600000  /* between probes that write: 24 blocks a day */
#define HANG_MS 120000    /* a probe that takes longer counts as failed */
#define FULL_PART 100     /* a disk with less than 1/100 free is full, */
#define RECOVERED_PART 50 /* until more than 1/50 is free */

struct probe_job {
    struct disk_watch *watch;
    enum disk_probe probe;
    bool full; /* before the probe, then after it */
    int result;
};

static void report_disk(struct disk_watch *watch)
{
    const char *dir = watch->self->config->state_dir;
    bool wrong = watch->failure != NULL || watch->full;
    struct problem problem = {0};

    if (watch->self->node == NULL || watch->self->stopping || (!wrong && !watch->reported))
        return;
    if (watch->failure != NULL) {
        problem_describe(
            &problem,
            "the disk of %.40s %s: its SD card may be failing. See dmesg, and copy its data "
            "off now",
            dir, watch->failure);
    } else if (watch->full) {
        problem_describe(
            &problem,
            "the disk of %.40s is full: commits, events and log lines are lost until you free "
            "some space",
            dir);
        problem.code = PROBLEM_DISK_FULL;
    }
    watch->reported = wrong;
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
    if (!job->full && job->result == 0)
        os_disk_reserve_refill(dir, false);
}

static void on_probed(void *value)
{
    const struct probe_job *job = value;
    struct disk_watch *watch = job->watch;

    watch->probing = false;
    watch->failure = os_disk_failure(job->result);
    watch->full = job->full;
    report_disk(watch);
}

void disk_watch_check(struct disk_watch *watch)
{
    struct probe_job job = {.watch = watch, .probe = DISK_PROBE_OPEN, .full = watch->full};
    mono_t now = os_clock_now();

    if (watch->probing) {
        if (mono_diff(now, watch->probe_began) >= HANG_MS)
            watch->failure = "does not finish a write";
        report_disk(watch);
        return;
    }
    /* Only a successful write ends a failure. */
    if (watch->failure != NULL || (watch->write_due.ms != 0 && mono_reached(now, watch->write_due)))
        job.probe = DISK_PROBE_WRITE;
    if (job.probe == DISK_PROBE_WRITE || watch->write_due.ms == 0)
        watch->write_due = mono_add(now, WRITE_MS);
    watch->probe_began = now;
    watch->probing =
        task_start(watch->persist->store, run_probe, on_probed, &job, sizeof job, NULL) == ERR_NONE;
}
