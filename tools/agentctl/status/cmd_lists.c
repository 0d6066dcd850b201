/* agentctl members, net, apps: listings. */
#include <stdio.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/status/app_table.h"

void show_members(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NAME",  "ID",  "STATE",   "ADDRESS",
                                          "HEARD", "RTT", "VERSION", NULL};
    static const char *const wide[] = {"NAME",    "ID",   "STATE",  "ADDRESS", "HEARD",  "RTT",
                                       "VERSION", "CPUS", "MEMORY", "STARTED", "SYSTEM", NULL};
    bool more = context->form == FORM_WIDE;
    struct table *table = table_new(context, more ? wide : columns);
    char buffer[32];
    size_t i;
    const json_t *node;

    json_array_foreach(json_object_get(document, "items"), i, node)
    {
        const json_t *heard = json_object_get(node, "heardMs");
        const json_t *rtt =
            member_is(node, "state", "dead") ? NULL : json_object_get(node, "rttMs");
        const json_t *system = json_object_get(node, "debian");
        const char *state = member_string(node, "state");

        table_cell(table, TABLE_PLAIN, "%s%s", member_string(node, "name"),
                   member_true(node, "self") ? " *" : "");
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "id"));
        table_cell(table, state_color(state), "%s%s", state,
                   member_true(node, "draining") ? ", draining" : "");
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "address"));
        if (json_is_integer(heard))
            table_cell(table, TABLE_PLAIN, "%.1f s ago",
                       (double)json_integer_value(heard) / 1000.0);
        else
            table_cell(table, TABLE_PLAIN, "never");
        table_integer(table, rtt, " ms");
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "version"));
        if (!more)
            continue;
        table_cell(table, TABLE_PLAIN, "%lld", member_integer(node, "cpus"));
        table_cell(table, TABLE_PLAIN, "%lld MiB", member_integer(node, "memoryMiB"));
        table_cell(table, TABLE_PLAIN, "%s ago",
                   age(json_object_get(node, "started"), buffer, sizeof buffer));
        if (system != NULL)
            table_cell(table, TABLE_PLAIN, "Debian %lld, %lld-bit",
                       member_integer(system, "release"), member_integer(system, "bits"));
        else
            table_cell(table, TABLE_PLAIN, "-");
    }
    table_print(table);
}

static int cmd_members(const struct context *context, int argc, char **argv)
{
    (void)argv;
    if (argc > 0)
        return usage("members", "takes no argument");
    return show(context, "/v1/members", show_members);
}

static enum table_color loss_color(long long percent)
{
    return percent < 10 ? TABLE_PLAIN : percent < 40 ? TABLE_WARNING : TABLE_BAD;
}

static void print_net(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NODE", "HEARS", "FROM", "OVER", "RTT", "LOSS", NULL};
    struct table *table = table_new(context, columns);
    size_t i;
    const json_t *path;

    json_array_foreach(json_object_get(document, "items"), i, path)
    {
        const json_t *rtt = json_object_get(path, "rttMs");
        bool hears = member_true(path, "hears");
        const char *over = member_string(path, "over");
        long long loss = member_integer(path, "lossPercent");

        table_cell(table, TABLE_PLAIN, "%s", member_string(path, "to"));
        table_cell(table, hears ? TABLE_GOOD : TABLE_BAD, hears ? "yes" : "no");
        table_cell(table, TABLE_PLAIN, "%s", member_string(path, "from"));
        table_cell(table, strcmp(over, "tcp") == 0 ? TABLE_WARNING : TABLE_PLAIN, "%s", over);
        table_integer(table, rtt, " ms");
        table_cell(table, loss_color(loss), "%lld %%", loss);
    }
    table_print(table);
}

static int cmd_net(const struct context *context, int argc, char **argv)
{
    (void)argv;
    if (argc > 0)
        return usage("net", "takes no argument");
    return show(context, "/v1/net", print_net);
}

