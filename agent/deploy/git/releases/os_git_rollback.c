/* The commit that brings back one release of an app. */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/deploy/git/releases/os_git_removed.h"
#include "agent/deploy/git/releases/os_git_steps.h"
#include "agent/desired/protection.h"
#include "agent/desired/results.h"
#include "agent/desired/settings/settings.h"

#define CHANGES_MAX (GIT_APP_FOLDERS_MAX + 2)
#define NAME_TEXT (COMMIT_TEXT + DESIRED_PATH_MAX)

struct restored { /* the paths that get their earlier content */
    struct git_change changes[CHANGES_MAX];
    char ids[CHANGES_MAX][COMMIT_TEXT];
    char source[DESIRED_PATH_MAX], manifest[DESIRED_PATH_MAX], settings[DESIRED_PATH_MAX];
    size_t count;
};

/* Sets @id to that of @path in @commit, or to "" if it is not there. */
static int look_up(const struct git_repo *repo, const char *commit, const char *path,
                   char id[COMMIT_TEXT], struct err *err)
{
    char name[NAME_TEXT];
    const struct git_call call = {.args = {"rev-parse", "--verify", "--quiet", name},
                                  .may_deny = true};
    struct child_result result;
    int rc;

    snprintf(name, sizeof name, "%s:%s", commit, path);
    rc = git_read(repo, &call, &result, err, "look up the app's files");
    if (rc != ERR_NONE)
        return rc;
    (void)git_take_line(result.output, id, COMMIT_TEXT);
    child_result_free(&result);
    return ERR_NONE;
}

static bool is_generated(const struct git_repo *repo, const char *commit, const char *path)
{
    char name[NAME_TEXT];
    const struct git_call call = {.args = {"cat-file", "blob", name},
                                  .output_max = DESIRED_FILE_MAX};
    struct child_result file;
    enum generated_state state;

    snprintf(name, sizeof name, "%s:%s", commit, path);
    if (git_read(repo, &call, &file, NULL, "read the manifest") != ERR_NONE)
        return false;
    state = generated_state(file.output, file.output_size);
    child_result_free(&file);
    return state == GENERATED_INTACT;
}

/* Adds the path of @change, if @commit has it. */
static int restore(const struct git_repo *repo, const char *commit, struct git_change change,
                   struct restored *restored, struct err *err)
{
    char *id = restored->ids[restored->count];
    int rc = look_up(repo, commit, change.path, id, err);

    change.tree = id;
    if (rc == ERR_NONE && id[0] != '\0')
        restored->changes[restored->count++] = change;
    return rc;
}

/* A manifest that is not generated holds the owner's settings, so it stays as it is. */
static int restore_code(const struct git_repo *repo, const struct git_releases *releases,
                        const struct git_rollback *rollback, struct restored *restored,
                        struct err *err)
{
    const char *to = rollback->to->commit;
    const struct git_change source = {.path = restored->source};
    const struct git_change manifest = {.path = restored->manifest, .kind = "100644 blob"};
    int rc;

    snprintf(restored->source, sizeof restored->source, "apps/%s/src", releases->app);
    generated_path(releases->app, restored->manifest);
    rc = restore(repo, to, source, restored, err);
    if (rc != ERR_NONE)
        return rc;
    settings_path(releases->app, restored->settings);
    if (rollback->settings != NULL)
        restored->changes[restored->count++] =
            (struct git_change){.path = restored->settings, .content = rollback->settings};
    if (rollback->manifest != NULL)
        restored->changes[restored->count++] =
            (struct git_change){.path = manifest.path, .content = rollback->manifest};
    else if (is_generated(repo, to, manifest.path) &&
             is_generated(repo, releases->head, manifest.path))
        rc = restore(repo, to, manifest, restored, err);
    return rc;
}

static int list_restored(const struct git_repo *repo, const struct git_releases *releases,
                         const struct git_rollback *rollback, struct restored *restored,
                         struct err *err)
{
    const char *to = rollback->to->commit;
    bool keeps_settings = releases->is_pushed && !rollback->with_settings && releases->has_objects;
    int rc = ERR_NONE;

    for (size_t i = 0; rc == ERR_NONE && i < releases->folder_count; i++) {
        const struct git_change whole = {.path = releases->folders[i]};

        if (i == 0 && keeps_settings)
            rc = restore_code(repo, releases, rollback, restored, err);
        else
            rc = restore(repo, to, whole, restored, err);
    }
    return rc;
}

