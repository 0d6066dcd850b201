#include "agent/daemon/image_watch.h"

#include "agent/core/node_troubles.h"
#include "agent/core/points.h"
#include "agent/desired/results.h"
#include "agent/sys/os_clock.h"
#include "proto/base/text.h"
#include "proto/base/trouble_subjects.h"

#define HOUR_MS INT64_C(3600000)
#define TIMEOUT_MS (30 * HOUR_MS) /* above the longest window */
#define REPORT_MS (24 * HOUR_MS)  /* for which the status has the results of a window */

/* Replaces the *@published problems by @problems, which may be NULL. Each is an array of its
 * sentence, its advice and its command. */
static void publish(const struct image_watch *watch, json_t **published, json_t *problems)
{
    const char *subject, *what, *advice, *command;
    struct problem problem;
    json_t *item;

    json_object_foreach(*published, subject, item)
    {
        if (json_object_get(problems, subject) == NULL)
            queue_trouble(watch->queue, subject, NULL);
    }
    json_object_foreach(problems, subject, item)
    {
        if (json_unpack(item, "[sss]", &what, &advice, &command) != 0)
            continue;
        problem_describe(&problem, "%s", what);
        advice_set(&problem.next, "%s", advice);
        advice_add_command(&problem.next, "%s", command);
        queue_problem(watch->queue, subject, &problem);
    }
    json_decref(*published);
    *published = json_incref(problems);
}

static void on_ended(void *context, struct agent_job *job)
{
    struct image_watch *watch = context;
    json_t *newer = json_object(), *updates = json_object(), *item;
    const char *subject;

    json_object_foreach(job->result, subject, item)
    {
        bool is_update = text_starts_with(subject, TROUBLE_IMAGE_UPDATED) ||
                         text_starts_with(subject, TROUBLE_IMAGE_NOT_UPDATED);

        (void)json_object_set(is_update ? updates : newer, subject, item);
    }
    if (job->err.code == ERR_NONE)
        publish(watch, &watch->newer, newer);
    if (json_object_size(updates) > 0) {
        publish(watch, &watch->updates, updates);
        watch->updates_end = mono_add(os_clock_now(), REPORT_MS);
    }
    json_decref(newer);
    json_decref(updates);
}

/* 0: there is no image. */
static uint64_t hash_images(const struct desired *desired)
{
    uint64_t hash = 0;

    for (const struct desired_workload *w = desired->workloads;
         w < desired->workloads + desired->workload_count; w++)
        if (w->image != NULL)
            hash = hash64_mix(hash64_mix(hash, hash64_string(w->name)), w->image->key) | 1U;
    return hash;
}

void image_watch_check(struct image_watch *watch)
{
    const struct node *node = watch->self->node;
    const struct desired *desired = node != NULL ? node_desired(node) : NULL;
    struct agent_job_spec spec = {AGENT_JOB_IMAGES, "",    NULL,
                                  on_ended,         watch, .timeout_ms = TIMEOUT_MS};
    mono_t now = os_clock_now();
    int64_t window_end;
    uint64_t images;
    bool opens;

    if (desired == NULL || watch->self->stopping ||
        agent_job_is_running(job_table_next(watch->table, NULL, AGENT_JOB_IMAGES, NULL)))
        return;
    if (mono_reached(now, watch->updates_end))
        publish(watch, &watch->updates, NULL);
    images = node_is_first_present(node) ? hash_images(desired) : 0;
    /* Starting a program from a card that hangs would stop the event loop. */
    if (images == 0 || problem_is_disk_failure(node_disk_problem(node))) {
        publish(watch, &watch->newer, NULL);
        watch->images = 0;
        return;
    }
    window_end = node_find_image_window(node, os_clock_wall_ms() / 1000);
    opens = window_end != 0 && window_end != watch->window_end;
    if (images == watch->images && !opens && !mono_reached(now, watch->due))
        return;
    /* The job remembers the answers, and asks again only when they are a day old. */
    spec.order = json_pack("{s:b, s:I}", "asksAll", watch->images == 0, "updatesUntil",
                           (json_int_t)(opens ? window_end : 0));
    watch->images = images;
    watch->window_end = window_end;
    watch->due = mono_add(now, HOUR_MS);
    (void)job_table_start(watch->table, &spec, NULL);
}

void image_watch_close(struct image_watch *watch)
{
    json_decref(watch->newer);
    json_decref(watch->updates);
    watch->newer = watch->updates = NULL;
}
