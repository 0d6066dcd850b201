#include "agent/jobs/job_queue.h"

#include <assert.h>
#include <string.h>

#include "proto/base/backoff.h"

enum resource { RECORDS = 1, APT = 2, DOWNLOADS = 4, BUILDS = 8 };

/* A job gets all of these at once or none, so no two jobs can wait for each other. */
static const unsigned resources[JOB_KINDS] = {
    [JOB_SURVEY] = RECORDS,     [JOB_CHECK] = APT,    [JOB_INSTALL] = APT,
    [JOB_DOWNLOAD] = DOWNLOADS, [JOB_BUILD] = BUILDS, [JOB_PRUNE] = RECORDS | DOWNLOADS | BUILDS};

void job_queue_remove(struct job_queue *queue, const struct queued_job *job)
{
    struct queued_job **at = &queue->first;

    while (*at != NULL && *at != job)
        at = &(*at)->next;
    if (*at != NULL)
        *at = job->next;
}

void job_queue_add(struct job_queue *queue, struct queued_job *job)
{
    struct queued_job **at = &queue->first;

    job_queue_remove(queue, job);
    while (*at != NULL)
        at = &(*at)->next;
    job->next = NULL;
    *at = job;
}

static bool may_start(const struct job_queue *queue, const struct queued_job *job)
{
    for (size_t kind = 0; kind < JOB_KINDS; kind++)
        if (queue->has_process[kind] && (resources[kind] & resources[job->kind]) != 0)
            return false;
    return job->is_pending;
}

struct queued_job *job_queue_next(const struct job_queue *queue, mono_t now, mono_t *deadline)
{
    struct queued_job *next = NULL;

    *deadline = MONO_NEVER;
    for (struct queued_job *job = queue->first; job != NULL; job = job->next) {
        if (!may_start(queue, job))
            continue;
        if (!mono_reached(now, job->due))
            *deadline = mono_min(*deadline, job->due);
        else if (next == NULL || job->due.ms < next->due.ms ||
                 (job->due.ms == next->due.ms && job->kind < next->kind))
            next = job;
    }
    return next;
}

void job_queue_start(struct job_queue *queue, struct queued_job *job)
{
    assert(may_start(queue, job) && !job->is_running);
    job->is_running = queue->has_process[job->kind] = true;
}

struct queued_job *job_queue_find_running(const struct job_queue *queue, enum job_kind kind)
{
    struct queued_job *job = queue->first;

    while (job != NULL && !(job->is_running && job->kind == kind))
        job = job->next;
    return job;
}

static void end_job(struct queued_job *job, enum job_word word, mono_t now)
{
    bool is_slow = word == JOB_FAILED && job->kind > JOB_INSTALL;

    job->is_running = false;
    if (word == JOB_READY) {
        *job = (struct queued_job){.next = job->next, .kind = job->kind};
    } else if (word != JOB_MISSING) {
        job->retry_ms = backoff_next(job->retry_ms, is_slow ? JOB_RETRY_BUILD_MS : JOB_RETRY_MS,
                                     word == JOB_FAILED ? JOB_FAILED_MAX_MS : JOB_BLOCKED_MAX_MS);
        job->due = mono_add(now, job->retry_ms);
    }
}

struct job_report job_queue_take_line(struct job_queue *queue, enum job_kind kind, mono_t now,
                                      const char *line)
{
    static const char *const words[] = {"progress ", "ready", "missing", "blocked ", "failed "};
    struct queued_job *job = job_queue_find_running(queue, kind);

    for (enum job_word word = 0; job != NULL && word < JOB_WORDS; word++) {
        if (strncmp(line, words[word], strlen(words[word])) != 0)
            continue;
        if (word != JOB_PROGRESS)
            end_job(job, word, now);
        return (struct job_report){job, word, line + strlen(words[word])};
    }
    return (struct job_report){0};
}
