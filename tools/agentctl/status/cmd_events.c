/* agentctl events: lists the events of the whole cluster or of one app, newest last; -f follows. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "agent/sys/os_terminal.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/wait.h"
#include "tools/agentctl/status/app_status.h"

#define FOLLOW_MS 1000 /* between two polls of the local agent */
#define FOLLOW_REMOTE_EVERY                                                                        \
    10                    /* every tenth poll includes the other nodes, which costs WiFi traffic */
#define WIDE_TERMINAL 140 /* in a narrower one, the text goes below the time and the subject */
#define FOLLOW_MAX 200    /* events per poll */
#define SEARCHED 10000    /* events among which those of an app are looked for */

void show_event(const struct context *context, const json_t *event)
{
    const char *severity = member_string(event, "severity");
    const char *color = strcmp(severity, "error") == 0     ? TERMINAL_RED
                        : strcmp(severity, "warning") == 0 ? TERMINAL_YELLOW
                                                           : NULL;
    bool colored = context->color && color != NULL;
    const char *node = member_string(event, "node");
    size_t also = json_array_size(json_object_get(event, "also"));

    printf("%s  %s%-7s%s  ", member_string(event, "time"), colored ? color : "", severity,
           colored ? TERMINAL_RESET : "");
    if (also > 0)
        printf("%s +%-*zu  ", node, strlen(node) < 6 ? 6 - (int)strlen(node) : 1, also);
    else if (node[0] != '\0')
        printf("%-8s  ", node);
    if (terminal_width() < WIDE_TERMINAL) {
        printf("%s\n    ", member_string(event, "subject"));
        print_wrapped(4, 4, member_string(event, "text"));
        putchar('\n');
    } else {
        printf("%-24s  %s\n", member_string(event, "subject"), member_string(event, "text"));
    }
}

/* ---- cursors ---- */

/* Percent-encodes the cursors as JSON for a query string. */
static void put_cursors(struct text *path, const json_t *cursors)
{
    char *json = json_dumps(cursors, JSON_COMPACT);

    if (json != NULL)
        text_put(path, "&after=");
    for (const char *at = json; at != NULL && *at != '\0'; at++)
        text_put(path, isalnum((unsigned char)*at) ? "%c" : "%%%02X", (unsigned char)*at);
    free(json);
}

/* The initial cursors: a node that has no cursor yet is read from the current time on. */
static json_t *create_cursors(void)
{
    return json_pack("{s:o}", "*", json_sprintf("0.0.%lld000", (long long)time(NULL)));
}

static void print_problems(const struct context *context, const json_t *document)
{
    const json_t *problem;
    size_t i;

    json_array_foreach(json_object_get(document, "problems"), i, problem)
    {
        if (!context->quiet)
            fprintf(stderr, "agentctl: the events of %s\n", json_string_value(problem));
    }
}

struct event_query {
    long limit;
    bool local_only;  /* only the events of the local agent */
    const char *node; /* NULL: all */
    const char *app;  /* NULL: all */
};

/* Leaves the newest events of the app in @events. Its workloads and releases are looked up each
 * time, because a push can change them. Of an app that has been removed, only the name is known. */
static int select_events(const struct context *context, const struct event_query *query,
                         bool must_exist, json_t *events, struct err *err)
{
    json_t *status = client_get(context, "/v1/status", err), *app, *releases;
    char path[sizeof "/v1/releases?app=" + NODE_NAME_MAX];
    bool exists;

    if (status == NULL)
        return err->code;
    app = app_status_select(status, query->app, err);
    exists = app != NULL;
    if (!exists)
        app = json_pack("{s:s}", "app", query->app);
    snprintf(path, sizeof path, "/v1/releases?app=%s", member_string(app, "app"));
    releases = client_get(context, path, NULL);
    for (size_t i = json_array_size(events), kept = 0; i-- > 0;)
        if (!app_status_has_event(app, json_object_get(releases, "items"),
                                  json_array_get(events, i)) ||
            kept++ >= (size_t)query->limit)
            json_array_remove(events, i);
    json_decref(releases);
    json_decref(app);
    json_decref(status);
    return exists || !must_exist || json_array_size(events) > 0 ? ERR_NONE : err->code;
}

