/* agentctl dismiss: the owner's answer to a change that a merge has set aside. */
#include <stdio.h>

#include "agent/deploy/git/os_git_merge.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"

#define INSTEAD "In a clone, make a commit with the trailer \"" GIT_DISMISSES_TRAILER ": APP\"."
#define LINE_SIZE (NODE_NAME_MAX + 64)

static int find_report(const struct context *context, const char *app, bool *is_found,
                       struct err *err)
{
    char subject[LINE_SIZE];
    json_t *status = NULL;
    int rc = branch_await_load(context, err);

    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, err);
    snprintf(subject, sizeof subject, GIT_CONFLICT_TROUBLE "%s", app);
    *is_found = member_find(json_object_get(status, "troubles"), "subject", subject) != NULL;
    json_decref(status);
    return rc;
}

/* The commit changes no file. The history is the only record of what was set aside. */
static int commit_answer(const struct context *context, const char *app, struct err *err)
{
    char subject[LINE_SIZE], trailer[LINE_SIZE];
    struct file_change change = {
        .files = json_object(), .subject = subject, .trailers = trailer, .app = ""};
    json_t *repository = NULL, *done = NULL;
    int rc = apps_get_repository(context, false, INSTEAD, &repository, err);

    snprintf(subject, sizeof subject, "Dismiss what was set aside of %s", app);
    snprintf(trailer, sizeof trailer, GIT_DISMISSES_TRAILER ": %s\n", app);
    if (rc == ERR_NONE)
        rc =
            client_request(context, "GET", "/v1/files?rev=branch", NULL, &change.before, NULL, err);
    if (rc == ERR_NONE)
        rc = change_commit(context, &change, &done, err);
    json_decref(done);
    json_decref(repository);
    json_decref(change.before);
    json_decref(change.files);
    return rc;
}

static int cmd_dismiss(const struct context *context, int argc, char **argv)
{
    struct err err;
    bool is_reported;

    if (argc != 1 || !name_valid(argv[0]))
        return usage("dismiss", "needs the name of one app");
    if (find_report(context, argv[0], &is_reported, &err) != ERR_NONE ||
        (is_reported && commit_answer(context, argv[0], &err) != ERR_NONE))
        return fail(&err);
    if (context->json)
        print_document(context, "Dismissal",
                       json_pack("{s:s, s:b}", "app", argv[0], "dismissed", is_reported));
    else if (!context->quiet && is_reported)
        printf("%s stays as it is. What was set aside remains in the history.\n", argv[0]);
    else if (!context->quiet)
        printf("Nothing has changed: no change of %s is set aside.\n", argv[0]);
    return 0;
}

const struct command dismiss_command = {
    .name = "dismiss",
    .arguments = "APP",
    .summary = "end the report of a change that a merge has set aside",
    .help = "If two Pis, or a Pi and the Git remote, have changed the same line of an app, one\n"
            "version is taken. The status names the other one until you run this command,\n"
            "which changes nothing of the app. If you miss that change, make it again first.\n",
    .examples = "  agentctl dismiss shop\n",
    .run = cmd_dismiss,
};
