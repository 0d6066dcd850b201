#include "agent/deploy/git/releases/os_git_releases.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/desired/results.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"

#define WHAT "list the app's releases"
#define OUTPUT_MAX ((size_t)4 << 20)
#define OPTION_TEXT (NODE_NAME_MAX + 32)

/* ---- the app's folders ---- */

static int add_folder(struct git_releases *releases, const char *folder, struct err *err)
{
    for (size_t i = 0; i < releases->folder_count; i++) {
        size_t length = strlen(releases->folders[i]);

        if (text_starts_with(folder, releases->folders[i]) &&
            (folder[length] == '/' || folder[length] == '\0'))
            return ERR_NONE;
    }
    if (releases->folder_count == GIT_APP_FOLDERS_MAX)
        return err_set(err, ERR_LIMIT, "%s has more than %d folders: use git log and git revert",
                       releases->app, GIT_APP_FOLDERS_MAX);
    snprintf(releases->folders[releases->folder_count++], DESIRED_PATH_MAX, "%s", folder);
    return ERR_NONE;
}

static int find_folders(const struct desired *desired, struct git_releases *releases,
                        struct err *err)
{
    int rc = ERR_NONE;

    releases->has_objects = false;
    releases->folder_count = 1;
    snprintf(releases->folders[0], DESIRED_PATH_MAX, "apps/%s", releases->app);
    for (size_t i = 0; rc == ERR_NONE && i < desired->workload_count; i++) {
        const struct desired_result *build = result_find(&desired->workloads[i], NULL);

        if (strcmp(desired->workloads[i].app, releases->app) == 0)
            releases->has_objects = true;
        if (build != NULL && strcmp(build->app, releases->app) == 0)
            rc = add_folder(releases, build->source, err);
    }
    for (size_t i = 0; rc == ERR_NONE && i < desired->route_count; i++)
        if (strcmp(desired->routes[i].app, releases->app) == 0)
            releases->has_objects = true;
    return rc;
}

void git_expect_releases(const char *head, const struct desired *desired, const char *app,
                         struct git_releases *releases)
{
    snprintf(releases->app, sizeof releases->app, "%s", app);
    if (find_folders(desired, releases, NULL) == ERR_NONE)
        snprintf(releases->head, sizeof releases->head, "%s", head);
}

static int read_head(const struct git_repo *repo, struct git_releases *releases, struct err *err)
{
    struct desired *desired = NULL;
    char head[COMMIT_TEXT];
    int rc = git_head(repo, head, err);

    if (rc != ERR_NONE || strcmp(head, releases->head) == 0)
        return rc;
    memcpy(releases->head, head, sizeof head);
    rc = git_parse_commit(repo, head, &desired, err);
    if (rc == ERR_NONE)
        rc = find_folders(desired, releases, err);
    desired_free(desired);
    return rc;
}

/* Runs @call, whose last argument is "--", for the app's folders. */
static int read_for_folders(const struct git_repo *repo, const struct git_releases *releases,
                            struct git_call *call, struct child_result *result, struct err *err)
{
    size_t used = text_list_count(call->args);

    for (size_t i = 0; i < releases->folder_count; i++)
        call->args[used++] = releases->folders[i];
    return git_read(repo, call, result, err, WHAT);
}

/* ---- the list ---- */

/* Lists the ids of the newest commits that changed the app. A person's merge can have a version
 * that neither of its parents has, so @of_merges lists those instead. */
static int list_changes(const struct git_repo *repo, const struct git_releases *releases,
                        bool of_merges, struct child_result *ids, struct err *err)
{
    char limit[OPTION_TEXT];
    struct git_call changes = {.args = {"--literal-pathspecs", "rev-list", limit, "--full-history",
                                        "--no-merges", releases->head, "--"},
                               .output_max = OUTPUT_MAX};
    struct git_call merges = {
        .args = {"--literal-pathspecs", "rev-list", limit, "--merges", releases->head, "--"},
        .output_max = OUTPUT_MAX};

    snprintf(limit, sizeof limit, "--max-count=%d", GIT_RELEASES_MAX);
    return read_for_folders(repo, releases, of_merges ? &merges : &changes, ids, err);
}

