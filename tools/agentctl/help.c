/* Generates help, suggestions for unknown commands and the manual page from the command table. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/yaml/report.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/login/other_tools.h"

#define COMMANDS_MAX 80
#define OPTION_TEXT 64

static const char introduction[] =
    "agentctl inspects and controls a Covey cluster through a local or remote agent.\n\n"
    "usage: agentctl [options] COMMAND [arguments]\n";

static const char exit_statuses[] =
    "0 good, 1 failed, 2 usage, 3 degraded, 4 unreachable, 5 denied, "
    "6 conflict, 7 timeout\n";

/* Writes "-n, --tail N" and returns its length. */
static int format_option(const struct command_option *option, char text[OPTION_TEXT])
{
    return snprintf(text, OPTION_TEXT, "%s%s%s%s%s", option->alias != NULL ? option->alias : "",
                    option->alias != NULL ? ", " : "", option->name,
                    option->value != NULL ? " " : "", option->value != NULL ? option->value : "");
}

/* Appends @options as two aligned columns. */
static void put_options(struct text *out, const struct command_option *options)
{
    char name[OPTION_TEXT];
    int width = 0;

    for (const struct command_option *option = options; option->name != NULL; option++) {
        int len = format_option(option, name);
        width = len > width ? len : width;
    }
    for (const struct command_option *option = options; option->name != NULL; option++) {
        format_option(option, name);
        text_put(out, "  %-*s  ", width, name);
        if (option->verb != NULL)
            text_put(out, "%s: ", option->verb);
        for (const char *at = option->help; *at != '\0'; at++)
            text_put(out, "%c%*s", *at, *at == '\n' ? width + 4 : 0, "");
        text_put(out, "\n");
    }
}

/* Appends a command's description, options and examples, each after an empty line. */
static void put_details(struct text *out, const struct command *command)
{
    if (command->help != NULL)
        text_put(out, "\n%s", command->help);
    if (command->options != NULL) {
        text_put(out, "\noptions:\n");
        /* Whoever asks for a hidden command has an older script, and needs all its options. */
        put_options(out, command->options);
    }
    if (command->examples != NULL)
        text_put(out, "\nexamples:\n%s", command->examples);
}

static void print_command(FILE *out, const struct command *command)
{
    if (command_heading(command) != NULL)
        fprintf(out, "\n%s:\n", command_heading(command));
    fprintf(out, "  %-10s %s\n", command->name, command->summary);
}

/* The daily commands are the first group of the command table. */
static void print_overview(FILE *out)
{
    const struct command *c;

    fprintf(out,
            "%s\n"
            "To deploy an app, push its repository from your PC:\n"
            "  git push covey@pi1.local:shop.git main\n",
            introduction);
    for (size_t i = 0; (c = command_at(i)) != NULL; i++) {
        if (i > 0 && command_heading(c) != NULL)
            break;
        print_command(out, c);
    }
    fputs("\nThese also work from your PC, where one-off is called run:\n"
          "  ssh covey@pi1.local logs shop\n\n"
          "More:\n"
          "  agentctl help logs    describes one command, with examples\n"
          "  agentctl help --all   lists all commands, options and exit statuses\n",
          out);
}

static void print_all(FILE *out)
{
    const struct command *c;
    struct text options = {0};

    put_options(&options, global_options);
    fputs(introduction, out);
    for (size_t i = 0; (c = command_at(i)) != NULL; i++)
        print_command(out, c);
    fprintf(out,
            "  help       the daily commands, or more about one: agentctl help status\n\n"
            "options:\n%s\n"
            "examples:\n"
            "  agentctl status\n"
            "  agentctl logs rest-api\n"
            "  agentctl --host pi1 status\n"
            "  agentctl -o json members | jq -r '.items[].name'\n\n"
            "exit status: %s",
            options.data != NULL ? options.data : "", exit_statuses);
    text_free(&options);
}

int help_usage(void)
{
    print_overview(stderr);
    return 2;
}

