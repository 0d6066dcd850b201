#include "tools/agentctl/data/restore/order.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/k3s/k3s.h"
#include "proto/base/id.h"
#include "proto/base/text.h"

#define OF_POINTS "--only", "--file", "--into", "--keep-code"
#define OF_FOLDERS "--node", "--force", "--dry-run"
#define OF_REPOSITORY "--snapshot", "--password-file", "--ssh-key"
#define OPTIONS_MAX 10

/* A key's right depends on the option that selects the kind, so no kind accepts the selector of one
 * that needs a higher right. The first row whose selector is given counts. */
static const struct form {
    enum order_kind kind;
    const char *selector;
    int arguments_min, arguments_max;
    const char *options[OPTIONS_MAX]; /* ends with NULL */
} forms[] = {
    {ORDER_IDENTITY, "--identity", 0, 0, {"--state-dir", OF_REPOSITORY}},
    {ORDER_ACCEPT_LOSS, "--accept-loss", 0, 1, {"--all", OF_FOLDERS}},
    {ORDER_VERIFY, "--verify", 1, 1, {NULL}},
    {ORDER_SHEET, "--sheet", 0, 1, {"--snapshot", "--dry-run"}},
    {ORDER_SNAPSHOT, "--offsite", 0, 1, {"--from", OF_FOLDERS, OF_REPOSITORY}},
    {ORDER_SNAPSHOT, "--snapshot", 0, 1, {"--from", OF_FOLDERS, OF_REPOSITORY}},
    {ORDER_LIST, "--list", 1, 1, {"--all"}},
    {ORDER_CANCEL, "--cancel", 1, 1, {"--force"}},
    {ORDER_UNDO, "--undo", 1, 1, {"--force", "--dry-run", "--yes"}},
    {ORDER_EMPTY, "--empty", 1, 1, {OF_FOLDERS, "--yes"}},
    {ORDER_EXPORT, "--from", 1, 1, {OF_FOLDERS}},
    {ORDER_TIME, "--at", 1, ORDER_TIME_TEXT, {OF_POINTS, "--force", "--dry-run", "--yes"}},
    {ORDER_ALL, "--all", 0, 0, {OF_FOLDERS}},
    {ORDER_NEWEST, NULL, 1, 2, {OF_POINTS, OF_FOLDERS, "--yes"}},
};
static const struct form node_form = {ORDER_NODE, NULL, 1, 1, {"--passphrase-file", "--state-dir"}};

static const char *find_value(const struct command_line *line, const char *name)
{
    const char *last = NULL;

    for (size_t i = 0; i < line->option_count; i++)
        if (text_equals(line->options[i].option->name, name))
            last = line->options[i].value;
    return last;
}

static bool has_option(const struct command_line *line, const char *name)
{
    return find_value(line, name) != NULL;
}

static bool is_name_of_data(const char *name)
{
    char workload[NODE_NAME_MAX + 1];
    const char *replica;

    snprintf(workload, sizeof workload, "%.*s", (int)strcspn(name, "."), name);
    replica = name + strlen(workload) + (name[strlen(workload)] == '.');
    return (name_valid(workload) && replica[strspn(replica, "0123456789")] == '\0') ||
           (k3s_is_data_name(name) && strchr(name, '/') == NULL);
}

/* A node's backup file may have any name. The login covey adds --app. */
static bool is_for_node(const struct command_line *line, bool names_file)
{
    if (has_option(line, "--passphrase-file") || has_option(line, "--state-dir"))
        return true;
    if (has_option(line, "--app") || line->argc != 1)
        return false;
    return names_file || !is_name_of_data(line->argv[0]);
}

static const struct form *find_form(const struct command_line *line, bool names_file)
{
    const struct form *form = forms;

    while (form->selector != NULL && !has_option(line, form->selector))
        form++;
    return form->selector == NULL && is_for_node(line, names_file) ? &node_form : form;
}

static int refuse_mixture(struct err *err)
{
    return err_set(err, ERR_USAGE,
                   "takes one app, and then one id or one of --at, --list, --undo, --cancel, "
                   "--from and --empty");
}

