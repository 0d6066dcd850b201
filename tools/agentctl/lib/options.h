/* The command line parser. It reads the table of global options and the option table of the
 * command; help, the manual page and completion read the same tables.
 *
 * An option may appear anywhere before "--", a command's own option only after the command's name.
 * Its value is the next argument, or follows "=", and is never read as an option. Names are not
 * abbreviated, so a new option cannot break a script. */
#ifndef COVEY_AGENTCTL_LIB_OPTIONS_H
#define COVEY_AGENTCTL_LIB_OPTIONS_H

#include <stdbool.h>
#include <stddef.h>

struct command;
struct context;

/* Tables give the name and the value by position, and end with an entry whose name is NULL. */
struct command_option {
    const char *name;  /* "--follow"; the command looks the option up by this name */
    const char *value; /* the value's placeholder, such as "NODE"; NULL: it takes no value */
    const char *help;  /* may have several lines */
    const char *alias; /* "-f", or NULL */
    const char *verb;  /* the subcommand that accepts it, such as "create"; NULL: all do */
};

extern const struct command_option global_options[];

/* The entry of @table for @argument, which may be "--name=value"; or NULL. */
const struct command_option *option_find(const struct command_option *table, const char *argument);

struct parsed_option {
    const struct command_option *option;
    bool global;
    const char *value; /* "" if the option takes no value */
};

/* The strings are borrowed from the arguments of command_line_parse. */
struct command_line {
    const char *name;              /* of the command; NULL: there is none */
    const struct command *command; /* NULL for "help" and for an unknown name */
    char **argv;                   /* the positional arguments after the name, without "--" */
    int argc;
    int separator; /* how many of them came before "--"; -1: there was no "--" */
    struct parsed_option *options;
    size_t option_count;
    char **remote_argv; /* all arguments except --host, for agentctl on another machine */
    int remote_argc;
    const char *unknown;                     /* the first option that no table accepts */
    const struct command_option *incomplete; /* the last argument, if it lacks its value */
};

/* Parses the arguments after the program's name. It prints nothing: mistakes are left in @line for
 * command_line_apply. False: out of memory. Call command_line_free in either case. */
bool command_line_parse(struct command_line *line, int argc, char *const *argv);
void command_line_free(struct command_line *line);

/* Applies the global options to @context and reports the first mistake in @line, whose command
 * must be known. Returns 0 or the exit status. */
int command_line_apply(const struct command_line *line, struct context *context);

/* Whether the subcommand in @line accepts @option. */
bool command_line_accepts(const struct command_line *line, const struct command_option *option);

/* The last value of the option @name; NULL: the option is absent. */
const char *option_value(const struct context *context, const char *name);
bool option_given(const struct context *context, const char *name);

/* Iterates over the values of a repeatable option. *@cursor starts at 0. NULL: no more values. */
const char *option_next(const struct context *context, const char *name, size_t *cursor);

#endif
