#include "tools/agentctl/lib/app_revisions.h"

#include <stdio.h>

#include "agent/deploy/git/os_git_changes.h"

const json_t *app_revisions_find(const json_t *status, const char *app)
{
    return member_find(json_object_get(status, "revisions"), "app", app);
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

bool app_revisions_await_node(const json_t *status)
{
    const json_t *apps = json_object_get(status, "revisions");

    for (size_t i = 0; i < json_array_size(apps); i++)
        if (!member_is(json_array_get(apps, i), "waitsFor", ""))
            return true;
    return false;
}

static void put_commit(struct table *table, const json_t *object, const char *member)
{
    const char *commit = member_string(object, member);

    table_cell(table, TABLE_PLAIN, "%.10s", commit[0] != '\0' ? commit : "-");
}

void app_revisions_print(const struct context *context, const json_t *status)
{
    static const char *const columns[] = {"APP",       "APPLIED", "LAST GOOD",
                                          "CANDIDATE", "STATE",   NULL};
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
