#include "agent/daemon/api/deploy/release_json.h"

#include <string.h>

#include "agent/daemon/web/status_json.h"
#include "agent/data/listing.h"
#include "proto/base/text.h"

static json_t *cause_json(const struct release_cause *cause)
{
    return json_pack("{s:s, s:o, s:o, s:o}", "code", release_cause_name(cause->code), "workload",
                     status_json_text(cause->workload), "node",
                     status_json_text(cause->detail.node), "message",
                     status_json_text(cause->detail.cause));
}

static json_t *failure_json(const struct release_cause *cause)
{
    json_t *object = cause_json(cause);

    json_object_set_new(object, "log", status_json_text(cause->detail.log));
    json_object_set_new(object, "since", status_json_time(cause->detail.since));
    json_object_set_new(object, "until", status_json_time(cause->detail.until));
    return object;
}

static void add_name(json_t *record, const char *member, const char *name)
{
    if (json_object_get(record, member) == NULL)
        json_object_set_new(record, member, json_array());
    if (!listing_has_name(json_object_get(record, member), name))
        json_array_append_new(json_object_get(record, member), json_string(name));
}

/* Adds what the failure of the release at the index @at has touched. */
static void add_effects(json_t *record, const struct release_log *log, size_t at)
{
    const struct value_app_release *value = &log->items[at]->value;
    const struct app_release *before = release_log_at(log, value->app, ++at);
    const char *workload = value->cause.workload;
    char folder[INSTANCE_MAX];

    if (value->result != APP_RELEASE_FAILED)
        return;
    for (const char *rest = value->folders; release_next_folder(&rest, folder);)
        add_name(record, "ranOnData", folder);
    if (value->has_more_folders)
        json_object_set_new(record, "ranOnMoreData", json_true());
    if (before != NULL && workload[0] != '\0' &&
        strcmp(before->value.cause.workload, workload) == 0)
        json_object_set_new(record, "failedBefore", json_string(before->value.commit));
    for (; before != NULL && before->value.result == APP_RELEASE_REPLACED;
         before = release_log_at(log, value->app, ++at))
        add_name(record, "alsoUndone", before->value.commit);
}

static json_t *view_json(const struct release_log *log, const struct release_view *view)
{
    json_t *record = json_pack("{s:s}", "state", release_state_name(view->state));
    const struct value_app_release *value;
    const struct app_release *next;

    if (view->state >= RELEASE_STATE_BLOCKED)
        json_object_set_new(record, "cause", failure_json(&view->cause));
    if (view->wait.code != CAUSE_UNKNOWN)
        json_object_set_new(record, "waitsFor", cause_json(&view->wait));
    if (view->record == NULL)
        return record;
    value = &view->record->value;
    json_object_update_new(
        record, json_pack("{s:s, s:s, s:s, s:s, s:b, s:b, s:b}", "app", value->app, "commit",
                          value->commit, "revision", value->revision, "runs", view->runs, "current",
                          (int)view->record->is_current, "applied", (int)value->was_applied,
                          "agreed", (int)value->is_agreed));
    next = view->at > 0 ? release_log_at(log, value->app, view->at - 1) : NULL;
    if (next != NULL && !view->record->is_current)
        json_object_set_new(record, "replacedBy", json_string(next->value.commit));
    add_effects(record, log, view->at);
    return record;
}

json_t *release_json_list(const struct commits *commits, const char *app)
{
    const struct release_log *log = release_view_log(commits);
    json_t *list = json_array();

    for (size_t at = release_log_first(log, app); release_log_at(log, app, at) != NULL; at++) {
        const struct release_view view = release_view_make(commits, at);

        json_array_append_new(list, view_json(log, &view));
    }
    return list;
}

