/* agentctl app-hook: the pre-receive hook of an app's repository. It makes a commit of the
 * cluster's repository from the pushed one, and pushes that there, so that the same checks and the
 * same verdict apply. The app's push succeeds unless that commit is refused or fails. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/deploy/git/releases/os_git_steps.h"
#include "agent/deploy/git/releases/os_git_undone.h"
#include "agent/sys/os_clock.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"
#include "tools/agentctl/apps/change/apps.h"
#include "tools/agentctl/apps/push/conflicts.h"
#include "tools/agentctl/apps/push/os_app_history.h"
#include "tools/agentctl/apps/push/os_import.h"
#include "tools/agentctl/apps/push/os_release.h"
#include "tools/agentctl/apps/push/os_repository.h"
#include "tools/agentctl/apps/push/summary.h"
#include "tools/agentctl/generate/compose/compose.h"
#include "tools/agentctl/lib/commit_files.h"
#include "tools/agentctl/lib/limited_key.h"
#include "tools/agentctl/repository/branch/branch.h"
#include "tools/agentctl/repository/branch/os_precedence.h"
#include "tools/agentctl/repository/files/os_push.h"
#include "tools/agentctl/repository/progress/verdict.h"

#define LINE_SIZE 1024
#define ALTERNATES "GIT_ALTERNATE_OBJECT_DIRECTORIES"

/* Reads the lines "<old> <new> <reference>". Tags may accompany one of the two branches. @restore
 * gets the orders that give the references their old values. */
static int read_references(struct import *import, struct text *restore, struct err *err)
{
    char *commit = import->commit;
    char line[LINE_SIZE], old[COMMIT_TEXT], id[COMMIT_TEXT], name[LINE_SIZE];

    while (fgets(line, sizeof line, stdin) != NULL) {
        if (sscanf(line, "%40s %40s %1023s", old, id, name) != 3)
            return err_set(err, ERR_INVALID,
                           "Git gave the hook a line that it does not understand");
        text_put(restore, "update %s %s\n", name, old);
        if (strncmp(name, "refs/tags/", strlen("refs/tags/")) == 0)
            continue;
        if (strcmp(id, GIT_ZERO_ID) == 0)
            return err_set(err, ERR_DENIED, "to remove an app, run: ssh covey@%s destroy %s",
                           import->platform.host, import->name);
        if (commit[0] != '\0' ||
            (strcmp(name, "refs/heads/main") != 0 && strcmp(name, "refs/heads/master") != 0))
            return err_set(err, ERR_DENIED,
                           "%.100s is refused: one push deploys one branch, main or master. Push "
                           "with \"HEAD:main\"",
                           name);
        memcpy(commit, id, COMMIT_TEXT);
    }
    return commit[0] != '\0'
               ? ERR_NONE
               : err_set(err, ERR_DENIED, "a tag deploys nothing: push \"TAG^{}:refs/heads/main\"");
}

/* This runs before the cluster's objects are within reach, so the push must have brought all of
 * the files itself. */
static int read_pushed(const struct git_repo *repo, struct import *import, struct err *err)
{
    char name[COMMIT_TEXT + 8];
    const struct git_call find = {.args = {"rev-parse", "--verify", name}};
    const struct git_call walk = {.args = {"rev-list", "--objects", "--quiet", import->tree}};
    int rc = git_describe(repo, import->commit, &import->info, err);

    snprintf(name, sizeof name, "%s^{tree}", import->commit);
    if (rc == ERR_NONE)
        rc = import_read_id(repo, &find, "find the pushed files", import->tree, err);
    if (rc == ERR_NONE)
        rc = git_do(repo, &walk, ERR_INVALID, err, "read the pushed files");
    return rc;
}

/* From now on Git reads the objects of both repositories, and writes to the push's quarantine. */
static int add_cluster_objects(const struct git_repo *cluster, const char *own, struct err *err)
{
    char folders[PATH_MAX];
    int rc = os_path_format(folders, err, "%s/objects:%s/objects", own, cluster->path);

    (void)unsetenv("GIT_SHALLOW_FILE"); /* it is about the app's history */
    if (rc == ERR_NONE && (setenv(ALTERNATES, folders, 1) != 0 || unsetenv("GIT_QUARANTINE_PATH")))
        rc = err_set(err, ERR_NOMEM, "%s", err_text(ERR_NOMEM));
    return rc;
}