/* A commit in the log. Tabs surround each trailer in the third line. */
static const char log_format[] =
    "--format=%H%n%P%n%x09%(trailers:key=Retry,key=" GIT_SET_ASIDE_TRAILER
    ",unfold,separator=%x09)%x09%n%ct%n%s%n%(trailers:key=" GIT_DROPS_TRAILER
    ",valueonly,unfold,separator=%x20)%n%(trailers:key=Source-Commit,valueonly)";

struct search {
    struct child_result changes, merges; /* as list_changes has filled them */
    char retry[OPTION_TEXT], aside[OPTION_TEXT];
};

static bool has_id(const struct child_result *ids, const char *record)
{
    for (size_t at = 0; at + COMMIT_TEXT <= ids->output_size; at += COMMIT_TEXT)
        if (strncmp(ids->output + at, record, COMMIT_TEXT - 1) == 0)
            return true;
    return false;
}

static const char *skip_line(const char *text)
{
    text += strcspn(text, "\n");
    return text + (*text == '\n');
}

static bool line_has(const char *line, const char *part)
{
    return memmem(line, strcspn(line, "\n"), part, strlen(part)) != NULL;
}

static bool is_merge(const char *record)
{
    return line_has(skip_line(record), " ");
}

/* A merge that sets one version aside retries the other. */
static bool is_retry(const struct search *search, const char *record)
{
    const char *trailers = skip_line(skip_line(record));

    return line_has(trailers, search->retry) ||
           (is_merge(record) && line_has(trailers, search->aside));
}

static bool is_release(const struct search *search, const char *record)
{
    return has_id(&search->changes, record) || has_id(&search->merges, record) ||
           is_retry(search, record);
}

static bool may_be_release(const void *search, const char *record)
{
    return is_merge(record) || is_release(search, record);
}

static void add_release(struct git_releases *releases, const char *record)
{
    struct git_release *release = &releases->items[releases->count++];
    const char *line = git_take_line(record, release->commit, COMMIT_TEXT);
    char time[24];

    release->is_merge = is_merge(record);
    line = git_take_line(skip_line(skip_line(line)), time, sizeof time);
    release->time = strtoll(time, NULL, 10);
    line = git_take_line(line, release->subject, sizeof release->subject);
    (void)utf8_repair(release->subject);
    line = git_take_line(line, release->drops, COMMIT_TEXT);
    (void)git_take_line(line, release->source, COMMIT_TEXT);
    if (git_check_commit(release->source, NULL) == ERR_NONE)
        releases->is_pushed = true;
    else
        release->source[0] = '\0';
}

/* Only a walk of the whole history orders the releases whatever the Pis' clocks have said. It also
 * tells whether there is any merge. */
static int read_history(const struct git_repo *repo, struct git_releases *releases, bool *has_merge,
                        struct err *err)
{
    struct search search = {0};
    const struct git_call call = {.args = {"log", "-z", "--date-order", "--no-show-signature",
                                           "--encoding=UTF-8", log_format, releases->head, "--"},
                                  .keep = may_be_release,
                                  .context = &search,
                                  .output_max = OUTPUT_MAX};
    struct child_result log = {0};
    int rc = list_changes(repo, releases, false, &search.changes, err);

    snprintf(search.retry, sizeof search.retry, "\tRetry: %s\t", releases->app);
    snprintf(search.aside, sizeof search.aside, "\t" GIT_SET_ASIDE_TRAILER ": %s ", releases->app);
    if (rc == ERR_NONE)
        rc = git_read(repo, &call, &log, err, WHAT);
    for (size_t at = 0; rc == ERR_NONE && at < log.output_size; at += strlen(log.output + at) + 1) {
        const char *record = log.output + at;

        if (is_merge(record) && !*has_merge) {
            *has_merge = true;
            rc = list_changes(repo, releases, true, &search.merges, err);
        }
        if (rc == ERR_NONE && releases->count < GIT_RELEASES_MAX && is_release(&search, record)) {
            releases->is_first_in_head |= releases->count == 0 && !*has_merge;
            releases->has_retry |= is_retry(&search, record);
            add_release(releases, record);
        }
    }
    child_result_free(&log);
    child_result_free(&search.changes);
    child_result_free(&search.merges);
    return rc;
}

int git_identify_objects(const struct git_repo *repo, struct git_objects *objects, uint64_t *hashes,
                         struct err *err)
{
    struct git_reader reader = {.repo = repo, .what = WHAT};
    int rc = git_reader_identify(&reader, objects, err);

