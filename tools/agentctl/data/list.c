/* agentctl data list, and the warnings that other commands take from the list. */
#include <stdio.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/rfc3339.h"
#include "tools/agentctl/data/data.h"

#define AGE_TEXT 24

static void add_size(struct table *table, struct listing_size size)
{
    char text[SIZE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s%s", size.partial ? "over " : "",
               size.known ? size_format((uint64_t)size.bytes, text) : "-");
}

static void add_item(struct table *table, const struct listing_item *item)
{
    const struct listing_entry *newest = listing_newest_copy(item, NULL);
    const char *node = item->node;
    char text[AGE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s", item->name);
    table_cell(table, TABLE_PLAIN, "%s", node[0] != '\0' ? node : "-");
    add_size(table, item->size);
    table_cell(table, TABLE_PLAIN, "%s",
               item->kind == LISTING_WORKLOAD ? listing_data_names[item->data] : item->kind_name);
    table_cell(table,
               item->state == LISTING_IN_USE    ? TABLE_GOOD
               : item->state == LISTING_WAITING ? TABLE_BAD
                                                : TABLE_WARNING,
               "%s", listing_state_names[item->state]);
    table_cell(table, TABLE_PLAIN, "%zu", item->copy_count);
    if (newest != NULL)
        table_cell(table, TABLE_PLAIN, "%s ago on %s", age_of(newest->time, text, sizeof text),
                   newest->node);
    else
        table_cell(table, TABLE_PLAIN, "-");
    if (item->verification_problem != NULL)
        table_cell(table, TABLE_BAD, "failed");
    else if (item->last_verified != NULL)
        table_cell(table, TABLE_PLAIN, "%s ago", age_of(item->last_verified, text, sizeof text));
    else
        table_cell(table, TABLE_PLAIN, newest != NULL ? "not yet" : "-");
}

static const char *describe_entry(const struct listing_item *item,
                                  const struct listing_entry *entry)
{
    bool earlier = strcmp(entry->folder, item->folder) != 0;
    int64_t time = entry->time_us / RFC3339_SECOND;

    if (entry->damaged)
        return "damaged";
    if (entry->problem[0] != '\0')
        return "failed its verification";
    if (entry->kind == LISTING_ASIDE)
        return "folder that was set aside";
    if (entry->needed)
        return "folder with dumps";
    if (entry->kind == LISTING_FOLDER)
        return "folder that is not in use";
    if (!earlier && time != 0 && time == item->copy_before)
        return "from before the last attempt to update";
    if (!earlier && time != 0 && time == item->first_copy_before)
        return "from before the first failed update";
    if (entry->kind == LISTING_DUMP)
        return earlier ? "dump of another folder" : "dump";
    return earlier ? "copy of another folder" : "copy";
}

static void add_entry(struct table *table, const struct listing_item *item,
                      const struct listing_entry *entry)
{
    char text[AGE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s", item->name);
    table_cell(table, TABLE_PLAIN, "%s", entry->id);
    table_cell(table, TABLE_PLAIN, "%s", entry->node);
    add_size(table, entry->size);
    table_cell(table, TABLE_PLAIN, "%s", age_of(entry->time, text, sizeof text));
    if (entry->written[0] != '\0')
        table_cell(table, TABLE_PLAIN, "%s; last changed %s ago", describe_entry(item, entry),
                   age_of(entry->written, text, sizeof text));
    else
        table_cell(table, entry->damaged || entry->problem[0] != '\0' ? TABLE_BAD : TABLE_PLAIN,
                   "%s", describe_entry(item, entry));
}

static void print_entries(const struct context *context, const struct listing *list, bool copies)
{
    static const char *const columns[] = {"NAME", "COPY", "NODE", "SIZE", "AGE", "WHAT", NULL};
    struct table *table = NULL;

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];
        const struct listing_entry *entry = copies ? listing_next(item, NULL) : item->others;

        if (table == NULL && entry != NULL)
            table = table_new(context, columns);
        for (; entry != NULL; entry = listing_next(item, entry))
            add_entry(table, item, entry);
    }
    if (table == NULL)
        return;
    putchar('\n');
    table_print(table);
    if (!context->quiet)
        puts("\nTo use one: agentctl restore NAME COPY. To delete one: agentctl data remove "
             "NAME COPY");
}

