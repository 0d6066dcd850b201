#include "agent/data/listing.h"

#include <string.h>

#include "proto/base/rfc3339.h"

json_t *listing_time(int64_t seconds)
{
    char text[RFC3339_TEXT] = "";

    if (seconds >= 0 && seconds <= RFC3339_MAX / RFC3339_SECOND)
        rfc3339_format(seconds * RFC3339_SECOND, 0, text);
    return json_string(text);
}

json_t *listing_copy_entry(const struct listing_copy *copy)
{
    return json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:o, s:I, s:b}", "name", copy->name, "from",
                     copy->from, "kind", copy->kind, "id", copy->id, "folder", copy->folder, "path",
                     json_sprintf("data/copies/%s/%s/%s", copy->name, copy->folder, copy->id),
                     "time", listing_time(copy->time), "bytes", (json_int_t)copy->bytes, "damaged",
                     copy->damaged);
}

static const char *text_of(const json_t *object, const char *name)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text != NULL ? text : "";
}

static bool is(const json_t *object, const char *name, const char *value)
{
    return strcmp(text_of(object, name), value) == 0;
}

/* Keeps @array sorted by the string @key; @order is 1 for ascending and -1 for descending. */
static void insert_sorted(json_t *array, json_t *value, const char *key, int order)
{
    size_t at = json_array_size(array);

    for (; at > 0; at--) {
        int compared = strcmp(text_of(json_array_get(array, at - 1), key), text_of(value, key));
        if (order * compared <= 0)
            break;
    }
    json_array_insert(array, at, value);
}

/* Returns the item (borrowed) of @items, an object by name, and adds it if it is missing. */
static json_t *find_item(json_t *items, const char *name)
{
    if (json_object_get(items, name) == NULL)
        json_object_set_new(items, name,
                            json_pack("{s:s, s:s, s:n, s:s, s:s, s:s, s:s, s:[], s:[]}", "name",
                                      name, "kind", "Workload", "workload", "data", "unset",
                                      "backup", "none", "node", "", "folder", "", "copies",
                                      "others"));
    return json_object_get(items, name);
}

static void copy_size(json_t *item, const json_t *entry)
{
    json_object_set(item, "bytes", json_object_get(entry, "bytes"));
    json_object_set(item, "partial", json_object_get(entry, "partial"));
}

/* A new card has the old one's name, so a claim is compared by the node's id. */
static bool is_in_use(const json_t *item, const json_t *entry, const char *node_id)
{
    const json_t *claim = json_object_get(item, "claim");

    if (!is(entry, "kind", "folder") || is(item, "workload", ""))
        return false;
    if (claim == NULL)
        return is(item, "node", text_of(entry, "node"));
    return is(claim, "nodeId", node_id) && !json_is_true(json_object_get(entry, "emptied")) &&
           (is(entry, "folder", text_of(item, "folder")) ||
            (is(entry, "folder", "") && !json_is_true(json_object_get(entry, "empty"))));
}

static void add_entry(json_t *items, json_t *entry, const char *node_id)
{
    json_t *item = find_item(items, text_of(entry, "name"));
    bool foreign = !is(entry, "kind", "folder") && !is(entry, "kind", "aside");

    if (is(entry, "kind", "files") || is(entry, "kind", "dump")) {
        insert_sorted(json_object_get(item, "copies"), entry, "time", -1);
    } else if (foreign || is_in_use(item, entry, node_id)) {
        copy_size(item, entry);
        json_object_set_new(item, "state", json_string("in use"));
        json_object_set(item, "node", json_object_get(entry, "node"));
        if (json_object_get(item, "claim") == NULL)
            json_object_set(item, "folder", json_object_get(entry, "folder"));
        if (foreign)
            json_object_set(item, "kind", json_object_get(entry, "kind"));
        if (json_is_true(json_object_get(entry, "empty")))
            json_object_set_new(item, "empty", json_true());
    } else if (is(entry, "kind", "folder") && is(item, "standby", text_of(entry, "node"))) {
        json_object_set(item, "standbyBytes", json_object_get(entry, "bytes"));
    } else if (!json_is_true(json_object_get(entry, "empty")) || is(entry, "kind", "aside")) {
        insert_sorted(json_object_get(item, "others"), entry, "time", -1);
    }
}

