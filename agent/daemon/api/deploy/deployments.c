#include "agent/daemon/api/deploy/deployments.h"

#include <stdio.h>
#include <string.h>

#include "agent/daemon/api/deploy/release_json.h"
#include "agent/daemon/web/status_json.h"

struct deployment { /* the steps of one commit; NULL: it has no such step */
    const struct store_history *first, *applied, *ready, *failed; /* the last three: the newest */
};

static struct deployment collect(const struct store_history *steps, size_t count,
                                 const char *commit)
{
    struct deployment d = {0};

    for (size_t i = count; i-- > 0;) {
        const struct store_history *step = &steps[i];

        if (strcmp(step->commit.commit, commit) != 0)
            continue;
        if (d.first == NULL)
            d.first = step;
        if (step->state == STORE_FAILED)
            d.failed = step;
        else
            d.applied = step;
        if (step->ready_at != 0 && d.ready == NULL)
            d.ready = step;
    }
    return d;
}

/* Whether a commit that arrived before @d was applied again after a failure. */
static bool is_undone(const struct store_history *steps, size_t count, const struct deployment *d)
{
    for (const struct store_history *step = steps; step < d->applied; step++)
        if (step->state == STORE_APPLIED && step[1].state == STORE_FAILED &&
            collect(steps, count, step->commit.commit).first > d->first)
            return true;
    return false;
}

static const char *judge(const struct store_history *steps, size_t count, bool is_running,
                         const struct deployment *d)
{
    bool runs_again =
        is_running && d->applied != NULL && d->failed != NULL && d->applied < d->failed;

    if (!runs_again && d->failed != NULL && (d->ready == NULL || d->failed < d->ready))
        return "failed";
    if (d->ready != NULL) /* a later failure takes back only its own apps */
        return "ready";
    if (is_undone(steps, count, d))
        return "undone";
    return d->applied->reason[0] != '\0' ? "replaced" : "applied";
}

static json_t *make_entry(const struct deployment *d, const char *result, bool running)
{
    const struct store_commit *first = &d->first->commit;
    bool failed = strcmp(result, "failed") == 0;
    int64_t end = 0;

    if (failed && d->first->state == STORE_APPLIED)
        end = d->failed->commit.applied_at;
    else if (strcmp(result, "ready") == 0 && d->ready != NULL)
        end = d->ready->ready_at;
    return json_pack("{s:s, s:s, s:o, s:s, s:o, s:s, s:b}", "commit", first->commit, "subject",
                     d->applied != NULL ? d->applied->commit.subject : first->subject, "time",
                     status_json_time(first->applied_at), "result", result, "seconds",
                     first->applied_at > 0 && end >= first->applied_at
                         ? json_integer(end - first->applied_at)
                         : json_null(),
                     "reason", failed ? d->failed->reason : "", "running", (int)running);
}

json_t *deployments_list(const struct store_history *steps, size_t count, const char *running,
                         size_t limit)
{
    json_t *list = json_array();

    for (size_t i = 0; i < count && json_array_size(list) < limit; i++) {
        const char *commit = steps[i].commit.commit;
        struct deployment d = collect(steps, count, commit);
        bool is_running = strcmp(commit, running) == 0;

        if (d.first == &steps[i])
            json_array_append_new(list,
                                  make_entry(&d, judge(steps, count, is_running, &d), is_running));
    }
    return list;
}

void deployments_add_waiting(json_t *list, const struct status *status, size_t limit)
{
    for (size_t i = status->push_count; i-- > 0;) {
        const struct status_push *push = &status->pushes[i];
        struct store_history step = {.commit.applied_at = push->since};

        if (push->state != PUSH_WAITING || release_json_find_commit(list, push->commit) != NULL)
            continue;
        snprintf(step.commit.commit, sizeof step.commit.commit, "%s", push->commit);
        snprintf(step.commit.subject, sizeof step.commit.subject, "%s", push->subject);
        json_array_insert_new(list, 0,
                              make_entry(&(struct deployment){.first = &step}, "waiting", false));
    }
    while (json_array_size(list) > limit)
        json_array_remove(list, limit);
}
