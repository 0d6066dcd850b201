/* The member "revisions" of the status. */
#include <string.h>

#include "agent/daemon/web/status_json.h"

static json_t *candidate_json(const struct status_candidate *c)
{
    return json_pack("{s:s, s:s, s:s, s:o}", "commit", c->commit, "revision", c->revision, "state",
                     c->state, "cause", status_json_text(c->cause));
}

static json_t *revision_json(const struct status_revision *r)
{
    json_t *item =
        json_pack("{s:s, s:s, s:s, s:o}", "app", r->app, "revision", r->revision, "good", r->good,
                  "candidate", r->count > 0 ? candidate_json(&r->candidates[0]) : json_null());

    if (r->count > 1)
        json_object_set_new(item, "earlier", json_array());
    for (size_t i = 1; i < r->count; i++)
        json_array_append_new(json_object_get(item, "earlier"), candidate_json(&r->candidates[i]));
    if (r->passed_with[0] != '\0' && strcmp(r->passed_with, r->good) != 0)
        json_object_set_new(item, "passedWith", json_string(r->passed_with));
    if (r->behind != NULL)
        json_object_set_new(item, "waitsFor", json_string(r->behind));
    return item;
}

json_t *status_json_revisions(const struct status *status)
{
    json_t *list = json_array();

    for (size_t i = 0; i < status->revision_count; i++) {
        const struct status_revision *r = &status->revisions[i];

        if (!status->is_brief || r->count > 0 || r->behind != NULL)
            json_array_append_new(list, revision_json(r));
    }
    return list;
}
