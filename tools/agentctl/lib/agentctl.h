/* Declarations that the commands of agentctl share. Each command is a struct command in a file
 * cmd_NAME.c, and commands.c lists them. */
#ifndef COVEY_AGENTCTL_LIB_AGENTCTL_H
#define COVEY_AGENTCTL_LIB_AGENTCTL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "agent/data/listing.h"
#include "proto/base/err.h"
#include "proto/join/token.h"
#include "tools/agentctl/lib/options.h"

#define AGENTCTL_SOCKET "/run/covey/agent.sock"
#define AGENTCTL_TIMEOUT_S 15

enum form { FORM_TABLE, FORM_WIDE, FORM_JSON, FORM_YAML, FORM_NAME }; /* -o */
extern const char *const form_names[]; /* indexed by enum form; ends with NULL */

struct context {
    const char *socket;
    const char *host; /* --host; NULL: this machine */
    enum form form;
    bool json;  /* the command prints with print_json: -o json, yaml or name */
    bool watch; /* -w */
    bool quiet; /* -q */
    bool color;
    bool timeout_given;
    long timeout_s;                  /* --timeout */
    const struct command_line *line; /* for option_value */
};

/* Where a command runs when --host is given. */
enum place {
    PLACE_TUNNEL, /* on this machine, with an ssh tunnel to the remote agent's socket */
    PLACE_HERE,   /* on this machine, without a tunnel */
    PLACE_PI,     /* on the remote machine, over ssh */
};

/* What -w does to a command. */
enum watch_mode {
    WATCH_NONE,   /* it is a usage error */
    WATCH_REPEAT, /* the command runs again and again */
    WATCH_FOLLOW, /* the command reads context->watch and follows by itself */
};

struct command {
    const char *name;
    const char *arguments; /* the usage after the name; completion reads the positional part */
    const char *summary;
    const char *help; /* may be NULL, like the next two */
    const char *examples;
    const struct command_option *options;
    enum place place;
    enum watch_mode watch;
    bool runs_program; /* unknown options after the first argument belong to another program */
    bool hidden;       /* left out of the command list, the manual page and completion */
    /* Gets the positional arguments, with a NULL after them, and returns the exit status. */
    int (*run)(const struct context *context, int argc, char **argv);
};

/* cmd_replace.c: agentctl node replace. Returns the exit status. */
int node_replace(const struct context *context, const char *node);

/* give_up.c: for commands that give a silent node up. If that node is known to be running, says so
 * and needs --force or a yes at a terminal. False: the command must end with ERR_CONFLICT's status.
 */
bool confirm_node_is_gone(const struct context *context);
/* Likewise before @node is revoked or replaced. It waits up to 30 s to learn whether @node runs. */
bool confirm_revocation(const struct context *context, const char *node, bool replaces);

/* commands.c: a command that is not hidden by its index, or any by its name; NULL: there is none.
 */
const struct command *command_at(size_t index);
const struct command *command_named(const char *name);
/* The title of the group in agentctl help that begins with @command, or NULL. */
const char *command_heading(const struct command *command);

/* Print a list document of the API as a table, or one event: cmd_lists.c, cmd_vip.c, cmd_events.c.
 */
void show_apps(const struct context *context, const json_t *document);
void show_members(const struct context *context, const json_t *document);
void show_vips(const struct context *context, const json_t *document);
void show_event(const struct context *context, const json_t *event);

/* The state of a workload apart from its instances: "off", "scheduled", "not placed", or NULL. */
const char *app_state_label(const json_t *app);
void show_suspended(const json_t *apps); /* a line for each suspended app */

/* commit_files.c: parses @document, the answer to GET /v1/files. Free *@desired with desired_free.
 */
struct desired;
int parse_commit_files(json_t *document, struct desired **desired, struct err *err);

/* The same for the files that the agent has at @path. NULL: @err says why. Unless @document is
 * NULL, it is set to the agent's answer or to NULL, and the caller releases it. */
