/* agentctl get, history: the desired state that is applied. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

/* Lists the strings of @list, each with @ending after it. */
static void join(const json_t *list, const char *ending, char *text, size_t size)
{
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(list); i++)
        text_join(text, size, ", ", "%s%s", json_string_value(json_array_get(list, i)), ending);
}

/* Formats a Route as "api.local/v1, api.home/v1 -> web/http". */
static void format_route(const json_t *route, char *text, size_t size)
{
    join(json_object_get(route, "hosts"), member_string(route, "path"), text, size);
    text_join(text, size, "", " -> %s/%s", member_string(route, "workload"),
              member_string(route, "port"));
}

/* Formats a VirtualIP as "192.168.1.210, solo, 80 -> web/http". */
static void format_vip(const json_t *object, char *text, size_t size)
{
    const char *address = member_string(object, "address");
    const json_t *port;
    size_t i;

    snprintf(text, size, "%s, %s", address[0] != '\0' ? address : "no address is free",
             member_string(object, "mode"));
    json_array_foreach(json_object_get(object, "ports"), i, port)
    {
        text_join(text, size, ", ", "%lld -> %s", member_integer(port, "port"),
                  member_string(port, "to"));
    }
}

static void details(const json_t *object, char *text, size_t size)
{
    const char *kind = member_string(object, "kind");
    char list[160];
    long long replicas;

    text[0] = '\0';
    if (strcmp(kind, "Workload") == 0) {
        replicas = member_integer(object, "replicas");
        if (replicas == 0)
            snprintf(text, size, "off");
        else
            snprintf(text, size, "%lld replica%s", replicas, replicas == 1 ? "" : "s");
    } else if (strcmp(kind, "CronWorkload") == 0)
        snprintf(text, size, "%s%s", member_string(object, "schedule"),
                 member_true(object, "suspend") ? ", off" : "");
    else if (strcmp(kind, "VirtualIP") == 0)
        format_vip(object, text, size);
    else if (strcmp(kind, "Route") == 0)
        format_route(object, text, size);
    else if (strcmp(kind, "SealedSecret") == 0) {
        char nodes[120];
        join(json_object_get(object, "keys"), "", list, sizeof list);
        join(json_object_get(object, "nodes"), "", nodes, sizeof nodes);
        snprintf(text, size, "%s for %s", list, nodes);
    } else if (strcmp(kind, "K3s") == 0) {
        join(json_object_get(object, "servers"), "", list, sizeof list);
        snprintf(text, size, "servers %s", list);
    } else if (member_string(object, "waitingFor")[0] != '\0')
        snprintf(text, size, "waiting for %s", member_string(object, "waitingFor"));
    else if (json_object_get(object, "waitingFor") != NULL)
        snprintf(text, size, "for k3s");
}