/* Fetches the events after the cursors @cursors, or the newest ones if @cursors is NULL. */
static int fetch_events(const struct context *context, const struct event_query *query,
                        const json_t *cursors, json_t **document)
{
    struct text path = {0};
    struct err err = {.code = ERR_NOMEM, .text = "out of memory"};
    json_t *events;

    text_put(&path, "/v1/events?flock=1&limit=%ld%s", query->app != NULL ? SEARCHED : query->limit,
             query->local_only ? "&near=1" : "");
    if (query->node != NULL)
        text_put(&path, "&node=%s", query->node);
    if (cursors != NULL)
        put_cursors(&path, cursors);
    *document = path.failed ? NULL : client_get(context, path.data, &err);
    text_free(&path);
    if (*document == NULL)
        return fail(&err);
    events = json_object_get(*document, "items");
    if (query->app == NULL || (cursors != NULL && json_array_size(events) == 0) ||
        select_events(context, query, cursors == NULL, events, &err) == ERR_NONE)
        return 0;
    json_decref(*document);
    *document = NULL;
    return fail(&err);
}

static void print_events(const struct context *context, const json_t *document)
{
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, event)
    {
        if (context->json)
            print_next(context, event);
        else
            show_event(context, event);
    }
    fflush(stdout);
}

/* Other nodes are polled less often, so their events come late. The numbers must still rise. */
static void keep_numbers_rising(const json_t *document, json_int_t *last)
{
    const json_t *event;
    size_t i;

    json_array_foreach(json_object_get(document, "items"), i, event)
    {
        json_t *number = json_object_get(event, "number");
        *last = json_integer_value(number) > *last ? json_integer_value(number) : *last + 1;
        json_integer_set(number, *last);
    }
}

struct following {
    struct event_query *query;
    json_t *cursors;
    json_int_t last;
    int status;
};

static enum wait_state show_new_events(struct wait *wait, struct err *err)
{
    struct following *f = wait->subject;
    json_t *document = NULL;

    (void)err;
    f->status =
        fetch_events(wait->context, f->query, wait->checks > 0 ? f->cursors : NULL, &document);
    if (f->status != 0)
        return WAIT_DONE;
    keep_numbers_rising(document, &f->last);
    print_events(wait->context, document);
    json_object_update(f->cursors, json_object_get(document, "places"));
    json_decref(document);
    f->query->limit = FOLLOW_MAX;
    f->query->local_only = f->query->node == NULL && (wait->checks + 1) % FOLLOW_REMOTE_EVERY != 0;
    return WAIT_PENDING;
}

static int follow(const struct context *context, struct event_query *query)
{
    struct following following = {query, .cursors = create_cursors()};
    struct wait wait = {context, &following, MONO_NEVER, .interval_ms = FOLLOW_MS};

    (void)wait_until(&wait, show_new_events, NULL);
    json_decref(following.cursors);
    return following.status;
}

static int cmd_events(const struct context *context, int argc, char **argv)
{
    struct event_query query = {.limit = 50, .node = option_value(context, "--node")};
    const char *limit = option_value(context, "-n");
    json_t *document = NULL;
    char *end = NULL;
    int status;

    if (argc > 1)
        return usage("events", "does not understand \"%s\"", argv[1]);
    query.app = argv[0];
    if (query.app != NULL && !name_valid(query.app))
        return usage("events", "\"%s\" is not a valid app name", query.app);
    if (query.node != NULL && !name_valid(query.node))
        return usage("events", "\"%s\" is not a valid node name", query.node);
    if (limit != NULL) {
        query.limit = strtol(limit, &end, 10);
        if (*end != '\0' || query.limit < 1)
            return usage("events", "-n expects a number of events, 1 or more, not \"%s\"", limit);
    }
    if (context->watch || option_given(context, "-f"))
        return follow(context, &query);
    status = fetch_events(context, &query, NULL, &document);
    if (status != 0)
        return status;
    if (context->json)
        print_json(context, document);
    else
        print_events(context, document);
    if (!context->json)
        print_problems(context, document);
    json_decref(document);
    return 0;
}

static const struct command_option events_options[] = {
    {"-f", .help = "follow: print new events as they happen"},
    {"-n", "N", .help = "the last N events (50)"},
    {"--node", "NODE", .help = "only the events of this node"},
    {0},
};

const struct command events_command = {
    .name = "events",
    .arguments = "[APP] [-f] [-n N] [--node NODE]",
    .summary = "list the events of the whole cluster or of one app, newest last",
    .help = "Events are collected from every node; \"pi1 +2\" means that two other nodes saw\n"
            "the event too. In JSON, \"number\" is unique and increasing; \"nodeNumber\"\n"
            "counts per node.\n",
    .examples = "  agentctl events\n"
                "  agentctl events shop\n"
                "  agentctl events -f           # follow\n"
                "  agentctl events -n 10 --node pi2\n",
    .options = events_options,
    .watch = WATCH_FOLLOW,
    .run = cmd_events,
};