static void add_answer(json_t *items, const char *node, const json_t *answer)
{
    json_t *value;
    size_t i;

    json_array_foreach(json_object_get(answer, "entries"), i, value)
    {
        json_t *entry = json_copy(value);
        json_object_set_new(entry, "node", json_string(node));
        if (is(entry, "kind", "folder"))
            json_object_set_new(entry, "id", json_sprintf("folder-on-%s", node));
        add_entry(items, entry, text_of(answer, "nodeId"));
        json_decref(entry);
    }
    json_array_foreach(json_object_get(answer, "operations"), i, value)
    {
        json_object_set(find_item(items, text_of(value, "name")), "operation", value);
    }
}

const json_t *listing_newest_copy(const json_t *item, const char *except)
{
    const json_t *copy;
    size_t i;

    json_array_foreach(json_object_get(item, "copies"), i, copy)
    {
        if (is(copy, "folder", text_of(item, "folder")) &&
            !json_is_true(json_object_get(copy, "damaged")) &&
            (except == NULL || !is(copy, "node", except)))
            return copy;
    }
    return NULL;
}

const json_t *listing_newer_folder(const json_t *item)
{
    const json_t *copy = listing_newest_copy(item, NULL);
    const json_t *folder;
    size_t i;

    json_array_foreach(json_object_get(item, "others"), i, folder)
    {
        if (is(copy, "kind", "dump") && is(folder, "folder", text_of(item, "folder")) &&
            !json_is_true(json_object_get(folder, "emptied")) &&
            strcmp(text_of(folder, "time"), text_of(copy, "time")) > 0)
            return folder;
    }
    return NULL;
}

/* Each node reports its last test restore with its newest copy, which may be a later one. */
static void mark_failed_copies(json_t *copies)
{
    json_t *newest, *copy;
    size_t i, k;

    json_array_foreach(copies, i, newest)
    {
        const json_t *verification = json_object_get(newest, "verification");

        if (is(verification, "problem", ""))
            continue;
        json_array_foreach(copies, k, copy)
        {
            if (is(copy, "id", text_of(verification, "copy")) &&
                is(copy, "node", text_of(newest, "node")) &&
                is(copy, "folder", text_of(newest, "folder")))
                json_object_set(copy, "problem", json_object_get(verification, "problem"));
        }
    }
}

/* Several nodes may have copies of the folder. The latest verification counts. */
static void add_backup_times(json_t *item)
{
    const json_t *newest = listing_newest_copy(item, NULL), *latest = NULL, *copy;
    size_t i;

    json_array_foreach(json_object_get(item, "copies"), i, copy)
    {
        const json_t *verification = json_object_get(copy, "verification");

        if (is(copy, "folder", text_of(item, "folder")) &&
            strcmp(text_of(verification, "time"), text_of(latest, "time")) > 0)
            latest = verification;
    }
    if (newest != NULL)
        json_object_set(item, "lastBackup", json_object_get(newest, "time"));
    if (latest != NULL && is(latest, "problem", ""))
        json_object_set(item, "lastVerified", json_object_get(latest, "time"));
    else if (latest != NULL)
        json_object_set_new(item, "verificationProblem",
                            json_sprintf("the copy %s does not restore: %s",
                                         text_of(latest, "copy"), text_of(latest, "problem")));
}

