#include "tools/agentctl/login/access.h"

#include <stdio.h>
#include <string.h>

#include "tools/agentctl/lib/limited_key.h"

/* A forced command is "[allow RIGHTS] [push-only APP]". Release 0.4 knows only the second part, and
 * refuses a key with the first. */
#define ALLOW "allow "
#define RIGHTS_TEXT_MAX 128
#define VERBS_TEXT_MAX 128

/* In the order of the bits of enum access_right. */
static const char *const right_names[] = {"view", "logs", "restart", "config",
                                          "run",  "data", "admin"};

#define RIGHT_COUNT (sizeof right_names / sizeof right_names[0])
#define RIGHTS_ALL ((1U << RIGHT_COUNT) - 1)

/* ---- keys ---- */

static bool is_word(const char *text, size_t len, const char *word)
{
    return strlen(word) == len && strncmp(text, word, len) == 0;
}

static unsigned find_right(const char *name, size_t len)
{
    for (size_t i = 0; i < RIGHT_COUNT; i++)
        if (is_word(name, len, right_names[i]))
            return 1U << i;
    return is_word(name, len, "all") ? RIGHTS_ALL : 0;
}

static const char *name_right(enum access_right right)
{
    for (size_t i = 0; i < RIGHT_COUNT; i++)
        if ((unsigned)right == 1U << i)
            return right_names[i];
    return "all";
}

int access_parse_rights(const char *list, unsigned *rights, struct err *err)
{
    unsigned found = 0;

    do {
        size_t len = strcspn(list, ",");

        if (find_right(list, len) == 0)
            return err_set(err, ERR_INVALID,
                           "there is no right \"%.*s\"; expected all, or some of "
                           "view,logs,restart,config,run,data,admin",
                           (int)len, list);
        found |= find_right(list, len);
        list += len;
    } while (*list++ == ',');
    *rights = found;
    return ERR_NONE;
}

void access_put_rights(struct text *out, unsigned rights)
{
    const char *separator = "";

    for (size_t i = 0; i < RIGHT_COUNT; i++) {
        if ((rights & 1U << i) == 0)
            continue;
        text_put(out, "%s%s", separator, right_names[i]);
        separator = ",";
    }
}

void access_put_forced(struct text *out, const struct access_key *key)
{
    if (key->granted != 0) {
        text_put(out, ALLOW);
        access_put_rights(out, key->granted);
    }
    if (key->app[0] != '\0')
        text_put(out, "%s" LIMITED_KEY_COMMAND "%s", key->granted != 0 ? " " : "", key->app);
}

int access_parse_forced(const char *line, struct access_key *key, struct err *err)
{
    *key = (struct access_key){0};
    if (text_starts_with(line, ALLOW)) {
        char rights[RIGHTS_TEXT_MAX];

        line += strlen(ALLOW);
        snprintf(rights, sizeof rights, "%.*s", (int)strcspn(line, " "), line);
        if (access_parse_rights(rights, &key->granted, err) != ERR_NONE)
            return ERR_INVALID;
        line += strlen(rights);
        if (*line++ == '\0')
            return ERR_NONE;
    } else if (!text_starts_with(line, LIMITED_KEY_COMMAND)) {
        return ERR_NOTFOUND;
    }
    if (!text_starts_with(line, LIMITED_KEY_COMMAND) ||
        !name_valid(line + strlen(LIMITED_KEY_COMMAND)))
        return err_set(err, ERR_INVALID,
                       "this key's line in authorized_keys is damaged: remove the key, and add it "
                       "again with agentctl ssh-key");
    snprintf(key->app, sizeof key->app, "%s", line + strlen(LIMITED_KEY_COMMAND));
    return ERR_NONE;
}

/* ---- the decision ---- */

static int refuse_command(const struct access_key *key, const struct access_row *row,
                          struct err *err)
{
    char name[VERBS_TEXT_MAX];

