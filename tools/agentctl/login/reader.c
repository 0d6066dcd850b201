#include "tools/agentctl/login/reader.h"

#include <stdio.h>
#include <string.h>

#define PROGRAM "agentctl "
#define LOGIN "ssh covey@"
#define SUDO "sudo "
#define COMMAND_MAX 512 /* bytes of a suggested command that count */
#define WORDS_MAX 64
#define COMMIT_DIGITS_MIN 7
#define QUOTE_CUT_MIN 40 /* bytes by which a quote is recognised if its end is cut off */

enum typist {
    TYPIST_NONE,   /* the words are no command, as in "agentctl talks to agentd" */
    TYPIST_READER, /* this key may run it */
    TYPIST_OWNER,  /* another key of the login may */
    TYPIST_USER,   /* it needs a user of the Pi */
};

/* A command ends with its clause. The dots in "notes.0" and the colon in "16:55" end nothing. */
static size_t measure_command(const char *text)
{
    size_t len = 0;

    for (; text[len] != '\0' && strchr("()|<>`", text[len]) == NULL; len++)
        if (strchr(".,;:", text[len]) != NULL && (text[len + 1] == ' ' || text[len + 1] == '\0'))
            break;
    return len;
}

/* Whether @word is a subcommand in the usage line of @command, and not the sentence going on. */
static bool is_verb(const struct command *command, const char *word)
{
    const char *at = command->arguments != NULL ? command->arguments : "";

    for (size_t len; *(at += strspn(at, " []|")) != '\0'; at += len) {
        len = strcspn(at, " []|");
        if (strlen(word) == len && strncmp(at, word, len) == 0)
            return true;
    }
    return false;
}

/* Only the repository knows an app's workloads, which are usually named after it. */
static bool looks_like_own(const char *app, const char *workload)
{
    return text_starts_with(workload, app) && strchr(".-", workload[strlen(app)]) != NULL;
}

static bool may_run(const struct reader *reader, const char *name, const struct command_line *line)
{
    const struct access_request request = {&reader->key, reader->needs_signatures, name, line};
    const char *workload;
    struct err err;

    return access_check(&request, &workload, &err) == ERR_NONE &&
           (workload == NULL || looks_like_own(reader->key.app, workload));
}

static enum typist check_words(const struct reader *reader, const struct access_row *row, int count,
                               char **words)
{
    const struct reader owner = {.key.granted = ~0U, .needs_signatures = reader->needs_signatures};
    enum typist typist = TYPIST_USER;
    struct command_line line;

    if (command_line_parse(&line, count, words)) {
        if (may_run(reader, row->name, &line))
            typist = TYPIST_READER;
        else if (may_run(&owner, row->name, &line))
            typist = TYPIST_OWNER;
    }
    command_line_free(&line);
    return typist;
}

/* @text follows "agentctl ", or with @is_for_login the address of the login. */
static enum typist find_typist(const struct reader *reader, const char *text, bool is_for_login)
{
    char copy[COMMAND_MAX], app[NODE_NAME_MAX + 1], *words[WORDS_MAX + 1] = {NULL}, *rest = copy;
    const struct access_row *row;
    const struct command *command;
    int count = 0;

    snprintf(copy, sizeof copy, "%.*s", (int)measure_command(text), text);
    snprintf(app, sizeof app, "%s", reader->key.app);
    while (rest != NULL && count < WORDS_MAX)
        words[count++] = strsep(&rest, " ");
    if (strcmp(words[0], "help") == 0)
        return count == 1 || access_first_row(words[1]) != NULL ? TYPIST_READER : TYPIST_USER;
    row = access_first_row(words[0]);
    /* The login's "run" is agentctl's "one-off", and its options are the program's. */
    if (row != NULL && row->command != NULL)
        return is_for_login ? TYPIST_NONE : TYPIST_USER;
    command = command_named(words[0]);
    if (command == NULL || row == NULL)
        return command == NULL ? TYPIST_NONE : TYPIST_USER;
    if (count > 1 && text_equals(row->verb, "") && !is_verb(command, words[1]))
        count = 1;
    for (int i = 1; i < count && app[0] != '\0'; i++)
        if (strcmp(words[i], "APP") == 0 || strcmp(words[i], "NAME") == 0)
            words[i] = app;
    return check_words(reader, row, count, words);
}

static bool follows(const char *line, const char *at, const char *text)
{
    return (size_t)(at - line) >= strlen(text) && text_starts_with(at - strlen(text), text);
}

