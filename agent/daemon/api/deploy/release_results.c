#include "agent/daemon/api/deploy/release_results.h"

#include <string.h>

#include "agent/daemon/api/deploy/release_json.h"

static bool has_text(const json_t *object, const char *member, const char *text)
{
    return strcmp(release_json_string(object, member), text) == 0;
}

static bool has_flag(const json_t *object, const char *member)
{
    return json_is_true(json_object_get(object, member));
}

static bool has_verdict(const json_t *release)
{
    return has_text(release, "result", "ready") || has_text(release, "result", "failed");
}

/* What this node has dropped may have run on one that it has not asked. */
static bool is_conclusive(const json_t *record)
{
    if (has_text(record, "state", "dropped"))
        return has_flag(record, "agreed");
    return record != NULL && !has_text(record, "state", "unknown");
}

static void add_result(json_t *release, json_t *record, const json_t *earlier)
{
    const char *result = has_flag(release, "dropped") ? "dropped" : "unknown", *reason = "";
    /* The history speaks of the whole commit, which may have passed for another app. */
    bool has_history = earlier != NULL && !has_text(record, "state", "dropped");

    if (has_flag(release, "setAside") && !has_flag(release, "running")) {
        result = "set aside";
    } else if (is_conclusive(record)) {
        const json_t *cause = json_object_get(record, "cause");

        result = release_json_string(record, "state");
        if (cause == NULL && strcmp(result, "ready") != 0)
            cause = json_object_get(record, "waitsFor");
        reason = release_json_string(cause, "message");
    } else if (has_history && !has_text(earlier, "result", "applied")) {
        result = release_json_string(earlier, "result");
        reason = release_json_string(earlier, "reason");
    }
    json_object_update_new(release, json_pack("{s:s, s:s, s:O*}", "result", result, "reason",
                                              reason, "record", record));
}

/* A revision from before 0.5 is a commit of the whole repository, and need not be a release. */
static json_t *find_record(const json_t *records, const json_t *release)
{
    json_t *record = release_json_find_commit(records, release_json_string(release, "commit"));

    if (is_conclusive(record) || !has_flag(release, "running"))
        return record;
    return release_json_find_commit(records,
                                    release_json_string(json_array_get(records, 0), "runs"));
}

void release_results_add(json_t *releases, const json_t *records, const json_t *earlier)
{
    const json_t *merge = NULL; /* whose taken version is still to come */

    for (size_t i = 0; i < json_array_size(releases); i++) {
        json_t *release = json_array_get(releases, i), *record = find_record(records, release);

        add_result(release, record,
                   release_json_find_commit(earlier, release_json_string(release, "commit")));
        if (merge != NULL && has_text(release, "code", release_json_string(merge, "code")) &&
            !has_flag(release, "setAside")) {
            if (has_verdict(merge) && !has_verdict(release) && !has_flag(record, "current"))
                json_object_set(release, "result", json_object_get(merge, "result"));
            merge = NULL;
        }
        if (has_flag(release, "merge"))
            merge = release;
    }
}

enum server { SERVER_NEW, SERVER_OLD, SERVER_NONE };

/* Which version the changed workloads of @app run. The new one counts from its first start. */
static enum server find_server(const struct status *status, const char *app)
{
    bool has_old = false, is_waiting = false;

    for (const struct status_app *w = status->apps; w < status->apps + status->app_count; w++) {
        if (w->changed_by == NULL || strcmp(w->app, app) != 0)
            continue;
        for (size_t i = w->first; i < w->first + w->count; i++) {
            const struct status_instance *instance = &status->instances[i];

            if (!instance->node_alive || instance->value.state == VALUE_WAITING)
                is_waiting = true;
            else if (instance->outdated)
                has_old = true;
            else
                return SERVER_NEW;
        }
    }
    if (has_old)
        return SERVER_OLD;
    return is_waiting ? SERVER_NONE : SERVER_NEW;
}

const char *release_results_find_serving(const struct status *status, const char *app)
{
    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *one = &status->revisions[i];
        enum server server;

        if (strcmp(one->app, app) != 0)
            continue;
        server = strcmp(one->revision, one->good) != 0 ? find_server(status, app) : SERVER_OLD;
        if (server != SERVER_OLD)
            return server == SERVER_NEW ? one->revision : "";
        /* The commit that has deployed it is later than the revision if it changed no file. */
        return one->passed_with[0] != '\0' ? one->passed_with : one->good;
    }
    return "";
}

const char *release_results_find_wait(const struct status *status, const char *app,
                                      const char *node)
{
    for (const struct status_app *w = status->apps; w < status->apps + status->app_count; w++) {
        if (w->changed_by == NULL || strcmp(w->app, app) != 0)
            continue;
        for (size_t i = w->first; i < w->first + w->count; i++) {
            const struct status_instance *instance = &status->instances[i];
            bool is_unready = instance->outdated || instance->value.state != VALUE_READY;

            if (is_unready && instance->value.reason[0] != '\0' &&
                strcmp(instance->node_name, node) == 0)
                return instance->value.reason;
        }
    }
    return NULL;
}
