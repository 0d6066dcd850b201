/* agentctl timeout: shows the health timeout of cluster.yaml, or changes it as a commit. */
#include <stdio.h>

#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/repository/progress/remedies.h"

static int change_timeout(const struct context *context, json_t *before, long long seconds)
{
    static const char *const keys[] = {"spec", "sync", "healthTimeoutSeconds", NULL};
    char subject[64], yaml[24];

    snprintf(yaml, sizeof yaml, "%lld", seconds);
    snprintf(subject, sizeof subject, "Set the health timeout to %lld s", seconds);
    return cluster_edit_commit(context, before, &(struct cluster_edit){subject, keys, yaml});
}

static int cmd_timeout(const struct context *context, int argc, char **argv)
{
    long long seconds = argc == 1 ? duration(argv[0]) : 0, present;
    struct desired *desired;
    json_t *before = NULL;
    struct err err;
    int status = 0;

    if (argc > 0 && (seconds < 1 || seconds > HEALTH_TIMEOUT_MAX_S))
        return usage("timeout", "takes one time of up to an hour, such as 600 or 10m");
    desired = branch_read_for_change(context, &before, &err);
    present = desired != NULL ? desired->sync.health_timeout_s : 0;
    if (desired == NULL)
        status = fail(&err);
    else if (argc > 0 && seconds != present)
        status = change_timeout(context, before, seconds);
    else if (context->json)
        print_document(context, "HealthTimeout", json_pack("{s:I}", "seconds", present));
    else if (present == 0)
        printf("The health timeout is off.\n");
    else
        printf("A workload has %lld s to become ready.\n", present);
    desired_free(desired);
    json_decref(before);
    return status;
}

static const struct command_option timeout_options[] = {
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command timeout_command = {
    .name = "timeout",
    .arguments = "[TIME]",
    .summary = "show or change how long a workload may take to become ready",
    .help = "A change is a commit of sync.healthTimeoutSeconds in cluster.yaml, and counts\n"
            "for all apps. An app whose last change has failed is then tried again.\n",
    .examples = "  agentctl timeout 600\n",
    .options = timeout_options,
    .run = cmd_timeout,
};
