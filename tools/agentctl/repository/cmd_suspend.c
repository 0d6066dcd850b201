/* agentctl suspend, resume: whether commits reach an app. */
#include <string.h>

#include "tools/agentctl/lib/agentctl.h"

#define FOR_DEFAULT_S 86400

static int cmd_suspend(const struct context *context, int argc, char **argv)
{
    const char *app = argv[0], *reason = option_value(context, "--reason");
    const char *period = option_value(context, "--for");
    json_int_t for_s = FOR_DEFAULT_S;
    json_t *body;

    if (argc > 1)
        return usage("suspend", "does not understand \"%s\"", argv[1]);
    if (period != NULL) {
        for_s = duration(period);
        if (for_s == 0 && strcmp(period, "ever") != 0)
            return usage("suspend", "--for expects a time like 2h, or \"ever\"");
    }
    if (app == NULL)
        return usage("suspend", "needs the name of an app, a folder below apps/");
    if (reason == NULL || reason[0] == '\0')
        return usage("suspend", "needs a --reason, so that others know why");
    body = json_pack("{s:s, s:s, s:I}", "app", app, "reason", reason, "forSeconds", for_s);
    if (body == NULL)
        return usage("suspend", "the name and the reason must be UTF-8");
    return post(context, "/v1/suspend", body, "message");
}

static int cmd_resume(const struct context *context, int argc, char **argv)
{
    json_t *body;

    if (argc != 1)
        return usage("resume", "needs the name of an app");
    body = json_pack("{s:s}", "app", argv[0]);
    if (body == NULL)
        return usage("resume", "the name must be UTF-8");
    return post(context, "/v1/resume", body, "message");
}

static const struct command_option suspend_options[] = {
    {"--reason", "TEXT", .help = "why the app is suspended (required)"},
    {"--for", "TIME", .help = "how long: a time such as 2h, or ever (1d)"},
    {0},
};

const struct command suspend_command = {
    .name = "suspend",
    .arguments = "APP --reason TEXT [--for TIME | --for ever]",
    .summary = "stop applying commits to an app, on all nodes",
    .help = "The app keeps running and is still supervised. Manual edits of its files are\n"
            "left alone. The default duration is one day. The suspension survives restarts,\n"
            "and shows in agentctl apps, the events and the status page.\n",
    .examples = "  agentctl suspend smartbiz --reason \"the database is being moved\" --for 2h\n",
    .options = suspend_options,
    .run = cmd_suspend,
};

const struct command resume_command = {
    .name = "resume",
    .arguments = "APP",
    .summary = "apply commits to a suspended app again, including missed ones",
    .examples = "  agentctl resume smartbiz\n",
    .run = cmd_resume,
};
