/* The records of releases as JSON; docs/design/commits.md lists the members. NULL: out of memory.
 */
#ifndef COVEY_DAEMON_RELEASE_JSON_H
#define COVEY_DAEMON_RELEASE_JSON_H

#include <jansson.h>
#include <string.h>

#include "agent/core/commit/release_view.h"

json_t *release_json_list(const struct commits *commits, const char *app); /* the newest first */
/* The record of @view, which decides the commit @prefix, with what its other releases add. */
json_t *release_json_verdict(const struct commits *commits, const struct release_view *view,
                             const char *prefix);
/* Adds to @deployments the commits that have passed or failed without this node, as while it was
 * off. They lack a "subject" and a "time". The list is then cut to @limit. */
void release_json_add_missed(const struct commits *commits, json_t *deployments, size_t limit);
/* Gives each entry of deployments_list the result of its commit's records, if they have one. */
void release_json_set_results(const struct commits *commits, json_t *deployments);

static inline const char *release_json_string(const json_t *object, const char *member)
{
    const char *text = json_string_value(json_object_get(object, member));

    return text != NULL ? text : "";
}

/* The item of @list with that member "commit", or NULL. */
static inline json_t *release_json_find_commit(const json_t *list, const char *commit)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (strcmp(release_json_string(json_array_get(list, i), "commit"), commit) == 0)
            return json_array_get(list, i);
    return NULL;
}

#endif
