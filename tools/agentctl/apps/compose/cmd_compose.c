/* agentctl compose: an app from a Compose file on standard input. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/apps/compose/input.h"
#include "tools/agentctl/apps/compose/os_deployment.h"
#include "tools/agentctl/lib/suggest.h"
#include "tools/agentctl/login/other_tools.h"
#include "tools/agentctl/repository/files/secret_file.h"
#include "tools/agentctl/repository/files/secret_text.h"

static int read_input(struct input *input, struct err *err)
{
    char *bytes = NULL;
    size_t size = 0;
    int rc;

    if (isatty(STDIN_FILENO))
        fputs("Paste the Compose file, and end it with Ctrl-D on an empty line.\n", stderr);
    rc = secret_file_read("-", COMPOSE_INPUT_MAX, &bytes, &size, err);
    if (rc == ERR_NONE)
        rc = input_split(bytes, size, input, err);
    /* Compose has question marks of its own, as in ${NAME:?}, so a warning there would be noise. */
    if (rc == ERR_NONE && input->env.size > 0)
        secret_warn_of_lost_letters(input->env.data, secret_text_oddity(bytes, size));
    if (rc == ERR_NONE && strstr(input->compose.data, "??") != NULL)
        secret_warn_of_lost_letters(input->compose.data, secret_text_oddity(bytes, size));
    secret_free(bytes, size);
    return rc;
}

static int deploy(const struct context *context, const char *app)
{
    struct deployment deployment = {.context = context, .app = app};
    struct input input = {0};
    struct err err;
    int status, rc = read_input(&input, &err);

    if (rc == ERR_NONE)
        rc = deployment_open(&deployment, context, app, !option_given(context, "--dry-run"), &err);
    if (rc == ERR_NONE && option_given(context, "--new") && deployment.deployed.size > 0)
        rc = err_set(&err, ERR_EXISTS, "the cluster has an app %s. Choose another name", app);
    deployment.compose = input.compose.data;
    deployment.env = input.env.size > 0 ? input.env.data : NULL;
    deployment.subject =
        deployment.deployed.size > 0 ? "replace its Compose file" : "add its Compose file";
    status = rc == ERR_NONE ? deployment_run(&deployment) : deployment_refuse(&deployment, &err);
    deployment_close(&deployment);
    input_free(&input);
    return status;
}

static int print_file(const struct context *context, const char *app)
{
    struct deployment deployment;
    struct err err;
    int rc = deployment_open(&deployment, context, app, false, &err);

    if (rc == ERR_NONE && deployment.deployed.size == 0)
        rc = err_set(&err, ERR_NOTFOUND, "there is no app %s. See agentctl apps", app);
    if (rc == ERR_NONE && context->json)
        print_document(context, "ComposeFile",
                       json_pack("{s:s, s:s, s:s}", "app", app, "path", deployment.path, "text",
                                 deployment.deployed.data));
    else if (rc == ERR_NONE)
        fputs(deployment.deployed.data, stdout);
    deployment_close(&deployment);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static int cmd_compose(const struct context *context, int argc, char **argv)
{
    int status;

    if (argc == 2 && strcmp(argv[0], "up") == 0)
        return deploy(context, argv[1]);
    if (argc == 2 && strcmp(argv[0], "show") == 0)
        return print_file(context, argv[1]);
    status = usage("compose", "needs up APP, with the file on standard input, or show APP");
    other_tools_print("compose", argv, getenv(LOGIN_VARIABLE));
    return status;
}

static const struct command_option options[] = {
    {"--new", .help = "refuse to replace the file of an app that exists", .verb = "up"},
    {"--set", "KEY=VALUE", .help = "change this setting of the app first (repeatable)",
     .verb = "up"},
    {"--dry-run", .help = "only check the file", .verb = "up"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command compose_command = {
    .name = "compose",
    .arguments = "up APP | show APP",
    .summary = "run a Compose file as an app, without Git",
    .help =
        "up reads the file from standard input, and deploys it as a push would. For an\n"
        "app that exists, it replaces that file and keeps the others. A .env may follow,\n"
        "after the line \"" INPUT_SEPARATOR "\": its values replace those in the app's config.\n\n"
        "show prints the app's file. To go on with Git: git clone covey@pi1.local:APP.git\n\n"
        "From your PC: cat compose.yaml | ssh covey@pi1.local compose up APP\n",
    .examples = "  agentctl compose up wiki < compose.yaml\n"
                "  agentctl compose show wiki\n",
    .options = options,
    .run = cmd_compose,
};