/* Compares the pushed commit with the one whose files it replaces, and sets import->precedes. Sets
 * @lost to the cluster's commit of those files, or to "" if they are in the pushed history. */
static void compare_with_replaced(const struct git_repo *cluster, const char *head,
                                  struct import *import, char lost[COMMIT_TEXT])
{
    char source[IMPORT_PATH_SIZE], pins[DESIRED_PATH_MAX], replaced[COMMIT_TEXT];
    const struct git_call call = {
        .args = {"log", "-1", ("--format=%H %(trailers:key=" IMPORT_TRAILER ",valueonly)"), head,
                 "--", source, pins}};
    struct child_result last;
    bool continues = false, goes_back = false;

    snprintf(source, sizeof source, "apps/%s/src", import->name);
    snprintf(pins, sizeof pins, ":(exclude)%s/" COMPOSE_PINS, source); /* commands change it too */
    lost[0] = import->precedes[0] = '\0';
    if (import_run_git(cluster, &call, "", &last, NULL) == ERR_NONE && last.output_size > 0 &&
        sscanf(last.output, "%40s %40s", lost, replaced) == 2) {
        (void)git_is_ancestor(cluster, replaced, import->commit, &continues, NULL);
        if (continues)
            lost[0] = '\0';
        else
            (void)git_is_ancestor(cluster, import->commit, replaced, &goes_back, NULL);
        if (goes_back)
            memcpy(import->precedes, replaced, COMMIT_TEXT);
    }
    if (lost[0] != '\0' && import->precedes[0] == '\0' &&
        app_history_has(cluster, import->commit, lost)) /* it is pushed from a clone */
        lost[0] = '\0';
    child_result_free(&last);
}

/* A limited key may make the first push of its app, but not undo the owner's removal of it. */
static int check_not_removed(const struct git_repo *cluster, const char *head, const char *app,
                             const char *source, struct err *err)
{
    const struct git_call call = {.args = {"rev-list", "-1", "--full-history", head, "--", source}};
    struct child_result earlier;
    int rc = import_run_git(cluster, &call, "read the app's history", &earlier, err);

    if (rc == ERR_NONE && earlier.output_size > 0)
        rc = err_set(err, ERR_DENIED,
                     "the app %s was removed from the cluster, and this key cannot bring it back. "
                     "Ask the cluster's owner to run: agentctl rollback %s",
                     app, app);
    child_result_free(&earlier);
    return rc;
}

struct accepted {
    char commit[COMMIT_TEXT];
    bool is_first;   /* the app is new */
    bool is_running; /* it runs these files already, so no commit was made */
    bool has_unused_dockerfile;
    struct text notice; /* as in struct import_changes */
};

/* Sets accepted->commit to what is to be pushed, or to @head if the app runs with these files
 * already. */
static int make_commit(const struct context *context, const struct git_repo *cluster,
                       const char *head, struct import *import, struct accepted *accepted,
                       struct err *err)
{
    char *commit = accepted->commit;
    struct import_changes changes;
    struct git_addition addition = {.changes = changes.list, .subject = changes.message};
    char text[sizeof changes.message + LINE_SIZE], lost[COMMIT_TEXT];
    int rc;

    compare_with_replaced(cluster, head, import, lost);
    rc = import_plan(cluster, head, import, &changes, err);
    addition.count = changes.count;
    accepted->is_first = changes.is_first;
    accepted->has_unused_dockerfile = changes.has_unused_dockerfile;
    text_truncate(&accepted->notice, 0);
    text_append(&accepted->notice, changes.notice.data, changes.notice.size);
    memcpy(commit, head, COMMIT_TEXT);
    if (rc == ERR_NONE && changes.is_first && getenv(LIMITED_KEY_VARIABLE) != NULL)
        rc = check_not_removed(cluster, head, import->name, changes.source, err);
    if (rc == ERR_NONE)
        release_add_trailers(context, import->name, &changes);
    if (import->precedes[0] != '\0')
        text_join(changes.message, sizeof changes.message, "\n", GIT_PRECEDES_TRAILER ": %s",
                  import->precedes);
    /* Git cannot refuse a push that loses what came by another Pi or by flock.git. */
    if (rc == ERR_NONE && !changes.is_first && !changes.is_unchanged && lost[0] != '\0') {
        fprintf(stderr,
                VERDICT_PREFIX "note: this replaces the files of the cluster's commit %.10s, which "
                               "are not in the pushed history\n",
                lost);
        text_join(changes.message, sizeof changes.message, "\n", GIT_DISCARDS_TRAILER ": %s", lost);
    }
    if (rc == ERR_NONE &&
        !(changes.is_unchanged && release_is_running(context, cluster, head, import->name))) {
        rc = git_add_text(cluster, &addition, head, os_clock_wall_ms() / 1000, text, sizeof text,
                          err);
        if (rc == ERR_NONE)
            rc = git_write_commit(cluster, text, strlen(text), commit, err);
    }
    import_changes_free(&changes);
    return rc;
}