    git_reader_close(&reader);
    for (size_t i = 0; rc == ERR_NONE && i < objects->count; i++)
        hashes[i] = objects->items[i].type != GIT_MISSING ? hash64_string(objects->items[i].id) : 0;
    git_objects_free(objects);
    return rc;
}

static int hash_code(const struct git_repo *repo, struct git_releases *releases, struct err *err)
{
    uint64_t hashes[GIT_RELEASES_MAX * GIT_APP_FOLDERS_MAX] = {0};
    struct git_objects names = {0};
    int rc;

    for (size_t i = 0; i < releases->count; i++)
        for (size_t k = 0; k < releases->folder_count; k++)
            git_objects_add(&names, "%s:%s%s", releases->items[i].commit, releases->folders[k],
                            k == 0 && releases->is_pushed ? "/src" : "");
    rc = git_identify_objects(repo, &names, hashes, err);
    for (size_t i = 0; i < releases->count; i++) {
        const uint64_t *folders = hashes + i * releases->folder_count;
        bool app_exists = folders[0] != 0;

        for (size_t k = 0; app_exists && k < releases->folder_count; k++)
            if (folders[k] != 0)
                releases->items[i].code = hash64_mix(releases->items[i].code, folders[k]);
    }
    return rc;
}

static int mark_set_aside(const struct git_repo *repo, struct git_releases *releases,
                          struct err *err)
{
    struct git_conflicts conflicts = {0};
    int rc = git_update_conflicts(repo, releases->head, &conflicts, err);

    for (size_t i = 0; i < conflicts.count; i++)
        for (size_t k = 0; k < releases->count; k++)
            if (strcmp(conflicts.items[i].app, releases->app) == 0 &&
                strcmp(conflicts.items[i].set_aside, releases->items[k].commit) == 0)
                releases->items[k].is_set_aside = true;
    return rc;
}

int git_list_releases(const struct git_repo *repo, const char *app, struct git_releases *releases,
                      struct err *err)
{
    bool has_merge = false;
    int rc;

    if (!name_valid(app))
        return err_set(err, ERR_INVALID, "that is not the name of an app. See agentctl apps");
    snprintf(releases->app, sizeof releases->app, "%s", app);
    rc = read_head(repo, releases, err);
    if (rc == ERR_NONE)
        rc = read_history(repo, releases, &has_merge, err);
    if (rc == ERR_NONE && releases->count == 0)
        rc = err_set(err, ERR_NOTFOUND, "there is no app %s. See agentctl apps", app);
    if (rc == ERR_NONE)
        rc = hash_code(repo, releases, err);
    return rc == ERR_NONE && has_merge ? mark_set_aside(repo, releases, err) : rc;
}

static const struct git_release *find_listed(const struct git_releases *releases, const char *id)
{
    for (size_t i = 0; i < releases->count; i++)
        if (text_starts_with(id, releases->items[i].commit))
            return &releases->items[i];
    return NULL;
}

int git_find_release(const struct git_repo *repo, const struct git_releases *releases,
                     const char *commit, const struct git_release **release, struct err *err)
{
    char retry[OPTION_TEXT];
    struct git_call changes = {.args = {"--literal-pathspecs", "rev-list", "-1", commit, "--"},
                               .commits = {commit}};
    const struct git_call retries = {.args = {"rev-list", "-1", retry, commit, "--"},
                                     .commits = {commit}};
    struct child_result changed = {0}, retried = {0};
    int rc;

    *release = find_listed(releases, commit);
    if (releases->is_first_in_head && strcmp(commit, releases->head) == 0)
        *release = &releases->items[0];
    if (*release != NULL)
        return ERR_NONE;
    snprintf(retry, sizeof retry, "--grep=^Retry: %s$", releases->app);
    rc = read_for_folders(repo, releases, &changes, &changed, err);
    if (rc == ERR_NONE && releases->has_retry) /* else that search reads the whole history */
        rc = git_read(repo, &retries, &retried, err, WHAT);
    if (rc == ERR_NONE) {
        /* A retry has the files of a release that has failed, and takes its place. */
        const struct git_release *again =
            releases->has_retry ? find_listed(releases, retried.output) : NULL;

        *release = find_listed(releases, changed.output);
        if (again != NULL && (*release == NULL || again < *release))
            *release = again;
    }
    child_result_free(&changed);
    child_result_free(&retried);
    return rc;
}
