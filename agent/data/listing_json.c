/* The JSON of the list of data folders. Older and newer agents and users' scripts read it. */
#include <stdlib.h>
#include <string.h>

#include "agent/data/listing.h"
#include "proto/base/rfc3339.h"

const char *const listing_kind_names[] = {
    "", "Volume", "Workload", "CronWorkload", "folder", "aside", "files", "dump", NULL};
const char *const listing_state_names[] = {"", "in use", "waiting", "unused", "orphaned", NULL};
const char *const listing_data_names[] = {"-", "unset", "keep", "scratch", NULL};
static const char *const backup_names[] = {"", "none", "files", "stop", "dump", NULL};

/* ---- reading ---- */

static const char *get_optional(const json_t *json, const char *name)
{
    return json_string_value(json_object_get(json, name));
}

const char *listing_text(const json_t *json, const char *name)
{
    return get_optional(json, name) != NULL ? get_optional(json, name) : "";
}

bool listing_has_name(const json_t *names, const char *name)
{
    for (size_t i = 0; name != NULL && i < json_array_size(names); i++) {
        const char *own = json_string_value(json_array_get(names, i));

        if (own != NULL && strcmp(own, name) == 0)
            return true;
    }
    return false;
}

static bool get_flag(const json_t *json, const char *name)
{
    return json_is_true(json_object_get(json, name));
}

static unsigned get_choice(const json_t *json, const char *name, const char *const *choices)
{
    for (unsigned i = 0; choices[i] != NULL; i++)
        if (strcmp(listing_text(json, name), choices[i]) == 0)
            return i;
    return 0;
}

static struct listing_size get_size(const json_t *json, const char *name)
{
    const json_t *bytes = json_object_get(json, name);

    return (struct listing_size){json_integer_value(bytes), bytes != NULL,
                                 get_flag(json, "partial")};
}

struct listing_entry listing_read_entry(json_t *json)
{
    const json_t *verification = json_object_get(json, "verification");

    return (struct listing_entry){
        .json = json,
        .kind = get_choice(json, "kind", listing_kind_names),
        .kind_name = listing_text(json, "kind"),
        .name = listing_text(json, "name"),
        .id = listing_text(json, "id"),
        .node = listing_text(json, "node"),
        .path = listing_text(json, "path"),
        .time = listing_text(json, "time"),
        .time_us = rfc3339_read(listing_text(json, "time")),
        .written = listing_text(json, "written"),
        .folder = listing_text(json, "folder"),
        .from = listing_text(json, "from"),
        .label = listing_text(json, "label"),
        .release = listing_text(json, "release"),
        .size = get_size(json, "bytes"),
        .damaged = get_flag(json, "damaged"),
        .empty = get_flag(json, "empty"),
        .emptied = get_flag(json, "emptied"),
        .needed = get_flag(json, "needed"),
        .problem = listing_text(json, "problem"),
        .verification = {listing_text(verification, "time"), listing_text(verification, "copy"),
                         listing_text(verification, "problem"), get_flag(verification, "partial")},
        .awaits_verification = get_flag(json, "awaitsVerification"),
        .unloaded = json_object_get(json, "unloaded"),
        .file = json_object_get(json, "file"),
    };
}

struct listing_current listing_read_current(const json_t *json)
{
    return (struct listing_current){
        .is_wanted = json != NULL,
        .node = get_optional(json, "node"),
        .time = rfc3339_read(listing_text(json, "time")) / RFC3339_SECOND,
        .behind_s = json_integer_value(json_object_get(json, "behindSeconds")),
        .is_newest_data = get_flag(json, "newestData"),
        .is_restored = get_flag(json, "restored"),
        .stays = get_flag(json, "stays"),
    };
}

struct listing_item listing_read_item(json_t *json)
{
    const json_t *claim = json_object_get(json, "claim");
    json_t *operation = json_object_get(json, "operation");

