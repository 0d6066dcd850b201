#include "agent/daemon/space/space_report.h"

#include <string.h>

#include "agent/core/node_troubles.h"
#include "agent/runtime/task.h"
#include "agent/sys/os_clock.h"

#define PAUSE_MS 5000   /* between two surveys, */
#define PAUSE_FACTOR 50 /* and so many times as long as the last one has taken */

struct survey_job {
    struct space_report *report;
    mono_t began;
    bool is_complete;
    struct space_shares shares;
};

static void run_survey(void *value, struct store *store)
{
    struct survey_job *job = value;

    (void)store;
    job->is_complete = os_space_survey(job->report->self->config->state_dir,
                                       &job->report->is_closed, &job->shares);
}

static void on_surveyed(void *value)
{
    const struct survey_job *job = value;
    struct space_report *report = job->report;
    mono_t now = os_clock_now();

    report->is_surveying = false;
    report->due = mono_add(now, PAUSE_MS + PAUSE_FACTOR * mono_diff(now, job->began));
    if (job->is_complete && space_shares_differ(&report->shares, &job->shares))
        report->shares = job->shares;
}

static void start_survey(struct space_report *report)
{
    const struct survey_job job = {report, .began = os_clock_now()};

    if (report->is_surveying || !mono_reached(job.began, report->due))
        return;
    if (report->worker == NULL &&
        worker_create(report->self->loop, NULL, &report->worker, NULL) != ERR_NONE)
        return;
    report->is_surveying =
        task_start(report->worker, run_survey, on_surveyed, &job, sizeof job, NULL) == ERR_NONE;
}

/* The trouble "disk" says that a disk is full, so this one then adds only the list. */
static const char *choose_lead(const struct os_space_disk *disk, bool is_full)
{
    if (disk->lacks_inodes)
        return "its disk has too many files, and holds mostly";
    return is_full ? "its disk holds mostly" : "its disk is nearly full, mostly with";
}

void space_report_update(struct space_report *report, const struct os_space_disk *disk,
                         uint64_t reserve)
{
    uint64_t margin = report->reported[0] != '\0' ? reserve / SPACE_MARGIN_PART : 0;
    bool is_full = node_disk_problem(report->self->node) == PROBLEM_DISK_FULL;
    struct problem problem = {0};

    if (is_full || disk->available < reserve + margin) {
        start_survey(report);
        if (report->shares.list[0].bytes > 0)
            space_shares_describe(&report->shares, choose_lead(disk, is_full), report->self->name,
                                  &problem);
        else if (!is_full)
            problem_describe(&problem, "its disk is nearly full");
    } else {
        report->shares = (struct space_shares){0};
        report->due = MONO_ZERO;
    }
    if (strcmp(problem.what, report->reported) == 0)
        return;
    memcpy(report->reported, problem.what, sizeof report->reported);
    queue_problem(report->queue, "space", &problem);
}

void space_report_close(struct space_report *report)
{
    atomic_store(&report->is_closed, true);
    if (report->worker != NULL)
        worker_stop(report->worker, self_closed, NULL);
}
