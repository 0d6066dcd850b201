#include "agent/runtime/jobs/job_queue.h"

#include <assert.h>
#include <string.h>

#include "proto/base/backoff.h"

#define KIND(name) (1U << JOB_##name)
#define APT (KIND(CHECK) | KIND(INSTALL))
#define K3S (KIND(K3S_NOW) | KIND(K3S_COPY))
#define COPIES (KIND(COPY_NOW) | KIND(COPY) | KIND(K3S_COPY))

#define NO_SLOT JOB_SLOTS
#define START_SHARE 4 /* a further build starts while a quarter of the memory is available, */
#define STOP_SHARE 8  /* and is stopped when less than an eighth is */

/* Only running jobs hold others up, so no two jobs can wait for each other. Kinds that a row does
 * not name run beside it. Downloads and builds also need a slot: see find_slot. */
static const struct {
    unsigned waits_for; /* until they have ended */
    unsigned yields_to; /* until their turn has, so that they do not share the network */
} rules[JOB_KINDS] = {
    [JOB_RENEWAL] = {.waits_for = KIND(RENEWAL)},
    [JOB_TRANSFER] = {0},
    [JOB_COPY_NOW] = {0},
    [JOB_K3S_NOW] = {.waits_for = K3S},
    [JOB_OFFSITE_NOW] = {.waits_for = KIND(OFFSITE_NOW)},
    [JOB_SURVEY] = {.waits_for = KIND(SURVEY) | KIND(PRUNE)},
    [JOB_CHECK] = {.waits_for = APT},
    [JOB_INSTALL] = {.waits_for = APT},
    [JOB_DOWNLOAD] = {.waits_for = KIND(PRUNE)},
    [JOB_BUILD] = {.waits_for = KIND(PRUNE)},
    [JOB_PRUNE] = {.waits_for = KIND(SURVEY) | KIND(DOWNLOAD) | KIND(BUILD) | KIND(PRUNE)},
    [JOB_COPY] = {.yields_to = COPIES},
    [JOB_K3S_COPY] = {.waits_for = K3S, .yields_to = COPIES},
    [JOB_OFFSITE] = {.waits_for = KIND(OFFSITE), .yields_to = COPIES},
    [JOB_VERIFY] = {.waits_for = KIND(VERIFY) | KIND(TRANSFER)},
};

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

/* ---- slots ---- */

static enum job_kind kind_of_slot(size_t slot)
{
    if (slot < JOB_KINDS)
        return (enum job_kind)slot;
    return slot % 2 == 0 ? JOB_DOWNLOAD : JOB_BUILD;
}

static size_t count_build_processes(const struct job_queue *queue)
{
    size_t count = 0;

    for (size_t slot = 0; slot < JOB_SLOTS; slot++)
        count += queue->has_process[slot] && kind_of_slot(slot) == JOB_BUILD;
    return count;
}

/* The slot in which @job can start, or NO_SLOT. An app gets one slot of a kind at a time, because
 * its builds share a cache, and so that it cannot keep the other apps waiting. */
static size_t find_slot(const struct job_queue *queue, const struct queued_job *job)
{
    bool has_room = queue->memory.available >= queue->memory.total / START_SHARE;
    size_t found = NO_SLOT;

    if (job->kind != JOB_DOWNLOAD && job->kind != JOB_BUILD)
        return job->kind;
    if (job->kind == JOB_BUILD && !has_room && count_build_processes(queue) > 0)
        return NO_SLOT;
    for (size_t slot = JOB_SLOTS; slot-- > 0;) {
        if (kind_of_slot(slot) != job->kind)
            continue;
        if (!queue->has_process[slot])
            found = slot;
        else if (queue->apps[slot] == job->app)
            return NO_SLOT;
    }
    return found;
}

bool job_queue_has_rival_builds(const struct job_queue *queue)
{
    size_t processes = count_build_processes(queue), waiting = 0;

    for (const struct queued_job *job = queue->first; job != NULL; job = job->next)
        waiting += job->kind == JOB_BUILD && job->is_pending && !job->is_running;
    return processes > 0 && processes + waiting > 1;
}

struct queued_job *job_queue_relieve_memory(struct job_queue *queue, mono_t now)
{
    struct queued_job *last = NULL;
    size_t running = 0;

    if (queue->memory.available >= queue->memory.total / STOP_SHARE)
        return NULL;
    for (struct queued_job *job = queue->first; job != NULL; job = job->next) {
        if (job->kind != JOB_BUILD || !job->is_running)
            continue;
        running++;
        if (last == NULL || mono_reached(job->turn_ends, last->turn_ends))
            last = job;
    }
    /* A process that has not exited yet is about to free its memory. */
    if (running < 2 || running < count_build_processes(queue))
        return NULL;
    last->is_running = false;
    last->due = mono_add(now, JOB_RETRY_BUILD_MS);
    return last;
}

