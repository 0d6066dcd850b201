#include "agent/daemon/api/deploy/app_part.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/policy/policy.h"
#include "proto/base/text.h"

static void add_app_of(struct app_names *apps, const struct desired *desired, const char *workload)
{
    const struct desired_workload *w = desired_workload(desired, workload);

    if (w != NULL)
        app_names_add(apps, w->app);
}

static void list_needed(const struct desired *desired, struct app_names *needed)
{
    for (size_t i = 0; i < desired->workload_count; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (!w->links->is_pushed)
            app_names_add(needed, w->app);
        for (const char *const *linked = w->links->workloads; *linked != NULL; linked++)
            add_app_of(needed, desired, *linked);
    }
}

/* Another app's Route can give a host of @app its certificate. */
static void list_sharing_hosts(const struct desired *desired, const char *app,
                               struct app_names *needed)
{
    for (size_t i = 0; i < desired->route_count; i++) {
        const struct desired_route *own = &desired->routes[i];

        if (strcmp(own->app, app) != 0)
            continue;
        for (const char *const *host = own->hosts; *host != NULL; host++)
            for (size_t k = 0; k < desired->route_count; k++)
                if (desired_route_has_host(&desired->routes[k], *host))
                    app_names_add(needed, desired->routes[k].app);
    }
}

struct recipe *app_part_choose(const struct recipe *running, const struct desired *desired,
                               const char *app)
{
    struct recipe *part = calloc(1, recipe_size(running->count + desired->workload_count));
    struct app_names needed = {0}, left_out = {0};

    if (part == NULL)
        return NULL;
    memcpy(part, running, recipe_size(0));
    part->count = 0;
    app_names_add(&needed, app);
    list_needed(desired, &needed);
    list_sharing_hosts(desired, app, &needed);
    for (size_t i = 0; i < desired->workload_count && !needed.no_memory; i++) {
        const char *other = desired->workloads[i].app;

        if (app_names_contain(&needed, other) || app_names_contain(&left_out, other))
            continue;
        app_names_add(&left_out, other);
        snprintf(part->sources[part->count++].app, sizeof part->sources[0].app, "%s", other);
    }
    for (size_t i = 0; i < running->count; i++)
        if (!app_names_contain(&left_out, running->sources[i].app))
            part->sources[part->count++] = running->sources[i];
    app_names_free(&needed);
    app_names_free(&left_out);
    return part;
}
