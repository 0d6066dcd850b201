#include "tools/agentctl/deploy/progress/earlier_agent.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/deploy/verdict.h"
#include "tools/agentctl/lib/app_revisions.h"

#define PATH_SIZE 256

/* An agent before 0.5 speaks only of each node's newest commit. */
static const char *find_state_of_nodes(const json_t *status, const char *commit)
{
    const json_t *nodes = json_object_get(status, "nodes");
    size_t live = 0, good = 0;

    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *state = verdict_state(json_array_get(nodes, i));

        if (verdict_names(state, "givenUp", commit))
            return "failed";
        live += state != NULL;
        good += verdict_names(state, "commit", commit) && member_is(state, "health", "good");
    }
    return live > 0 && good == live ? "ready" : "unknown";
}

/* The first app that has not passed decides. */
static void add_app(json_t *record, const json_t *app, const char *commit)
{
    const json_t *candidate = json_object_get(app, "candidate");
    const char *state = json_object_get(app, "waitsFor") != NULL ? "checking" : "ready";
    json_t *apps = json_object_get(record, "apps");

    if (verdict_names(candidate, "commit", commit))
        state = member_string(candidate, "state");
    else if (!verdict_names(app, "good", commit) && !verdict_names(app, "passedWith", commit))
        return;
    if (json_array_size(apps) == 0 || verdict_exit_status(verdict_read(record)) == 0)
        json_object_update_new(record,
                               json_pack("{s:s, s:s, s:s, s:b, s:{s:s}}", "state", state, "app",
                                         member_string(app, "app"), "runs",
                                         member_string(app, "revision"), "current", true, "cause",
                                         "message", member_string(candidate, "cause")));
    json_array_append(apps, json_object_get(app, "app"));
}

/* The process that has failed, such as "web.0_", has certainly run on its folder. */
static void add_failure(json_t *record, const json_t *failure)
{
    const json_t *culprit = json_object_get(failure, "culprit");
    const char *log = member_string(failure, "log");
    json_t *cause = json_deep_copy(failure);
    json_t *folder = text_ends_with(log, ".release")
                         ? json_sprintf("%.*s.0", (int)strcspn(log, "."), log)
                         : json_stringn(log, strcspn(log, "_"));

    json_object_set(cause, "message", json_object_get(failure, "cause"));
    json_object_set(cause, "code", json_object_get(culprit, "stage"));
    json_object_set(cause, "workload", json_object_get(culprit, "workload"));
    json_object_set(record, "applied", json_object_get(culprit, "applied"));
    json_object_update_new(record, json_pack("{s:o, s:[o], s:b}", "cause", cause, "ranOnData",
                                             folder, "current", true));
}

json_t *earlier_agent_make_verdict(const json_t *status, const char *commit, struct err *err)
{
    const json_t *apps = json_object_get(status, "revisions");
    json_t *record = json_pack("{s:s, s:s, s:b, s:[]}", "commit", commit, "state",
                               find_state_of_nodes(status, commit), "applied", true, "apps");

    if (record == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    for (size_t i = 0; i < json_array_size(apps); i++)
        add_app(record, json_array_get(apps, i), commit);
    if (verdict_names(json_object_get(status, "failure"), "commit", commit))
        add_failure(record, json_object_get(status, "failure"));
    return record;
}

static void copy_result(json_t *release, const json_t *history)
{
    const char *commit = member_string(release, "commit");
    const json_t *entry = member_find(json_object_get(history, "deployments"), "commit", commit);
    const char *result = member_string(entry, "result");

    if (member_true(release, "setAside") && !member_true(release, "running"))
        result = "set aside";
    else if (member_find(json_object_get(history, "goodRevisions"), "commit", commit) != NULL)
        result = "ready";
    else if (entry == NULL || strcmp(result, "applied") == 0)
        result = "unknown";
    json_object_update_new(release, json_pack("{s:s, s:s}", "result", result, "reason",
                                              member_string(entry, "reason")));
}

json_t *earlier_agent_fetch_releases(const struct context *context, const char *app,
                                     struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err), *history = NULL, *document = NULL;
    char path[PATH_SIZE];
    json_t *items;

    snprintf(path, sizeof path, "/v1/history?limit=1000&app=%s", app);
    if (status != NULL)
        history = client_get(context, path, err);
    snprintf(path, sizeof path, "/v1/releases?app=%s&running=%.40s", app,
             member_string(app_revisions_find(status, app), "revision"));
    if (history != NULL)
        document = client_get(context, path, err);
    items = json_object_get(document, "items");
    for (size_t i = 0; i < json_array_size(items); i++)
        copy_result(json_array_get(items, i), history);
    json_decref(history);
    json_decref(status);
    return document;
}
