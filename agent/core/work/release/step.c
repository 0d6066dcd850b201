/* The process of a release step, and the memory of the steps that have succeeded. The process has a
 * shim like a replica, so it outlives agentd, but nothing supervises or repeats it. */
#include "agent/core/work/release/step.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/core/work/release/release.h"
#include "agent/core/work/update/copy_before.h"
#include "agent/core/work/update/update_copy.h"
#include "agent/desired/points.h"
#include "agent/desired/results.h"
#include "proto/base/shorten.h"
#include "proto/base/text.h"

struct release *release_find(const struct work *work, const char *workload)
{
    for (size_t i = 0; i < work->releases->count; i++)
        if (strcmp(work->releases->items[i].own.workload, workload) == 0)
            return &work->releases->items[i];
    return NULL;
}

struct release *release_add(struct work *work, const char *workload)
{
    struct release *release = release_find(work, workload);

    if (release != NULL)
        return release;
    release = realloc(work->releases->items, (work->releases->count + 1) * sizeof *release);
    if (release == NULL) {
        work->outbox->no_memory = true;
        return NULL;
    }
    work->releases->items = release;
    release += work->releases->count++;
    *release = (struct release){0};
    snprintf(release->own.workload, sizeof release->own.workload, "%s", workload);
    return release;
}

bool release_lists(const struct value_release *value, uint64_t version)
{
    for (size_t i = 0; i < value->count; i++)
        if (value->done[i] == version)
            return true;
    return false;
}

/* The version moves to the front, so one that stays applied is never the one to be forgotten. */
bool release_is_done(const struct work *work, const char *workload, uint64_t version)
{
    const struct release *release = release_find(work, workload);

    return release != NULL && release_lists(&release->own.value, version);
}

bool release_is_due_here(const struct work *work, const char *workload, uint64_t version)
{
    const struct release *release = release_find(work, workload);

    return release != NULL && release->own.value.role == VALUE_RELEASE_RUNS &&
           release->failed != version;
}

void release_set_done(struct work *work, struct release *release, uint64_t version)
{
    struct value_release *value = &release->own.value;
    size_t at = 0;

    while (at < value->count && value->done[at] != version)
        at++;
    if (at == VALUE_RELEASE_DONE_MAX)
        at--;
    else if (at == value->count)
        value->count++;
    memmove(value->done + 1, value->done, at * sizeof *value->done);
    value->done[0] = version;
    release_store(work, release);
    work->dirty = true;
}

void release_set_undone(struct work *work, struct release *release, uint64_t version)
{
    struct value_release *value = &release->own.value;
    uint8_t kept = 0;

    for (size_t i = 0; i < value->count; i++)
        if (value->done[i] != version)
            value->done[kept++] = value->done[i];
    value->count = kept;
    release_store(work, release);
}

void release_store(struct work *work, const struct release *release)
{
    struct node_release *copy = outbox_alloc(work->outbox, sizeof *copy);

    if (copy == NULL)
        return;
    *copy = release->own;
    outbox_add(work->outbox, EFFECT_RELEASE)->release = copy;
}

void release_fail(struct work *work, struct release *release, uint64_t version, const char *why)
{
    release->failed = version;
    shorten_format(release->failure, sizeof release->failure,
                   "%s failed its release step on %s: %s", release->own.workload,
                   work->core->config.head.name, why);
    outbox_app_event(work->outbox, EFFECT_ERROR, release->own.workload, "%s", release->failure);
    work->dirty = true;
}

/* ---- the start ---- */

bool release_awaits_point(struct work *work, struct release *release, const struct desired *desired,
                          const struct desired_workload *w, const struct instance *first)
{
    struct release_point *point = &release->point;

    if (!work->core->config.makes_points || !points_are_automatic(desired, w->app))
        return false;
    if (point->version != result_release_version(w)) {
        *point = (struct release_point){.version = result_release_version(w),
                                        .number = ++work->releases->point_requests};
        snprintf(point->app, sizeof point->app, "%s", w->app);
        /* The time of the dumps says nothing about that of the next copy of the files. */
        update_copy_note_done(work, instance_find(work, first->name));
        (void)outbox_add(work->outbox, EFFECT_BACKUP);
    }
    return !point->is_made;
}

