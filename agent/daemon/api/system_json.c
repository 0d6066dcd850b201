#include "agent/daemon/api/system_json.h"

#include <string.h>

#include "agent/daemon/web/status_json.h"

static const char *find_need(const struct status *status, const char *node)
{
    for (size_t i = 0; i < status->trouble_count; i++) {
        const struct status_trouble *trouble = &status->troubles[i];

        if (strcmp(trouble->subject, "system/restart") == 0 &&
            strcmp(trouble->node_name, node) == 0)
            return trouble->value.what;
    }
    return "";
}

/* A node without a record of this update has yet to hear of it, or is starting. */
static json_t *describe_member(const struct system_member *member, const struct value_system *own,
                               const struct status *status)
{
    const struct value_system *value = member->self ? own : &member->record;
    bool is_known = value->number == own->number;

    return json_pack("{s:s, s:b, s:b, s:s, s:b, s:s}", "name", member->name, "self",
                     (int)member->self, "present", (int)member->is_present, "phase",
                     is_known ? system_phase_name(value->phase) : "unknown", "rebooted",
                     (int)(is_known && value->has_rebooted), "needs",
                     find_need(status, member->name));
}

json_t *system_json(const struct system_view *view, const struct value_system *own,
                    const struct status *status)
{
    json_t *items = json_array();

    for (size_t i = 0; i < status->node_count; i++) /* which are sorted by name */
        for (size_t k = 0; k < view->count; k++)
            if (node_id_equal(view->members[k].id, status->nodes[i].id))
                json_array_append_new(items, describe_member(&view->members[k], own, status));
    return json_pack("{s:s, s:s, s:I, s:s, s:s, s:b, s:o}", "apiVersion", API_VERSION, "kind",
                     "SystemUpdate", "number", (json_int_t)own->number, "outcome",
                     own->number != 0 ? system_outcome_name(own->outcome) : "none", "reason",
                     own->reason, "healthyBefore", (int)(own->before.level == STATUS_OK), "nodes",
                     items);
}
