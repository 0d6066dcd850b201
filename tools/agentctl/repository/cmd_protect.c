/* agentctl protect: gives an older cluster what a new one has from the start. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/catalog/add_for.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/change/change.h"
#include "tools/agentctl/lib/app_revisions.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/diff_lines.h"
#include "tools/agentctl/repository/progress/verdict.h"
#include "tools/agentctl/repository/protections.h"

#define INSTEAD "Save what protect --patch prints, git apply it in your clone, and push that."
#define DETAIL_INDENT 6

static int write_patch(const struct protections *plan, struct text *patch, struct err *err)
{
    const char *path;
    json_t *content;

    json_object_foreach(plan->files, path, content)
    {
        const json_t *old = json_object_get(json_object_get(plan->before, "files"), path);
        const struct desired_file from = {old != NULL ? path : NULL, json_string_value(old),
                                          json_string_length(old)};
        const struct desired_file to = {path, json_string_value(content),
                                        json_string_length(content)};

        if (diff_file(&from, &to, patch, err) != ERR_NONE)
            return err->code;
    }
    return patch->failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM)) : ERR_NONE;
}

static void print_items(const json_t *items, bool left_out, const char *heading)
{
    const json_t *item;
    size_t i;

    json_array_foreach(items, i, item)
    {
        const char *detail = member_string(item, left_out ? "obstacle" : "effect");

        if (json_is_string(json_object_get(item, "obstacle")) != left_out)
            continue;
        printf("%s  %s\n", heading, member_string(item, "change"));
        heading = "";
        while (*detail != '\0') {
            size_t length = strcspn(detail, "\n");

            printf("%*s%.*s\n", DETAIL_INDENT, "", (int)length, detail);
            detail += length + (detail[length] == '\n');
        }
    }
}

/* The list follows the difference, which may be longer than the screen. */
static void print_plan(const struct protections *plan, const char *patch, const json_t *outdated)
{
    bool is_unsettled = app_revisions_are_open(plan->status) ||
                        app_revisions_find_state(plan->status, "failed") != NULL;
    const json_t *name;
    size_t i;

    for (const char *at = patch; *at != '\0'; at++)
        if (*at != '\r')
            putchar(*at);
    printf("%s", patch[0] != '\0' ? "\n" : "");
    print_items(plan->items, false, "This cluster lacks these protections:\n");
    print_items(plan->items, true, "These are missing, and left out for now:\n");
    if (json_array_size(plan->items) == 0)
        printf("There is no protection to add%s.\n",
               is_unsettled ? ", but not all that is committed runs: see agentctl status" : "");
    json_array_foreach(outdated, i, name)
    {
        printf("The catalogue has an update of %s. To see it, run: add %s --update --dry-run\n",
               json_string_value(name), json_string_value(name));
    }
}

/* The output filter would replace each CR. YAML has no other control characters. */
static int print_exactly(const char *patch, struct err *err)
{
    if (!os_write_all(STDOUT_FILENO, patch, strlen(patch)))
        return err_errno(err, ERR_IO, errno, "print the difference");
    return ERR_NONE;
}

static int show_plan(const struct context *context, const struct protections *plan, struct err *err)
{
    json_t *outdated = add_list_outdated(context, plan->before, plan->desired);
    struct text written = {0};
    int rc = write_patch(plan, &written, err);
    const char *patch = written.size > 0 ? written.data : "";

    if (rc == ERR_NONE && context->json)
        print_document(context, "ProtectionList",
                       json_pack("{s:O, s:s, s:O}", "items", plan->items, "patch", patch,
                                 "outdated", outdated));
    else if (rc == ERR_NONE && option_given(context, "--patch"))
        rc = print_exactly(patch, err);
    else if (rc == ERR_NONE && !context->quiet)
        print_plan(plan, patch, outdated);
    fflush(stdout);
    text_free(&written);
    json_decref(outdated);
    return rc;
}

