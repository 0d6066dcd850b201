#include "tools/agentctl/data/label.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/job_order.h"

const char *const point_reason_names[] = {"other",   "first", "create", "push", "restore",
                                          "offsite", "copy",  "dump",   NULL};

bool label_copy_text(char *to, size_t size, const char *from)
{
    return (size_t)snprintf(to, size, "%s", from != NULL ? from : "") < size;
}

const struct label_part *label_find_part(const struct point_label *label, const char *name)
{
    static const struct label_part missing;

    for (size_t i = 0; i < label->part_count; i++)
        if (text_equals(name, label->parts[i].name))
            return &label->parts[i];
    return &missing;
}

struct label_part *label_add_part(struct point_label *label, const char *name)
{
    size_t at = 0;

    while (at < label->part_count && at < RESTORE_PARTS_MAX &&
           strcmp(label->parts[at].name, name) != 0)
        at++;
    if (at == label->part_count)
        label->part_count++;
    (void)LABEL_COPY(label->parts[at].name, name);
    return &label->parts[at];
}

/* ---- reading ---- */

/* Times are converted to microseconds. */
static bool is_time(json_int_t seconds)
{
    return seconds >= 0 && seconds < INT64_MAX / RFC3339_SECOND;
}

static bool decode_files(json_t *json, struct label_part *part)
{
    const char *id, *node = NULL, *copy = NULL, *empty_aside = NULL;
    struct label_files *files = &part->files;
    json_int_t time;
    int is_left = 0;

    if (json_unpack(json, "{s:s, s:I, s?s, s?s, s?s, s?b}", "id", &id, "time", &time, "node", &node,
                    "copy", &copy, "emptyAside", &empty_aside, "isLeft", &is_left) != 0)
        return false;
    if (!is_time(time))
        return false;
    *files = (struct label_files){.exists = true, .time = time, .is_left = is_left};
    return LABEL_COPY(files->id, id) && LABEL_COPY(files->node, node) &&
           LABEL_COPY(files->copy, copy) && LABEL_COPY(files->empty_aside, empty_aside);
}

static bool decode_dump(json_t *json, struct label_part *part)
{
    part->dumped = json_integer_value(json);
    return json_is_integer(json) && is_time(part->dumped);
}

static bool decode_step(json_t *json, struct label_part *part)
{
    part->step_ms = json_integer_value(json);
    return json_is_integer(json);
}

static bool decode_epoch(json_t *json, struct label_part *part)
{
    part->has_epoch = true;
    part->epoch = json_integer_value(json);
    return json_is_integer(json);
}

/* @by_part may be NULL. */
static bool decode_parts(json_t *by_part, bool (*decode)(json_t *json, struct label_part *part),
                         struct point_label *label)
{
    const char *name;
    json_t *value;

    json_object_foreach(by_part, name, value)
    {
        if (strlen(name) >= INSTANCE_MAX || !decode(value, label_add_part(label, name)))
            return false;
    }
    return by_part == NULL || json_is_object(by_part);
}

/* Covey 0.7 has stored the names of its commands. */
static const char *rename_command(const char *by)
{
    if (text_equals(by, "data restore") || text_equals(by, "db restore"))
        return "restore";
    return text_equals(by, "db undo") ? "undo" : by;
}

static bool decode_command(json_t *json, struct point_label *label)
{
    const char *by = NULL, *of = NULL, *file = NULL, *former = NULL, *part = NULL, *node = NULL;
    const char *restored = NULL;
    json_int_t after = 0;
    int has_replaced = 0;

    if (json_unpack(json, "{s?s, s?s, s?s, s?s, s?s, s?s, s?b, s?{s:s, s?I}}", "restored",
                    &restored, "by", &by, "of", &of, "file", &file, "former", &former, "part",
                    &part, "hasReplaced", &has_replaced, "folder", "node", &node, "after",
                    &after) != 0 ||
        after == INT64_MAX)
        return false;
    label->has_replaced = has_replaced;
    label->part_after_us = node != NULL ? after : 0;
    return LABEL_COPY(label->by, rename_command(by)) && LABEL_COPY(label->of, of) &&
           LABEL_COPY(label->file, file) && LABEL_COPY(label->former, former) &&
           LABEL_COPY(label->part, part) && LABEL_COPY(label->part_node, node) &&
           LABEL_COPY(label->restored, restored);
}

static bool decode_members(json_t *json, struct point_label *label)
{
    json_t *files = NULL, *dumps = NULL, *steps = NULL, *epochs = NULL;
    const char *id, *reason, *release = NULL, *before = NULL;
    json_int_t time;

    if (json_unpack(json, "{s:s, s:I, s:s, s?s, s?s, s?o, s?o, s?o, s?o}", "id", &id, "time", &time,
                    "reason", &reason, "release", &release, "before", &before, "files", &files,
                    "dumps", &dumps, "steps", &steps, "epochs", &epochs) != 0)
        return false;
    label->time = time;
    for (enum point_reason known = POINT_FIRST; known <= POINT_OFFSITE; known++)
        if (strcmp(reason, point_reason_names[known]) == 0)
            label->reason = known;
    label->has_release = release != NULL;
    label->has_steps = steps != NULL;
    label->has_epochs = epochs != NULL;
    if (id[0] == '\0' || !is_time(time) || !LABEL_COPY(label->id, id) ||
        !LABEL_COPY(label->release, release) || !LABEL_COPY(label->before, before))
        return false;
    return decode_parts(files, decode_files, label) && decode_parts(dumps, decode_dump, label) &&
           decode_parts(steps, decode_step, label) && decode_parts(epochs, decode_epoch, label);
}

