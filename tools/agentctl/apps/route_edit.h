/* Changes the Routes of an app, as a commit to its settings.yaml. */
#ifndef COVEY_AGENTCTL_MANAGE_ROUTE_EDIT_H
#define COVEY_AGENTCTL_MANAGE_ROUTE_EDIT_H

#include "tools/agentctl/apps/change/apps.h"

struct route_edit {
    const char *app;
    json_t *before;                    /* the answer to GET /v1/files */
    struct desired *desired;           /* of those files */
    const struct desired_route *first; /* of the app */
    json_t *files;                     /* the changes */
    bool is_committed;
};

/* Call route_edit_close after a failure too. Errors: ERR_NOTFOUND, and those of fetch_desired. */
int route_edit_open(const struct context *context, const char *app, struct route_edit *edit,
                    struct err *err);
void route_edit_close(struct route_edit *edit);

/* The app's Route after @route, or NULL. */
const struct desired_route *route_edit_next(const struct route_edit *edit,
                                            const struct desired_route *route);

/* The Route that @route was split from (agent/desired/settings/route_split.h), or else @route. */
const struct desired_route *route_edit_origin(const struct route_edit *edit,
                                              const struct desired_route *route);

/* Sets @field, or its member @inner unless that is NULL, to the YAML @value in all Routes of the
 * app. Errors: ERR_CONFLICT (the owner has written one of them), and those of settings_file_set. */
int route_edit_set(struct route_edit *edit, const char *field, const char *inner, const char *value,
                   struct err *err);

/* Commits the changes, which @what names in the subject. Returns the exit status. */
int route_edit_commit(const struct context *context, struct route_edit *edit, const char *what);

#endif
