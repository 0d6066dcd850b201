/* agentctl shell: the login shell of the user covey. It leaves the cluster's repository to
 * git-shell, and adds the repositories of apps and the commands of login/access.c. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/os_app_history.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/apps/push/os_repository.h"
#include "tools/agentctl/apps/push/os_scratch_repository.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/lib/os_push_limit.h"
#include "tools/agentctl/login/os_login.h"
#include "tools/agentctl/login/os_reader.h"
#include "tools/agentctl/login/words.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/files/os_push.h"

static bool is_repository(const char *name, const char *ending)
{
    char path[PATH_MAX];

    return os_path_format(path, NULL, "%s%s/HEAD", name, ending) == ERR_NONE &&
           access(path, F_OK) == 0;
}

/* The app that Git's @path names, such as "shop.git" or "/shop"; @path is cut. NULL: it may name
 * the cluster's repository. */
static const char *find_app(char *path)
{
    path += strncmp(path, "~/", 2) == 0 ? 2 : 0;
    if (is_repository(path, "") || is_repository(path, ".git"))
        return NULL;
    path += path[0] == '/';
    if (text_ends_with(path, "/"))
        path[strlen(path) - 1] = '\0';
    if (text_ends_with(path, ".git"))
        path[strlen(path) - strlen(".git")] = '\0';
    return strchr(path, '/') == NULL && strcmp(path, "flock") != 0 ? path : NULL;
}

/* A branch whose files the cluster does not have now, after a rollback or a push to another Pi,
 * would make Git say "Everything up-to-date". It is renamed, which keeps the next push small. */
static int retire_branches(const struct git_repo *cluster, const struct git_repo *repo,
                           const char *app, struct err *err)
{
    char source[GIT_BRANCH_MAX + IMPORT_PATH_SIZE], tree[COMMIT_TEXT] = "";
    const struct git_call find = {.args = {"rev-parse", "--verify", source}};
    const struct git_call list = {
        .args = {"for-each-ref", "--format=%(tree) %(objectname) %(refname)", "refs/heads"}};
    struct git_call update = {.args = {"update-ref", "--stdin"}};
    struct child_result branches;
    struct text orders = {0};
    int rc = import_run_git(repo, &list, "list the app's branches", &branches, err);

    snprintf(source, sizeof source, "%s:apps/%s/src", cluster->branch, app);
    if (!git_has_conflict(cluster, app)) /* which a push of the same files must settle */
        (void)import_read_id(cluster, &find, "", tree, NULL);
    for (char *rest = branches.output, *line; (line = strsep(&rest, "\n")) != NULL && rest;)
        if (strlen(line) > (size_t)2 * COMMIT_TEXT && strncmp(line, tree, COMMIT_TEXT - 1) != 0)
            text_put(&orders, "update refs/retired%s %.40s\ndelete %s\n", strrchr(line, '/'),
                     line + COMMIT_TEXT, line + (size_t)2 * COMMIT_TEXT);
    update.input = orders.data;
    update.input_size = orders.size;
    if (rc == ERR_NONE && orders.size > 0)
        rc = git_do(repo, &update, ERR_IO, err, "retire the app's branch");
    text_free(&orders);
    child_result_free(&branches);
    return rc;
}

/* Returns only on failure. Only the newest files are checked, when the cluster takes them: old
 * histories often have objects that Git objects to today. */
static int receive_app(const struct context *context, const json_t *repository, const char *app,
                       struct err *err)
{
    char path[PATH_MAX], self[PATH_MAX];
    const struct git_repo cluster = {.path = member_string(repository, "path"),
                                     .branch = member_string(repository, "branch")};
    const struct git_repo repo = {.path = path, .branch = "main"};
    const char *const argv[] = {"git",
                                "-c",
                                "receive.denyNonFastForwards=false",
                                "-c",
                                "receive.fsckObjects=false",
                                "-c",
                                "receive.shallowUpdate=true",
                                "receive-pack",
                                path,
                                NULL};
    int lock = -1, in_use = -1, status;
    int rc = os_path_format(path, err, "%s" GIT_APPS_SUFFIX "/%s.git", cluster.path, app);

    if (rc == ERR_NONE)
        rc = apps_prepare_repository(&repo, &in_use, err);
    if (rc == ERR_NONE)
        rc = apps_lock_references(&repo, &lock, err);
    if (rc != ERR_NONE)
        return rc;
    rc = retire_branches(&cluster, &repo, app, err);
    (void)flock(lock, LOCK_UN);
    if (rc != ERR_NONE)
        return rc;
    if (realpath("/proc/self/exe", self) == NULL || setenv("COVEY_AGENTCTL", self, 1) != 0 ||
        setenv("COVEY_SOCKET", context->socket, 1) != 0 || setenv(APP_VARIABLE, app, 1) != 0 ||
        setenv(LOGIN_VARIABLE, member_string(repository, "node"), 1) != 0)
        return err_errno(err, ERR_IO, errno, "run git");
    status = os_push_git(argv);
    apps_leave_repository(&repo, in_use);
    _exit(status);
}