/* Only before the commit can the data of a removed app be told from the new app's. */
static void find_leftovers(const struct context *context, const char *app, struct text *lines)
{
    struct listing list = {0};

    text_truncate(lines, 0);
    if (client_get_data(context, "/v1/data", &list, NULL) == ERR_NONE)
        summary_describe_leftovers(app, &list, lines);
    listing_free(&list);
}

static void print_summary(const struct context *context, const struct desired *desired,
                          const char *app)
{
    struct listing list = {0};
    struct text lines = {0};
    struct err err;

    if (client_get_data(context, "/v1/data?all=1", &list, &err) == ERR_NONE)
        summary_describe_app(desired, app, &list, &lines);
    else
        text_put(&lines, "cannot tell where its data is: %s. See agentctl data\n", err.text);
    print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    listing_free(&list);
}

static void print_conflicts(const struct context *context, const char *app, int64_t since_ms)
{
    json_t *events = client_get(context, CONFLICTS_EVENTS_PATH, NULL);
    struct text lines = {0};

    conflicts_describe(events, app, since_ms, &lines);
    print_prefixed(VERDICT_PREFIX, lines.data);
    text_free(&lines);
    json_decref(events);
}

/* Makes the commit anew until the cluster's repository takes it. Errors: as deploy. */
static int submit(const struct context *context, const struct git_repo *cluster,
                  struct import *import, struct precedence *precedence, bool follows,
                  struct text *leftovers, struct accepted *accepted, struct err *err)
{
    char head[COMMIT_TEXT], before[COMMIT_TEXT];
    char refspec[COMMIT_TEXT + GIT_BRANCH_MAX + 16];

    for (int tries = 0; tries < APP_COMMIT_TRIES_MAX; tries++) {
        int rc;

        precedence_begin_attempt(context, precedence);
        rc = git_head(cluster, head, err);
        if (rc == ERR_NOTFOUND)
            return err_set(err, rc,
                           "the cluster has no commit yet, and so no virtual IP. Run agentctl "
                           "bootstrap on a Pi, and push again");
        if (rc == ERR_NONE)
            rc = make_commit(context, cluster, head, import, accepted, err);
        if (rc != ERR_NONE)
            return rc;
        if (accepted->is_first)
            find_leftovers(context, import->name, leftovers);
        import->is_repeated = true;
        accepted->is_running = strcmp(accepted->commit, head) == 0;
        snprintf(refspec, sizeof refspec, "%s:refs/heads/%s", accepted->commit, cluster->branch);
        if (accepted->is_running || os_push_relay(cluster->path, refspec, follows))
            return ERR_NONE;
        /* If the branch has not moved, the commit itself was refused. */
        memcpy(before, head, COMMIT_TEXT);
        if (git_head(cluster, head, NULL) == ERR_NONE && strcmp(head, before) == 0)
            return ERR_DEGRADED;
    }
    return err_set(err, ERR_CONFLICT, "too many pushes have arrived at once: push again");
}

/* The state in which the pushed @app has passed. Only the advice after a first push depends on all
 * other apps. */
static struct desired *load_passed(const struct context *context, const struct git_repo *cluster,
                                   const char *app, const struct accepted *accepted)
{
    struct desired *part =
        accepted->is_first ? NULL : commit_files_fetch_for_app(context, app, NULL);

    return part != NULL ? part : git_load_desired(cluster, accepted->commit);
}

