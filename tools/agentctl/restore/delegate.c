/* Hands a restore to the command that has always done that kind of it. */
#include <stdlib.h>

#include "proto/base/text.h"
#include "tools/agentctl/restore/restore.h"

/* These are not passed on to that command. */
static const char *const own_options[] = {"--app",   "--list", "--cancel", "--undo",
                                          "--empty", "--yes",  NULL};

static int add_words(const char **argv, int count, const char *const *words)
{
    while (words != NULL && *words != NULL)
        argv[count++] = *words++;
    return count;
}

static int add_options(const char **argv, int count, const struct command_line *line)
{
    for (const struct parsed_option *parsed = line->options;
         parsed < line->options + line->option_count; parsed++) {
        if (parsed->global || text_list_has(own_options, parsed->option->name))
            continue;
        argv[count++] = parsed->option->name;
        if (parsed->option->value != NULL)
            argv[count++] = parsed->value;
    }
    return count;
}

static int run_line(const struct context *context, const struct command_line *line)
{
    struct context inner = *context;

    if (line->unknown != NULL)
        return usage("restore", "cannot use %s for this kind of restore", line->unknown);
    inner.line = line;
    inner.is_delegated = true;
    return line->command->run(&inner, line->argc, line->argv);
}

int restore_delegate(const struct context *context, const char *const *words, bool has_options,
                     char *const *rest)
{
    const char *const *more = (const char *const *)rest;
    size_t size =
        text_list_count(words) + text_list_count(more) + 2 * context->line->option_count + 1;
    const char **argv = (const char **)calloc(size + 1, sizeof *argv);
    struct command_line line = {0};
    int count, status;

    if (argv == NULL)
        return fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    count = add_words(argv, 0, words);
    if (has_options)
        count = add_options(argv, count, context->line);
    argv[count++] = "--"; /* a word of a time may begin with a minus */
    count = add_words(argv, count, more);
    status = command_line_parse(&line, count, (char *const *)argv)
                 ? run_line(context, &line)
                 : fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    command_line_free(&line);
    free((void *)argv);
    return status;
}