struct desired *fetch_desired(const struct context *context, const char *path, json_t **document,
                              struct err *err);

/* open_list.c: sets *@items to an array of what is reachable without a password. Each item has
 * "from" ("lan", or "internet" with "tunnel"), "at", "workload" and "note". */
int open_list(const struct context *context, json_t **items, struct err *err);

/* watch.c: runs @command repeatedly until it is interrupted, and prints its output when that
 * changes. */
int watch(const struct context *context, const struct command *command, int argc, char **argv);

/* Runs @command once. *@text, which the caller frees, is its standard output and standard error. */
int capture_output(const struct context *context, const struct command *command, int argc,
                   char **argv, char **text);

/* remote.c: runs agentctl on context->host with the same command line. Returns only on failure. */
int remote_run(const struct context *context);

struct remote { /* a tunnel to the agent of another machine */
    char socket[80];
    int input; /* closing it ends the tunnel */
    pid_t pid;
};

int remote_open(const char *host, const char *socket, struct remote *remote, struct err *err);
void remote_close(struct remote *remote);

/* help.c: each returns the exit status. */
int help(const char *name); /* about one command; NULL: the overview */
int help_usage(void);       /* no command was given */
int help_manual(void);      /* agentctl(1), for man */
/* Suggests a similar command, or Covey's for one of another tool. @arguments end with NULL. */
int help_unknown(const char *name, char *const *arguments);

/* complete.c: prints the completions of the last argument, one per line. A line "/" stands for file
 * names. */
int complete(const struct context *context, int argc, char **argv);

/* cmd_others.c: upgrade --all, ssh-key --all and doctor --report. They return only on failure. */
int others_upgrade(const struct context *context);
int others_ssh_key(const struct context *context);
int others_report(const struct context *context);

/* Finds the program @name next to agentctl, or else where the package installs it. @path holds
 * PATH_MAX bytes. */
void find_helper_program(const char *name, char *path);

/* token_at.c: copies the token @text with its address replaced by that of @host. Errors:
 * ERR_UNREACHABLE (no such host), and those of token_parse. */
int token_at(const char *host, const char *text, char moved[TOKEN_TEXT_MAX], struct err *err);

/* Parses "90", "15m", "2h" or "1d" into seconds; 0: it is invalid. */
json_int_t duration(const char *text);

/* client.c: sends one request to the agent. On success *@answer is the body as JSON, and *@text its
 * bytes (malloc); either pointer may be NULL. If the agent refuses, the error has its message.
 * Errors: ERR_UNREACHABLE, ERR_TIMEOUT, ERR_DENIED, and the agent's. */
int client_request(const struct context *context, const char *method, const char *path,
                   const json_t *body, json_t **answer, char **text, struct err *err);

/* The answer to GET @path. NULL: @err, which may be NULL, says why. */
json_t *client_get(const struct context *context, const char *path, struct err *err);

/* client_get in two steps, so that the agent works on it while the caller does something else. Call
 * client_end_get once: it also reports a failure to begin. */
struct client_call {
    int fd;
    struct err err;
};

void client_begin_get(const struct context *context, const char *path, struct client_call *call);
json_t *client_end_get(struct client_call *call, struct err *err);

/* POSTs @body, which it releases. @body and @answer may be NULL. */
int client_post(const struct context *context, const char *path, json_t *body, json_t **answer,
                struct err *err);

/* Replaces @list, which begins as {0}, by the list of data folders at @path. It is empty after a
 * failure. Free it with listing_free. */
int client_get_data_with_sizes(const struct context *context, const char *path,
                               struct listing *list, struct err *err);

/* The same, but a large folder of a running program has only a partial size. Reading all its files
 * would take most of the time. */
int client_get_data(const struct context *context, const char *path, struct listing *list,
                    struct err *err);

/* POSTs plain @text; the answer is JSON. */
int client_send(const struct context *context, const char *path, const char *text, json_t **answer,
                struct err *err);

