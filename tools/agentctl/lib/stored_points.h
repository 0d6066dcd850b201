/* The copies that hold an app's restore points. data/label.h describes their labels. */
#ifndef COVEY_AGENTCTL_LIB_STORED_POINTS_H
#define COVEY_AGENTCTL_LIB_STORED_POINTS_H

#include <stdio.h>

#include "proto/wire/points.h"
#include "tools/agentctl/lib/agentctl.h"

/* As client_get_data. *@stored is the item of @list that has those copies, if there are any. */
static inline int stored_points_fetch(const struct context *context, const char *app,
                                      struct listing *list, struct listing_item *stored,
                                      struct err *err)
{
    char name[INSTANCE_MAX], path[INSTANCE_MAX];
    int rc;

    snprintf(name, sizeof name, "%.63s" POINTS_SUFFIX, app);
    snprintf(path, sizeof path, "/v1/data?all=1&points=%.63s", app);
    rc = client_get_data(context, path, list, err);
    *stored = listing_find(list, name);
    if (stored->json == NULL)
        stored->name = "";
    return rc;
}

#endif