static void print_objects(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"KIND", "NAME", "APP", "WHERE", "WHAT", NULL};
    struct table *table = table_new(context, columns);
    const json_t *object;
    char text[400];
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, object)
    {
        details(object, text, sizeof text);
        table_cell(table, TABLE_PLAIN, "%s", member_string(object, "kind"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(object, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(object, "app"));
        table_cell(table, TABLE_PLAIN, "%s:%lld", member_string(object, "file"),
                   member_integer(object, "line"));
        table_cell(table, TABLE_PLAIN, "%s", text);
    }
    table_print(table);
}

static bool plain(const char *word)
{
    return strlen(word) <= 64 && strcspn(word, " ?#%&+") == strlen(word);
}

/* ---- resolving the kind ---- */

/* Short names, and the Kubernetes names of similar kinds. */
static const struct {
    const char *word, *kind;
} aliases[] = {{"app", "Workload"},         {"vip", "VirtualIP"},       {"cron", "CronWorkload"},
               {"cronjob", "CronWorkload"}, {"secret", "SealedSecret"}, {"ingress", "Route"}};

/* Hints for kubectl's resource names that have no kind in Covey. */
static const struct {
    const char *word, *hint;
} hints[] = {{"pod", "What runs, and where: agentctl apps"},
             {"po", "What runs, and where: agentctl apps"},
             {"deployment", "Desired state: agentctl get workloads; what runs: agentctl apps"},
             {"deploy", "Desired state: agentctl get workloads; what runs: agentctl apps"},
             {"statefulset", "Desired state: agentctl get workloads; what runs: agentctl apps"},
             {"daemonset", "Desired state: agentctl get workloads; what runs: agentctl apps"},
             {"replicaset", "What runs, and where: agentctl apps"},
             {"service", "Routes of ports and host names: agentctl routes"},
             {"svc", "Routes of ports and host names: agentctl routes"},
             {"endpoint", "Routes of ports and host names: agentctl routes"},
             {"node", "The Pis: agentctl members"},
             {"no", "The Pis: agentctl members"},
             {"event", "What happened: agentctl events"},
             {"ev", "What happened: agentctl events"},
             {"namespace", "The closest equivalent is an app, a folder in apps/: agentctl get"},
             {"ns", "The closest equivalent is an app, a folder in apps/: agentctl get"}};

/* Whether @word is @singular or its plural, ignoring case: "routes", "Route", "ingresses". */
static bool matches_kind(const char *word, const char *singular)
{
    size_t len = strlen(singular);

    if (strncasecmp(word, singular, len) != 0)
        return false;
    word += len;
    return word[0] == '\0' || strcasecmp(word, "s") == 0 || strcasecmp(word, "es") == 0;
}

/* Resolves @word to the kind of an existing object, or else to one of Covey's kinds; NULL: neither.
 */
static const char *find_kind(const json_t *objects, const char *word)
{
    const json_t *object;
    size_t i;

    json_array_foreach(objects, i, object)
    {
        if (matches_kind(word, member_string(object, "kind")))
            return member_string(object, "kind");
    }
    for (i = 0; i < KIND_COUNT; i++)
        if (matches_kind(word, kinds[i].name))
            return kinds[i].name;
    for (i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (matches_kind(word, aliases[i].word))
            return aliases[i].kind;
    return NULL;
}

/* Prints a hint instead of an empty table. */
static void print_no_objects(const char *word)
{
    const char *hint = "To list all objects: agentctl get";

    for (size_t i = 0; i < sizeof hints / sizeof hints[0]; i++)
        if (matches_kind(word, hints[i].word))
            hint = hints[i].hint;
    fprintf(stderr, "agentctl: \"%s\" was not found in the desired state. %s\n", word, hint);
}

static void filter_by_kind(json_t *items, const char *kind)
{
    for (size_t i = json_array_size(items); i-- > 0;)
        if (!member_is(json_array_get(items, i), "kind", kind))
            json_array_remove(items, i);
}

static int get_kind(const struct context *context, const char *word, const char *name)
{
    struct err err;
    json_t *document = client_get(context, "/v1/objects", &err);
    json_t *items = json_object_get(document, "items");
    const char *kind = find_kind(items, word);
    char path[256];
    char known[80];

    if (document == NULL)
        return fail(&err);
    if (name != NULL) {
        snprintf(known, sizeof known, "%s", kind != NULL ? kind : word);
        json_decref(document);
        snprintf(path, sizeof path, "/v1/objects?kind=%s&name=%s", known, name);
        return show(context, path, print_objects);
    }
    snprintf(known, sizeof known, "%s", kind != NULL ? kind : "");
    filter_by_kind(items, known);
    if (context->json)
        print_json(context, document);
    else if (json_array_size(items) > 0)
        print_objects(context, document);
    if (json_array_size(items) == 0 && !context->quiet)
        print_no_objects(word);
    json_decref(document);
    return 0;
}

static int cmd_get(const struct context *context, int argc, char **argv)
{
    char kind[65];
    char *name;

    for (int i = 0; i < argc; i++)
        if (!plain(argv[i]))
            return usage("get", "\"%s\" is not a valid name", argv[i]);
    if (argc == 0)
        return show(context, "/v1/objects", print_objects);
    if (argc > 2)
        return usage("get", "takes a kind and a name at most");
    snprintf(kind, sizeof kind, "%s", argv[0]);
    name = strchr(kind, '/'); /* as -o name prints it */
    if (name != NULL)
        *name++ = '\0';
    return get_kind(context, kind, argc == 2 ? argv[1] : name);
}

static void put_result(struct table *table, const json_t *entry)
{
    const char *result = member_string(entry, "result");

    table_cell(table, strcmp(result, "not ready") == 0 ? TABLE_BAD : state_color(result), "%s",
               result);
    table_integer(table, json_object_get(entry, "seconds"), "s");
}

static void print_history(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"", "COMMIT", "AGE", "RESULT", "AFTER", "SUBJECT", NULL};
    struct table *table = table_new(context, columns);
    const json_t *entries = json_object_get(document, "deployments");
    const json_t *entry;
    size_t i;

    json_array_foreach(entries, i, entry)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_true(entry, "running") ? "*" : " ");
        table_cell(table, TABLE_PLAIN, "%.10s", member_string(entry, "commit"));
        table_age(table, json_object_get(entry, "time"));
        put_result(table, entry);
        table_cell(table, TABLE_PLAIN, "%s", member_string(entry, "subject"));
    }
    table_print(table);
    json_array_foreach(entries, i, entry)
    {
        if (member_string(entry, "reason")[0] != '\0')
            print_paragraph("%.10s failed: %s", member_string(entry, "commit"),
                            member_string(entry, "reason"));
    }
}

static int cmd_history(const struct context *context, int argc, char **argv)
{
    const char *limit_text = option_value(context, "-n");
    long limit = limit_text != NULL ? strtol(limit_text, NULL, 10) : 0;
    char path[64] = "/v1/history";

    if (argc > 0)
        return usage("history", "does not understand \"%s\"", argv[0]);
    if (limit_text != NULL && limit < 1)
        return usage("history", "-n expects a number of commits, 1 or more, not \"%s\"",
                     limit_text);
    if (limit > 0)
        snprintf(path, sizeof path, "/v1/history?limit=%ld", limit);
    return show(context, path, print_history);
}

const struct command get_command = {
    .name = "get",
    .arguments = "[KIND [NAME]]",
    .summary = "list the objects of the applied desired state",
    .examples = "  agentctl get\n"
                "  agentctl get routes\n"
                "  agentctl get workload rest-api -o yaml\n"
                "  agentctl get workloads -o name\n",
    .run = cmd_get,
};

static const struct command_option history_options[] = {
    {"-n", "N", .help = "the last N commits"},
    {0},
};

const struct command history_command = {
    .name = "history",
    .arguments = "[-n N] [-w]",
    .summary = "list the commits that were applied, and those that failed",
    .help = "* marks the commit that this node runs. A commit is waiting for its builds or a\n"
            "canary, checking its health, ready, failed, not ready but still applied, undone\n"
            "by the rollback of a later commit, or replaced before it became ready.\n",
    .examples = "  agentctl history\n"
                "  agentctl history -n 5\n",
    .options = history_options,
    .watch = WATCH_REPEAT,
    .run = cmd_history,
};