json_t *release_json_verdict(const struct commits *commits, const struct release_view *view,
                             const char *prefix)
{
    const struct release_log *log = release_view_log(commits);
    json_t *verdict = json_pack("{s:s, s:s, s:s, s:[]}", "apiVersion", API_VERSION, "kind",
                                "Verdict", "commit", prefix, "apps");

    json_object_update_new(verdict, view_json(log, view));
    /* A commit has passed only when it has on every present node. */
    if (view->state <= RELEASE_STATE_SUSPENDED && view->wait.code != CAUSE_UNKNOWN)
        json_object_set_new(verdict, "state", json_string("checking"));
    for (size_t at = 0; at < log->count; at++) {
        const struct value_app_release *value = &log->items[at]->value;

        if (!text_starts_with(value->commit, prefix))
            continue;
        json_array_append_new(json_object_get(verdict, "apps"), json_string(value->app));
        add_effects(verdict, log, at);
    }
    return verdict;
}

/* The index of the first entry that is known to be older than the commit at @place. */
static size_t find_older(const json_t *deployments, const json_t *places, uint32_t place)
{
    size_t at = 0;

    for (; at < json_array_size(deployments); at++) {
        const char *commit = release_json_string(json_array_get(deployments, at), "commit");
        const json_t *known = json_object_get(places, commit);

        if (known != NULL && json_integer_value(known) < place)
            break;
    }
    return at;
}

void release_json_add_missed(const struct commits *commits, json_t *deployments, size_t limit)
{
    const struct release_log *log = release_view_log(commits);
    json_t *places = json_object();

    for (size_t i = 0; i < log->count; i++)
        json_object_set_new(places, log->items[i]->value.commit,
                            json_integer(log->items[i]->value.place));
    for (size_t i = 0; i < log->count; i++) {
        const struct value_app_release *value = &log->items[i]->value;
        bool is_ready = value->result == APP_RELEASE_READY;

        if ((!is_ready && value->result != APP_RELEASE_FAILED) ||
            release_json_find_commit(deployments, value->commit) != NULL)
            continue;
        json_array_insert_new(deployments, find_older(deployments, places, value->place),
                              json_pack("{s:s, s:s, s:n, s:o, s:b}", "commit", value->commit,
                                        "result", is_ready ? "ready" : "failed", "seconds",
                                        "reason", status_json_text(value->cause.detail.cause),
                                        "running", 0));
        if (json_array_size(deployments) > limit)
            json_array_remove(deployments, limit);
    }
    json_decref(places);
}

void release_json_set_results(const struct commits *commits, json_t *deployments)
{
    static const char *const results[] = {
        [RELEASE_STATE_READY] = "ready",         [RELEASE_STATE_UNTRIED] = "ready",
        [RELEASE_STATE_SUSPENDED] = "ready",     [RELEASE_STATE_CHECKING] = "checking",
        [RELEASE_STATE_WAITING] = "waiting",     [RELEASE_STATE_BUILDING] = "waiting",
        [RELEASE_STATE_UNHEALTHY] = "not ready", [RELEASE_STATE_FAILED] = "failed"};

    for (size_t i = 0; i < json_array_size(deployments); i++) {
        json_t *entry = json_array_get(deployments, i);
        const struct release_view view =
            release_view_commit(commits, release_json_string(entry, "commit"));
        /* The history keeps a failure, also if a later commit has brought its revision through. */
        bool keeps_failure =
            strcmp(release_json_string(entry, "result"), "failed") == 0 &&
            (view.state <= RELEASE_STATE_SUSPENDED || view.state == RELEASE_STATE_FAILED);

        if (keeps_failure && view.state == RELEASE_STATE_READY)
            json_object_set_new(entry, "reason",
                                json_sprintf("%s. It was tried again later, and has passed",
                                             release_json_string(entry, "reason")));
        if (results[view.state] == NULL || keeps_failure)
            continue;
        json_object_set_new(entry, "result", json_string(results[view.state]));
        if (view.state >= RELEASE_STATE_CHECKING && view.state != RELEASE_STATE_FAILED)
            json_object_set_new(entry, "seconds", json_null());
        json_object_set_new(
            entry, "reason",
            status_json_text(view.state == RELEASE_STATE_FAILED ? view.cause.detail.cause : ""));
    }
}