static int offer_commit(const struct context *context, const struct protections *plan)
{
    bool may_ask = !context->json && !context->quiet && !option_given(context, "--dry-run");
    struct file_change change = {.before = plan->before,
                                 .files = plan->files,
                                 .subject = "Add the protections of a new cluster",
                                 .app = ""};
    json_t *repository = NULL;
    struct err err;
    int rc, status;

    if (option_given(context, "--patch")) /* the owner makes the commit */
        print_prefixed(VERDICT_PREFIX, plan->notice.data);
    if (json_object_size(plan->files) == 0 || option_given(context, "--patch"))
        return 0;
    if (!option_given(context, "--yes") && !(may_ask && confirm("Commit this?"))) {
        if (!context->json && !context->quiet)
            printf("Nothing has changed. To commit this, run the command with --yes.\n");
        return 0;
    }
    rc = apps_get_repository(context, option_given(context, "--key"), INSTEAD, &repository, &err);
    json_decref(repository);
    if (rc != ERR_NONE)
        return fail(&err);
    status = change_deploy(context, &change);
    if (change.is_committed)
        print_prefixed(VERDICT_PREFIX, plan->notice.data);
    return status;
}

static int cmd_protect(const struct context *context, int argc, char **argv)
{
    struct protections plan = {
        .names = (const char *const *)argv, .close = openings_close, .context = context};
    bool only_shows = option_given(context, "--dry-run") || option_given(context, "--patch");
    json_t *status = NULL, *used = NULL, *network = NULL;
    struct err err;
    int rc, exit_status;

    (void)argc;
    if (only_shows && option_given(context, "--yes"))
        return usage("protect", "--yes commits, so it takes neither --dry-run nor --patch");
    branch_take_remote_commits(context);
    rc = client_request(context, "GET", "/v1/files?rev=branch", NULL, &plan.before, NULL, &err);
    if (rc == ERR_NOTFOUND)
        err_set(&err, rc, "this cluster has no commit yet. Run agentctl bootstrap on a Pi");
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/status", NULL, &status, NULL, &err);
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/usage", NULL, &used, NULL, &err);
    if (rc == ERR_NONE)
        rc = client_request(context, "GET", "/v1/network", NULL, &network, NULL, &err);
    plan.status = status;
    plan.usage = used;
    read_outdated(network, &plan.members);
    if (rc == ERR_NONE)
        rc = protections_plan(&plan, &err);
    if (rc == ERR_NONE)
        rc = show_plan(context, &plan, &err);
    exit_status = rc == ERR_NONE ? offer_commit(context, &plan) : fail(&err);
    protections_free(&plan);
    json_decref(plan.before);
    json_decref(network);
    json_decref(used);
    json_decref(status);
    return exit_status;
}

static const struct command_option protect_options[] = {
    {"--yes", .help = "commit without asking"},
    {"--dry-run", .help = "only show the list and the difference"},
    {"--patch", .help = "only print the difference, for git apply"},
    {"--no-wait", .help = "do not wait for the health check"},
    {"--key", "FILE", .help = "the key of an allowed signer, if commits must be signed"},
    {0},
};

const struct command protect_command = {
    .name = "protect",
    .arguments = "[APP|SETTING...] [--yes]",
    .summary = "add the protections that an older cluster lacks",
    .help = "Lists what a new cluster has and this one lacks: the defaults in cluster.yaml,\n"
            "and today's manifests for apps that have an opening.\n"
            "It shows the difference, and makes one commit if you agree. Your comments and\n"
            "the values that you have set stay. What would break a workload is left out,\n"
            "with the reason. Name apps or settings to add only those.\n",
    .examples = "  agentctl protect\n"
                "  agentctl protect --yes\n"
                "  agentctl protect shop memoryLimit --yes\n",
    .options = protect_options,
    .place = PLACE_PI,
    .run = cmd_protect,
};