static int suggest_similar(const char *name)
{
    const char *names[COMMANDS_MAX + 1] = {NULL};
    const struct command *c;
    const char *closest;

    for (size_t i = 0; i < COMMANDS_MAX && (c = command_at(i)) != NULL; i++)
        names[i] = c->name;
    closest = report_suggest(name, names);
    /* Try it as an abbreviation, such as "mem". */
    for (size_t i = 0; closest == NULL && strlen(name) > 1 && names[i] != NULL; i++)
        if (strncmp(names[i], name, strlen(name)) == 0)
            closest = names[i];
    fprintf(stderr, "agentctl: there is no command \"%s\"", name);
    if (closest != NULL)
        fprintf(stderr, "; did you mean \"%s\"?", closest);
    fprintf(stderr, "\nSee agentctl help --all\n");
    return 2;
}

int help_unknown(const char *name, char *const *arguments)
{
    if (!other_tools_know(name, arguments))
        return suggest_similar(name);
    fprintf(stderr, "agentctl: there is no command \"%s\".\n", name);
    other_tools_print(name, arguments, NULL);
    return 2;
}

int help(const char *name)
{
    const struct command *command;
    struct text details = {0};

    if (name == NULL || strcmp(name, "help") == 0) {
        print_overview(stdout);
        return 0;
    }
    if (strcmp(name, "--all") == 0) {
        print_all(stdout);
        return 0;
    }
    command = command_named(name);
    if (command == NULL)
        return help_unknown(name, (char *[]){NULL});
    put_details(&details, command);
    printf("usage: agentctl %s%s%s\n\n%s.\n%s", command->name,
           command->arguments[0] != '\0' ? " " : "", command->arguments, command->summary,
           details.data != NULL ? details.data : "");
    text_free(&details);
    return 0;
}

/* ---- the manual page: man(7) ---- */

/* Prints @len bytes of @text, escaped so that roff reads none of it as a request. */
static void put_roff(const char *text, size_t len)
{
    if (len > 0 && (text[0] == '.' || text[0] == '\''))
        fputs("\\&", stdout);
    for (size_t i = 0; i < len; i++)
        if (text[i] == '\\')
            fputs("\\e", stdout);
        else if (text[i] == '-')
            fputs("\\-", stdout);
        else
            putchar(text[i]);
}

/* Prints @text for roff: indented lines are kept as they are, others are filled. */
static void put_paragraphs(const char *text)
{
    bool verbatim = false;

    while (text != NULL && *text != '\0') {
        size_t len = strcspn(text, "\n");
        bool indented = text[0] == ' ';
        if (len == 0) {
            fputs(verbatim ? ".fi\n.PP\n" : ".PP\n", stdout);
            verbatim = false;
        } else {
            if (indented != verbatim)
                fputs(indented ? ".nf\n" : ".fi\n", stdout);
            verbatim = indented;
            put_roff(text, len);
            putchar('\n');
        }
        text += len + (text[len] == '\n');
    }
    if (verbatim)
        fputs(".fi\n", stdout);
}

int help_manual(void)
{
    const struct command *c;
    struct text text = {0};

    fputs(".\\\" Written by: agentctl __manual\n"
          ".TH AGENTCTL 1 \"\" Covey \"User Commands\"\n"
          ".SH NAME\n"
          "agentctl \\- inspect and control a cluster of Raspberry Pis\n"
          ".SH SYNOPSIS\n"
          ".B agentctl\n"
          ".RI [ OPTIONS ]\n"
          ".I COMMAND\n"
          ".RI [ ARGUMENTS ]\n"
          ".SH DESCRIPTION\n"
          "Talks to the agent on this machine, which knows the state of the whole cluster.\n"
          ".SH OPTIONS\n",
          stdout);
    put_options(&text, global_options);
    put_paragraphs(text.data);
    fputs(".SH COMMANDS\n", stdout);
    for (size_t i = 0; (c = command_at(i)) != NULL; i++) {
        printf(".SS ");
        put_roff(c->name, strlen(c->name));
        putchar(' ');
        put_roff(c->arguments, strlen(c->arguments));
        putchar('\n');
        put_roff(c->summary, strlen(c->summary));
        fputs(".\n", stdout);
        text_truncate(&text, 0);
        put_details(&text, c);
        put_paragraphs(text.data);
    }
    text_free(&text);
    fputs(".SH EXIT STATUS\n", stdout);
    put_paragraphs(exit_statuses);
    fputs(".SH FILES\n.TP\n.I " AGENTCTL_SOCKET "\nMembers of the group\n.B covey\nmay use it.\n"
          ".SH SEE ALSO\n.BR agentd (8),\n.I /usr/share/doc/covey\n",
          stdout);
    return 0;
}
