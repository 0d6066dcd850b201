/* agentctl data list, and the warnings that other commands take from the list. */
#include <stdio.h>
#include <string.h>

#include "agent/data/listing.h"
#include "proto/base/encoding.h"
#include "tools/agentctl/data/data.h"

#define AGE_TEXT 24

static void add_size(struct table *table, const json_t *object)
{
    const json_t *bytes = json_object_get(object, "bytes");
    char size[SIZE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s%s", member_true(object, "partial") ? "over " : "",
               bytes != NULL ? size_format((uint64_t)json_integer_value(bytes), size) : "-");
}

static void add_item(struct table *table, const json_t *item)
{
    size_t copies = json_array_size(json_object_get(item, "copies"));
    const json_t *newest = listing_newest_copy(item, NULL);
    const char *node = member_string(item, "node");
    const char *state = member_string(item, "state");
    char text[AGE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
    table_cell(table, TABLE_PLAIN, "%s", node[0] != '\0' ? node : "-");
    add_size(table, item);
    table_cell(table, TABLE_PLAIN, "%s",
               member_is(item, "kind", "Workload") ? member_string(item, "data")
                                                   : member_string(item, "kind"));
    table_cell(table,
               strcmp(state, "in use") == 0    ? TABLE_GOOD
               : strcmp(state, "waiting") == 0 ? TABLE_BAD
                                               : TABLE_WARNING,
               "%s", state);
    table_cell(table, TABLE_PLAIN, "%zu", copies);
    if (newest != NULL)
        table_cell(table, TABLE_PLAIN, "%s ago on %s",
                   age(json_object_get(newest, "time"), text, sizeof text),
                   member_string(newest, "node"));
    else
        table_cell(table, TABLE_PLAIN, "-");
    if (json_object_get(item, "verificationProblem") != NULL)
        table_cell(table, TABLE_BAD, "failed");
    else if (json_object_get(item, "lastVerified") != NULL)
        table_cell(table, TABLE_PLAIN, "%s ago",
                   age(json_object_get(item, "lastVerified"), text, sizeof text));
    else
        table_cell(table, TABLE_PLAIN, newest != NULL ? "not yet" : "-");
}

static const char *describe_entry(const json_t *item, const json_t *entry)
{
    bool earlier = !member_is(entry, "folder", member_string(item, "folder"));

    if (member_true(entry, "damaged"))
        return "damaged";
    if (!member_is(entry, "problem", ""))
        return "failed its verification";
    if (member_is(entry, "kind", "aside"))
        return "folder that was set aside";
    if (member_true(entry, "needed"))
        return "folder with dumps";
    if (member_is(entry, "kind", "folder"))
        return "folder that is not in use";
    if (member_is(entry, "kind", "dump"))
        return earlier ? "dump of another folder" : "dump";
    return earlier ? "copy of another folder" : "copy";
}

static void add_entries(struct table *table, const json_t *item, const char *array)
{
    const json_t *entry;
    size_t i;

    json_array_foreach(json_object_get(item, array), i, entry)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(item, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(entry, "id"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(entry, "node"));
        add_size(table, entry);
        table_age(table, json_object_get(entry, "time"));
        table_cell(table,
                   member_true(entry, "damaged") || !member_is(entry, "problem", "") ? TABLE_BAD
                                                                                     : TABLE_PLAIN,
                   "%s", describe_entry(item, entry));
    }
}

static void print_entries(const struct context *context, const json_t *items, bool copies)
{
    static const char *const columns[] = {"NAME", "COPY", "NODE", "SIZE", "AGE", "WHAT", NULL};
    struct table *table = NULL;
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        if (json_array_size(json_object_get(item, "others")) == 0 &&
            (!copies || json_array_size(json_object_get(item, "copies")) == 0))
            continue;
        if (table == NULL)
            table = table_new(context, columns);
        if (copies)
            add_entries(table, item, "copies");
        add_entries(table, item, "others");
    }
    if (table == NULL)
        return;
    putchar('\n');
    table_print(table);
    if (!context->quiet)
        puts("\nTo use one: agentctl data restore NAME COPY. To delete one: agentctl data remove "
             "NAME COPY");
}

static void print_notes(const json_t *items)
{
    const char *separator = "\n";
    char line[2 * ERR_TEXT_MAX];
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        if (member_is(item, "note", ""))
            continue;
        snprintf(line, sizeof line, "%s: %s", member_string(item, "name"),
                 member_string(item, "note"));
        printf("%s%s\n", separator, harmless(line));
        separator = "";
    }
}

void data_warn_incomplete(const json_t *list)
{
    const json_t *problem;
    size_t i;

    json_array_foreach(json_object_get(list, "problems"), i, problem)
    {
        fprintf(stderr, "The folders and copies on %s are not known: %s\n",
                member_string(problem, "node"), member_string(problem, "problem"));
    }
}

void data_warn_failed(const json_t *copy)
{
    char line[2 * ERR_TEXT_MAX];

    if (member_is(copy, "problem", ""))
        return;
    snprintf(line, sizeof line, "Warning: the copy %s has failed its verification: %s",
             member_string(copy, "id"), member_string(copy, "problem"));
    fprintf(stderr, "%s\n", harmless(line));
}

