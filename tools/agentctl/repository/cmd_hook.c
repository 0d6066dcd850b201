/* agentctl hook: what the flock's repository runs on a push. The pre-receive hook checks the commit
 * while its objects are in Git's quarantine; the daemon could not see them there. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git.h"
#include "agent/deploy/git/os_git_changes.h"
#include "agent/deploy/git/os_git_leftovers.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/desired.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/lib/downloads.h"
#include "tools/agentctl/lib/os_windows_names.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/branch/os_publishable.h"
#include "tools/agentctl/repository/files/kube_check.h"
#include "tools/agentctl/repository/files/os_push.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define PATH_SIZE 4096
#define LINE_SIZE 1024
#define NETWORK_S 2    /* that a push waits for an agent which hangs */
#define CHECK_MS 20000 /* a push waits this long for the list of what is unsupported */
#define SYNC_S 60 /* for the agent to load the push, and those that other nodes got meanwhile */
#define COUNT_FILE "covey-unsupported" /* takes their number from one hook to the next */
#define TAGS "refs/tags/"

/* The repository's folder and the branch that HEAD names: the flock's. */
static int this_repository(char path[PATH_SIZE], char branch[GIT_BRANCH_MAX], struct err *err)
{
    char line[LINE_SIZE] = "";

    if (getcwd(path, PATH_SIZE) == NULL)
        return err_errno(err, ERR_IO, errno, "find the repository's folder");
    if (os_file_read_into(AT_FDCWD, "HEAD", 0, line, sizeof line) < 0)
        return err_errno(err, ERR_IO, errno, "read HEAD in %.200s", path);
    line[strcspn(line, "\n")] = '\0';
    if (strncmp(line, "ref: refs/heads/", 16) != 0 || strlen(line + 16) >= GIT_BRANCH_MAX)
        return err_set(err, ERR_INVALID, "HEAD of %.200s names no branch", path);
    memcpy(branch, line + 16, strlen(line + 16) + 1);
    return ERR_NONE;
}

/* Where the node is; false: its agent does not say. *@document is what @network borrows. */
static bool find_network(const struct context *context, bool required,
                         struct desired_network *network, json_t **document)
{
    struct context brief = *context;

    if (!required) /* otherwise a busy agent would cause the push to be refused */
        brief.timeout_s = NETWORK_S;
    *document = client_get(&brief, "/v1/network", NULL);
    network->interface = member_string(*document, "interface");
    network->prefix = (uint8_t)member_integer(*document, "prefix");
    network->nodes = (unsigned)member_integer(*document, "nodes");
    return network->prefix > 0 && network->prefix <= 32 &&
           addr_parse(member_string(*document, "address"), 0, &network->address, NULL) == ERR_NONE;
}

/* Warns if @desired leaves the files of a data folder unprotected, or without a workload. */
static void warn_of_folder(const struct desired *desired, const json_t *folder)
{
    const char *instance = member_string(folder, "instance");
    const char *node = member_string(folder, "node");
    const struct desired_workload *w;
    char name[INSTANCE_MAX];

    snprintf(name, sizeof name, "%.*s", (int)strcspn(instance, "."), instance);
    w = desired_workload(desired, name);
    if (w == NULL && strcmp(member_string(folder, "problem"), "orphan") != 0)
        fprintf(stderr,
                "covey: warning: %s is removed or renamed. Its data folder stays on %s, and no "
                "other workload gets it by itself: see agentctl data\n",
                instance, node);
    else if (w != NULL && w->data == DESIRED_DATA_UNSET &&
             !json_is_true(json_object_get(folder, "kept")))
        fprintf(stderr,
                "covey: warning: %s:%d: %s has files on %s and no data setting, so it may be "
                "started without them. Add \"data: keep\" or \"data: scratch\" to its spec\n",
                w->file, w->line, instance, node);
}

static void warn_of_folders(const struct context *context, const struct desired *desired)
{
    struct context brief = *context;
    json_t *status;
    const json_t *folder;
    size_t i;

    brief.timeout_s = NETWORK_S;
    status = client_get(&brief, "/v1/status", NULL);
    json_array_foreach(json_object_get(status, "data"), i, folder) warn_of_folder(desired, folder);
    json_decref(status);
}

