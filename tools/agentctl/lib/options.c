#include "tools/agentctl/lib/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

const struct command_option global_options[] = {
    {"--socket", "PATH",
     .help = "the agent's control socket (" AGENTCTL_SOCKET "; or COVEY_SOCKET)"},
    {"--host", "HOST",
     .help = "the Pi to talk to over ssh (or COVEY_HOST); your user must be in the\n"
             "group covey there: sudo adduser $USER covey"},
    {"-o", "FORM", .help = "table, wide (more columns), json, yaml, or name (names alone)"},
    {"--json", .help = "the same as -o json"},
    {"-w", .help = "refresh the output when it changes, if the command supports it"},
    {"-q", .help = "print nothing but errors"},
    {"--no-color", .help = "no colours (also: NO_COLOR, or no terminal)"},
    {"--timeout", "N", .help = "seconds to wait for an answer or a condition (15)"},
    {"--version", .help = "print the version of agentctl"},
    {"--help", .alias = "-h", .help = "more about a command: agentctl logs --help"},
    {0},
};

const char *const form_names[] = {
    [FORM_TABLE] = "table", [FORM_WIDE] = "wide", [FORM_JSON] = "json",
    [FORM_YAML] = "yaml",   [FORM_NAME] = "name", NULL};

/* ---- parsing ---- */

static bool matches_name(const char *argument, const char *name)
{
    size_t len = strcspn(argument, "=");

    return name != NULL && strlen(name) == len && strncmp(argument, name, len) == 0;
}

const struct command_option *option_find(const struct command_option *table, const char *argument)
{
    for (; table != NULL && table->name != NULL; table++)
        if ((matches_name(argument, table->name) || matches_name(argument, table->alias)) &&
            (table->value != NULL || strchr(argument, '=') == NULL))
            return table;
    return NULL;
}

static void add_argument(struct command_line *line, char *argument)
{
    line->remote_argv[line->remote_argc++] = argument;
    if (line->name != NULL) {
        line->argv[line->argc++] = argument;
        return;
    }
    line->name = argument;
    line->command = command_named(argument);
}

/* @next is the following argument, or NULL. Returns true if it was used as the option's value. */
static bool add_option(struct command_line *line, char *argument, char *next)
{
    const struct command *command = line->command;
    const struct command_option *own =
        option_find(command != NULL ? command->options : NULL, argument);
    const struct command_option *option = own != NULL ? own : option_find(global_options, argument);
    char *equals = strchr(argument, '=');
    char *value = equals != NULL ? equals + 1 : next;

    if (own == NULL && strcmp(argument, "--version") == 0) { /* it stands for a command */
        option = NULL;
        argument = line->name == NULL ? "version" : argument;
    }
    if (option == NULL) {
        if (command == NULL || (command->runs_program && line->argc > 0))
            add_argument(line, argument);
        else if (line->unknown == NULL)
            line->unknown = argument;
        return false;
    }
    if (option->value != NULL && value == NULL) {
        line->incomplete = option;
        return false;
    }
    line->options[line->option_count++] = (struct parsed_option){
        .option = option, .global = own == NULL, .value = option->value != NULL ? value : ""};
    if (strcmp(option->name, "--host") != 0) {
        line->remote_argv[line->remote_argc++] = (char *)option->name;
        if (option->value != NULL)
            line->remote_argv[line->remote_argc++] = value;
    }
    return option->value != NULL && equals == NULL;
}

bool command_line_accepts(const struct command_line *line, const struct command_option *option)
{
    return option->verb == NULL ||
           (line->argv[0] != NULL && strcmp(line->argv[0], option->verb) == 0);
}

/* An option that several subcommands accept has a table entry for each of them. */
static void check_verbs(struct command_line *line)
{
    for (size_t i = 0; line->options[i].option != NULL && line->unknown == NULL; i++) {
        const struct command_option *option = line->options[i].option;
        const char *name = option->name;

        while (option != NULL && !command_line_accepts(line, option))
            option = option_find(option + 1, name);
        if (option == NULL)
            line->unknown = name;
    }
}