static void put_ports(struct table *table, json_t *ports)
{
    char text[128] = "";
    const char *name;
    json_t *port;

    json_object_foreach(ports, name, port)
        text_join(text, sizeof text, ",", "%s=%lld", name, (long long)json_integer_value(port));
    table_cell(table, TABLE_PLAIN, "%s", text);
}

const char *app_state_label(const json_t *app)
{
    bool waits = member_string(app, "pending")[0] != '\0';

    if (member_true(app, "off")) /* replicas: 0, or suspend: true */
        return "off";
    if (json_object_get(app, "namespace") != NULL ||
        (json_array_size(json_object_get(app, "instances")) > 0 && !waits))
        return NULL;
    return !waits && member_string(app, "schedule")[0] != '\0' ? "scheduled" : "not placed";
}

void show_suspended(const json_t *apps)
{
    const json_t *app;
    size_t i;

    json_array_foreach(apps, i, app)
    {
        const json_t *suspended = json_object_get(app, "suspended");
        const char *name = member_string(app, "app");

        if (member_true(app, "untried"))
            print_paragraph("%s is untried: no process has started with this version and become "
                            "ready",
                            member_string(app, "name"));
        if (!json_is_object(suspended) || member_find(apps, "app", name) != app) /* once an app */
            continue;
        print_paragraph("%s is suspended by %s until %s: %s", name, member_string(suspended, "by"),
                        json_is_string(json_object_get(suspended, "until"))
                            ? member_string(suspended, "until")
                            : "it is resumed",
                        member_string(suspended, "reason"));
    }
}

/* What somebody changed and drift: warn leaves so, one line each. */
static void print_drift(const json_t *instances)
{
    const json_t *instance;
    size_t i;

    json_array_foreach(instances, i,
                       instance) if (json_is_string(json_object_get(instance, "drift")))
        print_paragraph("%s on %s %s; left as it is (drift: warn)", member_string(instance, "name"),
                        member_string(instance, "node"), member_string(instance, "drift"));
}

