#include "agent/data/listing.h"

#include <stdio.h>
#include <string.h>

#include "agent/core/data/lineage.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

static bool same(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

struct listing_item listing_find(const struct listing *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++)
        if (same(list->items[i].name, name))
            return list->items[i];
    return listing_new_item(name);
}

const struct listing_entry *listing_next(const struct listing_item *item,
                                         const struct listing_entry *entry)
{
    if (entry == NULL)
        return item->copies != NULL ? item->copies : item->others;
    return item->copies != NULL && entry == &item->copies[item->copy_count - 1] ? item->others
                                                                                : entry->next;
}

const char *listing_data_time(const struct listing_entry *entry)
{
    return entry->written != NULL && entry->written[0] != '\0' ? entry->written : entry->time;
}

const char *listing_format_behind(int64_t seconds, char text[LISTING_BEHIND_TEXT])
{
    static const struct {
        int64_t seconds;
        const char *name;
    } units[] = {{86400, "days"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    size_t i = 0;

    while (units[i].seconds > 1 && seconds < 2 * units[i].seconds)
        i++;
    snprintf(text, LISTING_BEHIND_TEXT, "%d %s",
             (int)(seconds / units[i].seconds + (seconds % units[i].seconds > 0)), units[i].name);
    return text;
}

const char *listing_describe_current(const struct listing_current *current,
                                     char text[LISTING_BEHIND_TEXT])
{
    char behind[LISTING_BEHIND_TEXT];

    if (current->node != NULL && current->behind_s > 0)
        snprintf(text, LISTING_BEHIND_TEXT, "at most %.16s behind",
                 listing_format_behind(current->behind_s, behind));
    else
        snprintf(text, LISTING_BEHIND_TEXT, "%s", current->node != NULL ? "up to date" : "none");
    return text;
}

bool listing_is_heir(const struct listing_item *item, const struct listing_item *former)
{
    node_id folder;

    return text_equals(former->awaited_by, item->name) ||
           (node_id_parse(item->folder, &folder) == ERR_NONE &&
            lineage_is_from(folder.v, former->name));
}

bool listing_lacks(const struct listing *list, const char *node)
{
    const struct listing_entry *problem = list->problems;

    while (problem != NULL && !same(problem->node, node))
        problem = problem->next;
    return problem != NULL;
}

const struct listing_entry *listing_newest_copy(const struct listing_item *item, const char *except)
{
    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next)
        if (same(copy->folder, item->folder) && !copy->damaged &&
            (except == NULL || !same(copy->node, except)))
            return copy;
    return NULL;
}

const struct listing_entry *listing_newer_folder(const struct listing_item *item)
{
    const struct listing_entry *copy = listing_newest_copy(item, NULL);

    if (copy == NULL)
        return NULL;
    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (same(other->folder, item->folder) && !other->emptied &&
            strcmp(other->time, copy->time) > 0)
            return other;
    return NULL;
}

/* ---- the nodes' answers ---- */

/* Keeps @array sorted by the string @key; @order is 1 for ascending and -1 for descending. */
static void insert_sorted(json_t *array, json_t *value, const char *key, int order)
{
    size_t at = json_array_size(array);

    for (; at > 0; at--) {
        int compared =
            strcmp(listing_text(json_array_get(array, at - 1), key), listing_text(value, key));
        if (order * compared <= 0)
            break;
    }
    json_array_insert(array, at, value);
}

/* Returns the item (borrowed) of @items, an object by name, and adds it if it is missing. */
static json_t *find_item(json_t *items, const char *name)
{
    if (json_object_get(items, name) == NULL) {
        struct listing_item item = listing_new_item(name);

        json_object_set_new(items, name, listing_write_item(&item));
    }
    return json_object_get(items, name);
}

/* An item lacks its JSON only if memory has run out. */
static void store(const struct listing_item *item)
{
    if (item->json != NULL)
        listing_write_item(item);
}

/* A new card has the old one's name, so a claim is compared with the id of the @answering node. */
static bool is_in_use(const struct listing_item *item, const struct listing_entry *entry,
                      const char *answering)
{
    if (entry->kind != LISTING_FOLDER || item->workload[0] == '\0')
        return false;
    if (!item->claim.exists)
        return same(item->node, entry->node);
    return same(item->claim.node_id, answering) && !entry->emptied &&
           (same(entry->folder, item->folder) || (entry->folder[0] == '\0' && !entry->empty));
}

static void add_entry(json_t *items, const struct listing_entry *entry, const char *answering)
{
    struct listing_item item = listing_read_item(find_item(items, entry->name));
    bool foreign = entry->kind != LISTING_FOLDER && entry->kind != LISTING_ASIDE;

    if (entry->kind == LISTING_FILES || entry->kind == LISTING_DUMP) {
        insert_sorted(json_object_get(item.json, "copies"), entry->json, "time", -1);
    } else if (foreign || is_in_use(&item, entry, answering)) {
        item.size = entry->size;
        item.state = LISTING_IN_USE;
        item.node = entry->node;
        item.folder = item.claim.exists ? item.folder : entry->folder;
        item.kind_name = foreign ? entry->kind_name : item.kind_name;
        item.empty = entry->empty;
        item.unloaded = entry->unloaded;
    } else if (entry->kind == LISTING_FOLDER && item.standby != NULL &&
               same(item.standby, entry->node)) {
        item.standby_size = entry->size;
    } else if (!entry->empty || entry->kind == LISTING_ASIDE) {
        insert_sorted(json_object_get(item.json, "others"), entry->json, "time", -1);
    }
    store(&item);
}

static void add_answer(json_t *items, const char *node, const json_t *answer)
{
    char id[sizeof LISTING_FOLDER_ON + NODE_NAME_MAX];
    json_t *value;
    size_t i;

    snprintf(id, sizeof id, LISTING_FOLDER_ON "%.*s", NODE_NAME_MAX, node);
    json_array_foreach(json_object_get(answer, "entries"), i, value)
    {
        struct listing_entry entry = listing_read_entry(json_copy(value));

        entry.node = node;
        entry.id = entry.kind == LISTING_FOLDER ? id : entry.id;
        listing_write_entry(&entry);
        add_entry(items, &entry, listing_text(answer, "nodeId"));
        json_decref(entry.json);
    }
    json_array_foreach(json_object_get(answer, "operations"), i, value)
    {
        struct listing_item item = listing_read_item(find_item(items, listing_text(value, "name")));

        item.operation = value;
        store(&item);
    }
}

/* Between its runs a CronWorkload is on no node, but its newest folder is still its own. A backup
 * job's folders are needed while its workload has no copy, as in release 0.1. */
static void claim_job_folders(struct listing_item item, const json_t *items)
{
    json_t *owner = item.dumps_of != NULL ? json_object_get(items, item.dumps_of) : NULL;
    bool has_only = owner != NULL && listing_read_item(owner).copy_count == 0;
    json_t *others = json_object_get(item.json, "others");

    for (size_t i = 0; i < json_array_size(others); i++) {
        struct listing_entry entry = listing_read_entry(json_array_get(others, i));

        if (entry.kind != LISTING_FOLDER)
            continue;
        item.needed |= has_only;
        entry.needed = has_only;
        listing_write_entry(&entry);
        if (item.state == LISTING_IN_USE)
            continue;
        item.size = entry.size;
        item.state = LISTING_IN_USE;
        item.node = entry.node;
        item = listing_read_item(listing_write_item(&item)); /* it borrows from the entry no more */
        json_array_remove(others, i--);
    }
    item.needed |= has_only && item.state == LISTING_IN_USE && !item.empty;
    store(&item);
}

/* ---- states and notes ---- */

/* Each node reports its last test restore with its newest copy, which may be a later one. */
static void mark_failed_copies(const struct listing_entry *copies)
{
    for (const struct listing_entry *newest = copies; newest != NULL; newest = newest->next)
        for (const struct listing_entry *copy = copies;
             copy != NULL && newest->verification.problem[0] != '\0'; copy = copy->next)
            if (same(copy->id, newest->verification.copy) && same(copy->node, newest->node) &&
                same(copy->folder, newest->folder) && !newest->verification.is_partial) {
                struct listing_entry failed = *copy;

                failed.problem = newest->verification.problem;
                listing_write_entry(&failed);
            }
}

/* Several nodes may have copies of the folder. The latest verification counts. */
static void add_backup_times(struct listing_item *item)
{
    const struct listing_entry *newest = listing_newest_copy(item, NULL), *latest = NULL;
    json_t *problem = NULL;

    for (const struct listing_entry *copy = item->copies; copy != NULL; copy = copy->next)
        if (same(copy->folder, item->folder) &&
            strcmp(copy->verification.time, latest != NULL ? latest->verification.time : "") > 0)
            latest = copy;
    if (newest != NULL)
        item->last_backup = newest->time;
    if (latest != NULL && latest->verification.problem[0] == '\0')
        item->last_verified = latest->verification.time;
    else if (latest != NULL)
        problem = json_sprintf("the copy %s does not restore: %s", latest->verification.copy,
                               latest->verification.problem);
    item->verification_problem = json_string_value(problem);
    item->verification_problem = listing_read_item(listing_write_item(item)).verification_problem;
    json_decref(problem);
}

static json_t *note_first_backup(const struct listing_item *item)
{
    const char *what = item->backup == LISTING_BACKUP_DUMP ? "dump" : "backup";
    const char *subject = item->copies != NULL ? "this folder" : "it";
    char other[sizeof ", but a current copy on " + NODE_NAME_MAX] = "";

    if (item->standby != NULL && item->standby_size.known)
        snprintf(other, sizeof other, ", but a standby on %s", item->standby);
    else if (item->current.node != NULL)
        snprintf(other, sizeof other, ", but a current copy on %s", item->current.node);
    return json_sprintf("%s has no %s yet%s. To make one now: agentctl data backup %s", subject,
                        what, other, item->name);
}

/* @is_complete: every node has answered. */
static json_t *note_in_use(const struct listing_item *item, bool is_complete)
{
    const struct listing_entry *newest = item->copies;

    if (item->data == LISTING_SCRATCH || item->empty || item->backup_suspended)
        return json_string("");
    if (item->kind == LISTING_WORKLOAD && item->data == LISTING_UNSET)
        return json_string("it may be started elsewhere without its files: add data: keep or "
                           "data: scratch to its spec");
    if (newest != NULL && newest->damaged)
        return json_sprintf("its newest copy, on %s, is damaged", newest->node);
    if (item->verification_problem != NULL)
        return json_string(item->verification_problem);
    if (item->backup_overdue)
        return json_sprintf("its backup is overdue. To see why: agentctl data backup %s",
                            item->name);
    if (listing_newest_copy(item, item->node) != NULL || item->kind == LISTING_CRON_WORKLOAD)
        return json_string("");
    if (listing_newest_copy(item, NULL) != NULL)
        return json_sprintf("its copies are only on %s, the same Pi as the data", item->node);
    if (item->kind == LISTING_WORKLOAD && item->backup == LISTING_BACKUP_NONE)
        return json_string("it gets copies when its Pi is upgraded");
    if (item->kind == LISTING_VOLUME && newest == NULL)
        return json_string(
            "it has no copy: annotate its claim with covey.dev/backup=stop (a database) or =files");
    if (!is_complete)
        return json_string("no responding node has a copy of it");
    return note_first_backup(item);
}

static json_t *note_waiting(const struct listing_item *item)
{
    const struct listing_entry *newer = listing_newer_folder(item);
    const char *name = item->name, *reason = item->reason;

    if (item->standby_size.known && item->standby != NULL)
        return json_sprintf("%s. Its standby's folder is on %s", reason, item->standby);
    if (item->found_on != NULL)
        return json_sprintf("%s. To start it there: agentctl restore %s", reason, name);
    if (item->current.is_newest_data)
        return json_sprintf("%s. To start it from its current copy: agentctl restore %s", reason,
                            name);
    if (newer != NULL)
        return json_sprintf("%s. A folder is newer than its copies: agentctl restore %s %s", reason,
                            name, newer->id);
    if (item->claim.renamed)
        return json_sprintf("%s. To restore its data: agentctl restore %s. To start empty: "
                            "agentctl restore %s --empty",
                            reason, name, name);
    if (item->others != NULL || item->copies != NULL || item->current.node != NULL)
        return json_sprintf("%s. To restore its data: agentctl restore %s", reason, name);
    if (item->backup == LISTING_BACKUP_DUMP && !item->offsite)
        return json_sprintf("%s. It has no dump, but restore points may have its databases: "
                            "agentctl restore %s",
                            reason, name);
    if (item->offsite)
        return json_sprintf("%s. To restore its data: agentctl restore --offsite", reason);
    return json_sprintf("%s. No copy was found. To start empty: agentctl restore %s --empty",
                        reason, name);
}

/* Sets the state of an item whose folder was not found. */
static void describe_missing(struct listing_item *item)
{
    bool owned = item->workload[0] != '\0';

    if (item->standby_size.known || (owned && item->claim.exists)) {
        item->state = LISTING_WAITING;
        return;
    }
    if (item->others != NULL && item->node[0] == '\0')
        item->node = item->others->node;
    if (item->others != NULL && same(item->node, item->others->node))
        item->size = item->others->size;
    /* The name of an instance has a dot and no underscore; the others are k3s'. */
    if (owned || strchr(item->name, '.') == NULL || strchr(item->name, '_') != NULL) {
        item->state = LISTING_UNUSED;
    } else {
        item->state = LISTING_ORPHANED;
        item->data = LISTING_NO_OWNER;
    }
}

static bool has_second_folder(const struct listing_item *item)
{
    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (other->kind == LISTING_FOLDER && item->claim.exists && !same(other->node, item->node))
            return true;
    return false;
}

static json_t *make_note(const struct listing_item *item, bool is_complete)
{
    if (item->operation != NULL)
        return json_sprintf("its %.*s is running on %s", (int)strcspn(item->operation_type, "-"),
                            item->operation_type, item->operation_node);
    if (item->dumps_of != NULL && item->needed)
        return json_sprintf("it holds the only dumps of %s. To save them: "
                            "sudo agentctl data export %s --to dumps.tar.gz",
                            item->dumps_of, item->name);
    if (item->state == LISTING_IN_USE)
        return note_in_use(item, is_complete);
    if (item->state == LISTING_WAITING)
        return note_waiting(item);
    if (item->state == LISTING_UNUSED && (item->workload[0] != '\0' || item->copies == NULL))
        return json_string("");
    if (item->state == LISTING_UNUSED)
        return json_sprintf("no responding node has it. To restore it: agentctl restore %s",
                            item->name);
    if (item->awaited_by != NULL)
        return json_sprintf("%s waits for it: agentctl restore %s", item->awaited_by,
                            item->awaited_by);
    if (has_second_folder(item))
        return json_sprintf("no workload owns it, and it has a second folder with other writes. To "
                            "see both: agentctl data list %s",
                            item->name);
    return json_sprintf("no workload owns it. To delete it: agentctl data remove %s", item->name);
}

/* Most workloads store nothing, and are left out. */
static bool has_data(const struct listing_item *item)
{
    return item->claim.exists || item->files_on != NULL || item->operation != NULL ||
           (item->state == LISTING_IN_USE && !item->empty) || item->copies != NULL ||
           item->others != NULL;
}

static bool describe_items(json_t *json, bool all)
{
    struct listing list;

    if (json == NULL || !listing_read(json, &list))
        return false;
    for (size_t i = list.count; i-- > 0;) {
        struct listing_item *item = &list.items[i];

        if (!all && !has_data(item)) {
            listing_remove(&list, i);
            continue;
        }
        mark_failed_copies(item->copies);
        add_backup_times(item);
        if (item->state != LISTING_IN_USE)
            describe_missing(item);
        listing_write_item(item);
        listing_write_note(item, make_note(item, list.problems == NULL));
    }
    listing_free(&list);
    return true;
}

json_t *listing_make(const json_t *expected, const json_t *answers, bool all)
{
    json_t *list = json_pack("{s:[], s:[], s:[]}", "items", "nodes", "problems");
    json_t *by_name = json_object();
    const char *name;
    json_t *value;
    size_t i;

    json_array_foreach(expected, i, value)
    {
        json_object_update_new(find_item(by_name, listing_text(value, "name")),
                               json_deep_copy(value));
    }
    json_array_foreach(answers, i, value)
    {
        if (json_object_get(value, "problem") != NULL)
            json_array_append(json_object_get(list, "problems"), value);
        else
            json_array_append(json_object_get(list, "nodes"), json_object_get(value, "node"));
        add_answer(by_name, listing_text(value, "node"), json_object_get(value, "answer"));
    }
    json_object_foreach(by_name, name, value)
    {
        struct listing_item item = listing_read_item(value);

        if (item.kind == LISTING_CRON_WORKLOAD)
            claim_job_folders(item, by_name);
        insert_sorted(json_object_get(list, "items"), value, "name", 1);
    }
    json_decref(by_name);
    if (describe_items(list, all))
        return list;
    json_decref(list);
    return NULL;
}