/* A VirtualIP without a pool is refused by the parser. This is the case of neither. */
static void warn_of_unreachable(const struct desired *desired)
{
    const char *remedy =
        desired->pool_first.family != 0
            ? "Add a VirtualIP, as in docs/reference/networking.md"
            : "Add a VirtualIP and spec.pool in cluster.yaml: docs/reference/networking.md";

    for (size_t i = 0; i < desired->route_count && desired->vip_count == 0; i++)
        fprintf(stderr,
                "covey: warning: %s:%d: no device of your network can reach %s, because the "
                "cluster has no virtual IP. %s\n",
                desired->routes[i].file, desired->routes[i].line, desired->routes[i].hosts[0],
                remedy);
    for (size_t i = 0; i < desired->workload_count && desired->vip_count == 0; i++) {
        const struct desired_workload *w = &desired->workloads[i];

        if (w->listen == DESIRED_LISTEN_ALL && w->port_count > 0 && w->replicas > 0)
            fprintf(stderr,
                    "covey: warning: %s:%d: %s is reachable only at the address of the Pi that "
                    "runs it, because the cluster has no virtual IP. %s\n",
                    w->file, w->line, w->name, remedy);
    }
}

/* Names the features of Flux in @commit that Covey lacks, and leaves their number for the last line
 * of the push. A failure to find them does not hold up the push. */
static void warn_of_unsupported(const struct git_repo *repo, const struct desired *desired,
                                const char *commit, char count[KUBE_CHECK_COUNT_TEXT])
{
    const char *objects = getenv("GIT_OBJECT_DIRECTORY");
    const char *const words[] = {"check-commit", repo->path, desired->cluster_name, commit,
                                 objects != NULL ? objects : ""};
    /* Flux's folders may lie where desired_parse does not look. It then finds nothing to run. */
    bool for_k3s = desired->foreign_count > 0 || desired->k3s_count > 0 ||
                   desired->workload_count + desired->vip_count == 0;
    bool by_flux = desired->sync.applier == DESIRED_APPLIER_FLUX;
    json_t *result = for_k3s && !by_flux ? kube_check(words, CHECK_MS) : NULL;

    if (by_flux)
        fprintf(stderr, "covey: note: " KUBE_CHECK_BY_FLUX " or wait for them\n");
    kube_check_print_unsupported(result, "covey: ");
    kube_check_format_count(kube_check_count(result), count);
    if (count[0] != '\0')
        (void)os_file_replace(AT_FDCWD, COUNT_FILE, count, strlen(count), 0644, OS_VOLATILE, NULL);
    else
        unlink(COUNT_FILE);
    json_decref(result);
}

/* @old is "" for the first commit. *report: further errors, one a line; freed by the caller. */
static int check_commit(const struct context *context, const struct git_repo *repo, const char *old,
                        const char *commit, char **report, struct err *err)
{
    struct desired_network network = {0};
    struct outdated_members outdated;
    json_t *where = NULL;
    struct desired *desired = NULL;
    char *warnings = NULL, unsupported[KUBE_CHECK_COUNT_TEXT];
    const struct desired_file *files;
    struct git_tree *tree;
    size_t count;
    int rc = git_read_tree(repo, commit, &tree, err);

    if (rc != ERR_NONE)
        return rc;
    files = git_tree_files(tree, &count);
    rc = desired_parse(commit, files, count, &desired, report, err);
    if (rc == ERR_NONE) {
        bool found = find_network(context, desired->schema > SCHEMA_0_1, &network, &where);

        read_outdated(where, &outdated);
        rc = git_admit(repo, old, commit, desired, found ? &network : NULL, &outdated, &warnings,
                       report, err);
    }
    if (rc == ERR_NONE)
        rc = publishable_check(context, repo, old, commit, desired, err);
    if (rc == ERR_NONE && where != NULL)
        rc = downloads_check(context, repo, old, desired, err);
    if (rc == ERR_NONE && where != NULL)
        warn_of_folders(context, desired);
    json_decref(where);
    print_prefixed("covey: warning: ", warnings);
    free(warnings);
    if (rc == ERR_NONE) {
        windows_names_warn(repo, old, commit);
        warn_of_unreachable(desired);
        warn_of_unsupported(repo, desired, commit, unsupported);
    }
    /* The numbers are those of the whole cluster, which say nothing about a pushed app. */
    if (rc == ERR_NONE && getenv(APP_VARIABLE) == NULL) {
        fprintf(stderr, "covey: %zu workload%s and %zu virtual IP%s are valid%s%s\n",
                desired->workload_count, desired->workload_count == 1 ? "" : "s",
                desired->vip_count, desired->vip_count == 1 ? "" : "s",
                unsupported[0] != '\0' ? "; " : "", unsupported);
    }
    desired_free(desired);
    git_tree_free(tree);
    return rc;
}