static int check_effects(const struct desired *before, const struct desired *next, const char *app,
                         struct err *err)
{
    if (protection_is_lost(before, next, app))
        return err_set(err, ERR_CONFLICT,
                       "that release of %s has other passwords, or lets more clients in. If you "
                       "mean that, revert the change in a clone of flock.git",
                       app);
    for (size_t i = 0; i < next->workload_count; i++) {
        const struct desired_workload *old = desired_workload(before, next->workloads[i].name);
        const struct desired_result *build = result_find(&next->workloads[i], NULL);
        const struct desired_result *old_build = old != NULL ? result_find(old, NULL) : NULL;

        if (build == NULL || old_build == NULL || strcmp(build->app, app) == 0)
            continue;
        if (strcmp(build->tree, old_build->tree) != 0)
            return err_set(err, ERR_CONFLICT,
                           "%s shares the sources in %.200s with %s, which would go back too. If "
                           "you mean that, revert the change in a clone of flock.git",
                           app, build->source, build->app);
    }
    return ERR_NONE;
}

/* A removed app comes back with the settings of the release, which may be older than its last. */
static int check_comeback(const struct git_repo *repo, const struct git_releases *releases,
                          const struct desired *next, struct err *err)
{
    const char *app = releases->app;
    struct desired *earlier = NULL;
    char last[COMMIT_TEXT];
    int rc = git_find_removed(repo, releases->head, app, last, err);

    if (rc != ERR_NONE)
        return rc == ERR_NOTFOUND ? ERR_NONE : rc;
    rc = git_parse_commit(repo, last, &earlier, err);
    if (rc == ERR_NONE &&
        (protection_is_lost(earlier, next, app) || protection_loosens_policy(earlier, next, app)))
        rc = err_set(err, ERR_CONFLICT,
                     "that release of %s lacks the password, the allowed networks or the network "
                     "policy that it had at its removal. First bring it back as it was then: "
                     "rollback %s %.10s",
                     app, app, last);
    desired_free(earlier);
    return rc;
}

static int check_text(const struct git_repo *repo, const struct git_releases *releases,
                      const char *text, struct err *err)
{
    struct desired *before = NULL, *next = NULL;
    char commit[COMMIT_TEXT];
    int rc = git_write_commit(repo, text, strlen(text), commit, err);

    if (rc == ERR_NONE)
        rc = git_parse_commit(repo, releases->head, &before, err);
    if (rc == ERR_NONE)
        rc = git_parse_commit(repo, commit, &next, err);
    if (rc == ERR_INVALID && !releases->has_objects)
        err_wrap(err,
                 "%s cannot come back yet. If it had a database, first link that again, with add "
                 "ENTRY --for %s. The cause",
                 releases->app, releases->app);
    else if (rc == ERR_INVALID)
        err_wrap(err, "that release does not fit the present settings");
    if (rc == ERR_NONE)
        rc = check_effects(before, next, releases->app, err);
    if (rc == ERR_NONE && !releases->has_objects)
        rc = check_comeback(repo, releases, next, err);
    desired_free(before);
    desired_free(next);
    return rc;
}

/* The commit of the app's own repository that @release has its code from, or NULL. A release that
 * changed only a setting has the code of the push before it. */
static const char *find_source(const struct git_releases *releases,
                               const struct git_release *release)
{
    const struct git_release *end = releases->items + releases->count;

    for (const struct git_release *older = release; older < end; older++)
        if (older->code == release->code && older->source[0] != '\0')
            return older->source;
    return NULL;
}

int git_rollback_text(const struct git_repo *repo, const struct git_releases *releases,
                      const struct git_rollback *rollback, char *text, size_t size, struct err *err)
{
    const struct git_release *to = rollback->to;
    const char *source = find_source(releases, to);
    char message[3 * NODE_NAME_MAX + COMMIT_TEXT + 96];
    struct restored restored = {0};
    struct git_addition addition = {.changes = restored.changes, .subject = message};
    int rc;

    if (to->code == 0)
        return err_set(err, ERR_INVALID, "%.10s has no code of %s. Name another release",
                       to->commit, releases->app);
    /* The trailer makes it a release even if the branch has these files already. */
    snprintf(message, sizeof message, "Roll %s back to %.10s\n\nRetry: %s", releases->app,
             to->commit, releases->app);
    if (source != NULL)
        text_join(message, sizeof message, "\n", "Source-Commit: %s", source);
    if (to->is_set_aside && (rollback->with_settings || !releases->is_pushed))
        text_join(message, sizeof message, "\n", GIT_DISMISSES_TRAILER ": %s", releases->app);
    rc = list_restored(repo, releases, rollback, &restored, err);
    addition.count = restored.count;
    if (rc == ERR_NONE)
        rc = git_add_text_with_steps(repo, &addition, false, releases->head, rollback->now, text,
                                     size, err);
    return rc == ERR_NONE ? check_text(repo, releases, text, err) : rc;
}