/* @is_complete: every node has answered. */
static json_t *note_in_use(const json_t *item, bool is_complete)
{
    const json_t *newest = json_array_get(json_object_get(item, "copies"), 0);
    const char *node = text_of(item, "node");

    if (is(item, "data", "scratch") || json_object_get(item, "empty") != NULL)
        return json_string("");
    if (is(item, "kind", "Workload") && is(item, "data", "unset"))
        return json_string("it may be started elsewhere without its files: add data: keep or "
                           "data: scratch to its spec");
    if (newest != NULL && json_is_true(json_object_get(newest, "damaged")))
        return json_sprintf("its newest copy, on %s, is damaged", text_of(newest, "node"));
    if (json_object_get(item, "verificationProblem") != NULL)
        return json_string(text_of(item, "verificationProblem"));
    if (json_object_get(item, "backupOverdue") != NULL)
        return json_sprintf("its backup is overdue. To see why: agentctl data backup %s",
                            text_of(item, "name"));
    if (listing_newest_copy(item, node) != NULL || is(item, "kind", "CronWorkload"))
        return json_string("");
    if (listing_newest_copy(item, NULL) != NULL)
        return json_sprintf("its copies are only on %s, the same SD card as the data", node);
    if (is(item, "kind", "Workload") && is(item, "backup", "none"))
        return json_string("it has no copy: add backup: {} to its spec");
    if (is(item, "kind", "Volume") && newest == NULL)
        return json_string(
            "it has no copy: annotate its claim with covey.dev/backup=stop (a database) or =files");
    if (!is_complete)
        return json_string("no responding node has a copy of it");
    return json_string(newest != NULL ? "this folder has no copy yet" : "it has no copy yet");
}

/* Sets the state of an item whose folder was not found, and returns its note. */
static json_t *describe_missing(json_t *item)
{
    const json_t *folder = json_array_get(json_object_get(item, "others"), 0);
    const char *name = text_of(item, "name");
    bool owned = !is(item, "workload", "");

    if (json_object_get(item, "standbyBytes") != NULL) {
        json_object_set_new(item, "state", json_string("waiting"));
        return json_sprintf("%s. Its standby's folder is on %s", text_of(item, "reason"),
                            text_of(item, "standby"));
    }
    if (owned && json_object_get(item, "claim") != NULL) {
        bool renamed = json_is_true(json_object_get(json_object_get(item, "claim"), "renamed"));
        json_object_set_new(item, "state", json_string("waiting"));
        if (listing_newer_folder(item) != NULL)
            return json_sprintf("%s. A folder is newer than its dumps: agentctl data restore %s %s",
                                text_of(item, "reason"), name,
                                text_of(listing_newer_folder(item), "id"));
        if (renamed)
            return json_sprintf("%s. To restore its data: agentctl data restore %s. To start "
                                "empty: agentctl data new %s",
                                text_of(item, "reason"), name, name);
        if (folder != NULL || listing_newest_copy(item, NULL) != NULL)
            return json_sprintf("%s. To restore its data: agentctl data restore %s",
                                text_of(item, "reason"), name);
        if (json_object_get(item, "offsite") != NULL)
            return json_sprintf("%s. To restore its data: sudo agentctl offsite restore",
                                text_of(item, "reason"));
        return json_sprintf("%s. No copy was found. To start empty: agentctl data new %s",
                            text_of(item, "reason"), name);
    }
    if (folder != NULL && is(item, "node", ""))
        json_object_set(item, "node", json_object_get(folder, "node"));
    if (is(item, "node", text_of(folder, "node")))
        copy_size(item, folder);
    /* The name of an instance has a dot and no underscore; the others are k3s'. */
    if (owned || strchr(name, '.') == NULL || strchr(name, '_') != NULL) {
        json_object_set_new(item, "state", json_string("unused"));
        if (owned || json_array_size(json_object_get(item, "copies")) == 0)
            return json_string("");
        return json_sprintf("no responding node has it. To restore it: agentctl data restore %s",
                            name);
    }
    json_object_set_new(item, "state", json_string("orphaned"));
    json_object_set_new(item, "data", json_string("-"));
    if (!is(item, "awaitedBy", ""))
        return json_sprintf("%s waits for it: agentctl data restore %s", text_of(item, "awaitedBy"),
                            text_of(item, "awaitedBy"));
    return json_sprintf("no workload owns it. To delete it: agentctl data remove %s", name);
}

