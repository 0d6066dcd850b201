/* Shell completion. Options come from the option tables, positional arguments from the command's
 * usage line ("revoke NODE"), and names from the agent. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "agent/desired/kinds.h"
#include "proto/base/text.h"
#include "tools/agentctl/lib/agentctl.h"

#define TOKEN_MAX 64
#define TOKENS_MAX 48
#define REQUEST_TIMEOUT_S 2 /* the longest that a Tab key waits for the agent */

/* A line of "/" alone tells the shell to offer its own files. */
static const char bash_script[] = "_agentctl() {\n"
                                  "    local IFS=$'\\n' word=${COMP_WORDS[COMP_CWORD]}\n"
                                  "    COMPREPLY=($(\"${COMP_WORDS[0]}\" __complete "
                                  "\"${COMP_WORDS[@]:1:COMP_CWORD}\" 2>/dev/null))\n"
                                  "    if [[ ${COMPREPLY[0]:-} == / ]]; then\n"
                                  "        compopt -o filenames\n"
                                  "        COMPREPLY=($(compgen -f -- \"$word\"))\n"
                                  "    fi\n"
                                  "}\n"
                                  "complete -F _agentctl agentctl\n";
static const char zsh_script[] =
    "#compdef agentctl\n"
    "_agentctl() {\n"
    "    local -a found\n"
    "    found=(${(f)\"$(\"$words[1]\" __complete \"${(@)words[2,CURRENT]}\" 2>/dev/null)\"})\n"
    "    if [[ $found[1] == / ]]; then _files; else compadd -a found; fi\n"
    "}\n"
    "if [[ ${funcstack[1]-} == _agentctl ]]; then _agentctl \"$@\"; else compdef _agentctl "
    "agentctl; "
    "fi\n";
static const char fish_script[] =
    "function __agentctl_complete\n"
    "    set -l words (commandline -opc)\n"
    "    set -l found ($words[1] __complete $words[2..] \"$(commandline -ct)\" "
    "2>/dev/null)\n"
    "    if test \"$found[1]\" = /\n"
    "        __fish_complete_path (commandline -ct)\n"
    "    else\n"
    "        string join \\n $found\n"
    "    end\n"
    "end\n"
    "complete -c agentctl -f -a '(__agentctl_complete)'\n";

static int cmd_completion(const struct context *context, int argc, char **argv)
{
    static const struct {
        const char *shell, *script;
    } scripts[] = {{"bash", bash_script}, {"zsh", zsh_script}, {"fish", fish_script}};

    (void)context;
    for (size_t i = 0; argc == 1 && i < sizeof scripts / sizeof scripts[0]; i++)
        if (strcmp(argv[0], scripts[i].shell) == 0) {
            fputs(scripts[i].script, stdout);
            return 0;
        }
    return usage("completion", "needs the name of your shell: bash, zsh or fish");
}

/* ---- parsing a usage line ---- */

struct usage_token { /* one token of a usage line: "NODE", "--node", "revoke" */
    char text[TOKEN_MAX];
    unsigned alternative; /* which of "A | B | C" it belongs to */
    bool is_value;        /* it is the value of the preceding option */
};

struct grammar {
    struct usage_token tokens[TOKENS_MAX];
    size_t count;
};

static bool is_flag(const char *word)
{
    return word[0] == '-' && word[1] != '\0';
}

/* Alternatives are separated by a "|" outside of brackets, or inside brackets that open the usage
 * line. */
static void parse_usage(const char *usage, struct grammar *g)
{
    bool outer = usage[0] == '[';
    unsigned depth = 0, alternative = 0;
    bool joined = false; /* only a space separates this token from the previous one */

    g->count = 0;
    for (const char *at = usage; *at != '\0' && g->count < TOKENS_MAX;) {
        size_t len = strcspn(at, " []|.,");
        if (len > 0) {
            struct usage_token *w = &g->tokens[g->count++];
            snprintf(w->text, sizeof w->text, "%.*s", (int)len, at);
            w->alternative = alternative;
            w->is_value = joined && !is_flag(w->text) && is_flag(w[-1].text);
            at += len;
            joined = *at == ' ';
            continue;
        }
        if (*at == '[')
            depth++;
        else if (*at == ']')
            depth--;
        else if (*at == '|' && (depth == 0 || (depth == 1 && outer)))
            alternative++;
        if (*at != ' ')
            joined = false;
        if (depth == 0)
            outer = false;
        at++;
    }
}

/* ---- candidates ---- */

static void offer_text(const char *prefix, const char *text)
{
    if (text[0] != '\0' && strncmp(text, prefix, strlen(prefix)) == 0)
        puts(text);
}

/* Offers the field @name of each item in the list at @path, without adjacent duplicates. */
static void offer_names(const struct context *context, const char *prefix, const char *path,
                        const char *name)
{
    struct context brief = *context;
    const char *before = "";
    json_t *document;
    const json_t *item;
    size_t i;

    brief.timeout_s = REQUEST_TIMEOUT_S;
    document = client_get(&brief, path, NULL);
    json_array_foreach(json_object_get(document, "items"), i, item)
    {
        const char *text = member_string(item, name);
        if (strcmp(text, before) != 0)
            offer_text(prefix, text);
        before = text;
    }
    json_decref(document);
}

