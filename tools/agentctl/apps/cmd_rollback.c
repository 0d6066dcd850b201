/* agentctl rollback: a commit that takes the whole cluster back. cmd_releases.c does one app. */
#include <stdio.h>
#include <string.h>

#include "agent/desired/protection.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/lib/agentctl.h"
#include "tools/agentctl/repository/branch/branch.h"

/* Warns of what @to opens up. Errors: ERR_CONFLICT (it is not valid). */
static int check_target(const struct context *context, const char *to, struct err *err)
{
    struct desired *before = fetch_desired(context, "/v1/files?rev=branch", NULL, NULL), *next;
    struct text lines = {0};
    char path[128];
    struct err why;
    int rc = ERR_NONE;

    snprintf(path, sizeof path, "/v1/files?rev=%.64s", to);
    next = fetch_desired(context, path, NULL, &why);
    if (next == NULL && why.code == ERR_INVALID)
        rc = err_set(err, ERR_CONFLICT, "%.10s is not valid, so nothing was changed: %s", to,
                     why.text);
    if (next != NULL) {
        protection_report(before, next, &lines);
        protection_report_earlier_users(before, next, &lines);
        if (next->sync.applier == DESIRED_APPLIER_FLUX)
            text_put(&lines, "this does not roll k3s back: it keeps what Flux has applied until "
                             "Flux's own repository has this commit\n");
    }
    print_prefixed("warning: ", lines.data);
    text_free(&lines);
    desired_free(before);
    desired_free(next);
    return rc;
}

static int cmd_rollback(const struct context *context, int argc, char **argv)
{
    const char *revision = argv[0];
    json_t *document = NULL, *done = NULL;
    char why[ERR_TEXT_MAX];
    bool again = option_given(context, "--again");
    char path[256];
    struct err err;
    int rc;

    if (option_given(context, "--app") || option_given(context, "--settings") ||
        (argc > 1 && apps_has_releases(context, revision)))
        return apps_rollback(context, argc, argv);
    if (argc > 1)
        return usage("rollback", "does not understand \"%s\"", argv[1]);
    if (revision == NULL || strlen(revision) > 100 ||
        strcspn(revision, " ?#%&+") != strlen(revision))
        return usage("rollback",
                     "needs an app, or the commit to roll back to; see agentctl history");
    snprintf(path, sizeof path, "/v1/rollback?rev=%s", revision);
    rc = client_request(context, "GET", path, NULL, &document, NULL, &err);
    if (apps_has_releases(context, revision)) {
        json_decref(document);
        if (rc != ERR_NONE)
            return apps_rollback(context, argc, argv);
        return usage("rollback", "%s names both an app and a commit: add --app, or write %s~0",
                     revision, revision);
    }
    if (rc == ERR_NONE && !again &&
        branch_has_failed(context, member_string(document, "to"), why, sizeof why))
        rc = err_set(&err, ERR_CONFLICT,
                     "%.10s has failed here (%s), so nothing was changed. Add --again to try "
                     "it once more",
                     member_string(document, "to"), why);
    if (rc == ERR_NONE)
        rc = check_target(context, member_string(document, "to"), &err);
    if (rc == ERR_NONE) /* a second try would also undo the commit that came first */
        rc = branch_move(context, document, &done, &err);
    if (rc == ERR_NONE)
        rc = branch_await_start(context, member_string(done, "commit"), &err);
    if (rc == ERR_NONE && context->json)
        print_json(context, done);
    else if (rc == ERR_NONE && !context->quiet)
        printf("%.10s rolls back to %.10s\n", member_string(done, "commit"),
               member_string(document, "to"));
    json_decref(document);
    json_decref(done);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option rollback_options[] = {
    {"--app", .help = "the argument is an app, even if a commit has that name too"},
    {"--settings", .help = "take back the last change of settings, or all since RELEASE"},
    {"--again", .help = "roll back even to a commit that has failed"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command rollback_command = {
    .name = "rollback",
    .arguments = "APP [RELEASE] | REV [--again] [--key FILE]",
    .summary = "roll back one app or the whole cluster, by a new commit",
    .help = "With APP, that app gets the code of its previous release, or of RELEASE, and the\n"
            "command waits for its health check. If its last change has failed, only that is\n"
            "taken back. From your PC: ssh covey@pi1.local rollback APP [RELEASE]\n\n"
            "With REV, all apps and cluster.yaml go back to that commit.\n\n"
            "The commit is created on this node, on top of its branch. The command waits\n"
            "until it is applied or refused. Rolling back to a commit that has failed\n"
            "requires --again. If the cluster accepts only signed commits, the commit is\n"
            "signed here with the key of an allowed signer.\n",
    .examples = "  agentctl rollback shop\n"
                "  agentctl rollback shop --settings\n"
                "  agentctl rollback main~1\n"
                "  agentctl rollback 1a2b3c4d5e --key ~/.ssh/id_ed25519\n",
    .options = rollback_options,
    .run = cmd_rollback,
};