/* ssh drops the quotes of --at "16:55 -0500", and no option begins with a digit. */
static bool continues_time(const struct command_line *line, const char *word)
{
    if (word[1] < '0' || word[1] > '9')
        return false;
    for (const struct parsed_option *given = line->options; given->option != NULL; given++)
        if (given->option->value != NULL && strcmp(given->option->value, "TIME") == 0)
            return true;
    return false;
}

bool command_line_parse(struct command_line *line, int argc, char *const *argv)
{
    size_t capacity = (size_t)argc + 1;

    *line = (struct command_line){.separator = -1};
    line->argv = (char **)calloc(capacity, sizeof *line->argv);
    line->options = calloc(capacity, sizeof *line->options);
    line->remote_argv = (char **)calloc(2 * capacity, sizeof *line->remote_argv);
    if (line->argv == NULL || line->options == NULL || line->remote_argv == NULL)
        return false;
    for (int i = 0; i < argc; i++) {
        if (line->separator >= 0 || argv[i][0] != '-' || argv[i][1] == '\0' ||
            continues_time(line, argv[i])) {
            add_argument(line, argv[i]);
        } else if (strcmp(argv[i], "--") == 0) {
            line->separator = line->argc;
            line->remote_argv[line->remote_argc++] = argv[i];
        } else if (add_option(line, argv[i], i + 1 < argc ? argv[i + 1] : NULL)) {
            i++;
        }
    }
    check_verbs(line);
    return true;
}

void command_line_free(struct command_line *line)
{
    free((void *)line->argv);
    free(line->options);
    free((void *)line->remote_argv);
}

/* ---- global options ---- */

static int set_form(struct context *context, const char *name)
{
    for (size_t i = 0; form_names[i] != NULL; i++)
        if (strcmp(form_names[i], name) == 0) {
            context->form = (enum form)i;
            context->json = i >= FORM_JSON;
            return 0;
        }
    fprintf(stderr, "agentctl: -o expects table, wide, json, yaml or name\n");
    return 2;
}

static int apply_global(struct context *context, const char *name, const char *value)
{
    if (strcmp(name, "-o") == 0)
        return set_form(context, value);
    if (strcmp(name, "--json") == 0)
        return set_form(context, "json");
    if (strcmp(name, "--socket") == 0) {
        context->socket = value;
    } else if (strcmp(name, "--host") == 0) {
        if (value[0] == '-')
            return usage(context->line->name, "--host expects a host name, not \"%s\"", value);
        context->host = value;
    } else if (strcmp(name, "--timeout") == 0) {
        context->timeout_given = true;
        context->timeout_s = strtol(value, NULL, 10);
        if (context->timeout_s < 1)
            return usage(context->line->name,
                         "--timeout expects a number of seconds, 1 or more, not \"%s\"", value);
    } else if (strcmp(name, "-w") == 0) {
        context->watch = true;
    } else if (strcmp(name, "-q") == 0) {
        context->quiet = true;
    } else if (strcmp(name, "--no-color") == 0) {
        context->color = false;
    }
    return 0;
}

int command_line_apply(const struct command_line *line, struct context *context)
{
    int status = 0;

    context->line = line;
    if (line->unknown != NULL)
        return usage(line->name, "does not understand \"%s\"", line->unknown);
    if (line->incomplete != NULL)
        return usage(line->name, "does not understand \"%s\" without a value: write %s %s",
                     line->incomplete->name, line->incomplete->name, line->incomplete->value);
    for (size_t i = 0; i < line->option_count && status == 0; i++)
        if (line->options[i].global)
            status = apply_global(context, line->options[i].option->name, line->options[i].value);
    return status;
}

/* ---- lookup ---- */

const char *option_next(const struct context *context, const char *name, size_t *cursor)
{
    while (*cursor < context->line->option_count) {
        const struct parsed_option *parsed = &context->line->options[(*cursor)++];

        if (strcmp(parsed->option->name, name) == 0)
            return parsed->value;
    }
    return NULL;
}

const char *option_value(const struct context *context, const char *name)
{
    const char *last = NULL, *value;
    size_t cursor = 0;

    while ((value = option_next(context, name, &cursor)) != NULL)
        last = value;
    return last;
}

bool option_given(const struct context *context, const char *name)
{
    return option_value(context, name) != NULL;
}
