#include "tools/agentctl/apps/push/os_app_history.h"

#include <stdio.h>
#include <string.h>

#include "agent/desired/settings/settings.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/generate/compose/way.h"

#define TRAILER "Cluster-Commit: "
#define LOG_MAX ((size_t)8 << 20) /* bytes: about 40,000 commits */
#define LINE_SIZE 512

static int check_way(const struct git_repo *repo, const char *head, const char *app,
                     struct err *err)
{
    char path[DESIRED_PATH_MAX];
    json_t *files;
    int rc;

    generated_path(app, path);
    files = json_pack("{s:n}", path);
    rc = import_read_files(repo, head, IMPORT_TOP, files, err);
    if (rc == ERR_NONE && !json_is_string(json_object_get(files, path)))
        rc = err_set(err, ERR_NOTFOUND, "there is no app %s to clone. See agentctl apps", app);
    if (rc == ERR_NONE && way_of_manifest(member_string(files, path)) != WAY_BY_COMPOSE)
        rc = err_set(err, ERR_NOTFOUND,
                     "only an app with a Compose file can be cloned. The deployed files of another "
                     "are in apps/%s/src of the cluster's repository: clone flock.git instead",
                     app);
    json_decref(files);
    return rc;
}

/* Lists "COMMIT TIME SUBJECT", oldest first. The pins are Covey's, and stay out of the history. */
static int list_commits(const struct git_repo *repo, const char *head, const char *app,
                        struct child_result *log, struct err *err)
{
    char source[IMPORT_PATH_SIZE], pins[DESIRED_PATH_MAX];
    const struct git_call call = {.args = {"log", "--reverse", "--topo-order", "--format=%H %ct %s",
                                           head, "--", source, pins},
                                  .output_max = LOG_MAX};

    snprintf(source, sizeof source, "apps/%s/src", app);
    snprintf(pins, sizeof pins, ":(exclude)%s/" COMPOSE_PINS, source);
    return import_run_git(repo, &call, "read the app's history", log, err);
}

/* Lists "ID tree" for each line of @log, or something else for a commit that has removed the app.
 */
static int list_trees(const struct git_repo *repo, const char *log, const char *app,
                      struct child_result *trees, struct err *err)
{
    struct git_call call = {.args = {"cat-file", "--batch-check=%(objectname) %(objecttype)"},
                            .output_max = LOG_MAX};
    struct text names = {0};
    char line[LINE_SIZE];
    int rc;

    while (text_next_line(&log, line, sizeof line))
        text_put(&names, "%.40s:apps/%s/src\n", line, app);
    call.input = names.data;
    call.input_size = names.size;
    rc = names.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                      : import_run_git(repo, &call, "find the app's files", trees, err);
    text_free(&names);
    return rc;
}

/* In the format of git-fast-import(1). */
static void put_commit(struct text *stream, const char *logged, const char *tree)
{
    const char *time = logged + COMMIT_TEXT, *subject = time + strcspn(time, " ");
    char message[LINE_SIZE + COMMIT_TEXT + sizeof TRAILER + 4];

    snprintf(message, sizeof message, "%s\n\n" TRAILER "%.40s\n", subject + (*subject == ' '),
             logged);
    text_put(stream,
             "commit refs/heads/main\ncommitter Covey <covey@localhost> %.*s +0000\n"
             "data %zu\n%s\nM 040000 %.40s \"\"\nD " COMPOSE_PINS "\n\n",
             (int)(subject - time), time, strlen(message), message, tree);
}

static int write_commits(const struct git_repo *repo, const char *log, const char *trees,
                         struct err *err)
{
    struct git_call call = {.args = {"fast-import", "--quiet"}};
    char logged[LINE_SIZE], tree[LINE_SIZE];
    struct text stream = {0};
    int rc;

    while (text_next_line(&log, logged, sizeof logged) && text_next_line(&trees, tree, sizeof tree))
        if (text_ends_with(tree, " tree") && strlen(logged) > COMMIT_TEXT)
            put_commit(&stream, logged, tree);
    call.input = stream.data;
    call.input_size = stream.size;
    rc = stream.failed ? err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM))
                       : git_do(repo, &call, ERR_IO, err, "write the app's history");
    text_free(&stream);
    return rc;
}

int app_history_write(const struct git_repo *repo, const char *head, const char *app,
                      struct err *err)
{
    struct child_result log = {0}, trees = {0};
    int rc = check_way(repo, head, app, err);

    if (rc == ERR_NONE)
        rc = list_commits(repo, head, app, &log, err);
    if (rc == ERR_NONE)
        rc = list_trees(repo, log.output, app, &trees, err);
    if (rc == ERR_NONE)
        rc = write_commits(repo, log.output, trees.output, err);
    child_result_free(&log);
    child_result_free(&trees);
    return rc;
}

bool app_history_has(const struct git_repo *repo, const char *commit, const char *deployed)
{
    char pattern[COMMIT_TEXT + sizeof TRAILER + 16];
    const struct git_call call = {.args = {"rev-list", "-1", pattern, commit}};
    bool is_found = false;

    snprintf(pattern, sizeof pattern, "--grep=^" TRAILER "%.40s$", deployed);
    return git_finds_any(repo, &call, &is_found, NULL) == ERR_NONE && is_found;
}