/* Errors: ERR_DEGRADED (the reason has been printed), and others with a message. */
static int deploy(const struct context *context, const struct git_repo *cluster,
                  struct import *import, struct text *leftovers, struct err *err)
{
    struct precedence precedence = {0};
    struct accepted accepted = {0};
    enum verdict verdict = VERDICT_PENDING;
    int64_t began_ms = os_clock_wall_ms();
    long seconds;
    bool follows = os_push_read_options(&seconds);
    int rc = submit(context, cluster, import, &precedence, follows, leftovers, &accepted, err);

    precedence_end(&precedence);
    /* This comes before the wait, which may be long and which the owner may end. */
    if (rc == ERR_NONE)
        print_prefixed(VERDICT_PREFIX, accepted.notice.data);
    text_free(&accepted.notice);
    if (rc != ERR_NONE)
        return rc;
    if (accepted.is_running) {
        fprintf(stderr, VERDICT_PREFIX VERDICT_READY_TEXT "%s runs these files already\n",
                import->name);
        verdict = VERDICT_GOOD;
    } else if (follows) {
        verdict = progress_follow_push(context, accepted.commit, import->name, accepted.is_first,
                                       seconds);
    }
    print_prefixed(VERDICT_PREFIX, leftovers->data);
    print_conflicts(context, import->name, began_ms);
    if (verdict == VERDICT_GOOD) {
        struct desired *desired = load_passed(context, cluster, import->name, &accepted);

        print_summary(context, desired, import->name);
        apps_print_urls(context, desired, import->name, accepted.is_first);
        desired_free(desired);
    }
    if (verdict_has_failed(verdict) && accepted.has_unused_dockerfile)
        fprintf(stderr,
                VERDICT_PREFIX "to build its Dockerfile instead, run: ssh covey@%s settings %s set "
                               "source.way=dockerfile\n",
                import->platform.host, import->name);
    return verdict_has_failed(verdict) ? ERR_DEGRADED : ERR_NONE;
}

/* Git stores the push in the app's repository after this hook. That repository is only a cache. */
static void warn_of_full_card(const char *path)
{
    uint64_t size, usable;

    if (os_folder_space(path, &size, &usable, NULL) == ERR_NONE && usable == 0)
        fprintf(stderr,
                VERDICT_PREFIX "warning: this Pi's card has little or no room, so Git may "
                               "now report an error. The cluster has this push all the same\n");
}

static int cmd_app_hook(const struct context *context, int argc, char **argv)
{
    char path[PATH_MAX];
    const struct git_repo own = {.path = path, .in_hook = true};
    struct git_repo cluster = {.in_hook = true};
    struct import import = {.name = getenv(APP_VARIABLE), .context = context};
    json_t *repository = NULL, *architectures;
    struct text leftovers = {0}, restore = {0};
    struct err err;
    int rc;

    (void)argv;
    if (argc > 0 || import.name == NULL || getcwd(path, sizeof path) == NULL)
        return usage("app-hook", "is run by a push over ssh, as the user covey");
    architectures = apps_read_platform(context, &import.platform);
    rc = read_references(&import, &restore, &err);
    if (rc == ERR_NONE)
        rc = read_pushed(&own, &import, &err);
    if (rc == ERR_NONE)
        rc = apps_get_repository(context, false, "", &repository, &err);
    cluster.path = member_string(repository, "path");
    cluster.branch = member_string(repository, "branch");
    if (rc == ERR_NONE)
        rc = add_cluster_objects(&cluster, path, &err);
    if (rc == ERR_NONE)
        rc = deploy(context, &cluster, &import, &leftovers, &err);
    if (rc != ERR_NONE && rc != ERR_DEGRADED)
        fprintf(stderr, VERDICT_PREFIX "this push is refused, and nothing has changed:\n  %s\n",
                err.text);
    if (rc == ERR_NONE && !restore.failed &&
        apps_restore_references(path, restore.data, &err) != ERR_NONE)
        fprintf(stderr, VERDICT_PREFIX "warning: %s. The cluster has this push all the same\n",
                err.text);
    if (rc == ERR_NONE)
        warn_of_full_card(path);
    text_free(&restore);
    text_free(&leftovers);
    json_decref(repository);
    json_decref(architectures);
    return err_exit_status(rc);
}

const struct command app_hook_command = {
    .name = "app-hook",
    .arguments = "",
    .summary = "run the Git hook of an app's repository",
    .help = "For internal use: Git passes the pushed references on standard input.\n",
    .hidden = true,
    .run = cmd_app_hook,
};