void release_start(struct work *work, struct release *release, const struct desired *desired,
                   const struct desired_workload *w, const struct instance *first)
{
    const struct data_claim *claim = kept_binding(work, first->workload, 0);
    struct desired_workload *step = outbox_alloc(work->outbox, sizeof *step);
    struct instance instance = {.workload = w};
    struct process *process;
    char name[INSTANCE_MAX];
    uint64_t generation;
    int rc;

    assert(release->running == 0);
    snprintf(name, sizeof name, "%s" RELEASE_SUFFIX, w->name);
    process = step != NULL ? process_create(work, &instance, name) : NULL;
    rc = process != NULL ? environment_render(work, process, &generation) : ERR_NOMEM;
    release->since = work->core->wall;
    if (rc == ERR_NONE) {
        struct effect_start start = environment_describe_start(work, process);

        *step = *w;
        step->data_from = w->data_from != NULL ? w->data_from : w->name; /* its folder and user */
        step->port_count = 0;
        step->hand_over = false;
        step->pre_start = step->post_stop = (struct desired_hook){0};
        release->running = result_release_version(w);
        start.desired = desired;
        start.workload = step;
        start.generation = release->running;
        start.args = w->release.hook.command;
        start.lease_until = mono_add(work->core->now, (int64_t)w->release.hook.timeout_s * 1000);
        start.folder = claim != NULL && claim->state == DATA_KEPT ? claim->folder : 0;
        start.quotes_error = true;
        copy_before_note_start(work, desired, w, first);
        outbox_add(work->outbox, EFFECT_START)->start = start;
        outbox_app_event(work->outbox, EFFECT_INFO, w->name, "%s runs its release step", w->name);
    } else if (rc == ERR_NOMEM) {
        work->outbox->no_memory = true;
    } else {
        release_fail(work, release, result_release_version(w), process->reason);
    }
    if (process != NULL)
        process_free_later(work, process);
}

/* ---- the end ---- */

static void describe_exit(const struct node_event_instance *event, char text[VALUE_REASON_MAX])
{
    const char *reason = event->reason != NULL ? event->reason : "";

    if (event->exit.kind == SUPERVISE_EXIT_LEASE)
        snprintf(text, VALUE_REASON_MAX, "it did not finish within its timeoutSeconds");
    else if (event->quotes_error)
        snprintf(text, VALUE_REASON_MAX, "%s", reason);
    else if (event->exit.kind == SUPERVISE_EXIT_FAILED)
        shorten_format(text, VALUE_REASON_MAX, "it could not be started: %s", reason);
    else
        shorten_format(text, VALUE_REASON_MAX, "it ended with status %d%s%s",
                       (int)process_exit_code(&event->exit), reason[0] != '\0' ? " " : "", reason);
}

static void finish(struct work *work, struct release *release,
                   const struct node_event_instance *event)
{
    char *name = strdup(event->instance), text[VALUE_REASON_MAX];
    uint64_t version = release->running;

    release->running = 0;
    work->dirty = true;
    if (event->exit.kind == SUPERVISE_EXIT_CODE && event->exit.value == 0) {
        release_set_done(work, release, version);
        outbox_app_event(work->outbox, EFFECT_INFO, release->own.workload,
                         "%s has finished its release step", release->own.workload);
    } else if (work->shutdown.phase == SHUTDOWN_NONE) { /* else the shutdown has ended it */
        describe_exit(event, text);
        release_fail(work, release, version, text);
    }
    if (name == NULL) {
        work->outbox->no_memory = true;
        return;
    }
    outbox_add(work->outbox, EFFECT_FORGET)->stop.instance = name;
    outbox_defer_free(work->outbox, name);
}

bool release_take_event(struct work *work, enum node_event_type type,
                        const struct node_event_instance *event)
{
    char workload[NODE_NAME_MAX + 1];
    struct release *release;

    if (!text_ends_with(event->instance, RELEASE_SUFFIX))
        return false;
    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(event->instance, "."),
             event->instance);
    release = release_add(work, workload);
    if (release == NULL)
        return true;
    if (type == NODE_FOUND) {
        release->running = event->generation;
        release->since = work->core->wall - mono_diff(work->core->now, event->started_at) / 1000;
    }
    /* EEXIST: the previous agentd has begun this start, and NODE_FOUND follows. */
    if (type == NODE_EXITED && release->running != 0 &&
        (event->exit.kind != SUPERVISE_EXIT_FAILED || event->exit.value != EEXIST))
        finish(work, release, event);
    return true;
}