static void print_current_copies(const struct context *context, const struct listing *list)
{
    static const char *const columns[] = {"NAME", "CURRENT COPY ON", "STATE", NULL};
    char text[LISTING_BEHIND_TEXT];
    struct table *table = NULL;

    for (const struct listing_item *item = list->items; item < list->items + list->count; item++) {
        const struct listing_current *copy = &item->current;

        if (!copy->is_wanted)
            continue;
        if (table == NULL)
            table = table_new(context, columns);
        table_cell(table, TABLE_PLAIN, "%s", item->name);
        table_cell(table, TABLE_PLAIN, "%s", copy->node != NULL ? copy->node : "-");
        table_cell(table, copy->node != NULL ? TABLE_PLAIN : TABLE_WARNING, "%s",
                   listing_describe_current(copy, text));
    }
    if (table != NULL)
        putchar('\n');
    table_print(table);
}

static void print_notes(const struct listing *list)
{
    const char *separator = "\n";
    char line[2 * ERR_TEXT_MAX];

    for (size_t i = 0; i < list->count; i++) {
        const struct listing_item *item = &list->items[i];

        if (item->note[0] == '\0')
            continue;
        snprintf(line, sizeof line, "%s: %s", item->name, item->note);
        printf("%s%s\n", separator, harmless(line));
        separator = "";
    }
}

void data_warn_incomplete(const struct listing *list)
{
    for (const struct listing_entry *silent = list->problems; silent != NULL; silent = silent->next)
        fprintf(stderr, "The folders and copies on %s are not known: %s\n", silent->node,
                silent->problem);
}

void data_warn_of_choice(const struct restore_choice *choice)
{
    char text[ERR_TEXT_MAX];

    if (source_format_warning(choice, text))
        fprintf(stderr, "%s\n", harmless(text));
}

/* A restore keeps the folder's identity, so the newest copy may be of the data that it replaced. */
void data_warn_predates(const struct listing_item *item, const struct listing_entry *copy)
{
    for (const struct listing_entry *other = item->others; other != NULL; other = other->next) {
        if (other->kind != LISTING_ASIDE || other->time_us <= copy->time_us)
            continue;
        fprintf(stderr,
                "Warning: %s is from before the last move or restore of %s. If it has the wrong "
                "data, choose another from: agentctl data list %s\n",
                copy->id, item->name, item->name);
        return;
    }
}

/* @name: it has only the items of that name; or NULL. */
static void print_list(const struct context *context, const struct listing *list, const char *name)
{
    static const char *const columns[] = {"NAME",   "NODE",        "SIZE",          "DATA", "STATE",
                                          "COPIES", "LAST BACKUP", "LAST VERIFIED", NULL};
    struct table *table = list->count > 0 ? table_new(context, columns) : NULL;

    for (size_t i = 0; i < list->count; i++)
        add_item(table, &list->items[i]);
    table_print(table);
    if (list->count == 0)
        puts("No workload has stored any data.");
    print_current_copies(context, list);
    data_print_pairs(context, list->json, name != NULL ? list->items[0].workload : NULL);
    print_notes(list);
    print_entries(context, list, name != NULL || context->form == FORM_WIDE);
    fflush(stdout);
    data_warn_incomplete(list);
}

int data_list(const struct context *context, const char *name)
{
    struct listing list = {0};
    struct err err;
    int status = 0;

    if (client_get_data_with_sizes(context, "/v1/data", &list, &err) != ERR_NONE)
        return fail(&err);
    if (name != NULL)
        (void)choose_item(&list, name, &err); /* while it can still suggest another name */
    for (size_t i = list.count; name != NULL && i-- > 0;)
        if (!item_has_name(&list.items[i], name))
            listing_remove(&list, i);
    if (name != NULL && list.count == 0) {
        data_warn_incomplete(&list);
        status = fail(&err);
    } else if (context->json) {
        print_json(context, list.json);
    } else {
        print_list(context, &list, name);
    }
    if (name != NULL && !context->json)
        data_note_database(context, name, false);
    listing_free(&list);
    return status;
}

/* ---- for other commands ---- */

static bool has_current_elsewhere(const struct listing_item *item, const char *node)
{
    return item->current.node != NULL && strcmp(item->current.node, node) != 0;
}