/* Whether @reference is a tag that may be stored. Git would prefer a tag to the branch of the same
 * name. */
static bool is_plain_tag(const struct git_repo *repo, const char *reference)
{
    return strncmp(reference, TAGS, strlen(TAGS)) == 0 &&
           strcmp(reference + strlen(TAGS), repo->branch) != 0 &&
           strcmp(reference + strlen(TAGS), "HEAD") != 0;
}

/* The push of an app makes its commit anew if the branch has moved, which Git finds by itself. */
static int await_turn(const struct context *context, const char *old, struct err *err)
{
    int rc = getenv(APP_VARIABLE) != NULL ? branch_await_turn(context, old, err) : ERR_NONE;

    return rc == BRANCH_MOVED ? ERR_NONE : rc;
}

/* One line of standard input: "<old> <new> <reference>". Sets *@has_branch if it is the branch. */
static int check_reference(const struct context *context, const struct git_repo *repo, char *line,
                           bool *has_branch, char **report, struct err *err)
{
    char *rest = NULL;
    char *old = strtok_r(line, " \n", &rest);
    char *new = strtok_r(NULL, " \n", &rest);
    char *reference = strtok_r(NULL, " \n", &rest);
    int rc;

    if (old == NULL || new == NULL || reference == NULL)
        return err_set(err, ERR_INVALID, "Git gave the hook a line that it does not understand");
    if (is_plain_tag(repo, reference))
        return ERR_NONE;
    if (strncmp(reference, "refs/heads/", 11) != 0 || strcmp(reference + 11, repo->branch) != 0)
        return err_set(
            err, ERR_DENIED,
            "%.100s is refused: this repository accepts only the branch %s. Push with \"HEAD:%s\"",
            reference, repo->branch, repo->branch);
    *has_branch = true;
    if (strcmp(new, NO_COMMIT) == 0)
        return err_set(err, ERR_DENIED, "the branch %s cannot be deleted", repo->branch);
    if (git_is_strict(repo)) {
        char signer[GIT_AUTHOR_MAX];

        rc = git_verify(repo, new, signer, err);
        if (rc != ERR_NONE)
            return rc;
        fprintf(stderr, "covey: signed by %s\n", signer);
    }
    if (strcmp(old, NO_COMMIT) == 0)
        old[0] = '\0';
    rc = check_commit(context, repo, old, new, report, err);
    return rc == ERR_NONE ? await_turn(context, old, err) : rc;
}

static int pre_receive(const struct context *context)
{
    char path[PATH_SIZE];
    char branch[GIT_BRANCH_MAX];
    struct git_repo repo = {.path = path, .branch = branch, .in_hook = true};
    char line[LINE_SIZE];
    char *report = NULL;
    bool has_branch = false;
    struct err err;
    int rc = this_repository(path, branch, &err);

    if (rc == ERR_NONE)
        git_unlock(&repo); /* Git takes the lock after this hook */
    while (rc == ERR_NONE && fgets(line, sizeof line, stdin) != NULL) {
        free(report);
        report = NULL;
        rc = check_reference(context, &repo, line, &has_branch, &report, &err);
    }
    if (rc == ERR_NONE && !has_branch)
        rc = err_set(&err, ERR_DENIED,
                     "a tag deploys nothing: the cluster applies only the branch %s. Push the tag "
                     "together with a new commit, as git push --follow-tags does",
                     branch);
    if (rc != ERR_NONE)
        fprintf(stderr, "covey: this push is refused, and nothing has changed:\n  %s\n%s", err.text,
                report != NULL ? report : "");
    free(report);
    return err_exit_status(rc);
}

/* Reads the commits of the branch from the lines "<old> <new> <reference>" of standard input. */
static bool read_pushed_commit(char before[COMMIT_TEXT], char commit[COMMIT_TEXT])
{
    char line[LINE_SIZE];

    while (fgets(line, sizeof line, stdin) != NULL)
        if (strstr(line, " refs/heads/") != NULL)
            return sscanf(line, "%40s %40s", before, commit) == 2;
    return false;
}