/* Between its runs a CronWorkload is on no node, but its newest folder is still its own. A backup
 * job's folders are needed while its workload has no copy, as in release 0.1. */
static void claim_job_folders(json_t *item, const json_t *items)
{
    const json_t *owner = json_object_get(items, text_of(item, "dumpsOf"));
    bool has_only = owner != NULL && json_array_size(json_object_get(owner, "copies")) == 0;
    json_t *others = json_object_get(item, "others");

    for (size_t i = 0; i < json_array_size(others); i++) {
        json_t *entry = json_array_get(others, i);

        if (!is(entry, "kind", "folder"))
            continue;
        if (has_only) {
            json_object_set_new(item, "needed", json_true());
            json_object_set_new(entry, "needed", json_true());
        }
        if (is(item, "state", "in use"))
            continue;
        copy_size(item, entry);
        json_object_set_new(item, "state", json_string("in use"));
        json_object_set(item, "node", json_object_get(entry, "node"));
        json_array_remove(others, i--);
    }
    if (has_only && is(item, "state", "in use") && json_object_get(item, "empty") == NULL)
        json_object_set_new(item, "needed", json_true());
}

static json_t *describe(json_t *item, bool is_complete)
{
    const json_t *operation = json_object_get(item, "operation");
    json_t *note =
        is(item, "state", "in use") ? note_in_use(item, is_complete) : describe_missing(item);

    json_object_del(item, "reason");
    if (!is(item, "dumpsOf", "") && json_object_get(item, "needed") != NULL) {
        json_decref(note);
        note = json_sprintf("it holds the only dumps of %s. To save them: agentctl data export %s",
                            text_of(item, "dumpsOf"), text_of(item, "name"));
    }
    if (operation == NULL)
        return note;
    json_decref(note);
    return json_sprintf("agentctl data %.*s is running on %s",
                        (int)strcspn(text_of(operation, "type"), "-"), text_of(operation, "type"),
                        text_of(operation, "node"));
}

/* Most workloads store nothing, and are left out. */
static bool has_data(const json_t *item)
{
    return json_object_get(item, "claim") != NULL || json_object_get(item, "filesOn") != NULL ||
           json_object_get(item, "operation") != NULL ||
           (is(item, "state", "in use") && json_object_get(item, "empty") == NULL) ||
           json_array_size(json_object_get(item, "copies")) > 0 ||
           json_array_size(json_object_get(item, "others")) > 0;
}

json_t *listing_make(const json_t *expected, const json_t *answers, bool all)
{
    json_t *by_name = json_object();
    json_t *items = json_array();
    json_t *problems = json_array();
    json_t *nodes = json_array();
    const char *name;
    json_t *value;
    size_t i;

    json_array_foreach(expected, i, value)
    {
        json_object_update(find_item(by_name, text_of(value, "name")), value);
    }
    json_array_foreach(answers, i, value)
    {
        if (json_object_get(value, "problem") != NULL)
            json_array_append(problems, value);
        else
            json_array_append(nodes, json_object_get(value, "node"));
        add_answer(by_name, text_of(value, "node"), json_object_get(value, "answer"));
    }
    json_object_foreach(by_name, name, value)
    {
        if (is(value, "kind", "CronWorkload"))
            claim_job_folders(value, by_name);
        if (!all && !has_data(value))
            continue;
        mark_failed_copies(json_object_get(value, "copies"));
        add_backup_times(value);
        json_object_set_new(value, "note", describe(value, json_array_size(problems) == 0));
        insert_sorted(items, value, "name", 1);
    }
    json_decref(by_name);
    return json_pack("{s:o, s:o, s:o}", "items", items, "nodes", nodes, "problems", problems);
}
