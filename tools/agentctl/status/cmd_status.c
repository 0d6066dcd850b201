/* agentctl status: one screen about the whole flock, or about one app. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/sys/os_terminal.h"
#include "proto/base/advice.h"
#include "proto/base/text.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/data/disks/disk_view.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/lib/failed_data.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/repository/files/kube_check.h"
#include "tools/agentctl/status/app_status.h"
#include "tools/agentctl/status/app_table.h"

static void print_nodes(const struct context *context, const json_t *nodes)
{
    static const char *const columns[] = {"NODE", "STATE", "ADDRESS", "RTT", "COMMIT", NULL};
    struct table *table = table_new(context, columns);
    size_t i;
    const json_t *node;

    json_array_foreach(nodes, i, node)
    {
        const json_t *commit = json_object_get(node, "commit");
        const json_t *rtt =
            member_is(node, "state", "dead") ? NULL : json_object_get(node, "rttMs");
        const char *state = member_string(node, "state");

        table_cell(table, TABLE_PLAIN, "%s%s", member_string(node, "name"),
                   member_true(node, "self") ? " *" : "");
        table_cell(table, state_color(state), "%s%s", state,
                   member_true(node, "draining") ? ", draining" : "");
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "address"));
        table_integer(table, rtt, " ms");
        table_cell(table,
                   strcmp(member_string(commit, "state"), "applied") == 0 ? TABLE_PLAIN : TABLE_BAD,
                   "%.10s %s", member_string(commit, "commit"), member_string(commit, "subject"));
    }
    table_print(table);
}

static void print_vips(const struct context *context, const json_t *vips)
{
    static const char *const columns[] = {"ADDRESS", "NAME", "OWNER", "SINCE", NULL};
    struct table *table;
    size_t i;
    const json_t *vip;

    if (json_array_size(vips) == 0)
        return;
    table = table_new(context, columns);
    json_array_foreach(vips, i, vip)
    {
        const char *owner = member_string(vip, "owner");
        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "address"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(vip, "name"));
        table_cell(table, owner[0] != '\0' ? TABLE_PLAIN : TABLE_BAD, "%s",
                   owner[0] != '\0' ? owner : "nobody");
        table_age(table, json_object_get(vip, "since"));
    }
    printf("\n");
    table_print(table);
}

/* A repository often keeps more than it runs: that is one line. */
static void print_off(const struct context *context, const json_t *apps)
{
    static const char *const columns[] = {"OFF", NULL};
    char names[4096] = "";
    struct table *table;
    const json_t *app;
    size_t i;

    json_array_foreach(apps, i, app)
    {
        if (member_true(app, "off"))
            text_join(names, sizeof names, ", ", "%s", member_string(app, "name"));
    }
    if (names[0] == '\0')
        return;
    table = table_new(context, columns);
    table_cell(table, TABLE_PLAIN, "%s", names);
    printf("\n");
    table_print(table);
}

/* After a restart of its Pi, a job's instance waits for nothing but its next run. */
static bool is_idle_job(const json_t *app, const json_t *instance)
{
    return member_string(app, "schedule")[0] != '\0' && member_is(instance, "state", "waiting") &&
           member_string(instance, "reason")[0] == '\0';
}

static void print_apps(const struct context *context, const json_t *apps)
{
    static const char *const columns[] = {"WORKLOAD", "READY", "RUNS ON", NULL};
    struct table *table;
    size_t i;
    const json_t *app;

    if (json_array_size(apps) == 0)
        return;
    table = table_new(context, columns);
    json_array_foreach(apps, i, app)
    {
        long long desired = member_integer(app, "desired");
        long long ready = member_integer(app, "ready");
        const char *schedule = member_string(app, "schedule");
        const char *word = app_state_label(app), *why = member_string(app, "pending");
        char where[512] = "";
        size_t k;
        const json_t *instance;

        if (member_true(app, "off"))
            continue;
        table_cell(table, TABLE_PLAIN, "%s", member_string(app, "name"));
        if (schedule[0] != '\0')
            table_cell(table, TABLE_PLAIN, "%s", schedule);
        else
            table_cell(table, ready < desired ? TABLE_BAD : TABLE_GOOD, "%lld/%lld", ready,
                       desired);
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            if (member_true(instance, "nodeAlive") && !is_idle_job(app, instance))
                text_join(where, sizeof where, ", ", "%s (%s)", member_string(instance, "node"),
                          member_string(instance, "state"));
        }
        if (word == NULL && where[0] == '\0' && schedule[0] != '\0')
            word = "scheduled";
        if (word != NULL)
            text_join(where, sizeof where, ", ", "%s%s%s", word, why[0] != '\0' ? ": " : "", why);
        if (json_object_get(app, "namespace") != NULL)
            snprintf(where, sizeof where, "k3s: %s %s%s%s", member_string(app, "kind"),
                     member_string(app, "namespace"), why[0] != '\0' ? ", " : "", why);
        table_cell(table, TABLE_PLAIN, "%s", where);
    }
    printf("\n");
    table_print(table);
    show_suspended(apps);
    print_off(context, apps);
}

