#include "agent/daemon/api/deploy/deployments.h"

#include <stdio.h>
#include <string.h>

#include "agent/web/status_json.h"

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

static const char *judge_running(const struct value_commit *own)
{
    if (own->health == VALUE_HEALTH_TRYING || own->health == VALUE_HEALTH_READY)
        return "checking";
    return own->health == VALUE_HEALTH_UNHEALTHY ? "not ready" : "ready";
}

static const char *judge(const struct store_history *steps, size_t count,
                         const struct value_commit *own, const struct deployment *d)
{
    const char *commit = d->first->commit.commit;

    if (strcmp(commit, own->next) == 0)
        return "waiting";
    if (strcmp(commit, own->commit) == 0 && strcmp(commit, own->bad) != 0)
        return judge_running(own);
    if (d->failed != NULL && (d->ready == NULL || d->failed < d->ready))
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

json_t *deployments_list(const struct store_history *steps, size_t count,
                         const struct value_commit *own, const struct status_held *held,
                         size_t limit)
{
    struct store_history waiting = {.commit.applied_at = held->since};
    json_t *list = json_array();

    snprintf(waiting.commit.commit, sizeof waiting.commit.commit, "%s", own->next);
    snprintf(waiting.commit.subject, sizeof waiting.commit.subject, "%s", held->subject);
    if (own->next[0] != '\0' && limit > 0 && collect(steps, count, own->next).first == NULL)
        json_array_append_new(
            list, make_entry(&(struct deployment){.first = &waiting}, "waiting", false));
    for (size_t i = 0; i < count && json_array_size(list) < limit; i++) {
        const char *commit = steps[i].commit.commit;
        struct deployment d = collect(steps, count, commit);

        if (d.first == &steps[i])
            json_array_append_new(list, make_entry(&d, judge(steps, count, own, &d),
                                                   strcmp(commit, own->commit) == 0));
    }
    return list;
}
