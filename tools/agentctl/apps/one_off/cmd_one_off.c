/* agentctl one-off, which the user covey calls run. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/apps/one_off/one_off.h"
#include "tools/agentctl/lib/app_workloads.h"

#define STATUS_NOT_FOUND 127 /* as in a shell */

static int cmd_one_off(const struct context *context, int argc, char **argv)
{
    const struct one_off command = {.workload = argv[0],
                                    .argv = (const char *const *)argv + 1,
                                    .input = STDIN_FILENO,
                                    .output = STDOUT_FILENO};
    struct err err;
    int status = 0;

    if (argc < 2 || !name_valid(argv[0]))
        return usage("one-off", "needs an app or one of its workloads, and a command");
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

const struct command one_off_command = {
    .name = "one-off",
    .arguments = "WORKLOAD -- COMMAND...",
    .summary = "run a command with an app's build, settings and data",
    .help = "The command is a new process with the workload's user, sandbox and limits, on\n"
            "the Pi that has its data. It gets standard input, but no terminal and no shell.\n"
            "Its exit status becomes that of agentctl. An app that has never been ready is\n"
            "taken from its last push.\n\n"
            "From your PC: ssh covey@pi1.local run WORKLOAD COMMAND...\n",
    .examples = "  agentctl one-off shop -- python manage.py migrate\n"
                "  agentctl one-off shop -- sh -c 'ls -l $HOME'\n",
    .runs_program = true,
    .run = cmd_one_off,
};