/* Whether the command at @at is an argument of ssh already, as in "ssh pi2 sudo agentctl join". */
static bool is_remote(const char *line, const char *at)
{
    if (follows(line, at, SUDO))
        at -= strlen(SUDO);
    if (at > line)
        at--;
    while (at > line && at[-1] != ' ')
        at--;
    return follows(line, at, "ssh ");
}

/* The text after "agentctl " or "ssh covey@PI " if one of them is at @at; or else NULL. */
static const char *find_arguments(const char *line, const char *at)
{
    const char *end;

    if (at > line && strchr(" (\"`", at[-1]) == NULL)
        return NULL;
    if (text_starts_with(at, LOGIN)) {
        end = strchr(at + strlen(LOGIN), ' ');
        return end != NULL ? end + 1 : NULL;
    }
    if (!text_starts_with(at, PROGRAM) || is_remote(line, at))
        return NULL;
    end = at + strlen(PROGRAM) + strcspn(at + strlen(PROGRAM), " :");
    /* "agentctl restore: needs an app" names the command that speaks. */
    return at == line && *end == ':' ? NULL : at + strlen(PROGRAM);
}

static void put_note(struct text *out, enum typist typist, const char *arguments)
{
    int len = (int)strspn(arguments, "abcdefghijklmnopqrstuvwxyz0123456789-");

    if (typist == TYPIST_OWNER)
        text_put(out, "\nThis key may not run that %.*s command, so ask the cluster's owner.", len,
                 arguments);
    else
        text_put(out, "\nFor that %.*s command, log in to the Pi with your own user.", len,
                 arguments);
}

/* Whether a commit's id and " (" end at @at, so that its subject follows. */
static bool begins_subject(const char *line, const char *at)
{
    size_t digits = 0;

    if (!follows(line, at, " ("))
        return false;
    for (at -= strlen(" ("); at > line && strchr("0123456789abcdef", at[-1]) != NULL; at--)
        digits++;
    return digits >= COMMIT_DIGITS_MIN && (at == line || at[-1] == ' ');
}

/* The length of the line of @quotes that stands at @at, or 0. */
static size_t measure_output(const char *quotes, const char *at)
{
    for (size_t whole; quotes != NULL && *quotes != '\0'; quotes += whole + 1) {
        size_t len = 0;

        whole = strcspn(quotes, "\n");
        while (len < whole && at[len] == quotes[len])
            len++;
        if (len > 0 && (len == whole || len >= QUOTE_CUT_MIN))
            return len;
    }
    return 0;
}

/* The bytes at @at that are the user's own text. A subject may have parentheses itself. */
static size_t measure_quotation(const struct reader *reader, const char *line, const char *at)
{
    size_t len = 0;

    if (text_starts_with(at, READER_QUOTE))
        return strlen(at);
    if (!begins_subject(line, at))
        return measure_output(reader->quotes, at);
    for (size_t depth = 1; at[len] != '\0'; len++) {
        depth += at[len] == '(';
        depth -= at[len] == ')';
        if (depth == 0)
            break;
    }
    return len;
}

void reader_put_line(struct text *out, const struct reader *reader, const char *line)
{
    const char *refused = NULL, *written = line;
    enum typist needed = TYPIST_NONE;

    for (const char *at = line; *at != '\0'; at++) {
        size_t quoted = measure_quotation(reader, line, at);
        const char *arguments = quoted == 0 ? find_arguments(line, at) : NULL;
        bool is_for_login = text_starts_with(at, LOGIN);
        enum typist typist;

        if (quoted > 0)
            at += quoted - 1;
        if (arguments == NULL)
            continue;
        typist = find_typist(reader, arguments, is_for_login);
        if (typist != TYPIST_NONE && follows(line, at, SUDO))
            typist = TYPIST_USER;
        if (!is_for_login && (typist == TYPIST_READER || typist == TYPIST_OWNER)) {
            text_put(out, "%.*s" LOGIN "%s.local ", (int)(at - written), written, reader->node);
            written = arguments;
        }
        if (typist > TYPIST_READER && refused == NULL) {
            refused = arguments;
            needed = typist;
        }
    }
    text_put(out, "%s", written);
    /* The advice of a finding has said so already (proto/base/advice.h). */
    if (refused != NULL && strcasestr(line, "log in to") == NULL)
        put_note(out, needed, refused);
}