/* Whether all that is known of @item is on @node. */
static bool is_only_on(const struct listing_item *item, const char *node)
{
    if (item->data == LISTING_SCRATCH || listing_newest_copy(item, node) != NULL ||
        has_current_elsewhere(item, node) || item->standby_size.known)
        return false;
    if ((item->files_on != NULL && strcmp(item->files_on, node) == 0) ||
        (strcmp(item->node, node) == 0 && item->state != LISTING_UNUSED))
        return true;
    for (const struct listing_entry *other = item->others; other != NULL; other = other->next) {
        if (other->kind == LISTING_FOLDER && strcmp(other->node, node) == 0)
            return true;
    }
    return false;
}

static bool has_folder_elsewhere(const struct listing_item *item, const char *node)
{
    for (const struct listing_entry *other = item->others; other != NULL; other = other->next)
        if (strcmp(other->node, node) != 0 && !other->empty)
            return true;
    return false;
}

size_t data_warn_only_on(const struct context *context, const char *node)
{
    struct listing list = {0};
    char text[AGE_TEXT], behind[LISTING_BEHIND_TEXT];
    size_t count = 0;

    client_get_data(context, "/v1/data", &list, NULL); /* older agents lack it */
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];
        const struct listing_entry *copy = listing_newest_copy(item, node);
        const char *name = item->name;
        bool has_source =
            copy != NULL || has_current_elsewhere(item, node) || has_folder_elsewhere(item, node);
        if (is_only_on(item, node)) {
            fprintf(stderr, "%s: its data on %s has no copy on another node.", name, node);
            count++;
        } else if (item->standby_size.known && item->standby != NULL &&
                   strcmp(item->node, node) == 0) {
            fprintf(stderr, "%s: it has a standby on %s. agentctl status shows its state.\n", name,
                    item->standby);
            continue;
        } else if (has_current_elsewhere(item, node) && strcmp(item->node, node) == 0) {
            fprintf(stderr, "%s: its data is on %s. Its current copy, on %s, is %s.", name, node,
                    item->current.node, listing_describe_current(&item->current, behind));
            count += item->state == LISTING_IN_USE;
        } else if (copy != NULL && strcmp(item->node, node) == 0) {
            fprintf(stderr, "%s: its data is on %s. The newest copy, on %s, is %s old.", name, node,
                    copy->node, age_of(copy->time, text, sizeof text));
            count += item->state == LISTING_IN_USE && item->data == LISTING_KEEP;
        } else {
            if (listing_newest_copy(item, NULL) != NULL && copy == NULL)
                fprintf(stderr, "%s: all its copies are on %s.\n", name, node);
            continue;
        }
        if (item->state == LISTING_IN_USE && item->data == LISTING_KEEP)
            fprintf(stderr, " To keep all of it, first: agentctl data move %s NODE", name);
        else if (item->state == LISTING_WAITING && !has_source && item->offsite)
            fputs(" It waits for: agentctl restore --offsite", stderr);
        else if (item->state == LISTING_WAITING)
            fprintf(stderr, " It waits for: agentctl restore %s%s", name,
                    has_source || item->backup == LISTING_BACKUP_DUMP ? "" : " --empty");
        fputc('\n', stderr);
    }
    listing_free(&list);
    return count;
}

void data_warn_downtime(const struct context *context)
{
    struct listing list = {0};

    client_get_data(context, "/v1/data?all=1", &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        const struct listing_item *item = &list.items[i];
        const char *name = item->name;
        const char *node = item->node;
        if (item->workload[0] == '\0' || item->kind != LISTING_WORKLOAD || item->off ||
            node[0] == '\0' || (item->standby != NULL && item->standby[0] != '\0'))
            continue;
        if (item->current.node != NULL && !item->current.stays &&
            listing_has_name(item->nodes, item->current.node))
            continue;
        if (item->claim.exists)
            printf("%s stays with its data on %s. If %s must restart, it will be down meanwhile, "
                   "and so will what depends on it.\n",
                   name, node, node);
        else if (json_array_size(item->nodes) == 1)
            printf("%s can run only on %s. It will be down while %s is upgraded, and so will what "
                   "depends on it.\n",
                   name, node, node);
    }
    fflush(stdout);
    listing_free(&list);
}
