/* The copies that hold an app's restore points. data/label.h describes their labels. */
#ifndef COVEY_AGENTCTL_LIB_STORED_POINTS_H
#define COVEY_AGENTCTL_LIB_STORED_POINTS_H

#include <stdio.h>

#include "proto/wire/points.h"
#include "tools/agentctl/lib/agentctl.h"

/* Sets @path to that of the list of data that has the points of @app too. */
static inline void stored_points_format_path(const char *app, char path[INSTANCE_MAX])
{
    snprintf(path, INSTANCE_MAX, "/v1/data?all=1&points=%.63s", app);
}

/* The item of that @list that has those copies, if there are any. */
static inline struct listing_item stored_points_find(const struct listing *list, const char *app)
{
    char name[INSTANCE_MAX];
    struct listing_item stored;

    snprintf(name, sizeof name, "%.63s" POINTS_SUFFIX, app);
    stored = listing_find(list, name);
    if (stored.json == NULL)
        stored.name = "";
    return stored;
}

/* As client_get_data, and then stored_points_find. */
static inline int stored_points_fetch(const struct context *context, const char *app,
                                      struct listing *list, struct listing_item *stored,
                                      struct err *err)
{
    char path[INSTANCE_MAX];
    int rc;

    stored_points_format_path(app, path);
    rc = client_get_data(context, path, list, err);
    *stored = stored_points_find(list, app);
    return rc;
}

#endif
