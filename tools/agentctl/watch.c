/* -w: runs a command repeatedly and prints its output whenever that changes. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/lib/wait.h"

#define INTERVAL_MS 1000
#define CLEAR_SCREEN "\033[H\033[J" /* written past the output filter */

struct output { /* [0] is standard output, [1] standard error */
    char *text[2];
    size_t size[2];
};

/* Runs @command with stdout and stderr redirected to memory; glibc allows assigning to them. */
static int run_captured(const struct context *context, const struct command *command, int argc,
                        char **argv, struct output *output)
{
    FILE *out = stdout, *errors = stderr;
    FILE *to[2] = {open_memstream(&output->text[0], &output->size[0]),
                   open_memstream(&output->text[1], &output->size[1])};
    int status = 1;

    if (to[0] != NULL && to[1] != NULL) {
        stdout = to[0];
        stderr = to[1];
        status = command->run(context, argc, argv);
        stdout = out;
        stderr = errors;
    }
    for (int i = 0; i < 2; i++)
        if (to[i] != NULL)
            fclose(to[i]);
    return status;
}

static bool outputs_differ(const struct output *a, const struct output *b)
{
    for (int i = 0; i < 2; i++)
        if (a->text[i] == NULL || b->text[i] == NULL || strcmp(a->text[i], b->text[i]) != 0)
            return true;
    return false;
}

static void free_output(struct output *output)
{
    free(output->text[0]);
    free(output->text[1]);
    *output = (struct output){0};
}

int capture_output(const struct context *context, const struct command *command, int argc,
                   char **argv, char **text)
{
    struct output output = {0};
    int status = run_captured(context, command, argc, argv, &output);

    if (asprintf(text, "%s%s", output.text[0] != NULL ? output.text[0] : "",
                 output.text[1] != NULL ? output.text[1] : "") < 0)
        *text = NULL;
    free_output(&output);
    return status;
}

struct watched {
    const struct command *command;
    int argc;
    char **argv;
    struct output before;
    int status;
};

static enum wait_state show_change(struct wait *wait, struct err *err)
{
    const struct context *context = wait->context;
    struct watched *w = wait->subject;
    struct output now = {0};

    (void)err;
    w->status = run_captured(context, w->command, w->argc, w->argv, &now);
    if (outputs_differ(&w->before, &now)) {
        if (isatty(STDOUT_FILENO))
            (void)os_write_all(STDOUT_FILENO, CLEAR_SCREEN, strlen(CLEAR_SCREEN));
        else if (w->before.text[0] != NULL && context->form < FORM_JSON)
            putchar('\n');
        else if (context->form == FORM_YAML)
            puts("---");
        fputs(now.text[0] != NULL ? now.text[0] : "", stdout);
        fputs(now.text[1] != NULL ? now.text[1] : "", stderr);
    }
    free_output(&w->before);
    w->before = now;
    /* A usage error ends it, and so does a reader that has gone. */
    return w->status == 2 || fflush(stdout) != 0 ? WAIT_DONE : WAIT_PENDING;
}

int watch(const struct context *context, const struct command *command, int argc, char **argv)
{
    struct watched watched = {command, argc, .argv = argv};
    struct wait wait = {context, &watched, MONO_NEVER, .interval_ms = INTERVAL_MS};

    (void)wait_until(&wait, show_change, NULL);
    free_output(&watched.before);
    return watched.status == 2 ? 2 : 1;
}
