/* agentctl decline: records that the owner does without alerts or an off-site backup. */
#include <stdio.h>

#include "agent/desired/policy/precautions.h"
#include "proto/base/text.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/repository/branch/branch.h"

static int commit_one(const struct context *context, const char *name)
{
    const char *const keys[] = {"spec", "declined", name, NULL};
    char subject[sizeof "Decline offsite"];
    json_t *before = NULL;
    struct err err;
    struct desired *desired = branch_read_for_change(context, &before, &err);
    int status = 0;

    snprintf(subject, sizeof subject, "Decline %s", name);
    if (desired == NULL) {
        status = fail(&err);
    } else {
        const struct precautions declined = precautions_declined(desired);
        bool is_alerts = text_equals(name, "alerts");

        if (!(is_alerts ? declined.alerts : declined.offsite))
            status = cluster_edit_commit(context, before,
                                         &(struct cluster_edit){subject, keys, .yaml = "true"});
        if (status == 0 && !context->quiet && !context->json)
            printf("The status no longer asks for %s. \"add %s\" still works.\n",
                   is_alerts ? "alerts" : "an off-site backup", name);
    }
    desired_free(desired);
    json_decref(before);
    return status;
}

static int cmd_decline(const struct context *context, int argc, char **argv)
{
    static const char *const names[] = {"alerts", "offsite", NULL};
    bool is_valid = argc > 0;
    int status = 0;

    for (int i = 0; i < argc; i++)
        is_valid = is_valid && text_list_has(names, argv[i]);
    if (!is_valid)
        return usage("decline", "takes alerts, offsite or both");
    for (int i = 0; i < argc && status == 0; i++)
        status = commit_one(context, argv[i]);
    return status;
}

static const struct command_option decline_options[] = {
    {"--no-wait", .help = "do not wait until the commit is applied"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command decline_command = {
    .name = "decline",
    .arguments = "[alerts] [offsite]",
    .summary = "do without alerts or an off-site backup",
    .help = "The status has a line about each until it is set up or declined. This commits\n"
            "spec.declined in cluster.yaml, and ends nothing that is set up.\n",
    .examples = "  agentctl decline offsite\n",
    .options = decline_options,
    .run = cmd_decline,
};
