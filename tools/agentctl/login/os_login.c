#include "tools/agentctl/login/os_login.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agent/desired/yaml/report.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/login/os_reader.h"
#include "tools/agentctl/login/other_tools.h"

#define ADDED_WORDS 4 /* "agentctl", an implied option, "--" and NULL */
#define ROWS_MAX 128
#define USAGE_WIDTH 34

static const char *name_command(const struct access_row *row)
{
    return row->command != NULL ? row->command : row->name;
}

const char *login_choose_next(const json_t *finding, const char *next)
{
    const char *over_ssh = member_string(finding, "nextOverSsh");

    return getenv(LOGIN_VARIABLE) != NULL && over_ssh[0] != '\0' ? over_ssh : next;
}

/* ---- help ---- */

static void print_row(const struct access_row *row, struct text *others)
{
    const char *verb = row->verb != NULL ? row->verb : "", *space = verb[0] != '\0' ? " " : "";
    int width;

    if (row->summary == NULL && row->selector != NULL) /* its command has a row of its own */
        return;
    if (row->summary == NULL) {
        text_put(others, "%s%s%s%s", others->size > 0 ? ", " : "", row->name, space, verb);
        return;
    }
    width = printf("  %s%s%s %s", row->name, space, verb, row->usage);
    printf("%*s  %s\n", width < USAGE_WIDTH ? USAGE_WIDTH - width : 0, "", row->summary);
}

static int list_commands(const struct context *context, const struct access_key *key,
                         bool needs_signatures)
{
    json_t *status = client_get(context, "/v1/status", NULL);
    const char *name = member_string(json_object_get(status, "self"), "name");
    const char *pi = name[0] != '\0' ? name : "pi1";
    const struct access_row *row;
    struct text others = {0};

    printf("usage: ssh covey@%s.local COMMAND\n\n", pi);
    for (size_t i = 0; (row = access_row_at(i)) != NULL; i++)
        if (access_allows(key, needs_signatures, row))
            print_row(row, &others);
    if (others.size > 0)
        printf("\nAlso: %s\n", others.data);
    text_free(&others);
    printf("\nMore about one command: ssh covey@%s.local help COMMAND\n"
           "To deploy: git push covey@%s.local:%s.git main\n",
           pi, pi, key->app[0] != '\0' ? key->app : "APP");
    if (needs_signatures)
        printf("This cluster accepts only signed commits, so other commands need a grant: "
               "agentctl help ssh-key\n");
    json_decref(status);
    return 0;
}

static int refuse_name(const char *name, char *const *arguments)
{
    const char *names[ROWS_MAX + 1] = {NULL}, *closest;

    if (command_named(name) != NULL)
        return fail_with(ERR_DENIED,
                         "the user covey cannot run %s. Log in to a Pi as yourself, and run "
                         "%sagentctl %s there",
                         name, access_find_login(name) == LOGIN_ROOT ? "sudo " : "", name);
    if (other_tools_know(name, arguments))
        return fail_with(ERR_USAGE, "there is no command \"%.60s\".", name);
    for (size_t i = 0; i < ROWS_MAX && access_row_at(i) != NULL; i++)
        names[i] = access_row_at(i)->name;
    closest = report_suggest(name, names);
    if (closest != NULL)
        return fail_with(ERR_USAGE, "there is no command \"%.60s\"; did you mean \"%s\"?", name,
                         closest);
    return fail_with(ERR_USAGE, "there is no command \"%.60s\". \"help\" lists the commands", name);
}

/* @words are the @count words of a command that this login lacks. */
static int refuse_unknown(const struct access_request *request, int count, char **words)
{
    char *arguments[LOGIN_WORDS_MAX] = {NULL};
    int status;

    for (int i = 1; i < count; i++)
        arguments[i - 1] = words[i];
    status = refuse_name(words[0], arguments);
    other_tools_print(words[0], arguments, getenv(LOGIN_VARIABLE));
    if (other_tools_know(words[0], arguments) &&
        (request->key->app[0] != '\0' || request->needs_signatures))
        fputs("This key may run only the commands that \"help\" lists.\n", stderr);
    return status;
}

/* Covey's compose has only two of Docker's verbs. */
static bool is_of_docker(const struct access_row *row, int count, char **words)
{
    return strcmp(row->name, "compose") == 0 && count > 1 &&
           access_next_row(NULL, row->name, words[1]) == NULL;
}

static int refuse_docker(int count, char **words)
{
    char *arguments[] = {words[1], count > 2 ? words[2] : NULL, NULL};
    int status = usage("compose", "needs up APP, with the file on standard input, or show APP");

    other_tools_print(words[0], arguments, getenv(LOGIN_VARIABLE));
    return status;
}

/* ---- a command ---- */

