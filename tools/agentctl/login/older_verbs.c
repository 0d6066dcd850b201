#include "tools/agentctl/login/older_verbs.h"

#include <assert.h>
#include <string.h>

#include "proto/base/text.h"

static const struct {
    const char *command;
    const char *verbs[8]; /* ends with NULL */
} older_verbs[] = {
    {"data", {"restore", "new", "cancel", "promote", "verify"}},
    {"db", {"restore", "undo"}},
    {"offsite", {"restore", "recover"}},
    {"points", {"restore", "cancel"}},
};

/* The first that fits a line counts. */
static const struct translation {
    const char *command;
    const char *verb;   /* NULL: the command has none */
    const char *option; /* that selects this row; NULL: the verb alone does */
    const char *older[3];
    bool keeps_option;
} translations[] = {
    {"restore", NULL, "--accept-loss", {"data", "promote"}, true},
    {"restore", NULL, "--verify", {"data", "verify"}, false},
    {"restore", NULL, "--sheet", {"offsite", "recover"}, false},
    {"restore", NULL, "--offsite", {"offsite", "restore"}, false},
    {"restore", NULL, "--snapshot", {"offsite", "restore"}, true},
};

bool older_verbs_have(const char *command, const char *verb)
{
    for (size_t i = 0; verb != NULL && i < sizeof older_verbs / sizeof older_verbs[0]; i++)
        if (strcmp(older_verbs[i].command, command) == 0)
            return text_list_has(older_verbs[i].verbs, verb);
    return false;
}

static bool has_option(const struct command_line *line, const char *name)
{
    for (size_t i = 0; i < line->option_count; i++)
        if (strcmp(line->options[i].option->name, name) == 0)
            return true;
    return false;
}

static const struct translation *find_translation(const struct command_line *line)
{
    /* The help, and the answer to a mistake, are about the command that was typed. */
    if (line->unknown != NULL || line->incomplete != NULL || has_option(line, "--help"))
        return NULL;
    for (size_t i = 0; i < sizeof translations / sizeof translations[0]; i++) {
        const struct translation *row = &translations[i];
        bool has_verb = row->verb == NULL || text_equals(line->argv[0], row->verb);

        if (text_equals(line->name, row->command) && has_verb &&
            (row->option == NULL || has_option(line, row->option)))
            return row;
    }
    return NULL;
}

bool older_verbs_apply_to(const struct command_line *line)
{
    return find_translation(line) != NULL;
}

bool older_verbs_translate(const struct command_line *line, struct command_line *older)
{
    const struct translation *row = find_translation(line);
    /* The login covey adds --app to each restore. */
    const char *dropped[] = {"--app", NULL, NULL};

    assert(row != NULL);
    if (!row->keeps_option)
        dropped[1] = row->option;
    return command_line_derive(older, row->older, line, dropped, line->argv + (row->verb != NULL));
}