/* Returns only on failure. */
static int send_app(const struct context *context, const char *app, struct err *err)
{
    struct scratch_repository scratch = {.path = ""};
    const char *const argv[] = {"git", "upload-pack", scratch.path, NULL};
    json_t *repository = NULL;
    struct git_repo cluster = {0};
    char head[COMMIT_TEXT];
    int status = 0, rc = manifest_check_name(app, err);

    if (rc == ERR_NONE)
        rc = apps_find_readable_repository(context, &repository, err);
    cluster.path = member_string(repository, "path");
    cluster.branch = member_string(repository, "branch");
    if (rc == ERR_NONE)
        rc = git_head(&cluster, head, err);
    if (rc == ERR_NONE)
        rc = scratch_repository_open(&scratch, SCRATCH_IN_MEMORY, cluster.path, err);
    if (rc == ERR_NONE)
        rc = app_history_write(&scratch.repo, head, app, err);
    if (rc == ERR_NONE)
        status = os_push_git(argv);
    scratch_repository_close(&scratch);
    json_decref(repository);
    if (rc == ERR_NONE)
        _exit(status);
    return rc;
}

/* Returns only on failure. @only: the one app that this key may push, or NULL. */
static int serve_git(const struct context *context, const char *line, int count, char **words,
                     const char *only, struct err *err)
{
    bool is_push = count == 2 && strcmp(words[0], "git-receive-pack") == 0;
    const char *app = count == 2 ? find_app(words[1]) : NULL;
    json_t *repository = NULL;
    int rc;

    if (count > 0 && text_starts_with(words[0], "git-lfs-"))
        return err_set(err, ERR_DENIED,
                       "the Pis store no files of Git LFS. Remove filter=lfs from .gitattributes, "
                       "run git add --renormalize . and commit. Then push with --no-verify");
    if (only != NULL && (!is_push || app == NULL || strcmp(app, only) != 0))
        return err_set(err, ERR_DENIED, "this key may only push to %.63s.git", only);
    if (is_push && push_limit_watch(err) != ERR_NONE)
        return err->code;
    if (app == NULL) {
        execlp("git", "git", "shell", "-c", line, (char *)NULL);
        return err_errno(err, ERR_IO, errno, "run git");
    }
    if (!is_push && strcmp(words[0], "git-upload-pack") != 0)
        return err_set(err, ERR_DENIED, "an app's repository serves only push, clone and fetch");
    if (!is_push)
        return send_app(context, app, err);
    branch_take_remote_commits(context);
    rc = manifest_check_name(app, err);
    if (rc == ERR_NONE)
        rc = apps_get_repository(context, false,
                                 "Run agentctl import DIR in a clone of the cluster's repository, "
                                 "and push that.",
                                 &repository, err);
    if (rc == ERR_NONE)
        rc = receive_app(context, repository, app, err);
    json_decref(repository);
    return rc;
}

/* Dokku has commands such as git:sync. */
static bool is_for_git(const char *name)
{
    return text_starts_with(name, "git") && !text_starts_with(name, "git:");
}

static int serve_line(const struct context *context, const struct access_key *key, const char *line)
{
    const char *only = key->app[0] != '\0' ? key->app : NULL;
    bool may_only_push = only != NULL && key->granted == 0;
    char *words[LOGIN_WORDS_MAX], *copy = strdup(line);
    int status, count = copy != NULL ? apps_split_words(copy, words, LOGIN_WORDS_MAX) : 0;
    struct err err;

    /* An app takes a push only in a cluster that needs no signatures. */
    if (copy == NULL || !os_reader_export(key, false) ||
        (only != NULL && setenv(LIMITED_KEY_VARIABLE, only, 1) != 0)) {
        status = fail_with(ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    } else if (count < 0) {
        status = fail_with(ERR_INVALID, "a quote is not closed, or there are more than %d words",
                           LOGIN_WORDS_MAX);
    } else if (may_only_push || (count > 0 && is_for_git(words[0]))) {
        serve_git(context, line, count, words, only, &err);
        status = fail(&err);
    } else {
        status = login_serve(context, key, count, words);
    }
    free(copy);
    return status;
}

static int cmd_shell(const struct context *context, int argc, char **argv)
{
    const char *line = argc == 1 ? argv[0] : "";
    struct access_key key;
    struct err err;
    int rc = access_parse_forced(line, &key, &err);

    if (rc == ERR_INVALID)
        return fail(&err);
    /* sshd sets this only with a forced command, so a client that sends such a line itself has no
     * command left to run with it. */
    if (rc == ERR_NONE)
        line = getenv("SSH_ORIGINAL_COMMAND");
    return serve_line(context, &key, line != NULL ? line : "");
}

const struct command shell_command = {
    .name = "shell",
    .arguments = "-- COMMAND",
    .summary = "serve an ssh login of the user covey",
    .help = "For internal use: sshd passes the client's command.\n",
    .hidden = true,
    .run = cmd_shell,
};
