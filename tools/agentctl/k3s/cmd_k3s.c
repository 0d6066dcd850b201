/* agentctl k3s: runs agent-kube with the settings that agentd starts it with. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "tools/agentctl/lib/agentctl.h"

#define ARGS_MAX 5 /* arguments and options together */

static int cmd_k3s(const struct context *context, int argc, char **argv)
{
    static const char *const settings[] = {"repository", "",       "kubeconfig",
                                           "k3s",        "commit", "cluster"};
    const char *args[2 + 7 + ARGS_MAX + 1] = {"agent-kube", "adopt"};
    char program[PATH_MAX], folder[PATH_MAX];
    json_t *applier;
    const char *flags[ARGS_MAX];
    size_t flag_count = 0;
    bool hands_over = argc > 0 && strcmp(argv[0], "hand-over") == 0;
    struct err err;

    for (const struct command_option *o = context->line->command->options; o->name != NULL; o++)
        if (flag_count < ARGS_MAX && option_given(context, o->name))
            flags[flag_count++] = o->name;
    if (argc < 1 || (size_t)argc + flag_count > ARGS_MAX ||
        (strcmp(argv[0], "adopt") != 0 && strcmp(argv[0], "remove") != 0 && !hands_over))
        return usage("k3s", "expects adopt, hand-over, remove flux or remove metallb");
    applier = client_get(context, hands_over ? "/v1/k3s/applier?any=1" : "/v1/k3s/applier", &err);
    if (applier == NULL)
        return fail(&err);
    if (hands_over && !member_true(applier, "flux") && !option_given(context, "--dry-run")) {
        json_decref(applier);
        return fail_with(ERR_CONFLICT, "Covey still applies to k3s: first add sync: {applier: "
                                       "flux} to the spec of cluster.yaml, and push");
    }
    snprintf(folder, sizeof folder, "%s/k3s-adopt", member_string(applier, "runDir"));
    for (size_t i = 0; i < 6; i++)
        args[2 + i] = settings[i][0] != '\0' ? member_string(applier, settings[i]) : folder;
    args[8] = context->socket;
    for (int i = 0; i < argc; i++)
        args[9 + i] = argv[i];
    for (size_t i = 0; i < flag_count; i++)
        args[9 + (size_t)argc + i] = flags[i];
    find_helper_program(args[0], program);
    if (geteuid() == 0)
        execv(program, (char *const *)args);
    if (geteuid() == 0)
        err_errno(&err, ERR_IO, errno, "run %s", program);
    else
        err_set(&err, ERR_DENIED, "this command requires root: sudo agentctl k3s %s", argv[0]);
    json_decref(applier);
    return fail(&err);
}

static const struct command_option k3s_options[] = {
    {"--dry-run", .help = "only list the changes"},
    {"--yes", .help = "do it without asking"},
    {"--restart", .help = "continue even if pods would restart"},
    {0},
};

const struct command k3s_command = {
    .name = "k3s",
    .arguments = "adopt | hand-over | remove flux | remove metallb",
    .summary = "migrate a k3s cluster from or to Flux while its pods keep running",
    .help = "adopt lists what the applied commit changes in k3s and asks for confirmation. It\n"
            "then stops Flux, and Covey takes over the objects that Flux applied, unchanged.\n"
            "You can interrupt it and run it again.\n\n"
            "hand-over gives the cluster to Flux, once cluster.yaml has sync.applier: flux. Every\n"
            "Helm release stays installed. It resumes a Flux that adopt has stopped.\n\n"
            "remove uninstalls Flux or MetalLB afterwards. The objects they created stay.\n",
    .examples = "  sudo agentctl k3s adopt --dry-run\n"
                "  sudo agentctl k3s adopt\n"
                "  sudo agentctl k3s hand-over --dry-run\n"
                "  sudo agentctl k3s remove flux\n",
    .options = k3s_options,
    .place = PLACE_PI,
    .run = cmd_k3s,
};
