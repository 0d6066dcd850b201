/* agentctl push: a working copy to the flock's repository, on some nodes first if that is asked
 * for. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/desired/desired.h"
#include "agent/sys/os_child.h"
#include "proto/base/text.h"
#include "tools/agentctl/repository/files/os_push.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define SHOW_MS 10000 /* for git show */

/* The commit that carries what is said with a push: empty, on top of what is to be pushed. Git
 * signs it as the user has set it up (commit.gpgSign). */
static int commit_words(const char *nodes, bool emptied)
{
    char canary[DESIRED_CANARY_MAX + 16];
    char subject[DESIRED_CANARY_MAX + 32];
    /* With --only, what is staged stays staged. */
    const char *argv[] = {
        "git",   "commit",    "--quiet", "--allow-empty", "--only",           "--message",
        subject, "--trailer", canary,    "--trailer",     "Allow-Empty: yes", NULL};

    snprintf(subject, sizeof subject, "On %s first", nodes);
    snprintf(canary, sizeof canary, "Canary: %s", nodes);
    if (!emptied)
        argv[9] = NULL;
    if (nodes[0] == '\0') {
        snprintf(subject, sizeof subject, "Nothing of what ran is left");
        argv[8] = argv[10];
        argv[9] = NULL;
    }
    return os_push_git(argv);
}

static bool add_node(char nodes[DESIRED_CANARY_MAX], const char *name)
{
    if (!name_valid(name) || strlen(nodes) + strlen(name) + 3 > DESIRED_CANARY_MAX)
        return false;
    text_join(nodes, DESIRED_CANARY_MAX, ", ", "%s", name);
    return true;
}

/* Whether the flock has a node of every name in @nodes: a commit that waits for one that does not
 * exist waits for ever. Without an agent to ask nothing is checked. */
static bool check_nodes(const struct context *context)
{
    json_t *document = client_get(context, "/v1/status", NULL);
    bool known = true;
    const char *name;

    if (document == NULL)
        return true;
    for (size_t i = 0; known && (name = option_next(context, "--node", &i)) != NULL;) {
        known = member_find(json_object_get(document, "nodes"), "name", name) != NULL;
        if (!known)
            fprintf(stderr, "agentctl: the cluster has no node %s: see agentctl members\n", name);
    }
    json_decref(document);
    return known;
}

/* Whether the cluster.yaml of HEAD sets defaults.updateOrder. Scripts of other repositories rely on
 * a push that returns at once, with 0 if it is accepted. */
static bool waits_by_default(void)
{
    const char *const argv[] = {"git", "show", "HEAD:cluster.yaml", NULL};
    const struct child_spec spec = {.argv = argv,
                                    .env = (const char *const *)environ,
                                    .output_max = DESIRED_FILE_MAX,
                                    .timeout_ms = SHOW_MS};
    struct desired_file file = {.path = "cluster.yaml"};
    struct desired *desired = NULL;
    struct child_result result;
    struct err err;
    bool waits;

    if (child_run(&spec, &result, &err) != ERR_NONE)
        return false;
    file.data = result.output;
    file.size = result.output_size;
    waits = result.status == 0 && desired_parse("", &file, 1, &desired, NULL, &err) == ERR_NONE &&
            desired->default_order != DESIRED_ORDER_UNSET;
    desired_free(desired);
    child_result_free(&result);
    return waits;
}

/* The exit status of a push that was accepted and waited for. */
static int judge_push(const struct context *context, const struct push_result *result)
{
    if (result->was_followed)
        return verdict_exit_status(result->verdict);
    fprintf(stderr,
            "agentctl: the repository gave no verdict: nothing was new, or it is not on a Pi. "
            "To get one: agentctl sync --wait\n");
    return option_given(context, "--wait") ? err_exit_status(ERR_TIMEOUT) : 0;
}

static int cmd_push(const struct context *context, int argc, char **argv)
{
    char nodes[DESIRED_CANARY_MAX] = "", option[32] = "no-wait";
    const char *const undo[] = {"git", "reset", "--quiet", "--soft", "HEAD~1", NULL};
    bool emptied = option_given(context, "--allow-empty");
    bool wait = option_given(context, "--wait");
    struct push_result result;
    const char *name;

    if (argc > 1)
        return usage("push", "does not understand \"%s\"", argv[1]);
    for (size_t i = 0; (name = option_next(context, "--node", &i)) != NULL;)
        if (!add_node(nodes, name))
            return usage("push", "\"%s\" is not a valid node name, or there are too many nodes",
                         name);
    if (argv[0] == NULL || argv[0][0] == '-')
        return usage("push", "needs the repository: a remote's name, or NODE:flock");
    if (wait && option_given(context, "--no-wait"))
        return usage("push", "takes --wait or --no-wait, not both");
    if (!check_nodes(context))
        return err_exit_status(ERR_NOTFOUND);
    wait = wait || (!option_given(context, "--no-wait") && waits_by_default());
    if (wait)
        snprintf(option, sizeof option, "wait=%ld",
                 context->timeout_s < PROGRESS_WAIT_MAX_S ? context->timeout_s
                                                          : PROGRESS_WAIT_MAX_S);
    if ((nodes[0] != '\0' || emptied) && commit_words(nodes, emptied) != 0)
        return 1;
    os_push(argv[0], wait && !context->timeout_given ? NULL : option, &result);
    if (result.accepted)
        return wait ? judge_push(context, &result) : 0;
    if (nodes[0] != '\0' || emptied)
        (void)os_push_git(undo); /* refused: nothing of it is left */
    return 1;
}

static const struct command_option push_options[] = {
    {"--node", "NODE", .help = "apply it on this node first (repeatable)"},
    {"--allow-empty", .help = "accept a commit that removes everything that runs"},
    {"--wait", .help = "wait for the verdict of the health check"},
    {"--no-wait", .help = "return as soon as the commit is accepted"},
    {0},
};

const struct command push_command = {
    .name = "push",
    .arguments = "REPOSITORY [--node NODE]... [--allow-empty] [--wait | --no-wait]",
    .summary = "push HEAD to the cluster, optionally to canary nodes first",
    .help = "REPOSITORY is a Git remote, such as covey@pi1:flock.git.\n\n"
            "--wait is the default if cluster.yaml sets defaults.updateOrder. The exit status\n"
            "is then 0 if the commit is ready, 1 if it is refused, 3 if it has failed, and 7\n"
            "if there is no verdict within five minutes, or within --timeout.\n\n"
            "--node adds an empty commit with the trailer \"Canary: NODE\". The other nodes\n"
            "apply nothing until the commit is ready on every canary node, even if a canary\n"
            "is down. If a canary rolls it back, they never apply it. The trailer works in\n"
            "the last commit of any push; see git commit --trailer. To continue without a\n"
            "canary that stays down, push again with another node, or with none.\n\n"
            "A push that removes everything that runs is refused, unless you give\n"
            "--allow-empty or one of the commits has the trailer \"Allow-Empty: yes\".\n",
    .examples = "  agentctl push covey@pi1:flock.git --node pi2\n",
    .options = push_options,
    .place = PLACE_HERE,
    .run = cmd_push,
};