static void print_list(const struct context *context, const json_t *list, bool copies)
{
    static const char *const columns[] = {"NAME",   "NODE",        "SIZE",          "DATA", "STATE",
                                          "COPIES", "LAST BACKUP", "LAST VERIFIED", NULL};
    const json_t *items = json_object_get(list, "items");
    struct table *table = json_array_size(items) > 0 ? table_new(context, columns) : NULL;
    const json_t *value;
    size_t i;

    json_array_foreach(items, i, value) add_item(table, value);
    table_print(table);
    if (json_array_size(items) == 0)
        puts("No workload has stored any data.");
    data_print_pairs(context, json_object_get(list, "pairs"));
    print_notes(items);
    print_entries(context, items, copies);
    fflush(stdout);
    data_warn_incomplete(list);
}

int data_list(const struct context *context, const char *name)
{
    json_t *list = NULL;
    json_t *items, *pairs;
    struct err err;
    int status = 0;

    if (client_request(context, "GET", "/v1/data", NULL, &list, NULL, &err) != ERR_NONE)
        return fail(&err);
    items = json_object_get(list, "items");
    for (size_t i = json_array_size(items); name != NULL && i-- > 0;)
        if (!item_has_name(json_array_get(items, i), name))
            json_array_remove(items, i);
    pairs = json_object_get(list, "pairs");
    for (size_t i = json_array_size(pairs); name != NULL && !context->json && i-- > 0;)
        if (!member_is(json_array_get(items, 0), "workload",
                       member_string(json_array_get(pairs, i), "name")))
            json_array_remove(pairs, i);
    if (name != NULL && json_array_size(items) == 0 && choose_item(list, name, &err) == NULL)
        status = fail(&err);
    else if (context->json)
        print_json(context, list);
    else
        print_list(context, list, name != NULL || context->form == FORM_WIDE);
    json_decref(list);
    return status;
}

/* ---- for other commands ---- */

/* Whether all that is known of @item is on @node. */
static bool is_only_on(const json_t *item, const char *node)
{
    const json_t *other;
    size_t i;

    if (member_is(item, "data", "scratch") || listing_newest_copy(item, node) != NULL ||
        json_object_get(item, "standbyBytes") != NULL)
        return false;
    if (member_is(item, "filesOn", node) ||
        (member_is(item, "node", node) && !member_is(item, "state", "unused")))
        return true;
    json_array_foreach(json_object_get(item, "others"), i, other)
    {
        if (member_is(other, "kind", "folder") && member_is(other, "node", node))
            return true;
    }
    return false;
}

size_t data_warn_only_on(const struct context *context, const char *node)
{
    json_t *list = NULL;
    const json_t *item;
    char text[AGE_TEXT];
    size_t i, count = 0;

    client_request(context, "GET", "/v1/data", NULL, &list, NULL, NULL); /* older agents lack it */
    json_array_foreach(json_object_get(list, "items"), i, item)
    {
        const json_t *copy = listing_newest_copy(item, node);
        const char *name = member_string(item, "name");
        if (is_only_on(item, node)) {
            fprintf(stderr, "%s: its data on %s has no copy on another node.", name, node);
            count++;
        } else if (copy != NULL && member_is(item, "node", node)) {
            fprintf(stderr, "%s: its data is on %s. The newest copy, on %s, is %s old.", name, node,
                    member_string(copy, "node"),
                    age(json_object_get(copy, "time"), text, sizeof text));
        } else {
            if (listing_newest_copy(item, NULL) != NULL && copy == NULL)
                fprintf(stderr, "%s: all its copies are on %s.\n", name, node);
            continue;
        }
        if (member_is(item, "state", "in use") && member_is(item, "data", "keep"))
            fprintf(stderr, " To keep all of it, first: agentctl data move %s NODE", name);
        else if (member_is(item, "state", "waiting") && copy == NULL &&
                 member_true(item, "offsite"))
            fputs(" It waits for: sudo agentctl offsite restore", stderr);
        else if (member_is(item, "state", "waiting"))
            fprintf(stderr, " It waits for: agentctl data %s %s", copy != NULL ? "restore" : "new",
                    name);
        fputc('\n', stderr);
    }
    json_decref(list);
    return count;
}

void data_warn_downtime(const struct context *context)
{
    json_t *list = NULL;
    const json_t *item;
    size_t i;

    client_request(context, "GET", "/v1/data?all=1", NULL, &list, NULL, NULL);
    json_array_foreach(json_object_get(list, "items"), i, item)
    {
        const char *name = member_string(item, "name");
        const char *node = member_string(item, "node");
        if (member_is(item, "workload", "") || !member_is(item, "kind", "Workload") ||
            member_true(item, "off") || node[0] == '\0' || !member_is(item, "standby", ""))
            continue;
        if (json_object_get(item, "claim") != NULL)
            printf("%s stays with its data on %s. If %s must restart, it will be down meanwhile, "
                   "and so will what depends on it.\n",
                   name, node, node);
        else if (json_array_size(json_object_get(item, "nodes")) == 1)
            printf("%s can run only on %s. It will be down while %s is upgraded, and so will what "
                   "depends on it.\n",
                   name, node, node);
    }
    fflush(stdout);
    json_decref(list);
}
