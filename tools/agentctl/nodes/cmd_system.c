/* agentctl system: begins, follows or cancels a system update. The agents carry it out. */
#include <stdio.h>
#include <string.h>

#include "agent/sys/os_clock.h"
#include "tools/agentctl/data/data.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/lib/wait.h"

#define PATH "/v1/system"
#define POLL_MS 500
#define SILENCE_MS 120000 /* of the agent, which an update may restart */
#define LIMIT_MAX_S 86400

static const char *describe_phase(const json_t *node)
{
    if (!member_true(node, "present") && !member_is(node, "phase", "rebooting"))
        return "not responding";
    return member_string(node, "phase");
}

static void show_update(const struct context *context, const json_t *update)
{
    static const char *const columns[] = {"NODE", "UPDATE", "NEEDS", NULL};
    struct table *table = table_new(context, columns);
    const json_t *node;
    size_t i;

    if (member_is(update, "outcome", "none"))
        printf("No system update has run yet\n");
    else if (member_is(update, "outcome", "open"))
        printf("A system update is in progress\n");
    else if (member_is(update, "outcome", "stopped"))
        printf("The last system update has stopped: %s\n", member_string(update, "reason"));
    else
        printf("The last system update was %s\n", member_string(update, "outcome"));
    json_array_foreach(json_object_get(update, "nodes"), i, node)
    {
        const char *needs = member_string(node, "needs");

        table_cell(table, TABLE_PLAIN, "%s", member_string(node, "name"));
        table_cell(table, TABLE_PLAIN, "%s", describe_phase(node));
        table_cell(table, needs[0] != '\0' ? TABLE_WARNING : TABLE_PLAIN, "%s",
                   needs[0] != '\0' ? needs : "-");
    }
    table_print(table);
}

/* @shown has the last phase that was printed for each node. */
static void print_progress(const json_t *update, json_t *shown)
{
    const json_t *node;
    size_t i;

    json_array_foreach(json_object_get(update, "nodes"), i, node)
    {
        const char *name = member_string(node, "name"), *phase = describe_phase(node);

        if (member_is(shown, name, phase) || strcmp(phase, "unknown") == 0 ||
            strcmp(phase, "idle") == 0)
            continue;
        printf("%s: %s\n", name, phase);
        if (member_true(node, "self") && strcmp(phase, "draining") == 0)
            printf("If %s reboots, this connection ends, and the update goes on. To see its "
                   "result, run: %s system\n",
                   name, suggest_program());
        json_object_set_new(shown, name, json_string(phase));
    }
    fflush(stdout);
}

static int report(const struct context *context, const json_t *update)
{
    const json_t *nodes = json_object_get(update, "nodes");

    if (context->json)
        print_json(context, update);
    if (member_is(update, "outcome", "cancelled"))
        return fail_with(ERR_CONFLICT, "the system update was cancelled");
    if (member_is(update, "outcome", "stopped"))
        return fail_with(ERR_IO,
                         "the system update has stopped: %s. No further Pi is updated. Fix the "
                         "cause, and run this command again",
                         member_string(update, "reason"));
    if (!context->json && !context->quiet)
        printf("all %zu are upgraded\n", json_array_size(nodes));
    return 0;
}

struct following {
    json_t *shown;
    int status;
};

static enum wait_state check_update(struct wait *wait, struct err *err)
{
    const struct context *context = wait->context;
    struct following *following = wait->subject;
    json_t *update = client_get(context, PATH, err);
    bool is_open = member_is(update, "outcome", "open");

    if (update == NULL)
        return WAIT_SILENT;
    if (!context->json && !context->quiet)
        print_progress(update, following->shown);
    if (!is_open)
        following->status = report(context, update);
    json_decref(update);
    return is_open ? wait_pending(err, "the system update goes on") : WAIT_DONE;
}

/* A newer update replaces this one and does its work, so the number does not matter. */
static int follow(const struct context *context)
{
    struct following following = {.shown = json_object()};
    mono_t end = context->timeout_given ? wait_deadline(context->timeout_s * 1000LL) : MONO_NEVER;
    struct wait wait = {context, &following, end, POLL_MS, .silence_ms = SILENCE_MS};
    struct err err;
    int rc = wait_until(&wait, check_update, &err);

    json_decref(following.shown);
    if (rc != ERR_NONE && mono_reached(os_clock_now(), end))
        return fail_with(ERR_TIMEOUT, "the system update goes on: see agentctl system");
    return rc == ERR_NONE ? following.status : fail(&err);
}

static int begin_update(const struct context *context)
{
    const char *limit = option_value(context, "--limit");
    json_int_t limit_s = limit != NULL ? duration(limit) : 0;
    bool is_silent = context->json || context->quiet, waits = !option_given(context, "--no-wait");
    json_t *update = NULL;
    struct err err;
    int rc;

    if (limit != NULL && (limit_s < 1 || limit_s > LIMIT_MAX_S))
        return usage("system", "--limit needs a time of at most a day, such as 30m");
    if (cluster_check_ages(context, &err) != ERR_NONE)
        return fail(&err);
    rc = client_post(context, PATH "/update",
                     limit != NULL ? json_pack("{s:I}", "limitSeconds", limit_s) : json_object(),
                     &update, &err);
    if (rc == ERR_BUSY || rc == ERR_CONFLICT) { /* as after a lost connection */
        json_decref(update);
        update = client_get(context, PATH, NULL);
        rc = member_is(update, "outcome", "open") ? ERR_NONE : rc;
    }
    if (rc == ERR_NONE && !is_silent) {
        data_warn_downtime(context);
        if (!member_true(update, "healthyBefore"))
            printf("The cluster is unhealthy already (agentctl status), so the update stops only "
                   "if that gets worse.\n");
        printf("The system update is in progress, and goes on without this connection.\n");
    }
    if (rc == ERR_NONE && context->json && !waits)
        print_json(context, update);
    json_decref(update);
    if (rc != ERR_NONE)
        return fail(&err);
    return waits ? follow(context) : 0;
}

static int cmd_system(const struct context *context, int argc, char **argv)
{
    if (argc == 1 && strcmp(argv[0], "update") == 0)
        return begin_update(context);
    if (option_given(context, "--limit") || option_given(context, "--no-wait"))
        return usage("system", "has options only for update");
    if (argc == 0)
        return show(context, PATH, show_update);
    if (argc == 1 && strcmp(argv[0], "cancel") == 0)
        return post(context, PATH "/cancel", json_object(), "message");
    return usage("system", "expected update, cancel or no argument");
}

static const struct command_option system_options[] = {
    {"--limit", "TIME", .help = "for each drain, reboot and recovery; default: 15m"},
    {"--no-wait", .help = "return when the update has begun"},
    {0},
};

const struct command system_command = {
    .name = "system",
    .arguments = "[update [--limit TIME] [--no-wait] | cancel]",
    .summary = "install Debian's updates, restart and reboot, one Pi at a time",
    .help = "Without an argument, it shows the last update and what each Pi needs restarted.\n\n"
            "update drains one Pi, installs its updates, restarts what runs a replaced\n"
            "library, and reboots if that is needed. The next Pi follows when the cluster is\n"
            "healthy again; otherwise the update stops. The agents carry it out, so it goes on\n"
            "without your connection. It never installs another version of Debian.\n\n"
            "cancel lets no further Pi begin, and removes a stopped update from the status.\n",
    .examples = "  agentctl system update\n"
                "  agentctl system\n",
    .options = system_options,
    .run = cmd_system,
};