    return (struct listing_item){
        .json = json,
        .kind = get_choice(json, "kind", listing_kind_names),
        .state = get_choice(json, "state", listing_state_names),
        .data = get_choice(json, "data", listing_data_names),
        .backup = get_choice(json, "backup", backup_names),
        .kind_name = listing_text(json, "kind"),
        .name = listing_text(json, "name"),
        .workload = listing_text(json, "workload"),
        .node = listing_text(json, "node"),
        .folder = listing_text(json, "folder"),
        .reason = listing_text(json, "reason"),
        .note = listing_text(json, "note"),
        .size = get_size(json, "bytes"),
        .standby_size = get_size(json, "standbyBytes"),
        .claim = {claim != NULL, get_flag(claim, "renamed"), get_flag(claim, "unpinned"),
                  listing_text(claim, "nodeId"),
                  json_integer_value(json_object_get(claim, "epoch"))},
        .current = listing_read_current(json_object_get(json, "currentCopy")),
        .nodes = json_object_get(json, "nodes"),
        .unloaded = json_object_get(json, "unloaded"),
        .data_format = json_object_get(json, "dataFormat"),
        .off = get_flag(json, "off"),
        .empty = get_flag(json, "empty"),
        .before_update = get_flag(json, "beforeUpdate"),
        .backup_overdue = get_flag(json, "backupOverdue"),
        .backup_suspended = get_flag(json, "backupSuspended"),
        .copy_before = json_integer_value(json_object_get(json, "copyBefore")),
        .first_copy_before = json_integer_value(json_object_get(json, "firstCopyBefore")),
        .offsite = get_flag(json, "offsite"),
        .needed = get_flag(json, "needed"),
        .awaited_by = get_optional(json, "awaitedBy"),
        .dumps_of = get_optional(json, "dumpsOf"),
        .unreadable_secret = get_optional(json, "unreadableSecret"),
        .files_on = get_optional(json, "filesOn"),
        .found_on = get_optional(json, "foundOn"),
        .standby = get_optional(json, "standby"),
        .dump_node = get_optional(json, "dumpNode"),
        .last_backup = get_optional(json, "lastBackup"),
        .last_verified = get_optional(json, "lastVerified"),
        .verification_problem = get_optional(json, "verificationProblem"),
        .operation = operation,
        .copy_count = json_array_size(json_object_get(json, "copies")),
        .operation_type = listing_text(operation, "type"),
        .operation_node = listing_text(operation, "node"),
    };
}

/* One allocation holds all entries of the array @name. */
static bool read_entries(const json_t *json, const char *name, const struct listing_entry **first)
{
    const json_t *array = json_object_get(json, name);
    size_t count = json_array_size(array);
    struct listing_entry *entries = count > 0 ? calloc(count, sizeof *entries) : NULL;

    for (size_t i = 0; entries != NULL && i < count; i++) {
        entries[i] = listing_read_entry(json_array_get(array, i));
        entries[i].next = i + 1 < count ? &entries[i + 1] : NULL;
    }
    *first = entries;
    return entries != NULL || count == 0;
}

bool listing_read(json_t *json, struct listing *list)
{
    const json_t *items = json_object_get(json, "items");
    bool ok;

    *list = (struct listing){.json = json_incref(json),
                             .items = calloc(json_array_size(items) + 1, sizeof *list->items),
                             .nodes = json_object_get(json, "nodes")};
    ok = list->items != NULL && read_entries(json, "problems", &list->problems);
    for (; ok && list->count < json_array_size(items); list->count++) {
        struct listing_item *item = &list->items[list->count];

        *item = listing_read_item(json_array_get(items, list->count));
        ok = read_entries(item->json, "copies", &item->copies) &&
             read_entries(item->json, "others", &item->others);
    }
    if (!ok)
        listing_free(list);
    return ok;
}

static void free_entries(const struct listing_item *item)
{
    free((void *)item->copies);
    free((void *)item->others);
}

void listing_free(struct listing *list)
{
    for (size_t i = 0; i < list->count; i++)
        free_entries(&list->items[i]);
    free(list->items);
    free((void *)list->problems);
    json_decref(list->json);
    *list = (struct listing){0};
}

void listing_remove(struct listing *list, size_t index)
{
    struct listing_item *item = &list->items[index];

    free_entries(item);
    memmove(item, item + 1, (--list->count - index) * sizeof *item);
    json_array_remove(json_object_get(list->json, "items"), index);
}

/* ---- writing ---- */

/* A text that is there already is not replaced, because the struct may borrow it. */
static void put_text(json_t *json, const char *name, const char *text)
{
    const char *old = get_optional(json, name);

    if (text != NULL && (old == NULL || strcmp(old, text) != 0))
        json_object_set_new(json, name, json_string(text));
}

static void put_filled(json_t *json, const char *name, const char *text)
{
    put_text(json, name, text[0] != '\0' ? text : NULL);
}

static void put_flag(json_t *json, const char *name, bool is_set)
{
    if (is_set)
        json_object_set_new(json, name, json_true());
}

static void put_size(json_t *json, const char *name, struct listing_size size)
{
    if (size.known)
        json_object_set_new(json, name, json_integer(size.bytes));
}

struct listing_item listing_new_item(const char *name)
{
    struct listing_item item = listing_read_item(NULL);

    item.name = name;
    item.kind_name = listing_kind_names[item.kind = LISTING_WORKLOAD];
    item.data = LISTING_UNSET;
    item.backup = LISTING_BACKUP_NONE;
    return item;
}

