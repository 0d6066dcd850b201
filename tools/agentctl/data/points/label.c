#include "tools/agentctl/data/points/label.h"

#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/stored_points.h"

/* Covey 0.7 has stored the names of its commands. */
static const char *rename_command(const char *by)
{
    if (text_equals(by, "data restore") || text_equals(by, "db restore"))
        return "restore";
    return text_equals(by, "db undo") ? "undo" : by;
}

struct point_label label_read(const struct listing_entry *copy)
{
    struct point_label label = {.json = stored_point_label(copy)};
    json_t *epochs = NULL;
    const char *reason = NULL;
    json_int_t time = 0;
    int has_replaced = 0;

    if (json_unpack(label.json, "{s:s, s:I, s:s, s?s, s?s, s?s, s?s, s?b, s?o, s?{s:s}}", "id",
                    &label.id, "time", &time, "reason", &reason, "by", &label.by, "of", &label.of,
                    "part", &label.part, "former", &label.former, "hasReplaced", &has_replaced,
                    "epochs", &epochs, "folder", "node", &label.node) != 0) {
        json_decref(label.json);
        return (struct point_label){0};
    }
    label.time = time;
    label.by = rename_command(label.by);
    label.is_of_restore = text_equals(reason, "restore");
    label.is_settled = label.of != NULL || has_replaced;
    label.has_epochs = epochs != NULL;
    return label;
}

bool label_has_dump(const struct point_label *label, const char *database)
{
    return json_object_get(json_object_get(label->json, "dumps"), database) != NULL;
}

bool label_has_files(const struct point_label *label, const char *instance, const char *id)
{
    const json_t *files = json_object_get(json_object_get(label->json, "files"), instance);

    return member_is(files, "id", id) || member_is(files, "emptyAside", id);
}

bool label_has_other_epoch(const struct point_label *label, const struct listing_item *item)
{
    const json_t *epoch = json_object_get(json_object_get(label->json, "epochs"), item->name);

    return epoch != NULL && json_integer_value(epoch) != item->claim.epoch;
}

const struct listing_entry *label_find_aside(const struct point_label *label,
                                             const struct listing_item *item)
{
    return text_equals(label->part, item->name)
               ? label_find_aside_after(json_object_get(label->json, "folder"), item)
               : NULL;
}

const struct listing_entry *label_find_aside_after(const json_t *folder,
                                                   const struct listing_item *item)
{
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (other->kind == LISTING_ASIDE &&
            strcmp(other->node, member_string(folder, "node")) == 0 &&
            other->time_us > member_integer(folder, "after") &&
            !listing_has_name(json_object_get(folder, "others"), other->id))
            found = other;
    return found;
}
