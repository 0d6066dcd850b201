/* agentctl import: in a clone of the cluster's repository, makes the commit that a push of an app
 * would make on a Pi. It adds the files of submodules, and Git signs it as the user has set up. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/sys/os_file.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/repository/files/os_push.h"

#define NESTING_MAX 8     /* of submodules */
#define SIGNING_MS 300000 /* a signature may need a passphrase or a touch */

/* Finds the Git folder of the working copy that holds @folder. */
static int find_repository(const char *folder, char path[PATH_MAX], struct err *err)
{
    const struct git_repo none = {.path = ""};
    const struct git_call call = {.args = {"-C", folder, "rev-parse", "--absolute-git-dir"},
                                  .no_repository = true};
    struct child_result result;
    int rc = import_run_git(&none, &call, "find a Git repository", &result, err);

    if (rc == ERR_NONE)
        rc = os_path_format(path, err, "%.*s", (int)strcspn(result.output, "\n"), result.output);
    child_result_free(&result);
    return rc == ERR_NONE ? rc : err_wrap(err, "%s", folder);
}

static int copy_objects(const struct git_repo *from, const struct git_repo *to,
                        const char tree[COMMIT_TEXT], struct err *err)
{
    char line[COMMIT_TEXT + 1];
    const struct git_call pack = {.args = {"pack-objects", "--revs", "--stdout", "--quiet"},
                                  .input = line,
                                  .input_size = COMMIT_TEXT,
                                  .output_max = (size_t)GIT_PUSH_MAX};
    struct git_call unpack = {.args = {"unpack-objects", "-q"}};
    struct child_result result;
    int rc;

    snprintf(line, sizeof line, "%s\n", tree);
    rc = import_run_git(from, &pack, "read the app's files", &result, err);
    unpack.input = result.output;
    unpack.input_size = result.output_size;
    if (rc == ERR_LIMIT)
        err_set(err, rc,
                "the app's files exceed the %d MiB of one push. Take the large ones out of Git, "
                "and list them in downloads (docs/reference/building.md)",
                GIT_PUSH_MAX >> 20);
    if (rc == ERR_NONE)
        rc = git_do(to, &unpack, ERR_IO, err, "copy the app's files");
    child_result_free(&result);
    return rc;
}

/* Copies what @folder holds in @commit to the @cluster, with submodules as plain folders. */
/* NOLINTNEXTLINE(misc-no-recursion): NESTING_MAX bounds it */
static int copy_tree(const struct git_repo *cluster, const char *folder, const char *commit,
                     int depth, char tree[COMMIT_TEXT], struct err *err)
{
    char git_folder[PATH_MAX], name[COMMIT_TEXT + 4];
    const struct git_repo repo = {.path = git_folder};
    const struct git_call call = {.args = {"-C", folder, "rev-parse", "--verify", name},
                                  .no_repository = true};
    struct child_result modules = {0};
    int rc = find_repository(folder, git_folder, err);

    snprintf(name, sizeof name, "%.40s:./", commit);
    if (depth > NESTING_MAX)
        return err_set(err, ERR_LIMIT, "submodules are nested more than %d deep", NESTING_MAX);
    if (rc != ERR_NONE || import_read_id(&repo, &call, "find its files", tree, err) != ERR_NONE)
        return err_set(err, ERR_NOTFOUND, "%.300s is not in commit %.10s: %s", folder, commit,
                       depth > 0 ? "run git submodule update --init --recursive in the app"
                                 : "commit the app's files first");
    rc = copy_objects(&repo, cluster, tree, err);
    if (rc == ERR_NONE)
        rc = import_list_submodules(&repo, tree, &modules, err);
    for (size_t at = 0; rc == ERR_NONE && at < modules.output_size;) {
        const char *entry = modules.output + at, *path = strchr(entry, '\t') + 1;
        char inner[PATH_MAX], id[COMMIT_TEXT], inner_tree[COMMIT_TEXT], before[COMMIT_TEXT];
        const struct git_change change = {.path = path, .tree = inner_tree};

        snprintf(id, sizeof id, "%.40s", path - COMMIT_TEXT);
        memcpy(before, tree, COMMIT_TEXT);
        rc = os_path_format(inner, err, "%s/%s", folder, path);
        if (rc == ERR_NONE)
            rc = copy_tree(cluster, inner, id, depth + 1, inner_tree, err);
        if (rc == ERR_NONE)
            rc = git_change_tree(cluster, before, &change, 1, tree, err);
        at += strlen(entry) + 1;
    }
    child_result_free(&modules);
    return rc;
}

static int read_app(const struct git_repo *cluster, const char *folder, struct import *import,
                    struct err *err)
{
    char path[PATH_MAX];
    const struct git_repo repo = {.path = path};
    const struct git_call status = {.args = {"-C", folder, "status", "--porcelain", "--", "."},
                                    .no_repository = true,
                                    .output_max = IMPORT_LISTING_MAX};
    struct child_result result;
    int rc = find_repository(folder, path, err);

    if (rc == ERR_NONE && git_resolve(&repo, "HEAD", import->commit, NULL) != ERR_NONE)
        rc = err_set(err, ERR_NOTFOUND, "%.300s has no commit: commit the app's files first",
                     folder);
    if (rc == ERR_NONE)
        rc = git_describe(&repo, import->commit, &import->info, err);
    if (rc != ERR_NONE)
        return rc;
    if (import_run_git(&repo, &status, "", &result, NULL) == ERR_NONE && result.output_size > 0)
        fprintf(stderr, "warning: changes in %s that are not committed are left out\n", folder);
    child_result_free(&result);
    return copy_tree(cluster, folder, import->commit, 0, import->tree, err);
}