json_t *listing_write_item(const struct listing_item *item)
{
    json_t *json = item->json != NULL ? item->json
                                      : json_pack("{s:n, s:n, s:n, s:n, s:n, s:n, s:n, s:[], s:[]}",
                                                  "name", "kind", "workload", "data", "backup",
                                                  "node", "folder", "copies", "others");

    put_text(json, "name", item->name);
    put_text(json, "kind", item->kind_name);
    put_filled(json, "workload", item->workload);
    put_text(json, "data", listing_data_names[item->data]);
    put_text(json, "backup", backup_names[item->backup]);
    put_text(json, "node", item->node);
    put_text(json, "folder", item->folder);
    put_filled(json, "reason", item->reason);
    if (item->claim.exists && json_object_get(json, "claim") == NULL)
        json_object_set_new(json, "claim",
                            json_pack("{s:s, s:I, s:b}", "nodeId", item->claim.node_id, "epoch",
                                      (json_int_t)item->claim.epoch, "renamed",
                                      item->claim.renamed));
    put_flag(json_object_get(json, "claim"), "unpinned", item->claim.unpinned);
    if (item->current.is_wanted && json_object_get(json, "currentCopy") == NULL)
        json_object_set_new(json, "currentCopy", listing_current_json(&item->current));
    put_text(json, "awaitedBy", item->awaited_by);
    put_flag(json, "needed", item->needed);
    put_flag(json, "offsite", item->offsite);
    put_text(json, "dumpsOf", item->dumps_of);
    put_text(json, "unreadableSecret", item->unreadable_secret);
    put_text(json, "filesOn", item->files_on);
    put_text(json, "foundOn", item->found_on);
    put_text(json, "standby", item->standby);
    put_text(json, "dumpNode", item->dump_node);
    put_flag(json, "beforeUpdate", item->before_update);
    put_flag(json, "backupOverdue", item->backup_overdue);
    put_flag(json, "backupSuspended", item->backup_suspended);
    if (item->copy_before != 0) {
        json_object_set_new(json, "copyBefore", json_integer(item->copy_before));
        json_object_set_new(json, "firstCopyBefore", json_integer(item->first_copy_before));
    }
    if (item->nodes != NULL) {
        json_object_set_new(json, "off", json_boolean(item->off));
        json_object_set(json, "nodes", item->nodes);
    }
    put_size(json, "bytes", item->size);
    put_flag(json, "partial", item->size.partial);
    put_filled(json, "state", listing_state_names[item->state]);
    put_flag(json, "empty", item->empty);
    put_size(json, "standbyBytes", item->standby_size);
    if (item->operation != NULL)
        json_object_set(json, "operation", item->operation);
    if (item->data_format != NULL)
        json_object_set(json, "dataFormat", item->data_format);
    if (item->unloaded != NULL)
        json_object_set(json, "unloaded", item->unloaded);
    put_text(json, "lastBackup", item->last_backup);
    put_text(json, "lastVerified", item->last_verified);
    put_text(json, "verificationProblem", item->verification_problem);
    return json;
}

void listing_write_note(struct listing_item *item, json_t *note)
{
    json_object_del(item->json, "reason");
    json_object_set_new(item->json, "note", note);
    item->reason = "";
    item->note = listing_text(item->json, "note");
}

void listing_write_entry(const struct listing_entry *entry)
{
    put_filled(entry->json, "node", entry->node);
    put_filled(entry->json, "id", entry->id);
    put_filled(entry->json, "problem", entry->problem);
    put_flag(entry->json, "needed", entry->needed);
}

json_t *listing_time(int64_t seconds)
{
    char text[RFC3339_TEXT] = "";

    if (seconds >= 0 && seconds <= RFC3339_MAX / RFC3339_SECOND)
        rfc3339_format(seconds * RFC3339_SECOND, 0, text);
    return json_string(text);
}

json_t *listing_current_json(const struct listing_current *current)
{
    if (current->node == NULL)
        return json_pack("{s:n, s:b}", "node", "restored", current->is_restored);
    return json_pack("{s:s, s:o, s:I, s:b, s:o*}", "node", current->node, "time",
                     listing_time(current->time), "behindSeconds", (json_int_t)current->behind_s,
                     "newestData", current->is_newest_data, "stays",
                     current->stays ? json_true() : NULL);
}

json_t *listing_copy_entry(const struct listing_copy *copy)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:I, s:b}", "name", copy->name, "from",
                     copy->from, "kind", copy->kind, "id", copy->id, "folder", copy->folder, "path",
                     json_sprintf("data/copies/%s/%s/%s", copy->name, copy->folder, copy->id),
                     "time", listing_time(copy->time), "bytes", (json_int_t)copy->bytes, "damaged",
                     copy->damaged);
}
