/* Hands a restore to the command that has always done that kind of it. */
#include "tools/agentctl/data/restore/restore.h"

/* These are not passed on to that command. */
static const char *const own_options[] = {"--app",   "--list", "--cancel", "--undo",
                                          "--empty", "--yes",  NULL};

static int run_line(const struct context *context, const struct command_line *line)
{
    struct context inner = *context;

    if (line->unknown != NULL)
        return usage("restore", "cannot use %s for this kind of restore", line->unknown);
    inner.line = line;
    return line->command->run(&inner, line->argc, line->argv);
}

int restore_delegate(const struct context *context, const char *const *words, bool has_options,
                     char *const *rest)
{
    struct command_line line;
    int status =
        command_line_derive(&line, words, has_options ? context->line : NULL, own_options, rest)
            ? run_line(context, &line)
            : fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));

    command_line_free(&line);
    return status;
}
