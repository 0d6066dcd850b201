/* agentctl upgrade --all, ssh-key --all, software and doctor --report. Scripts do the work on
 * several Pis over ssh; this file finds the nodes and starts the scripts. */
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

void find_helper_program(const char *name, char *path)
{
    char own[PATH_MAX];
    ssize_t n = readlink("/proc/self/exe", own, sizeof own - 1);

    if (n > 0) {
        own[n] = '\0';
        if (snprintf(path, PATH_MAX, "%s/%s", dirname(own), name) < PATH_MAX &&
            access(path, X_OK) == 0)
            return;
    }
    snprintf(path, PATH_MAX, "/usr/libexec/covey/%s", name);
}

/* Runs the script that @argv[0] names. Only returns if it fails. */
static void run_script(const struct context *context, char **argv, struct err *err)
{
    char path[PATH_MAX];

    find_helper_program(argv[0], path);
    if (setenv("COVEY_SOCKET", context->socket, 1) == 0)
        execv(path, argv);
    err_errno(err, ERR_IO, errno, "run %s", path);
}

/* Formats a member as NAME=ADDRESS for the scripts; this node gets no address. NULL: out of memory.
 */
static char *format_member(const json_t *node)
{
    const char *address = member_true(node, "self") ? "" : member_string(node, "address");
    struct text text = {0};

    text_put(&text, "%s=%.*s", member_string(node, "name"), (int)strcspn(address, ":"), address);
    return text_take(&text);
}

/* Appends the members to @argv, or with @app those that run an instance of it. This node comes
 * last, because the user may be logged in to it. False: there is none, or one is unreachable and
 * @allow_unreachable is false. */
static bool add_members(const json_t *nodes, const json_t *app, bool allow_unreachable, char **argv,
                        struct err *err)
{
    const json_t *node;
    size_t count = 0;
    size_t i;

    for (int self = 0; self < 2; self++)
        json_array_foreach(nodes, i, node)
        {
            const char *name = member_string(node, "name");
            if (member_true(node, "self") != (self == 1) ||
                (app != NULL &&
                 member_find(json_object_get(app, "instances"), "node", name) == NULL))
                continue;
            if (!allow_unreachable && strcmp(member_string(node, "state"), "alive") != 0) {
                err_set(err, ERR_UNREACHABLE,
                        "%s is not responding, so nothing was started: switch it on, or remove it "
                        "(agentctl node revoke %s)",
                        name, name);
                return false;
            }
            argv[count++] = format_member(node);
        }
    if (count == 0)
        err_set(err, ERR_NOTFOUND, "%s",
                app != NULL ? "that app has no instance on any node"
                            : "this node is not in a cluster");
    return count > 0;
}

/* Builds the start of a script's arguments: its name, the command's positional arguments, and the
 * command's options except @consumed. @extra more fit after those *@count. NULL: ERR_NOMEM. */
static char **build_arguments(const struct context *context, const char *script,
                              const char *consumed, size_t extra, size_t *count, struct err *err)
{
    const struct command_line *line = context->line;
    char **argv =
        (char **)calloc((size_t)line->argc + 2 * line->option_count + extra + 2, sizeof *argv);

    if (argv == NULL) {
        err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
        return NULL;
    }
    *count = 0;
    argv[(*count)++] = (char *)script;
    for (int i = 0; i < line->argc; i++)
        argv[(*count)++] = line->argv[i];
    for (size_t i = 0; i < line->option_count; i++) {
        const struct parsed_option *parsed = &line->options[i];
        if (parsed->global || strcmp(parsed->option->name, consumed) == 0)
            continue;
        argv[(*count)++] = (char *)parsed->option->name;
        if (parsed->option->value != NULL)
            argv[(*count)++] = (char *)parsed->value;
    }
    return argv;
}