/* Instances that a tunnel of their own leads to. */
static void print_tunnels(const json_t *apps)
{
    const json_t *app, *instance;
    bool any = false;
    size_t i, k;

    json_array_foreach(apps, i, app)
    {
        json_array_foreach(json_object_get(app, "instances"), k, instance)
        {
            const char *url = member_string(instance, "reason");
            if (strncmp(url, "https://", 8) != 0 || !member_true(instance, "nodeAlive"))
                continue;
            printf("%s  %s (%s)\n", any ? "" : "\nReached from the internet:\n", url,
                   member_string(app, "name"));
            any = true;
        }
    }
}

static void print_k3s(const struct context *context, const json_t *nodes)
{
    static const char *const columns[] = {"K3S ON", "ROLE", "STATE", NULL};
    struct table *table;
    const json_t *node;
    size_t i;

    if (json_array_size(nodes) == 0)
        return;
    table = table_new(context, columns);
    json_array_foreach(nodes, i, node)
    {
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "node"));
        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "role"));
        table_cell(table, member_true(node, "good") ? TABLE_GOOD : TABLE_BAD, "%s",
                   member_string(node, "state"));
    }
    printf("\n");
    table_print(table);
}

static void print_troubles(const json_t *troubles)
{
    const char *heading = "\nNode problems:\n";
    const json_t *trouble;
    char buffer[32];
    size_t i;

    json_array_foreach(troubles, i, trouble)
    {
        if (member_true(trouble, "inSummary"))
            continue;
        printf("%s  %s, since %s: %s\n", heading, member_string(trouble, "node"),
               age(json_object_get(trouble, "since"), buffer, sizeof buffer),
               member_string(trouble, "what"));
        heading = "";
    }
}

static void print_data(const json_t *folders)
{
    const char *heading = "\nData:\n";
    const json_t *folder;
    size_t i;

    json_array_foreach(folders, i, folder)
    {
        if (member_string(folder, "message")[0] == '\0')
            continue;
        printf("%s  %s\n", heading, member_string(folder, "message"));
        heading = "";
    }
}

/* One line for all, with the copy that lacks most. */
static void print_current_copies(const json_t *folders)
{
    struct listing_current oldest = {.behind_s = -1};
    char text[LISTING_BEHIND_TEXT];
    const char *name = NULL;
    const json_t *folder;
    size_t i, count = 0;

    json_array_foreach(folders, i, folder)
    {
        struct listing_current copy = listing_read_current(json_object_get(folder, "currentCopy"));

        count += copy.node != NULL;
        if (copy.node != NULL && copy.behind_s > oldest.behind_s) {
            oldest = copy;
            name = member_string(folder, "instance");
        }
    }
    if (count == 1)
        printf("\nThe current copy of %s on %s is %s.\n", name, oldest.node,
               listing_describe_current(&oldest, text));
    else if (count > 1 && oldest.behind_s == 0)
        printf("\nAll %zu current copies are up to date.\n", count);
    else if (count > 1)
        printf("\nOf %zu current copies, that of %s on %s is the oldest: %s.\n", count, name,
               oldest.node, listing_describe_current(&oldest, text));
}

static void print_drift(const json_t *drifts)
{
    const json_t *drift;
    size_t i;

    if (json_array_size(drifts) > 0)
        printf("\nChanged by hand and not reverted (drift: warn):\n");
    json_array_foreach(drifts, i, drift)
        printf("  %s on %s %s\n", member_string(drift, "subject"), member_string(drift, "node"),
               member_string(drift, "what"));
}

static void print_names(const char *before, const json_t *names, const char *after)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        printf("%s%s", i == 0 ? before : ", ", json_string_value(json_array_get(names, i)));
    if (json_array_size(names) > 0)
        printf("%s\n", after);
}

static void print_protections(const json_t *document)
{
    static const struct advice advice = {"To see and add them, run: {}", {"agentctl protect"}};
    const json_t *settings = json_object_get(document, "missingSettings");
    const char *self = member_string(json_object_get(document, "self"), "name");
    char line[ADVICE_MAX] = "A new cluster has more protections.";

    if (json_array_size(settings) == 0)
        return;
    advice_append(&advice, getenv(LOGIN_VARIABLE) != NULL ? self : NULL, " ", line, sizeof line);
    printf("\n%s\n", line);
    print_names("  cluster.yaml does not set ", settings, ".");
}

static void print_unconverted_apps(const json_t *document)
{
    print_names("\nCovey 0.4 wrote the manifest of ", json_object_get(document, "unconvertedApps"),
                ". No push updates such a file. To let Covey generate it again, or to keep it as "
                "your own, see docs/reference/settings.md.");
}

static void print_precautions(const json_t *missing)
{
    if (missing != NULL)
        printf("\n%s\n", member_string(missing, "message"));
}

static void print_summary_line(const char *label, const char *text)
{
    if (text[0] != '\0')
        printf("%-9s %s\n", label, text);
}

