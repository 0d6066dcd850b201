/* agentctl decline: records that the owner does without alerts or an off-site backup. */
#include <stdio.h>

#include "agent/desired/policy/precautions.h"
#include "proto/base/text.h"
#include "tools/agentctl/apps/change/cluster_edit.h"
#include "tools/agentctl/repository/branch/branch.h"

static const char *name_declined(struct precautions declined)
{
    if (declined.alerts && declined.offsite)
        return "alerts and an off-site backup";
    return declined.alerts ? "alerts" : "an off-site backup";
}

static int commit_declined(const struct context *context, json_t *before,
                           struct precautions declined)
{
    static const char *const keys[] = {"spec", "declined", NULL};
    char yaml[64], subject[64];

    snprintf(yaml, sizeof yaml, "{alerts: %s, offsite: %s}", declined.alerts ? "true" : "false",
             declined.offsite ? "true" : "false");
    snprintf(subject, sizeof subject, "Decline %s", name_declined(declined));
    return cluster_edit_commit(context, before, &(struct cluster_edit){subject, keys, yaml});
}

static int cmd_decline(const struct context *context, int argc, char **argv)
{
    struct precautions declined = {0}, present;
    struct desired *desired;
    json_t *before = NULL;
    struct err err;
    int status = 0;

    for (int i = 0; i < argc; i++) {
        declined.alerts = declined.alerts || text_equals(argv[i], "alerts");
        declined.offsite = declined.offsite || text_equals(argv[i], "offsite");
    }
    if (argc == 0 || argc != declined.alerts + declined.offsite)
        return usage("decline", "takes alerts, offsite or both");
    desired = branch_read_for_change(context, &before, &err);
    if (desired == NULL) {
        json_decref(before);
        return fail(&err);
    }
    present = precautions_declined(desired);
    declined.alerts = declined.alerts || present.alerts;
    declined.offsite = declined.offsite || present.offsite;
    if (declined.alerts != present.alerts || declined.offsite != present.offsite)
        status = commit_declined(context, before, declined);
    if (status == 0 && !context->quiet && !context->json)
        printf("The status does not ask for %s. The command \"add\" still works.\n",
               name_declined(declined));
    desired_free(desired);
    json_decref(before);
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