static void sync_branch(void)
{
    char path[PATH_SIZE], branch[GIT_BRANCH_MAX];
    const struct git_repo repo = {.path = path, .branch = branch};
    struct err err;

    if (this_repository(path, branch, &err) != ERR_NONE || git_sync_branch(&repo, &err) != ERR_NONE)
        fprintf(stderr, "covey: warning: a power cut may undo this push: %s\n", err.text);
}

/* A verdict leaves out the manifests that nothing applies. */
static void warn_of_waiting(const struct context *context)
{
    struct context brief = *context;
    json_t *status;

    brief.timeout_s = NETWORK_S;
    status = client_get(&brief, "/v1/status", NULL);
    kube_check_print_waiting(status, VERDICT_PREFIX);
    json_decref(status);
}

/* Each commit of a push gets a verdict of its own, unless there are too many to tell apart. */
static void follow_push(const struct context *context, const char *before, const char *commit,
                        long seconds)
{
    char path[PATH_SIZE];
    const struct git_repo repo = {.path = path};
    const struct git_call call = {.args = {"rev-list", "--skip=1", commit, "--not", before, "--"},
                                  .commits = {before, commit},
                                  .output_max = (size_t)CHANGES_COMMITS_MAX * COMMIT_TEXT};
    struct child_result earlier;
    bool is_listed = getcwd(path, sizeof path) != NULL &&
                     git_read(&repo, &call, &earlier, NULL, "list the pushed commits") == ERR_NONE;

    progress_follow_all(context, commit, is_listed ? earlier.output : "", seconds);
    if (is_listed)
        child_result_free(&earlier);
    if (getenv(APP_VARIABLE) == NULL)
        warn_of_waiting(context);
}

static int post_receive(const struct context *context)
{
    char before[COMMIT_TEXT] = "", commit[COMMIT_TEXT] = "";
    long seconds;
    bool follow = os_push_read_options(&seconds), has_commit = read_pushed_commit(before, commit);
    json_t *document = NULL;
    char unsupported[2 + KUBE_CHECK_COUNT_TEXT] = "; ";
    struct context patient = *context;
    struct err err;
    int rc;

    if (follow) /* without an answer, the push would end without its verdict */
        patient.timeout_s = SYNC_S;
    sync_branch();
    if (os_file_read_into(AT_FDCWD, COUNT_FILE, 0, unsupported + 2, KUBE_CHECK_COUNT_TEXT) > 0)
        unlink(COUNT_FILE);
    else
        unsupported[0] = '\0';
    rc = client_post(&patient, "/v1/sync", NULL, &document, &err);
    if (rc == ERR_TIMEOUT && !follow)
        fprintf(stderr,
                VERDICT_PREFIX VERDICT_ACCEPTED_HERE_TEXT "it waits for the agent to load it%s\n",
                unsupported);
    else if (rc != ERR_NONE)
        fprintf(stderr, "covey: accepted, but not applied yet: %s%s\n", err.text, unsupported);
    else if (has_commit && member_string(document, "commit")[0] != '\0' &&
             !member_is(document, "commit", commit)) /* it may have failed already */
        fprintf(stderr,
                VERDICT_PREFIX VERDICT_ACCEPTED_HERE_TEXT "still at %.10s: see agentctl events%s\n",
                member_string(document, "commit"), unsupported);
    else
        fprintf(stderr, VERDICT_PREFIX VERDICT_ACCEPTED_HERE_TEXT "%s%s\n",
                member_string(document, "message"), unsupported);
    if (follow && member_string(document, "commit")[0] != '\0' && has_commit)
        follow_push(context, before, commit, seconds);
    else if (follow && has_commit)
        progress_print_pending(commit, "the agent has not taken up this commit");
    json_decref(document);
    return 0;
}

static int cmd_hook(const struct context *context, int argc, char **argv)
{
    if (argc == 1 && strcmp(argv[0], "pre-receive") == 0)
        return pre_receive(context);
    if (argc == 1 && strcmp(argv[0], "post-receive") == 0)
        return post_receive(context);
    return usage("hook", "needs pre-receive or post-receive");
}

const struct command hook_command = {
    .name = "hook",
    .arguments = "pre-receive | post-receive",
    .summary = "run a Git hook of the cluster's repository",
    .help = "For internal use: Git passes the pushed references on standard input.\n",
    .hidden = true,
    .run = cmd_hook,
};