static int check_options(const struct command_line *line, const struct form *form, struct err *err)
{
    static const char *const modes[] = {"--at",   "--list",  "--undo", "--cancel",
                                        "--from", "--empty", NULL};

    for (size_t i = 0; i < line->option_count; i++) {
        const char *name = line->options[i].option->name;
        bool is_implied = text_equals(name, "--app") && form->kind != ORDER_NODE;

        if (line->options[i].global || is_implied || text_equals(name, form->selector) ||
            text_list_has(form->options, name))
            continue;
        if (text_list_has(modes, name) && text_list_has(modes, form->selector))
            return refuse_mixture(err);
        if (form->kind == ORDER_UNDO)
            return err_set(err, ERR_USAGE,
                           "takes the whole last restore back, so --undo cannot use %s", name);
        return err_set(err, ERR_USAGE, "cannot use %s for this kind of restore", name);
    }
    return ERR_NONE;
}

static int check_arguments(const struct command_line *line, const struct form *form,
                           struct err *err)
{
    bool is_for_all = has_option(line, "--all") && form->kind != ORDER_LIST;
    int least = form->kind == ORDER_ACCEPT_LOSS && !is_for_all ? 1 : form->arguments_min;

    if (is_for_all && line->argc > 0)
        return err_set(err, ERR_USAGE, "takes no name with --all");
    if (line->argc > 0 && form->kind == ORDER_IDENTITY)
        return err_set(err, ERR_USAGE, "--identity restores this Pi, and takes no app");
    if (line->argc < least)
        return err_set(err, ERR_USAGE, "needs an app, or a file from agentctl backup");
    return line->argc > form->arguments_max ? refuse_mixture(err) : ERR_NONE;
}

/* ssh drops the quotes of --at "10 minutes ago", so the words after the app belong to the time. */
static void join_time(const struct command_line *line, char time[ORDER_TIME_TEXT])
{
    snprintf(time, ORDER_TIME_TEXT, "%s", find_value(line, "--at"));
    for (int i = 1; i < line->argc; i++)
        text_join(time, ORDER_TIME_TEXT, " ", "%s", line->argv[i]);
}

int order_parse(const struct command_line *line, bool names_file, struct order *order,
                struct err *err)
{
    const struct form *form = find_form(line, names_file);

    *order = (struct order){.kind = form->kind,
                            .name = line->argv[0],
                            .only = find_value(line, "--only"),
                            .file = find_value(line, "--file"),
                            .into = find_value(line, "--into"),
                            .node = find_value(line, "--node"),
                            .from = find_value(line, "--from"),
                            .snapshot = find_value(line, "--snapshot"),
                            .is_for_all = has_option(line, "--all"),
                            .is_dry = has_option(line, "--dry-run"),
                            .is_forced = has_option(line, "--force"),
                            .is_confirmed = has_option(line, "--yes"),
                            .keeps_code = has_option(line, "--keep-code")};
    if (check_arguments(line, form, err) != ERR_NONE || check_options(line, form, err) != ERR_NONE)
        return ERR_USAGE;
    if (order->file != NULL && order->only != NULL)
        return err_set(err, ERR_USAGE, "takes either --file or --only");
    if (order->into != NULL && !name_valid(order->into))
        return err_set(err, ERR_USAGE, "needs the name of an app after --into");
    if (order->file != NULL) /* as an image's paths are written */
        order->file += strspn(order->file, "/");
    if (order->kind == ORDER_IDENTITY)
        order->name = find_value(line, "--identity");
    if (order->kind == ORDER_TIME)
        join_time(line, order->time);
    if (order->kind == ORDER_NEWEST && line->argc == 2) {
        order->kind = ORDER_ID;
        order->id = line->argv[1];
    }
    assert(order->name != NULL || order->is_for_all || order->kind == ORDER_SNAPSHOT ||
           order->kind == ORDER_SHEET);
    return ERR_NONE;
}

const char *order_find_option_of_points(const struct order *order)
{
    if (order->only != NULL)
        return "--only";
    if (order->file != NULL)
        return "--file";
    if (order->into != NULL)
        return "--into";
    return order->keeps_code ? "--keep-code" : NULL;
}