/* Runs Git with the user's settings. */
static int run_own_git(const char *const *argv, struct child_result *result, struct err *err)
{
    const struct child_spec spec = {.argv = argv,
                                    .env = (const char *const *)environ,
                                    .output_max = GIT_SMALL_OUTPUT,
                                    .timeout_ms = SIGNING_MS};

    memset(result, 0, sizeof *result);
    return child_run(&spec, result, err);
}

/* The merge changes the working copy, and refuses to overwrite what is not committed. */
int apps_commit_in_clone(const char *head, const char *tree, const char *message, struct err *err)
{
    const char *const ask[] = {"git", "config", "--bool", "commit.gpgSign", NULL};
    const char *create[] = {"git", "commit-tree", tree, "-p", head, "-m", message, NULL, NULL};
    char commit[COMMIT_TEXT];
    const char *const merge[] = {"git", "merge", "--ff-only", "--quiet", commit, NULL};
    struct child_result result;
    int rc = run_own_git(ask, &result, err);

    if (rc == ERR_NONE && strcmp(result.output, "true\n") == 0)
        create[7] = "--gpg-sign";
    child_result_free(&result);
    rc = run_own_git(create, &result, err);
    if (rc == ERR_NONE && result.status != 0)
        rc = child_failed(&result, ERR_IO, err, "make the commit");
    if (rc == ERR_NONE)
        snprintf(commit, sizeof commit, "%.40s", result.output);
    child_result_free(&result);
    if (rc == ERR_NONE && os_push_git(merge) != 0)
        return err_set(err, ERR_CONFLICT, "nothing was committed, for the reason above");
    if (rc == ERR_NONE)
        printf("Committed as %.10s. Next: git push\n", commit);
    return rc;
}

int apps_open_clone(char *path, char head[COMMIT_TEXT], struct err *err)
{
    const struct git_repo cluster = {.path = path};

    if (access("cluster.yaml", F_OK) != 0 || access(".git", F_OK) != 0 ||
        find_repository(".", path, err) != ERR_NONE ||
        git_resolve(&cluster, "HEAD", head, err) != ERR_NONE)
        return err_set(err, ERR_NOTFOUND,
                       "run this at the top of a clone of the cluster's repository, which has a "
                       "cluster.yaml and a commit");
    return ERR_NONE;
}

static int import_app(const char *folder, struct import *import, struct err *err)
{
    char path[PATH_MAX], head[COMMIT_TEXT], tree[COMMIT_TEXT];
    const struct git_repo cluster = {.path = path};
    struct import_changes changes = {0};
    int rc = apps_open_clone(path, head, err);

    if (rc == ERR_NONE)
        rc = read_app(&cluster, folder, import, err);
    if (rc == ERR_NONE)
        rc = import_plan(&cluster, head, import, &changes, err);
    if (rc == ERR_NONE && changes.is_unchanged)
        printf("Nothing to commit: %s has these files already.\n", changes.source);
    else if (rc == ERR_NONE)
        rc = git_change_tree(&cluster, head, changes.list, changes.count, tree, err);
    if (rc == ERR_NONE && !changes.is_unchanged)
        rc = apps_commit_in_clone(head, tree, changes.message, err);
    if (rc == ERR_NONE && changes.settings.size > 0)
        printf("Its settings are in %s.\n", changes.settings_path);
    import_changes_free(&changes);
    return rc;
}

static int cmd_import(const struct context *context, int argc, char **argv)
{
    const char *debian = option_value(context, "--debian");
    struct import import = {.name = option_value(context, "--name"), .platform.debian = 12};
    const char *bits = option_value(context, "--bits");
    json_t *architectures;
    char folder[PATH_MAX];
    struct err err;
    int rc;

    if (bits != NULL && strcmp(bits, "32") != 0 && strcmp(bits, "64") != 0)
        return usage("import", "takes --bits 32 or 64");
    if (argc != 1)
        return usage("import", "needs the folder of the app's repository");
    if (debian != NULL && strcmp(debian, "13") == 0)
        import.platform.debian = 13;
    else if (debian != NULL && strcmp(debian, "12") != 0)
        return usage("import", "takes --debian 12 or 13");
    if (realpath(argv[0], folder) == NULL) {
        err_errno(&err, ERR_NOTFOUND, errno, "open %.300s", argv[0]);
        return fail(&err);
    }
    if (import.name == NULL)
        import.name = strrchr(folder, '/') + 1;
    if (manifest_check_name(import.name, &err) != ERR_NONE)
        return usage("import", "needs --name: %s", err.text);
    architectures = json_pack("[s*, s*]", text_equals(bits, "64") ? NULL : "armhf",
                              text_equals(bits, "32") ? NULL : "arm64");
    import.platform.architectures = architectures;
    rc = import_app(folder, &import, &err);
    json_decref(architectures);
    return rc == ERR_NONE ? 0 : fail(&err);
}

static const struct command_option import_options[] = {
    {"--name", "NAME", .help = "the app's name; default: that of DIR"},
    {"--debian", "VERSION", .help = "the Pis' Debian, for its toolchains: 12 (default) or 13"},
    {"--bits", "BITS", .help = "of the Pis' OS, 32 or 64; by default the manifest suits both"},
    {0},
};

const struct command import_command = {
    .name = "import",
    .arguments = "DIR [--name NAME]",
    .summary = "commit an app's repository to a clone of the cluster's",
    .help = "Run it at the top of that clone, and then git push. It makes the commit that\n"
            "git push covey@pi1.local:NAME.git makes: the files of DIR's last commit go to\n"
            "apps/NAME/src, and its manifest is generated. Use it for an app with submodules,\n"
            "or if the cluster only pulls or needs signatures.\n",
    .examples = "  agentctl import ../shop\n  git push\n",
    .options = import_options,
    .place = PLACE_HERE,
    .run = cmd_import,
};