    snprintf(name, sizeof name, "%s", row->name);
    if (row->selector != NULL && row->verb == NULL)
        text_join(name, sizeof name, " ", "%s", row->selector);
    if (key->app[0] == '\0' && row->is_like_root)
        return err_set(err, ERR_DENIED,
                       "this cluster accepts only signed commits, so only root may run %s. Log in "
                       "to a Pi as yourself, and use sudo",
                       name);
    if (key->app[0] == '\0')
        return err_set(err, ERR_DENIED,
                       "this cluster accepts only signed commits, so a key needs a grant for %s. "
                       "On a Pi, run: agentctl ssh-key add --all --allow %s KEY.pub",
                       name, name_right(row->right));
    if (row->scope == SCOPE_CLUSTER)
        return err_set(err, ERR_DENIED,
                       "this key is limited to %s, and this command can reach other apps",
                       key->app);
    return err_set(err, ERR_DENIED,
                   "this key may only push to %s.git%s. For %s, the cluster's owner must grant it "
                   "the right \"%s\": agentctl help ssh-key",
                   key->app, key->granted != 0 ? " and run what help lists" : "", name,
                   name_right(row->right));
}

static int check_options(const struct command_line *line, const struct access_row *row,
                         struct err *err)
{
    for (size_t i = 0; i < line->option_count; i++) {
        const struct parsed_option *parsed = &line->options[i];

        if (!access_has_option(parsed->global ? NULL : row, parsed->option->name))
            return err_set(err, ERR_DENIED,
                           "the user covey cannot use %s with %s. Leave it out. If you need it, "
                           "log in to a Pi as yourself, and run agentctl there",
                           parsed->option->name, row->name);
    }
    return ERR_NONE;
}

/* A plain value can name any app's secret, and opens the way to each service that it names. */
static bool writes_plain_values(const struct access_row *row, const struct command_line *line)
{
    static const char *const harmless_verbs[] = {"seal", "import", "unset", NULL};

    return strcmp(row->name, "config") == 0 && line->argc > 1 &&
           !text_list_has(harmless_verbs, line->argv[1]);
}

static int check_scope(const struct access_request *request, const struct access_row *row,
                       const char **workload, struct err *err)
{
    const struct command_line *line = request->line;
    const char *app = request->key->app;
    int at = row->verb != NULL ? 1 : 0;

    if (at >= line->argc || (row->scope == SCOPE_APP && strcmp(line->argv[at], app) != 0))
        return err_set(err, ERR_DENIED, "this key is limited to %s: name that app", app);
    if (writes_plain_values(row, line))
        return err_set(err, ERR_DENIED,
                       "a plain value can refer to other apps, so a limited key must seal it: "
                       "config %s seal NAME",
                       app);
    if (row->scope == SCOPE_WORKLOAD)
        *workload = line->argv[at];
    return ERR_NONE;
}

static int refuse_verb(const char *name, struct err *err)
{
    char verbs[VERBS_TEXT_MAX] = "";
    const struct access_row *row;

    for (size_t i = 0; (row = access_row_at(i)) != NULL; i++)
        if (strcmp(row->name, name) == 0 && row->verb != NULL && row->verb[0] != '\0' &&
            row->selector == NULL)
            text_join(verbs, sizeof verbs, ", ", "%s", row->verb);
    if (verbs[0] == '\0')
        return err_set(err, ERR_DENIED,
                       "the user covey has no such command. \"help\" lists the commands");
    return err_set(err, ERR_DENIED,
                   "after %s, the user covey can write: %s. \"help %s\" explains them", name, verbs,
                   name);
}

static bool is_selected(const struct access_row *row, const struct command_line *line)
{
    for (size_t i = 0; i < line->option_count; i++)
        if (text_equals(row->selector, line->options[i].option->name))
            return true;
    return row->selector == NULL;
}

static int check_row(const struct access_request *request, const struct access_row *row,
                     const char **workload, struct err *err)
{
    if (!access_allows(request->key, request->needs_signatures, row))
        return refuse_command(request->key, row, err);
    if (check_options(request->line, row, err) != ERR_NONE)
        return ERR_DENIED;
    return request->key->app[0] != '\0' ? check_scope(request, row, workload, err) : ERR_NONE;
}

int access_check(const struct access_request *request, const char **workload, struct err *err)
{
    const struct access_row *row = NULL;
    bool is_refused = false;
    struct err later;

    *workload = NULL;
    while ((row = access_next_row(row, request->name, request->line->argv[0])) != NULL) {
        if (!is_selected(row, request->line))
            continue;
        /* The first row is the most specific one, so its refusal is the answer. */
        if (check_row(request, row, workload, is_refused ? &later : err) == ERR_NONE)
            return ERR_NONE;
        is_refused = true;
    }
    return is_refused ? ERR_DENIED : refuse_verb(request->name, err);
}
