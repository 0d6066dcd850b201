/* agentctl cron: what ran by the clock, where, and how it ended. */
#include <stdio.h>
#include <string.h>

#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/status/cron_run.h"

static enum table_color run_color(const char *state)
{
    if (strcmp(state, "failed") == 0)
        return TABLE_BAD;
    if (strcmp(state, "unknown") == 0 || strcmp(state, "claimed") == 0)
        return TABLE_WARNING;
    return strcmp(state, "succeeded") == 0 ? TABLE_GOOD : TABLE_PLAIN;
}

static void print_run(struct table *table, const json_t *run)
{
    const json_t *code = json_object_get(run, "exitCode");
    const char *state = member_string(run, "state");

    table_cell(table, TABLE_PLAIN, "%s", member_string(run, "instance"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(run, "tick"));
    table_cell(table, TABLE_PLAIN, "%s", member_string(run, "node"));
    table_cell(table, run_color(state), "%s", state);
    table_cell(table, TABLE_PLAIN, "%lld", member_integer(run, "attempt"));
    table_integer(table, code, "");
    table_cell(table, TABLE_PLAIN, "%s", member_string(run, "ended"));
}

/* A job whose data is on a Pi that is off has no instance that could say so. */
static void print_absent_apps(const json_t *workloads)
{
    for (size_t i = 0; i < json_array_size(workloads); i++) {
        const json_t *job = json_array_get(workloads, i);
        const json_t *app;
        const char *reason;

        if (member_is(job, "nextRun", ""))
            continue;
        app = member_find(workloads, "name", member_string(job, "app"));
        reason = member_string(app, "pending");
        if (member_integer(app, "ready") == 0 && reason[0] != '\0')
            printf("\n%s may miss its runs: %s\n", member_string(job, "name"), reason);
    }
}

static void print_cron(const struct context *context, const json_t *document)
{
    static const char *const columns[] = {"NAME",    "TICK", "NODE",  "STATE",
                                          "ATTEMPT", "EXIT", "ENDED", NULL};
    struct table *table = table_new(context, columns);
    const json_t *app, *run;
    size_t i, k;

    json_array_foreach(json_object_get(document, "items"), i, app)
    {
        const char *next = member_string(app, "nextRun");
        if (strcmp(member_string(app, "kind"), "CronWorkload") != 0)
            continue;
        table_cell(table, TABLE_PLAIN, "%s", member_string(app, "name"));
        table_cell(table, TABLE_PLAIN, "%s", next[0] != '\0' ? next : "-");
        table_cell(table, TABLE_PLAIN, "-");
        table_cell(table, TABLE_PLAIN, "%s", next[0] != '\0' ? "next" : "off");
        for (int column = 4; column < 7; column++)
            table_cell(table, TABLE_PLAIN, "-");
        json_array_foreach(json_object_get(app, "runs"), k, run)
        {
            print_run(table, run);
        }
    }
    table_print(table);
    (void)cron_print_waits(document, "\n");
    print_absent_apps(json_object_get(document, "items"));
}

static int cmd_cron(const struct context *context, int argc, char **argv)
{
    char path[256];

    if (argc == 2 && strcmp(argv[0], "run") == 0)
        return context->watch ? usage("cron", "run takes --wait, not -w")
                              : cron_run(context, argv[1]);
    if (option_given(context, "--wait"))
        return usage("cron", "run needs the name of one CronWorkload");
    if (argc > 1)
        return usage("cron", "takes one name at most");
    if (argc == 1 && (strlen(argv[0]) > 64 || strcspn(argv[0], " ?#/%&") != strlen(argv[0])))
        return usage("cron", "\"%s\" is not a valid workload name", argv[0]);
    snprintf(path, sizeof path, argc == 1 ? "/v1/apps?name=%s" : "/v1/apps%s",
             argc == 1 ? argv[0] : "");
    return show(context, path, print_cron);
}

static const struct command_option cron_options[] = {
    {"--wait", .verb = "run", .help = "wait for the end; exit with 1 if the run fails"},
    {0},
};

const struct command cron_command = {
    .name = "cron",
    .arguments = "[NAME] [-w] | run NAME [--wait]",
    .summary = "list scheduled workloads and their results, or run one now",
    .help = "UNKNOWN means that the node went down during the run, so the result is not\n"
            "known. Such a run is retried only if the manifest has retryLost: true.\n\n"
            "run starts one run now, on the node that has the workload, even with\n"
            "suspend: true. It follows concurrencyPolicy: with Forbid, it exits with 6 while\n"
            "another run is in progress. --timeout N limits the wait (default: no limit).\n",
    .examples = "  agentctl cron\n"
                "  agentctl cron batch-job\n"
                "  agentctl cron run batch-job --wait\n",
    .options = cron_options,
    .watch = WATCH_REPEAT,
    .run = cmd_cron,
};
