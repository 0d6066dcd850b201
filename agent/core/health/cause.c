#include "agent/core/health/cause.h"

#include <stdio.h>

#include "agent/core/health/outage.h"

void cause_append_commits(const struct status *status, char *text, size_t size)
{
    const char *separator = ": ";

    for (size_t i = 0; i < status->node_count; i++) {
        const struct status_node *n = &status->nodes[i];
        size_t used = strlen(text);

        if (!status_is_present(n) || n->role == VALUE_ROLE_WITNESS)
            continue;
        snprintf(text + used, size - used, "%s%s runs %.10s", separator, n->name,
                 n->commit.commit[0] != '\0' ? n->commit.commit : "none");
        separator = ", ";
    }
}

const char *cause_crash_reason(const struct status *status, const struct status_app *app)
{
    for (size_t i = app->first; i < app->first + app->count; i++) {
        const struct status_instance *instance = &status->instances[i];

        if (instance->node_alive &&
            (instance->value.state == VALUE_BACKOFF || instance->value.state == VALUE_FAILED))
            return instance->value.reason;
    }
    return NULL;
}

static bool is_down(const struct status *status, const struct status_app *app)
{
    return app->object == NULL && outage_is_down(status, app);
}

static const struct status_app *find_down_dependency(const struct status *status,
                                                     const struct status_app *app)
{
    for (const char *const *name = app->depends_on; name != NULL && *name != NULL; name++)
        for (size_t i = 0; i < status->app_count; i++)
            if (is_down(status, &status->apps[i]) && strcmp(status->apps[i].name, *name) == 0)
                return &status->apps[i];
    return NULL;
}

const struct status_app *cause_find(const struct status *status, const struct status_app *app)
{
    const struct status_app *next;

    /* The dependencies of a valid commit have no cycle. */
    while ((next = find_down_dependency(status, app)) != NULL)
        app = next;
    if (app->object != NULL || app->pending != NULL || cause_crash_reason(status, app) != NULL)
        return app;
    for (size_t i = 0; i < status->app_count; i++) {
        next = &status->apps[i];
        if (cause_crash_reason(status, next) != NULL && is_down(status, next) &&
            strcmp(next->app, app->app) == 0)
            return next;
    }
    return app;
}