/* ---- fail.c ---- */

/* Prints "agentctl: …" and returns the exit status of the error. */
int fail(const struct err *err);
int fail_with(int code, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Prints "agentctl NAME: …" and how to get help; returns 2. */
int usage(const char *name, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* ---- versions.c ---- */

/* Reads the outdated members from the answer to GET /v1/network; NULL: the agent did not answer. */
struct outdated_members;
void read_outdated(const json_t *network, struct outdated_members *members);

/* Whether every member knows the fields of @schema (agent/desired/versions.h). A command that
 * writes documents leaves those fields out otherwise. */
bool cluster_knows(const struct context *context, unsigned schema);

/* Checks that no member is too old for this release, be it dead or a witness. Passes if the agent
 * does not answer. Errors: ERR_VERSION. */
int cluster_check_ages(const struct context *context, struct err *err);

/* Asks @question on the terminal. False: the answer is not yes, or there is no terminal. */
bool confirm(const char *question);
bool can_confirm(void); /* there is a terminal to ask at */

/* ---- document.c ---- */

/* As client_post, and prints the answer, as JSON or only its member @field. Returns the exit
 * status. */
int post(const struct context *context, const char *path, json_t *body, const char *field);

/* GETs @path and prints it as JSON (context->json) or with @print. Returns the exit status. */
int show(const struct context *context, const char *path,
         void (*print)(const struct context *context, const json_t *document));
void print_json(const struct context *context, const json_t *document); /* in the format of -o */
/* Prints one document of a stream. */
void print_next(const struct context *context, const json_t *document);
/* Prints a document of @kind with the object @members, which it releases, or with one member. */
void print_document(const struct context *context, const char *kind, json_t *members);
void print_member(const struct context *context, const char *kind, const char *name,
                  const char *value);

/* table.c: columns as wide as their widest cell. On a terminal the last one is wrapped at its edge.
 */
#define TABLE_COLUMNS_MAX 10

struct table;
enum table_color { TABLE_PLAIN, TABLE_GOOD, TABLE_WARNING, TABLE_BAD };

/* @columns are the headings and end with NULL. Returns NULL when out of memory, which the other
 * calls accept. */
struct table *table_new(const struct context *context, const char *const *columns);
void table_cell(struct table *table, enum table_color color, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void table_integer(struct table *table, const json_t *value, const char *unit); /* or "-" */
void table_age(struct table *table, const json_t *time); /* as age writes it */
void table_print(struct table *table);                   /* and frees it */

/* SIZE_MAX without a terminal, so that a row is one line for grep and awk. */
size_t terminal_width(void);

/* On a terminal these break lines between words. print_wrapped begins at @column, indents further
 * lines by @indent, and prints no newline at the end. */
void print_wrapped(size_t column, size_t indent, const char *text);
void print_paragraph(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Prints each of the @lines, which may be NULL, to standard error after @prefix. */
void print_prefixed(const char *prefix, const char *lines);

/* Replaces line breaks and tabs by '?' in place, so that @text stays one cell of one line. The
 * output filter (agent/sys/os_terminal.h) handles the other control characters. Returns @text. */
char *harmless(char *text);

/* How long ago an RFC 3339 time was, such as "3min"; "-" if there is none. */
const char *age(const json_t *time, char *buffer, size_t size);
const char *age_of(const char *text, char *buffer, size_t size);
enum table_color state_color(const char *state);
const char *member_string(const json_t *object, const char *name); /* "" if it is none */
long long member_integer(const json_t *object, const char *name);  /* 0 if it is none */
int64_t member_time(const json_t *object, const char *name);       /* as rfc3339_read */
bool member_true(const json_t *object, const char *name);
bool member_is(const json_t *object, const char *name, const char *value);
/* The first object in the array @list whose member @name is @value, or NULL. */
const json_t *member_find(const json_t *list, const char *name, const char *value);

#endif