static void offer_list(const char *prefix, const char *const *texts)
{
    for (; *texts != NULL; texts++)
        offer_text(prefix, *texts);
}

static void offer_placeholder(const struct context *context, const char *command,
                              const char *placeholder, const char *prefix)
{
    static const char *const files[] = {"FILE", "DIR",        "PROGRAM", "REPOSITORY",
                                        "PATH", "[KEY=]FILE", NULL};
    static const char *const levels[] = {"trace", "debug", "info", "warning",
                                         "error", "fatal", NULL};

    if (text_list_has(files, placeholder))
        puts("/");
    if (strcmp(placeholder, "LEVEL") == 0)
        offer_list(prefix, levels);
    if (strcmp(placeholder, "FORM") == 0)
        offer_list(prefix, form_names);
    for (int i = 0; strcmp(placeholder, "KIND") == 0 && i < KIND_COUNT; i++)
        offer_text(prefix, kinds[i].name);
    if (strcmp(placeholder, "WORKLOAD") == 0 ||
        (strcmp(placeholder, "NAME") == 0 && strcmp(command, "secret") != 0))
        offer_names(context, prefix, "/v1/apps", "name");
    else if (strcmp(placeholder, "APP") == 0)
        offer_names(context, prefix, "/v1/apps", "app");
    else if (strcmp(placeholder, "NODE") == 0)
        offer_names(context, prefix, "/v1/members", "name");
    else if (strcmp(placeholder, "ADDRESS") == 0 && strcmp(command, "vip") == 0)
        offer_names(context, prefix, "/v1/vips", "name");
    else if (strcmp(placeholder, "CONDITION") == 0)
        offer_list(prefix, (const char *const[]){"healthy", "members=", "commit=", NULL});
    else if (islower((unsigned char)placeholder[0]))
        offer_text(prefix, placeholder);
}

static void offer_options(const struct command_line *line, const struct command_option *options,
                          const char *prefix)
{
    for (; options != NULL && options->name != NULL; options++) {
        if (!command_line_accepts(line, options))
            continue;
        if (options->alias != NULL)
            offer_text(prefix, options->alias);
        offer_text(prefix, options->name);
    }
}

/* Offers the candidates for positional argument number @position; @words are the arguments before
 * it. */
static void offer_positional(const struct context *context, const struct command *command,
                             const struct grammar *g, char *const *words, size_t position,
                             const char *prefix)
{
    unsigned alternatives = g->count > 0 ? g->tokens[g->count - 1].alternative + 1 : 0;

    for (unsigned alternative = 0; alternative < alternatives; alternative++) {
        size_t at = 0;
        bool fits = true;
        for (size_t i = 0; i < g->count; i++) {
            const struct usage_token *w = &g->tokens[i];
            if (w->alternative != alternative || w->is_value || is_flag(w->text) ||
                strcmp(w->text, "OPTIONS") == 0)
                continue;
            if (at == position && fits)
                offer_placeholder(context, command->name, w->text, prefix);
            else if (at < position && islower((unsigned char)w->text[0]))
                fits = fits && strcmp(words[at], w->text) == 0;
            at++;
        }
    }
}

/* context->line holds the arguments before the one that is being typed. */
static void offer_next(const struct context *context, const char *prefix)
{
    const struct command_line *line = context->line;
    const struct command *command = line->command;
    struct grammar g;

    if (line->incomplete != NULL) {
        offer_placeholder(context, command != NULL ? command->name : "", line->incomplete->value,
                          prefix);
    } else if (prefix[0] == '-' && line->separator < 0) {
        offer_options(line, command != NULL ? command->options : global_options, prefix);
        if (command != NULL)
            offer_text(prefix, "--help");
    } else if (command != NULL) {
        parse_usage(command->arguments, &g);
        offer_positional(context, command, &g, line->argv, (size_t)line->argc, prefix);
    } else if (line->name == NULL || (strcmp(line->name, "help") == 0 && line->argc == 0)) {
        for (size_t i = 0; (command = command_at(i)) != NULL; i++)
            offer_text(prefix, command->name);
        offer_text(prefix, "help");
    }
}

int complete(const struct context *context, int argc, char **argv)
{
    struct context local = *context;
    struct command_line line;

    if (argc < 1)
        return 0;
    if (command_line_parse(&line, argc - 1, argv)) {
        local.line = &line;
        if (option_given(&local, "--host")) /* ssh is too slow for a key press */
            local.socket = "/dev/null";
        else if (option_given(&local, "--socket"))
            local.socket = option_value(&local, "--socket");
        offer_next(&local, argv[argc - 1]);
    }
    command_line_free(&line);
    return 0;
}

const struct command completion_command = {
    .name = "completion",
    .arguments = "bash | zsh | fish",
    .summary = "print the tab completion script for your shell",
    .help = "Names of workloads, nodes and virtual IPs come from the agent.\n",
    .examples = "  agentctl completion bash | sudo tee /etc/bash_completion.d/agentctl\n"
                "  echo 'source <(agentctl completion zsh)' >> ~/.zshrc\n"
                "  agentctl completion fish > ~/.config/fish/completions/agentctl.fish\n",
    .place = PLACE_HERE,
    .run = cmd_completion,
};
