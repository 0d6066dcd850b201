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

/* ---- the revisions ---- */

/* NULL: the state does not keep its commit from being ready. */
static const char *find_result(const char *state)
{
    static const char *const results[][2] = {{"waiting", "waiting"},
                                             {"building", "waiting"},
                                             {"checking", "checking"},
                                             {"unhealthy", "not ready"},
                                             {"failed", "failed"}};

    for (size_t i = 0; i < sizeof results / sizeof results[0]; i++)
        if (strcmp(results[i][0], state) == 0)
            return results[i][1];
    return NULL;
}

static const struct deployment_known *find_known(const struct deployments_known *known,
                                                 const char *commit)
{
    for (size_t i = 0; i < known->count; i++)
        if (strcmp(known->items[i].commit, commit) == 0)
            return &known->items[i];
    return NULL;
}

static void add_known(struct deployments_known *known, const struct status_candidate *c)
{
    struct deployment_known item = {.result = find_result(c->state)};

    if (item.result == NULL || find_known(known, c->commit) != NULL)
        return;
    snprintf(item.commit, sizeof item.commit, "%s", c->commit);
    if (strcmp(item.result, "failed") == 0)
        memcpy(item.reason, c->cause, sizeof item.reason);
    if (known->count < DEPLOYMENTS_KNOWN_MAX)
        known->items[known->count++] = item;
    else
        known->is_complete = false;
}

void deployments_read_revisions(struct deployments_known *known, const struct status *status)
{
    known->is_complete = status->revision_count > 0;
    for (size_t i = 0; i < status->revision_count; i++)
        for (size_t k = 0; k < status->revisions[i].count; k++)
            add_known(known, &status->revisions[i].candidates[k]);
}

static bool has_result(const json_t *entry, const char *result)
{
    return strcmp(json_string_value(json_object_get(entry, "result")), result) == 0;
}

void deployments_correct(json_t *list, const struct deployments_known *known)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        json_t *entry = json_array_get(list, i);
        const struct deployment_known *item =
            find_known(known, json_string_value(json_object_get(entry, "commit")));
        /* The node's health may be that of an earlier commit, to another app. */
        bool has_node_health = has_result(entry, "checking") || has_result(entry, "not ready");

        if (item != NULL && !has_result(entry, item->result)) {
            json_object_set_new(entry, "result", json_string(item->result));
            json_object_set_new(entry, "reason", status_json_text(item->reason));
        } else if (item == NULL && has_node_health && known->is_complete) {
            json_object_set_new(entry, "result", json_string("ready"));
        }
    }
}
