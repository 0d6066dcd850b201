/* agentctl: the command line of Covey. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_terminal.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/login/os_reader.h"

static int execute(const struct context *context, const struct command *command, int argc,
                   char **argv)
{
    int status = context->watch && command->watch == WATCH_REPEAT
                     ? watch(context, command, argc, argv)
                     : command->run(context, argc, argv);

    if (fflush(stdout) != 0 || ferror(stdout))
        return fail_with(ERR_IO, "the output cannot be written");
    return status;
}

/* With a --host. */
static int execute_remotely(struct context *context, const struct command *command, int argc,
                            char **argv)
{
    const char *here = getenv("COVEY_SOCKET");
    struct remote remote;
    struct err err;
    int status;

    if (command->place == PLACE_HERE)
        return execute(context, command, argc, argv);
    if (command->place == PLACE_PI)
        return remote_run(context);
    if (here != NULL && context->socket == here) /* that is this machine's */
        context->socket = AGENTCTL_SOCKET;
    if (remote_open(context->host, context->socket, &remote, &err) != ERR_NONE)
        return fail(&err);
    context->socket = remote.socket;
    status = execute(context, command, argc, argv);
    remote_close(&remote);
    return status;
}

static int no_memory(void)
{
    return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
}

static int run(struct context *context, const struct command_line *line)
{
    const struct command *command = line->command;
    int status;

    context->line = line;
    if (option_given(context, "--help"))
        return help(line->name);
    if (line->name == NULL)
        return help_usage();
    if (strcmp(line->name, "help") == 0)
        return help(line->argv[0]);
    if (command == NULL)
        return help_unknown(line->name, line->argv);
    status = command_line_apply(line, context);
    if (status != 0)
        return status;
    if (!os_terminal_filter_stdout((context->color ? TERMINAL_COLOR : 0) |
                                   (context->json ? TERMINAL_JSON : 0)))
        return no_memory();
    if (!context->json && !os_reader_filter_stdout(command->name))
        return no_memory();
    if (context->watch && command->watch == WATCH_NONE)
        return usage(command->name, "has nothing to watch: remove -w");
    return context->host != NULL ? execute_remotely(context, command, line->argc, line->argv)
                                 : execute(context, command, line->argc, line->argv);
}

int main(int argc, char **argv)
{
    struct context context = {.socket = AGENTCTL_SOCKET, .timeout_s = AGENTCTL_TIMEOUT_S};
    const char *socket = getenv("COVEY_SOCKET");
    const char *host = getenv("COVEY_HOST");
    const char *no_color = getenv("NO_COLOR");
    const char *terminal = getenv("TERM");
    struct command_line line;
    int status;

    /* A pager that was closed ends the output, not the program with a message. */
    signal(SIGPIPE, SIG_DFL);
    if (!os_terminal_filter_stderr() || !os_reader_filter_stderr())
        return no_memory();
    if (socket != NULL)
        context.socket = socket;
    if (host != NULL && host[0] != '\0' && host[0] != '-')
        context.host = host;
    context.color = isatty(STDOUT_FILENO) && (no_color == NULL || no_color[0] == '\0') &&
                    (terminal == NULL || strcmp(terminal, "dumb") != 0);
    if (argc > 1 && strcmp(argv[1], "__complete") == 0)
        return os_terminal_filter_stdout(0) ? complete(&context, argc - 2, argv + 2) : no_memory();
    if (argc == 2 && strcmp(argv[1], "__manual") == 0)
        return help_manual();
    if (!command_line_parse(&line, argc - 1, argv + 1))
        status = no_memory();
    else
        status = run(&context, &line);
    command_line_free(&line);
    return status;
}
