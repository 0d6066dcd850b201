#include "agent/desired/points.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/id.h"
#include "proto/base/text.h"

/* An app's own server keeps its password after an unlink. */
static bool runs_without(const struct desired *desired, const char *app, const char *secret)
{
    bool has_workloads = false;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (!text_equals(w->app, app))
            continue;
        if (text_list_has(w->secrets, secret))
            return false;
        has_workloads = true;
    }
    return has_workloads;
}

static bool has_login(const struct desired *desired, const char *app,
                      const struct desired_workload *server)
{
    char login[(size_t)2 * NODE_NAME_MAX + sizeof "-for-"];

    snprintf(login, sizeof login, "%.63s-for-%.63s", server->name, app);
    return desired_secret(desired, login) != NULL;
}

/* Whether @value is a URL or a connection string of libpq with that database. */
static bool names_database(const char *value, const char *database)
{
    static const char *const beginnings[] = {"}/", "dbname="};

    for (size_t i = 0; i < sizeof beginnings / sizeof beginnings[0]; i++) {
        const char *at = strstr(value, beginnings[i]);

        if (at == NULL)
            continue;
        at += strlen(beginnings[i]);
        if (text_starts_with(at, database) && strchr("? ", at[strlen(database)]) != NULL)
            return true;
    }
    return false;
}

/* The server's first user has the secret that is named like the server. */
static bool uses_database(const struct desired_workload *w, const struct desired_workload *server,
                          const char *database)
{
    if (!text_list_has(w->secrets, server->name))
        return false;
    for (size_t i = 0; i < w->env.count; i++) {
        const char *value = w->env.pairs[i].value;

        if (strcmp(value, database) == 0 || names_database(value, database))
            return true;
    }
    return false;
}

const char *points_find_shared(const struct desired *desired, const char *app,
                               const struct desired_workload *server)
{
    const char *database = desired_map_get(&server->env, "SHARED_DATABASE");

    if (database == NULL || text_equals(server->app, app) || has_login(desired, app, server))
        return NULL;
    for (size_t i = 0; i < desired->workload_count; i++)
        if (text_equals(desired->workloads[i].app, app) &&
            uses_database(&desired->workloads[i], server, database))
            return database;
    return NULL;
}

bool points_include_server(const struct desired *desired, const char *app,
                           const struct desired_workload *server)
{
    const char *dash;

    if (server->backup.restore.command == NULL || server->replicas == 0 ||
        text_equals(server->app, app))
        return false;
    dash = strchr(server->name, '-');
    if (dash != NULL)
        return text_equals(dash + 1, app) && !runs_without(desired, app, server->name);
    return has_login(desired, app, server) || points_find_shared(desired, app, server) != NULL;
}

uint64_t points_folder(const struct desired *desired, const char *app)
{
    uint64_t folder = hash64_string(app);

    for (size_t i = 0; i < desired->workload_count; i++)
        if (points_include_server(desired, app, &desired->workloads[i]))
            folder += hash64_string(desired->workloads[i].name);
    return folder | 1U;
}

bool points_are_automatic(const struct desired *desired, const char *app)
{
    bool has_server = false;

    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->backup.suspend && text_equals(w->app, app))
            return false;
        has_server = has_server || points_include_server(desired, app, w);
    }
    return has_server;
}

uint64_t points_digest(const struct desired *desired, const char *app)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < desired->workload_count; i++)
        if (strcmp(desired->workloads[i].app, app) == 0)
            sum += desired->workloads[i].generation;
    return sum;
}