bool label_decode(json_t *json, struct point_label *label)
{
    memset(label, 0, sizeof *label);
    if (decode_members(json, label) && decode_command(json, label) &&
        label->part_count <= RESTORE_PARTS_MAX)
        return true;
    memset(label, 0, sizeof *label);
    return false;
}

bool label_read(const struct listing_entry *copy, struct point_label *label)
{
    json_t *json = json_loads(copy->label, 0, NULL);
    bool is_label = label_decode(json, label);

    json_decref(json);
    return is_label;
}

/* ---- writing ---- */

static const char *omit_empty(const char *text)
{
    return text[0] != '\0' ? text : NULL;
}

static json_t *encode_files(const struct label_files *files)
{
    return json_pack("{s:s, s:I, s:s*, s:s*, s:s*, s:o*}", "id", files->id, "time",
                     (json_int_t)files->time, "node", omit_empty(files->node), "copy",
                     omit_empty(files->copy), "emptyAside", omit_empty(files->empty_aside),
                     "isLeft", files->is_left ? json_true() : NULL);
}

/* Takes @value over. */
static bool add_to(json_t *json, const char *member, const struct label_part *part, json_t *value)
{
    return json_object_set_new(json_object_get(json, member), part->name, value) == 0;
}

static bool encode_part(const struct label_part *part, json_t *json)
{
    bool is_whole = !part->files.exists || add_to(json, "files", part, encode_files(&part->files));

    if (is_whole && part->dumped != 0)
        is_whole = add_to(json, "dumps", part, json_integer(part->dumped));
    if (is_whole && part->step_ms != 0)
        is_whole = add_to(json, "steps", part, json_integer(part->step_ms));
    if (is_whole && part->has_epoch)
        is_whole = add_to(json, "epochs", part, json_integer(part->epoch));
    return is_whole;
}

static json_t *encode_folder(const struct point_label *label)
{
    if (label->part_node[0] == '\0')
        return NULL;
    return json_pack("{s:s, s:s, s:I}", "name", label->part, "node", label->part_node, "after",
                     (json_int_t)label->part_after_us);
}

json_t *label_encode(const struct point_label *label)
{
    const char *const texts[][2] = {
        {"before", label->before},    {"by", label->by},         {"of", label->of},
        {"file", label->file},        {"former", label->former}, {"part", label->part},
        {"restored", label->restored}};
    json_t *json = json_pack(
        "{s:s, s:I, s:s, s:s*, s:{}, s:{}, s:o*, s:o*, s:o*, s:o*}", "id", label->id, "time",
        (json_int_t)label->time, "reason", point_reason_names[label->reason], "release",
        label->has_release ? label->release : NULL, "files", "dumps", "steps",
        label->has_steps ? json_object() : NULL, "epochs", label->has_epochs ? json_object() : NULL,
        "hasReplaced", label->has_replaced ? json_true() : NULL, "folder", encode_folder(label));
    bool is_whole = json != NULL && label->part_count <= RESTORE_PARTS_MAX;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0] && is_whole; i++)
        is_whole = job_order_add_text(json, texts[i][0], omit_empty(texts[i][1]));
    for (size_t i = 0; i < label->part_count && is_whole; i++)
        is_whole = encode_part(&label->parts[i], json);
    if (is_whole)
        return json;
    json_decref(json);
    return NULL;
}

/* ---- what it says ---- */

bool label_is_settled(const struct point_label *label)
{
    return label->of[0] != '\0' || label->has_replaced;
}

bool label_has_contents(const struct point_label *label)
{
    for (size_t i = 0; i < label->part_count; i++)
        if (label->parts[i].dumped != 0)
            return true;
    return label->file[0] != '\0';
}

/* The folder that was set aside first on @node from @time_us on, or NULL. */
static const struct listing_entry *find_aside_since(const struct listing_item *item,
                                                    const char *node, int64_t time_us)
{
    const struct listing_entry *found = NULL;

    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (other->kind == LISTING_ASIDE && text_equals(other->node, node) &&
            other->time_us >= time_us)
            found = other;
    return found;
}

const struct listing_entry *label_find_aside(const struct point_label *label,
                                             const struct listing_item *item)
{
    if (strcmp(label->part, item->name) != 0)
        return NULL;
    return find_aside_since(item, label->part_node, label->part_after_us + 1);
}

const struct listing_entry *label_find_files(const struct point_label *label,
                                             const struct listing_item *item)
{
    const struct label_files *files = &label_find_part(label, item->name)->files;
    const struct listing_entry *entry = NULL, *copy = NULL;

    /* A Pi that returns may set that folder aside. A folder that it has later is another one. */
    if (files->is_left && label->part_node[0] != '\0')
        entry = label_find_aside(label, item);
    else if (files->is_left)
        entry = find_aside_since(item, files->node, files->time * RFC3339_SECOND);
    if (entry != NULL)
        return entry;
    while ((entry = listing_next(item, entry)) != NULL) {
        if (entry->damaged)
            continue;
        if (strcmp(files->id, entry->id) == 0 &&
            (entry->kind != LISTING_ASIDE || strcmp(files->node, entry->node) == 0))
            return entry;
        if (strcmp(files->copy, entry->id) == 0 && entry->kind == LISTING_FILES)
            copy = entry;
    }
    return copy; /* of the folder that was set aside, whose Pi is off */
}