static int run_on_members(const struct context *context, const char *script, const char *consumed,
                          const char *app)
{
    struct err err;
    json_t *status = client_get(context, "/v1/status", &err);
    json_t *apps = status != NULL && app != NULL ? client_get(context, "/v1/apps", &err) : NULL;
    const json_t *found = member_find(json_object_get(apps, "items"), "name", app);
    const json_t *nodes = json_object_get(status, "nodes");
    char **args = NULL;
    size_t count = 0;

    if (apps != NULL && found == NULL)
        err_set(&err, ERR_NOTFOUND, "there is no app %s: agentctl apps", app);
    else if (status != NULL && (app == NULL || apps != NULL))
        args = build_arguments(context, script, consumed, json_array_size(nodes) + 1, &count, &err);
    if (args != NULL && add_members(nodes, found, false, args + count + 1, &err)) {
        args[count] = "--";
        run_script(context, args, &err);
    }
    json_decref(status);
    json_decref(apps);
    free(args);
    return fail(&err);
}

/* If the agent does not answer, the report covers only this machine. */
int others_report(const struct context *context)
{
    char host[HOST_NAME_MAX + 1] = "";
    char self[HOST_NAME_MAX + 2];
    json_t *status = client_get(context, "/v1/status", NULL);
    const json_t *nodes = json_object_get(status, "nodes");
    struct err err;
    size_t count = 0;
    char **args = build_arguments(context, "agent-report", "--report", json_array_size(nodes) + 2,
                                  &count, &err);

    if (args != NULL) {
        args[count] = "--";
        if (!add_members(nodes, NULL, true, args + count + 1, &err)) {
            gethostname(host, sizeof host - 1);
            snprintf(self, sizeof self, "%s=", host);
            args[count + 1] = self;
        }
        run_script(context, args, &err);
    }
    json_decref(status);
    free(args);
    return fail(&err);
}

int others_upgrade(const struct context *context)
{
    return run_on_members(context, "agent-upgrade", "--all", NULL);
}

int others_ssh_key(const struct context *context)
{
    int status = run_on_members(context, "agent-ssh-key", "--all", NULL);

    /* A lost key must be removable while a Pi is off. */
    if (status == err_exit_status(ERR_UNREACHABLE))
        fputs("To change one Pi now, run this command there with sudo and without --all\n", stderr);
    return status;
}

static int cmd_software(const struct context *context, int argc, char **argv)
{
    const char *app = option_value(context, "--app");
    struct err err;
    size_t count;
    char **args;

    if (argc < 2 || strcmp(argv[0], "install") != 0)
        return usage("software", "needs install and the name of a program");
    if (argc > 2)
        return usage("software", "installs one program at a time");
    if (app != NULL)
        return run_on_members(context, "agent-software", "--app", app);
    args = build_arguments(context, "agent-software", "--app", 0, &count, &err);
    if (args != NULL)
        run_script(context, args, &err);
    free((void *)args);
    return fail(&err);
}

static const struct command_option software_options[] = {
    {"--app", "APP", .help = "install on every Pi where APP is placed, over ssh"},
    {"--version", "V", .help = "the version to install"},
    {"--sha256", "HASH", .help = "the checksum that the download must have"},
    {"--fingerprint", "HEX", .help = "the vendor's signing key, if it has changed"},
    {"--from", "URL", .help = "a mirror with the same paths"},
    {0},
};

const struct command software_command = {
    .name = "software",
    .arguments = "install NAME [--app APP] [--version V] [OPTION...]",
    .summary = "install programs that Debian lacks, from their vendors",
    .help = "grafana, loki and cloudflared are installed from the vendor's signed packages;\n"
            "upgrade them with this command or with apt. k3s, victoria-logs and 32-bit loki\n"
            "are installed as binaries, verified against the vendor's checksums or HASH.\n",
    .examples = "  agentctl software install grafana --app grafana\n",
    .options = software_options,
    .place = PLACE_PI,
    .run = cmd_software,
};