/* ---- the order ---- */

/* When the running jobs let one of @kind start at the latest; MONO_NEVER: one must end first. */
static mono_t find_opening(const struct job_queue *queue, enum job_kind kind)
{
    mono_t opening = MONO_ZERO;
    unsigned running = 0;

    for (size_t slot = 0; slot < JOB_SLOTS; slot++)
        running |= queue->has_process[slot] ? 1U << kind_of_slot(slot) : 0;
    for (const struct queued_job *job = queue->first; job != NULL; job = job->next) {
        unsigned bit = job->is_running ? 1U << job->kind : 0;

        running |= bit;
        if ((rules[kind].yields_to & bit) != 0)
            opening = mono_max(opening, job->turn_ends);
    }
    return (rules[kind].waits_for & running) != 0 ? MONO_NEVER : opening;
}

bool job_queue_may_start(const struct job_queue *queue, enum job_kind kind, mono_t now)
{
    return mono_reached(now, find_opening(queue, kind));
}

struct queued_job *job_queue_next(const struct job_queue *queue, mono_t now, mono_t *deadline)
{
    struct queued_job *next = NULL;
    mono_t openings[JOB_KINDS];

    for (enum job_kind kind = 0; kind < JOB_KINDS; kind++)
        openings[kind] = find_opening(queue, kind);
    *deadline = MONO_NEVER;
    for (struct queued_job *job = queue->first; job != NULL; job = job->next) {
        mono_t at = mono_max(job->due, openings[job->kind]);

        if (!job->is_pending || job->is_running || find_slot(queue, job) == NO_SLOT)
            continue;
        if (!mono_reached(now, at))
            *deadline = mono_min(*deadline, at);
        else if (next == NULL || job->due.ms < next->due.ms ||
                 (job->due.ms == next->due.ms && job->kind < next->kind))
            next = job;
    }
    return next;
}

void job_queue_begin(struct job_queue *queue, struct queued_job *job, enum job_kind kind,
                     mono_t now)
{
    assert(job_queue_may_start(queue, kind, now) && !job->is_running);
    if (!job->is_pending)
        job_queue_add(queue, job);
    job->kind = kind;
    job->slot = find_slot(queue, job);
    assert(job->slot != NO_SLOT);
    job->is_running = true;
    job->obstacles = queue->obstacles;
    job->turn_ends = mono_add(now, JOB_TURN_MS);
}

void job_queue_start(struct job_queue *queue, struct queued_job *job, mono_t now)
{
    job_queue_begin(queue, job, job->kind, now);
    queue->has_process[job->slot] = true;
    queue->apps[job->slot] = job->app;
}

static void note_change(struct job_queue *queue)
{
    if (queue->changed != NULL)
        queue->changed(queue);
}

void job_queue_end(struct job_queue *queue, struct queued_job *job)
{
    if (!job->is_pending && !job->is_running)
        return;
    job_queue_remove(queue, job);
    *job = (struct queued_job){0};
    note_change(queue);
}

/* A renewal goes before all first tries. The others go in the order in which they became due. */
void job_queue_set_due(struct job_queue *queue, struct queued_job *job, enum job_kind kind,
                       bool is_due, mono_t now)
{
    if (job->is_running || job->is_pending == is_due)
        return;
    if (!is_due) {
        job_queue_end(queue, job);
        return;
    }
    *job = (struct queued_job){
        .kind = kind, .is_pending = true, .due = kind == JOB_RENEWAL ? MONO_ZERO : now};
    job_queue_add(queue, job);
    note_change(queue);
}

struct queued_job *job_queue_find_running(const struct job_queue *queue, size_t slot)
{
    struct queued_job *job = queue->first;

    while (job != NULL && !(job->is_running && job->slot == slot))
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

void job_queue_set_obstacles(struct job_queue *queue, unsigned obstacles, mono_t now)
{
    queue->obstacles = obstacles;
    for (struct queued_job *job = queue->first; job != NULL; job = job->next) {
        bool awaits_retry = job->retry_ms > 0 && mono_before(now, job->due);

        if (awaits_retry && obstacles < job->obstacles) {
            job->due = now;
            note_change(queue);
        }
    }
}

struct job_report job_queue_take_line(struct job_queue *queue, size_t slot, mono_t now,
                                      const char *line)
{
    static const char *const words[] = {"progress ", "ready", "missing", "blocked ", "failed "};
    struct queued_job *job = job_queue_find_running(queue, slot);

    for (enum job_word word = 0; job != NULL && word < JOB_WORDS; word++) {
        if (strncmp(line, words[word], strlen(words[word])) != 0)
            continue;
        if (word != JOB_PROGRESS)
            end_job(job, word, now);
        return (struct job_report){job, word, line + strlen(words[word])};
    }
    return (struct job_report){0};
}
