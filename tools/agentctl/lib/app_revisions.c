#include "tools/agentctl/lib/app_revisions.h"

#include <stdio.h>

#include "agent/git/os_git_changes.h"
#include "proto/base/text.h"

const json_t *app_revisions_find(const json_t *status, const char *app)
{
    return member_find(json_object_get(status, "revisions"), "app", app);
}

static bool names_commit(const json_t *object, const char *member, const char *commit)
{
    return commit[0] != '\0' && text_starts_with(member_string(object, member), commit);
}

static const json_t *find_candidate(const json_t *app, const char *commit)
{
    const json_t *candidate = json_object_get(app, "candidate");

    for (size_t i = 0; candidate != NULL && !names_commit(candidate, "commit", commit); i++)
        candidate = json_array_get(json_object_get(app, "earlier"), i);
    return candidate;
}

struct change_outcome app_revisions_judge_app(const json_t *app, const char *commit)
{
    static const struct {
        const char *state;
        enum change_result result;
    } results[] = {{"waiting", CHANGE_WAITING},     {"building", CHANGE_WAITING},
                   {"suspended", CHANGE_SUSPENDED}, {"checking", CHANGE_CHECKING},
                   {"unhealthy", CHANGE_UNHEALTHY}, {"untried", CHANGE_PASSED},
                   {"failed", CHANGE_FAILED}};
    struct change_outcome outcome = {CHANGE_UNKNOWN, app, find_candidate(app, commit)};

    if (names_commit(app, "good", commit) || names_commit(app, "passedWith", commit))
        outcome.result = CHANGE_PASSED;
    for (size_t i = 0; i < sizeof results / sizeof results[0]; i++)
        if (member_is(outcome.candidate, "state", results[i].state))
            outcome.result = results[i].result;
    if (outcome.result == CHANGE_PASSED && json_object_get(app, "waitsFor") != NULL)
        outcome.result = CHANGE_PASSED_HERE;
    return outcome;
}

struct change_outcome app_revisions_judge(const json_t *status, const char *commit)
{
    const json_t *apps = json_object_get(status, "revisions");
    struct change_outcome outcome = {0};

    for (size_t i = 0; i < json_array_size(apps); i++) {
        struct change_outcome one = app_revisions_judge_app(json_array_get(apps, i), commit);

        if (one.result > outcome.result)
            outcome = one;
    }
    return outcome;
}

const char *app_revisions_last_commit(const json_t *app)
{
    const json_t *candidate = json_object_get(app, "candidate");

    if (json_is_object(candidate))
        return member_string(candidate, "commit");
    return member_string(app, json_object_get(app, "passedWith") != NULL ? "passedWith" : "good");
}

const json_t *app_revisions_find_state(const json_t *status, const char *state)
{
    const json_t *apps = json_object_get(status, "revisions");

    for (size_t i = 0; i < json_array_size(apps); i++)
        if (member_is(json_object_get(json_array_get(apps, i), "candidate"), "state", state))
            return json_array_get(apps, i);
    return NULL;
}

bool app_revisions_are_open(const json_t *status)
{
    return app_revisions_find_state(status, "waiting") != NULL ||
           app_revisions_find_state(status, "building") != NULL ||
           app_revisions_find_state(status, "checking") != NULL;
}

static void put_commit(struct table *table, const json_t *object, const char *member)
{
    const char *commit = member_string(object, member);

    table_cell(table, TABLE_PLAIN, "%.10s", commit[0] != '\0' ? commit : "-");
}

void app_revisions_print(const struct context *context, const json_t *status)
{
    static const char *const columns[] = {"APP", "RUNS", "LAST GOOD", "CANDIDATE", "STATE", NULL};
    const json_t *apps = json_object_get(status, "revisions");
    struct table *table = NULL;

    for (size_t i = 0; i < json_array_size(apps); i++) {
        const json_t *app = json_array_get(apps, i), *c = json_object_get(app, "candidate");
        const char *cause = member_string(c, "cause");

        if (!json_is_object(c) || member_is(app, "app", PART_OTHER))
            continue;
        if (table == NULL) {
            printf("\n");
            table = table_new(context, columns);
        }
        table_cell(table, TABLE_PLAIN, "%s", member_string(app, "app"));
        put_commit(table, app, "revision");
        put_commit(table, app, "good");
        put_commit(table, c, "revision");
        table_cell(table, member_is(c, "state", "failed") ? TABLE_BAD : TABLE_WARNING, "%s%s%s",
                   member_string(c, "state"), cause[0] != '\0' ? ": " : "", cause);
    }
    if (table != NULL)
        table_print(table);
}
