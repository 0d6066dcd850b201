/* agentctl run: generates a Workload document from the command line, prints it and optionally
 * commits it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/desired/desired.h"
#include "agent/desired/versions.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/generate/recipes/manifest.h"

#define ENV_MAX 32

struct run_spec {
    const char *name;
    const char *node;               /* NULL: any */
    const char *variables[ENV_MAX]; /* "NAME=VALUE" */
    size_t variable_count;
    long port;     /* 0: none */
    long replicas; /* 0: one */
    bool yes;
    bool keep_once_written; /* the document says so, because cluster.yaml does not */
    char *const *command;
    int command_count;
};

/* ---- the document ---- */

/* Returns the text (free). NULL: an argument is not UTF-8, or memory ran out. */
static char *write_document(const struct run_spec *spec)
{
    struct text out = {0};

    text_put(&out,
             "apiVersion: covey.dev/v1\nkind: Workload\nmetadata: {name: %s}\nspec:\n  command: [",
             spec->name);
    for (int i = 0; i < spec->command_count; i++) {
        text_put(&out, "%s", i > 0 ? ", " : "");
        manifest_put_string(&out, spec->command[i]);
    }
    text_put(&out, "]\n");
    if (spec->replicas > 0)
        text_put(&out, "  replicas: %ld\n", spec->replicas);
    if (spec->keep_once_written)
        text_put(&out, "  data: auto # it stays with its folder once it has written a file\n");
    if (spec->port > 0) /* also served on the virtual addresses */
        text_put(&out, "  listen: all\n  ports: [{name: http, port: %ld}]\n", spec->port);
    if (spec->node != NULL)
        text_put(&out, "  nodeSelector: {covey.dev/node: %s}\n", spec->node);
    text_put(&out, "%s", spec->variable_count > 0 ? "  env:\n" : "");
    for (size_t i = 0; i < spec->variable_count; i++) {
        const char *value = strchr(spec->variables[i], '=') + 1;
        text_put(&out, "    - {name: %.*s, value: ", (int)(value - spec->variables[i] - 1),
                 spec->variables[i]);
        manifest_put_string(&out, value);
        text_put(&out, "}\n");
    }
    return text_take(&out);
}

/* The name may be in use in another file, so the document is parsed together with the branch. */
static int plan_change(const struct context *context, const char *path, const char *text,
                       struct file_change *change, struct err *err)
{
    struct desired *next = NULL;
    int rc =
        client_request(context, "GET", "/v1/files?rev=branch", NULL, &change->before, NULL, err);

    if (rc != ERR_NONE && rc != ERR_NOTFOUND) /* else there is no commit yet */
        return rc;
    if (json_object_get(json_object_get(change->before, "files"), path) != NULL)
        return err_set(err, ERR_EXISTS, "%s already exists: edit it, and git push", path);
    change->files = json_pack("{s:s}", path, text);
    rc = apps_check_files(change->before, change->files, false, &next, err);
    desired_free(next);
    return rc;
}

/* Whether the document needs its own data setting. */
static bool needs_data_setting(const struct context *context, const struct run_spec *spec)
{
    bool needs = spec->replicas <= 1;
    struct desired *now = needs ? fetch_desired(context, "/v1/files?rev=branch", NULL, NULL) : NULL;

    if (now != NULL)
        needs = now->default_data == DESIRED_DATA_UNSET;
    desired_free(now);
    return needs;
}

/* ---- the commit ---- */

static bool confirm_commit(const char *path)
{
    char question[256];

    snprintf(question, sizeof question, "\nCommit it to the cluster as %s?", path);
    return confirm(question);
}

static int commit_document(const struct context *context, const struct run_spec *spec,
                           struct file_change *change)
{
    json_t *done = NULL;
    struct err err;
    int rc = change_commit(context, change, &done, &err);

    if (rc == ERR_NONE && !context->quiet)
        fprintf(stderr, "Committed as %.10s. Now: agentctl apps %s, agentctl logs %s -f\n",
                member_string(done, "commit"), spec->name, spec->name);
    json_decref(done);
    return rc == ERR_NONE ? 0 : fail(&err);
}

/* ---- arguments ---- */

static bool is_variable(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_");

    return len > 0 && text[len] == '=';
}

/* False: the value is invalid. */
static bool apply_option(struct run_spec *spec, const char *option, const char *value)
{
    long number = strtol(value, NULL, 10);

    if (strcmp(option, "--yes") == 0)
        spec->yes = true;
    else if (strcmp(option, "--port") == 0 && number > 0 && number < 65536)
        spec->port = number;
    else if (strcmp(option, "--replicas") == 0 && number > 0)
        spec->replicas = number;
    else if (strcmp(option, "--node") == 0 && name_valid(value))
        spec->node = value;
    else if (strcmp(option, "--env") == 0 && is_variable(value) && spec->variable_count < ENV_MAX)
        spec->variables[spec->variable_count++] = value;
    else
        return strcmp(option, "--key") == 0 && value[0] != '\0'; /* branch_move reads it */
    return true;
}

static int cmd_run(const struct context *context, int argc, char **argv)
{
    struct run_spec spec = {.name = argv[0], .command = argv + 1, .command_count = argc - 1};
    char path[200], subject[sizeof "Run " + NODE_NAME_MAX];
    struct file_change change = {.subject = subject, .app = spec.name};
    char *text;
    struct err err;
    int status = 0;

    for (size_t i = 0; i < context->line->option_count; i++) {
        const struct parsed_option *parsed = &context->line->options[i];
        if (!parsed->global && !apply_option(&spec, parsed->option->name, parsed->value))
            return usage("run", "does not understand \"%s %s\"", parsed->option->name,
                         parsed->value);
    }
    if (context->line->separator != 1 || !name_valid(spec.name) || spec.command_count < 1)
        return usage("run", "needs a name (a-z, 0-9 and \"-\"), then -- and the command");
    spec.keep_once_written = needs_data_setting(context, &spec);
    text = write_document(&spec);
    if (text == NULL)
        return usage("run", "the command and the variables must be UTF-8");
    snprintf(path, sizeof path, "apps/%s/%s.yaml", spec.name, spec.name);
    snprintf(subject, sizeof subject, "Run %s", spec.name);
    fputs(text, stdout);
    fflush(stdout);
    if (plan_change(context, path, text, &change, &err) != ERR_NONE)
        status = fail(&err);
    else if (spec.yes || confirm_commit(path))
        status = commit_document(context, &spec, &change);
    else if (!context->quiet)
        fprintf(stderr,
                "\nNothing has changed. Add --yes to commit it, or save it as %s in your working "
                "copy and git push.\n",
                path);
    json_decref(change.before);
    json_decref(change.files);
    free(text);
    return status;
}

static const struct command_option run_options[] = {
    {"--port", "N", .help = "its port ($PORT); the virtual IPs route to it"},
    {"--replicas", "N", .help = "the number of instances, on different Pis if possible"},
    {"--node", "NODE", .help = "run it only on this node"},
    {"--env", "NAME=VALUE", .help = "an environment variable (repeatable)"},
    {"--yes", .help = "commit it without asking"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command run_command = {
    .name = "run",
    .arguments = "NAME [OPTIONS] -- COMMAND...",
    .summary = "run a program without writing YAML",
    .help = "Prints the manifest of a workload, and offers to commit it to the cluster's\n"
            "repository. To run a command once in an existing app, use agentctl one-off.\n",
    .examples = "  agentctl run hello --port 8080 -- python3 -m http.server 8080\n",
    .options = run_options,
    .run = cmd_run,
};