/* How many words the option of @command at @word has; 0: it is none of its own. */
static int measure_option(const struct command *command, const char *word)
{
    const struct command_option *option = option_find(command->options, word);

    if (option == NULL)
        return 0;
    return option->value != NULL && strchr(word, '=') == NULL ? 2 : 1;
}

/* The index of the first word after the app and the options around it. */
static int find_program(const struct command *command, int count, char **words)
{
    bool has_app = false;
    int at = 1;

    while (at < count) {
        int length = measure_option(command, words[at]);

        if (length == 0 && has_app)
            break;
        has_app = has_app || length == 0;
        at += length > 0 ? length : 1;
    }
    return at;
}

/* Writes the command line of agentctl, and returns its length. */
static int translate(const struct access_row *row, int count, char **words, char **argv)
{
    const struct command *command = command_named(name_command(row));
    int argc = 0, program = command->runs_program ? find_program(command, count, words) : 0;

    argv[argc++] = "agentctl";
    argv[argc++] = (char *)name_command(row);
    if (row->implied != NULL)
        argv[argc++] = (char *)row->implied;
    for (int i = 1; i < count; i++) {
        /* All from there on is the program's, even an option that agentctl has too. */
        if (i == program && strcmp(words[i], "--") != 0)
            argv[argc++] = "--";
        argv[argc++] = words[i];
    }
    argv[argc] = NULL;
    return argc;
}

static int check_command(const struct context *context, struct access_request request, int argc,
                         char **argv, struct err *err)
{
    const char *workload = NULL;
    struct command_line line;
    int rc;

    request.line = &line;
    rc = command_line_parse(&line, argc - 1, argv + 1)
             ? access_check(&request, &workload, err)
             : err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    if (rc == ERR_NONE && workload != NULL && !limited_key_may_read(context, workload))
        rc = err_set(err, ERR_DENIED, "this key is limited to %s, which has no workload %.63s",
                     request.key->app, workload);
    command_line_free(&line);
    return rc;
}

/* Without a terminal, sshd sends no signal when its client has gone. It only closes the pipes. */
static void end_with_connection(void)
{
    struct pollfd output = {.fd = STDOUT_FILENO};
    pid_t command = getpid();

    if (fork() != 0)
        return;
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == command && poll(&output, 1, -1) > 0)
        (void)kill(command, SIGTERM);
    _exit(0);
}

/* Returns only on failure. */
static int become_command(const struct context *context, const struct access_row *row, char **argv,
                          struct err *err)
{
    char self[PATH_MAX];

    if (row->follows)
        end_with_connection();
    if (realpath("/proc/self/exe", self) != NULL &&
        setenv("COVEY_SOCKET", context->socket, 1) == 0 && unsetenv("COVEY_HOST") == 0)
        execv(self, argv);
    return err_errno(err, ERR_IO, errno, "run agentctl");
}

static int begin_login(const struct context *context, const struct access_key *key,
                       bool *needs_signatures, struct err *err)
{
    json_t *repository = client_get(context, "/v1/repository", err);
    int rc = ERR_NONE;

    if (repository == NULL)
        return err->code;
    *needs_signatures = !json_is_false(json_object_get(repository, "mustBeSigned"));
    if (setenv(LOGIN_VARIABLE, member_string(repository, "node"), 1) != 0 ||
        !os_reader_export(key, *needs_signatures))
        rc = err_errno(err, ERR_IO, errno, "run agentctl");
    json_decref(repository);
    return rc;
}

int login_serve(const struct context *context, const struct access_key *key, int count,
                char **words)
{
    static const char *const help_words[] = {"help", "--help", "-h", NULL};
    struct access_request request = {.key = key, .needs_signatures = true};
    char *argv[LOGIN_WORDS_MAX + ADDED_WORDS];
    const struct access_row *row;
    struct err err;
    bool wants_help;
    int argc;

    /* A command that a message suggests can be pasted as it is. */
    if (count > 0 && strcmp(words[0], "agentctl") == 0) {
        count--;
        words++;
    }
    if (begin_login(context, key, &request.needs_signatures, &err) != ERR_NONE)
        return fail(&err);
    wants_help = count == 0 || text_list_has(help_words, words[0]);
    if (wants_help && count <= 1)
        return list_commands(context, key, request.needs_signatures);
    request.name = words[wants_help ? 1 : 0];
    row = access_first_row(request.name);
    if (row == NULL)
        return refuse_unknown(&request, count - wants_help, words + wants_help);
    if (wants_help || (count == 2 && strcmp(words[1], "--help") == 0))
        return help(name_command(row));
    if (is_of_docker(row, count, words))
        return refuse_docker(count, words);
    request.name = row->name;
    argc = translate(row, count, words, argv);
    if (check_command(context, request, argc, argv, &err) == ERR_NONE)
        become_command(context, row, argv, &err);
    return fail(&err);
}