/* A node outside a cluster has only a headline. */
static void print_summary(const struct context *context, const json_t *document)
{
    static const char *const colors[] = {[TABLE_GOOD] = TERMINAL_GREEN,
                                         [TABLE_WARNING] = TERMINAL_YELLOW,
                                         [TABLE_BAD] = TERMINAL_RED};
    const json_t *summary = json_object_get(document, "summary");
    const char *cause =
        summary != NULL ? member_string(summary, "cause") : member_string(document, "headline");
    const char *color = colors[state_color(member_string(document, "health"))];
    const char *next = member_string(summary, "next");

    if (member_is(summary, "state", "warning"))
        color = TERMINAL_YELLOW;
    if (context->color && !member_is(summary, "state", "deploying"))
        printf("%s%s" TERMINAL_RESET "\n", color, cause);
    else
        printf("%s\n", cause);
    print_summary_line("Affected:", member_string(summary, "affected"));
    print_summary_line("Next:", login_choose_next(summary, next));
    print_summary_line("Also:", member_string(summary, "also"));
}

static void print_waiting(const json_t *document)
{
    size_t count = json_array_size(json_object_get(document, "waitingForK3s"));
    struct text apps = {0};

    if (count > 0)
        printf("\n%zu documents wait for k3s.\n", count);
    kube_check_list_waiting(document, &apps);
    if (apps.size > 0)
        print_paragraph("They belong to %s. To install k3s, see docs/reference/k3s/running.md.",
                        apps.data);
    text_free(&apps);
}

static void print_status(const struct context *context, const json_t *document)
{
    print_summary(context, document);
    failed_data_print_status(context, document);
    app_table_print(context, json_object_get(document, "apps"));
    printf("\n");
    print_nodes(context, json_object_get(document, "nodes"));
    print_vips(context, json_object_get(document, "vips"));
    if (json_object_get(document, "disks") != NULL)
        printf("\n");
    disk_view_print_table(context, document);
    print_apps(context, json_object_get(document, "apps"));
    app_revisions_print(context, document);
    data_print_pairs(context, document, NULL);
    print_current_copies(json_object_get(document, "data"));
    print_k3s(context, json_object_get(document, "k3s"));
    print_tunnels(json_object_get(document, "apps"));
    print_troubles(json_object_get(document, "troubles"));
    print_data(json_object_get(document, "data"));
    print_drift(json_object_get(document, "drift"));
    print_waiting(document);
    print_protections(document);
    print_unconverted_apps(document);
    print_precautions(json_object_get(document, "missingPrecautions"));
}

/* The summary of the cluster has the cause and the next step, also for a problem of this app. */
static void print_app(const struct context *context, const json_t *app, const json_t *document)
{
    const json_t *workloads = json_object_get(app, "apps");

    printf("%s\n", member_string(app, "headline"));
    failed_data_print_status(context, app);
    app_table_print(context, workloads);
    print_apps(context, workloads);
    app_revisions_print(context, app);
    data_print_pairs(context, app, NULL);
    disk_view_print_app(document, workloads);
    print_current_copies(json_object_get(app, "data"));
    print_tunnels(workloads);
    print_troubles(json_object_get(app, "troubles"));
    print_data(json_object_get(app, "data"));
    print_drift(json_object_get(app, "drift"));
    printf("\nThe whole cluster:\n");
    print_summary(context, document);
}

static int show_app(const struct context *context, const json_t *document, const char *name)
{
    struct err err;
    json_t *app = app_status_select(document, name, &err);
    bool is_well = member_is(app, "state", "healthy") || member_is(app, "state", "off");

    if (app == NULL)
        return fail(&err);
    if (context->json)
        print_document(context, "AppStatus", json_incref(app));
    else if (!context->quiet)
        print_app(context, app, document);
    json_decref(app);
    return is_well ? 0 : err_exit_status(ERR_DEGRADED);
}

static int cmd_status(const struct context *context, int argc, char **argv)
{
    json_t *document;
    struct err err;
    int status;

    if (argc > 1)
        return usage("status", "takes one app at most");
    document = client_get(context, "/v1/status", &err);
    if (document == NULL)
        return fail(&err);
    status = member_is(document, "health", "ok") ? 0 : err_exit_status(ERR_DEGRADED);
    if (argc == 1)
        status = show_app(context, document, argv[0]);
    else if (context->json)
        print_json(context, document);
    else if (!context->quiet)
        print_status(context, document);
    json_decref(document);
    return status;
}

const struct command status_command = {
    .name = "status",
    .arguments = "[APP] [-w]",
    .summary = "show the whole cluster, or one app, on one screen",
    .help = "Exit status: 0 all is good, 3 something is degraded, 4 no agent answers.\n"
            "With APP, it is 0 if that app is healthy or stopped, whatever the others do.\n",
    .examples = "  agentctl status\n"
                "  agentctl status shop\n"
                "  agentctl -o json status | jq .headline\n",
    .watch = WATCH_REPEAT,
    .run = cmd_status,
};