static void print_origin(struct table *table, const json_t *app)
{
    table_cell(table, TABLE_PLAIN, "%s", member_string(app, "app"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(app, "file"));
}

/* Below the line of what they belong to. */
static void put_pods(struct table *table, const json_t *app, bool more)
{
    const json_t *pod;
    size_t i;

    json_array_foreach(json_object_get(app, "pods"), i, pod)
    {
        const char *state = member_string(pod, "state");
        if (more)
            print_origin(table, app);
        table_cell(table, TABLE_PLAIN, "  %s", member_string(pod, "name"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(pod, "node"));
        table_cell(table, state_color(state), "%s", state);
        table_cell(table, TABLE_PLAIN, "-");
        table_cell(table, TABLE_PLAIN, "-");
        table_cell(table, TABLE_PLAIN, "%lld", member_integer(pod, "restarts"));
        table_age(table, json_object_get(pod, "since"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(pod, "reason"));
    }
}

/* What runs in k3s. */
static void put_object(struct table *table, const json_t *app)
{
    const char *state = member_string(app, "state");

    table_cell(table, TABLE_PLAIN, "%s", member_string(app, "name"));
    table_cell(table, TABLE_PLAIN, "k3s");
    if (member_true(app, "off"))
        table_cell(table, TABLE_PLAIN, "off");
    else
        table_cell(table, state_color(state), "%s %lld/%lld", state, member_integer(app, "ready"),
                   member_integer(app, "desired"));
    for (int column = 3; column < 6; column++)
        table_cell(table, TABLE_PLAIN, "-");
    table_age(table, json_object_get(app, "since"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(app, "pending"));
}

void show_apps(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"INSTANCE", "NODE",  "STATE",  "PORTS", "PID",
                                          "RESTARTS", "SINCE", "REASON", NULL};
    static const char *const wide[] = {"APP", "FILE",     "INSTANCE", "NODE",   "STATE", "PORTS",
                                       "PID", "RESTARTS", "SINCE",    "REASON", NULL};
    bool more = context->form == FORM_WIDE;
    struct table *table = table_new(context, more ? wide : columns);
    size_t i;
    const json_t *app;
    const char *pending, *word;

    json_array_foreach(json_object_get(document, "items"), i, app)
    {
        size_t k;
        const json_t *instance;
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            bool alive = member_true(instance, "nodeAlive");
            const char *state = alive ? member_string(instance, "state") : "node dead";
            if (more)
                print_origin(table, app);
            table_cell(table, TABLE_PLAIN, "%s", member_string(instance, "name"));
            table_cell(table, TABLE_PLAIN, "%s", member_string(instance, "node"));
            table_cell(table, alive ? state_color(state) : TABLE_BAD, "%s", state);
            put_ports(table, json_object_get(instance, "ports"));
            table_cell(table, TABLE_PLAIN, "%lld", member_integer(instance, "pid"));
            table_cell(table, TABLE_PLAIN, "%lld", member_integer(instance, "restarts"));
            table_age(table, json_object_get(instance, "since"));
            table_cell(table, TABLE_PLAIN, "%s", member_string(instance, "reason"));
        }
        pending = member_string(app, "pending");
        if (json_object_get(app, "namespace") != NULL) {
            if (more)
                print_origin(table, app);
            put_object(table, app);
            put_pods(table, app, more);
            continue;
        }
        word = app_state_label(app);
        if (word == NULL)
            continue;
        if (more)
            print_origin(table, app);
        table_cell(table, TABLE_PLAIN, "%s", member_string(app, "name"));
        table_cell(table, TABLE_PLAIN, "-");
        table_cell(table, strcmp(word, "off") == 0 ? TABLE_PLAIN : TABLE_WARNING, "%s", word);
        for (int column = 3; column < 7; column++)
            table_cell(table, TABLE_PLAIN, "-");
        table_cell(table, TABLE_PLAIN, "%s",
                   pending[0] != '\0' ? pending : member_string(app, "schedule"));
    }
    table_print(table);
    show_suspended(json_object_get(document, "items"));
    json_array_foreach(json_object_get(document, "items"), i, app)
        print_drift(json_object_get(app, "instances"));
}

static void show_apps_with_urls(const struct context *context, const json_t *document)
{
    show_apps(context, document);
    app_table_print(context, json_object_get(document, "items"));
}

static int cmd_apps(const struct context *context, int argc, char **argv)
{
    char path[256];

    if (argc > 1)
        return usage("apps", "takes one name at most");
    if (argc == 1 && (strlen(argv[0]) > 64 || strcspn(argv[0], " ?#/%&") != strlen(argv[0])))
        return usage("apps", "\"%s\" is not a valid workload name", argv[0]);
    snprintf(path, sizeof path, argc == 1 ? "/v1/apps?pods=1&name=%s" : "/v1/apps?pods=1%s",
             argc == 1 ? argv[0] : "");
    return show(context, path, show_apps_with_urls);
}

const struct command members_command = {
    .name = "members",
    .arguments = "[-w]",
    .summary = "list the nodes, their state and their response time",
    .examples = "  agentctl members\n",
    .watch = WATCH_REPEAT,
    .run = cmd_members,
};

const struct command net_command = {
    .name = "net",
    .arguments = "[-w]",
    .summary = "show which nodes reach each other, with round-trip time and loss",
    .help = "Each node measures its incoming paths. HEARS is \"no\" if packets from FROM do\n"
            "not arrive at NODE, although other nodes receive them. OVER is \"tcp\" if UDP\n"
            "does not get through and the agents use their TCP connection instead. A lost\n"
            "path shows here within seconds, gradual changes within five minutes.\n",
    .examples = "  agentctl net\n",
    .watch = WATCH_REPEAT,
    .run = cmd_net,
};

const struct command apps_command = {
    .name = "apps",
    .arguments = "[NAME] [-w]",
    .summary = "list where each instance runs, and the URLs of the apps",
    .help = "NAME is a workload, or else an app: all workloads in the folder apps/NAME.\n",
    .examples = "  agentctl apps\n"
                "  agentctl apps rest-api\n",
    .watch = WATCH_REPEAT,
    .run = cmd_apps,
};
