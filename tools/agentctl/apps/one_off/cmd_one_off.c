/* agentctl one-off, which the user covey calls run. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/lib/app_workloads.h"

#define STATUS_NOT_FOUND 127 /* as in a shell */

/* An empty one would be root, as when a script's variable is not set. */
static bool is_user(const char *text)
{
    return isalnum((unsigned char)text[0]) || text[0] == '_';
}

static int cmd_one_off(const struct context *context, int argc, char **argv)
{
    const struct one_off command = {.workload = argv[0],
                                    .argv = (const char *const *)argv + 1,
                                    .input = STDIN_FILENO,
                                    .output = STDOUT_FILENO,
                                    .enters = !option_given(context, "--new"),
                                    .user = option_value(context, "--user"),
                                    .has_terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)};
    struct err err;
    int status = 0;

    if (argc < 2 || !name_valid(argv[0]))
        return usage("one-off", "needs an app or one of its workloads, and a command");
    if (command.user != NULL && !is_user(command.user))
        return usage("one-off", "takes --user as USER or USER:GROUP, by name or by number");
    if (one_off_run(context, &command, &status, &err) != ERR_NONE) {
        app_workloads_suggest(context, argv[0], &err);
        return fail(&err);
    }
    if (status == STATUS_NOT_FOUND && strpbrk(argv[1], " =|;$") != NULL)
        fprintf(stderr,
                "No shell reads the command. For pipes or variables, write: sh -c 'COMMAND', "
                "and over ssh: sh -c \"'COMMAND'\"\n");
    return status;
}

static const struct command_option options[] = {
    {"--user", "USER", .alias = "-u",
     .help = "in a container: another of its users, or USER:GROUP"},
    {"--new", .help = "in a new container, even if the workload's runs"},
    {0},
};

const struct command one_off_command = {
    .name = "one-off",
    .arguments = "[OPTIONS] WORKLOAD -- COMMAND...",
    .summary = "run a command with an app's build, settings and data",
    .help = "The command has the workload's user, sandbox and limits, on the Pi that has its\n"
            "data. It gets standard input, and a terminal if you have one, but no shell.\n"
            "Its exit status becomes that of agentctl. An app that has never been ready is\n"
            "taken from its last push.\n\n"
            "For an image, it runs inside the running container, as with docker exec. If\n"
            "there is none, it says so, and gets a new one with the same files.\n\n"
            "From your PC: ssh covey@pi1.local run WORKLOAD COMMAND...\n"
            "For a terminal, write ssh -t.\n",
    .examples = "  agentctl one-off shop -- python manage.py migrate\n"
                "  agentctl one-off shop -- sh -c 'ls -l $HOME'\n"
                "  agentctl one-off --user postgres wiki-db -- psql\n",
    .options = options,
    .runs_program = true,
    .run = cmd_one_off,
};
