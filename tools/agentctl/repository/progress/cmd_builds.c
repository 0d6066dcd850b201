/* agentctl builds: the results of spec.build and spec.downloads on all nodes, and their logs. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/encoding.h"
#include "proto/base/id.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/repository/progress/builds.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define FAILURE_LINES 30 /* of a log, in the output of git push */
#define ID_PREFIX_MIN 4

static json_t *fetch_list(const struct context *context, const char *node, struct err *err)
{
    char path[sizeof "/v1/builds?node=" + NODE_NAME_MAX];

    snprintf(path, sizeof path, node != NULL ? "/v1/builds?node=%s" : "/v1/builds", node);
    return client_get(context, path, err);
}

static json_t *fetch_log(const struct context *context, const json_t *item, struct err *err)
{
    char path[256];

    if (!limited_key_may_read(context, member_string(item, "workload"))) {
        err_set(err, ERR_DENIED, "this key may not read the log of another app");
        return NULL;
    }
    snprintf(path, sizeof path, "/v1/builds/log?node=%.64s&id=%.128s", member_string(item, "node"),
             member_string(item, "id"));
    return client_get(context, path, err);
}

static bool is_under_way(const json_t *item)
{
    return member_is(item, "state", "building") || member_is(item, "state", "downloading");
}

static int rank_of(const json_t *item)
{
    if (is_under_way(item))
        return 2;
    return member_is(item, "state", "queued") || member_is(item, "state", "retrying");
}

/* Running and waiting jobs come first, then the newest. RFC 3339 times sort as text. */
static int compare_items(const void *left, const void *right)
{
    const json_t *a = *(const json_t *const *)left, *b = *(const json_t *const *)right;
    int order = rank_of(b) - rank_of(a);

    if (order == 0)
        order = strcmp(member_string(b, "finished"), member_string(a, "finished"));
    if (order == 0)
        order = member_is(b, "state", "failed") - member_is(a, "state", "failed");
    return order != 0 ? order : strcmp(member_string(a, "node"), member_string(b, "node"));
}

/* The items of @list in that order, with a NULL after them (free). NULL: out of memory. */
static const json_t **sort_items(const json_t *list)
{
    const json_t *items = json_object_get(list, "items");
    size_t count = json_array_size(items);
    const json_t **sorted = (const json_t **)calloc(count + 1, sizeof *sorted);

    if (sorted == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        sorted[i] = json_array_get(items, i);
    qsort((void *)sorted, count, sizeof *sorted, compare_items);
    return sorted;
}

/* ---- the list ---- */

static void add_row(struct table *table, const json_t *item)
{
    bool ready = member_is(item, "state", "ready");
    bool ended = !is_under_way(item) && json_is_string(json_object_get(item, "finished"));
    char size[SIZE_TEXT];

    table_cell(table, TABLE_PLAIN, "%s", member_string(item, "workload"));
    table_cell(table, TABLE_PLAIN, "%.8s", member_string(item, "id"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(item, "node"));
    table_cell(table, state_color(member_string(item, "state")), "%s",
               ready && member_true(item, "inUse") ? "in use" : member_string(item, "state"));
    table_cell(table, TABLE_PLAIN, "%s",
               ready ? size_format((uint64_t)member_integer(item, "bytes"), size) : "-");
    if (ended)
        table_cell(table, TABLE_PLAIN, "%.1f s", (double)member_integer(item, "durationMs") / 1000);
    else
        table_cell(table, TABLE_PLAIN, "-");
    table_age(table, ended ? json_object_get(item, "finished") : NULL);
    table_cell(table, TABLE_PLAIN, "%s", member_string(item, "message"));
}

static void print_list(const struct context *context, const json_t **items)
{
    static const char *const columns[] = {"WORKLOAD", "ID",  "NODE",    "STATE", "SIZE",
                                          "TOOK",     "AGE", "MESSAGE", NULL};
    struct table *table;

    if (items[0] == NULL) {
        printf("No builds or downloads. See: agentctl explain Workload.spec.build\n");
        return;
    }
    table = table_new(context, columns);
    for (; *items != NULL; items++)
        add_row(table, *items);
    table_print(table);
}

/* ---- logs ---- */

static bool is_named(const json_t *item, const char *name)
{
    return member_is(item, "workload", name) ||
           (strlen(name) >= ID_PREFIX_MIN &&
            strncmp(member_string(item, "id"), name, strlen(name)) == 0);
}

/* Only the Pi that has made an image has the output of its build. */
static const json_t **find_maker(const json_t **named)
{
    for (const json_t **other = named; *other != NULL; other++)
        if (member_is(*other, "id", member_string(*named, "id")) &&
            !member_true(*other, "fromPeer"))
            return other;
    return named;
}

static int print_log(const struct context *context, const json_t **items, const char *name)
{
    json_t *log;
    struct err err;

    while (*items != NULL && !is_named(*items, name))
        items++;
    if (*items == NULL)
        return fail_with(ERR_NOTFOUND, "there is no build of \"%.64s\". See agentctl builds", name);
    items = find_maker(items);
    log = fetch_log(context, *items, &err);
    if (log == NULL)
        return fail(&err);
    if (context->json) {
        print_json(context, log);
    } else {
        fprintf(stderr, "%s on %s: %s\n", member_string(*items, "id"),
                member_string(*items, "node"), member_string(*items, "state"));
        if (member_true(log, "truncated"))
            fprintf(stderr, "This is the end of %s there.\n", member_string(log, "path"));
        fputs(member_string(log, "log"), stdout);
    }
    json_decref(log);
    return 0;
}

static void print_last_lines(const char *text, const char *prefix)
{
    size_t skip = 0;

    for (const char *at = strchr(text, '\n'); at != NULL; at = strchr(at + 1, '\n'))
        skip++;
    skip = skip > FAILURE_LINES ? skip - FAILURE_LINES : 0;
    for (size_t len; *text != '\0'; text += len + (text[len] == '\n')) {
        len = strcspn(text, "\n");
        if (skip > 0)
            skip--;
        else
            fprintf(stderr, "%s  | %.*s\n", prefix, (int)len, text);
    }
}

static bool has_failed(const json_t *item, const char *workload)
{
    return member_is(item, "state", "failed") &&
           (workload[0] == '\0' || member_is(item, "workload", workload));
}

void builds_print_failure(const struct context *context, const char *node, const char *workload,
                          const char *prefix, const char *shown_build, struct text *output)
{
    json_t *list = fetch_list(context, node, NULL), *log;
    const json_t **items = sort_items(list);
    size_t i = 0;

    while (items != NULL && items[i] != NULL && !has_failed(items[i], workload))
        i++;
    log = items != NULL && items[i] != NULL ? fetch_log(context, items[i], NULL) : NULL;
    if (log != NULL) {
        if (!member_is(items[i], "id", shown_build))
            print_last_lines(member_string(log, "log"), prefix);
        text_put(output, "%s", member_string(log, "log"));
        fprintf(stderr, "%sthe whole log: %s builds %.8s --node %s\n", prefix, suggest_program(),
                member_string(items[i], "id"), node);
        if (verdict_is_of_push(context))
            fprintf(stderr, "%sto try it again unchanged: git commit --allow-empty, and push\n",
                    prefix);
    }
    json_decref(log);
    free((void *)items);
    json_decref(list);
}

/* ---- the command ---- */

static int cmd_builds(const struct context *context, int argc, char **argv)
{
    const char *node = option_value(context, "--node");
    const json_t **items, *problem;
    json_t *list;
    struct err err;
    int status = 0;
    size_t i;

    if (argc > 1)
        return usage("builds", "takes one workload or id at most");
    if (node != NULL && !name_valid(node))
        return usage("builds", "\"%s\" is not a valid node name", node);
    list = fetch_list(context, node, &err);
    if (list == NULL)
        return fail(&err);
    items = sort_items(list);
    if (items == NULL)
        status = fail_with(ERR_NOMEM, "list the builds: %s", err_text(ERR_NOMEM));
    else if (argc == 1)
        status = print_log(context, items, argv[0]);
    else if (context->json)
        print_json(context, list);
    else
        print_list(context, items);
    json_array_foreach(json_object_get(list, "problems"), i, problem)
    {
        fprintf(stderr, "agentctl: %s: %s\n", member_string(problem, "node"),
                member_string(problem, "problem"));
    }
    free((void *)items);
    json_decref(list);
    return status;
}

const struct command builds_command = {
    .name = "builds",
    .arguments = "[NAME] [--node NODE] [-w]",
    .summary = "list the builds and downloads of all nodes, or show the log of one",
    .help = "NAME is a workload, for its latest build, or an ID from the list. A result that\n"
            "is ready but not in use is kept for a rollback.\n",
    .examples = "  agentctl builds\n"
                "  agentctl builds rest-api --node pi2\n",
    .options = (const struct command_option[]){{"--node", "NODE", .help = "only this node"}, {0}},
    .watch = WATCH_REPEAT,
    .run = cmd_builds,
};
