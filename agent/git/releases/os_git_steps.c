#include "agent/git/releases/os_git_steps.h"

#include <stdio.h>
#include <string.h>

#include "agent/git/releases/os_git_releases.h"
#include "agent/git/os_git_run.h"

#define WHAT "find the app's earlier release steps"
#define OUTPUT_MAX ((size_t)GIT_RELEASES_MAX * COMMIT_TEXT)

/* The commits that changed the app since it was created, the newest first. */
struct history {
    struct change {
        char commit[COMMIT_TEXT];
        uint64_t code, steps; /* identify its source folder and its file of steps; 0: it has none */
    } items[GIT_RELEASES_MAX];
    size_t count;
};

/* Fills in the commits, and appends the names of their two objects to @names. */
static int list_changes(const struct git_repo *repo, const char *head, const char *app,
                        struct history *history, struct text *names, struct err *err)
{
    char folder[DESIRED_PATH_MAX], path[DESIRED_PATH_MAX], limit[32];
    const struct git_call call = {
        .args = {"rev-list", limit, "--date-order", "--full-history", head, "--", folder},
        .output_max = OUTPUT_MAX};
    struct child_result commits;
    int rc;

    snprintf(limit, sizeof limit, "--max-count=%d", GIT_RELEASES_MAX);
    snprintf(folder, sizeof folder, "apps/%s", app);
    earlier_steps_path(app, path);
    rc = git_read(repo, &call, &commits, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    for (const char *line = commits.output; *line != '\0' && history->count < GIT_RELEASES_MAX;) {
        char *commit = history->items[history->count++].commit;

        line = git_take_line(line, commit, COMMIT_TEXT);
        text_put(names, "%s:%s/src\n%s:%s\n", commit, folder, commit, path);
    }
    child_result_free(&commits);
    return ERR_NONE;
}

static int read_history(const struct git_repo *repo, const char *head, const char *app,
                        struct history *history, struct err *err)
{
    uint64_t objects[2 * GIT_RELEASES_MAX];
    struct text names = {0};
    int rc = list_changes(repo, head, app, history, &names, err);

    if (rc == ERR_NONE)
        rc = git_identify_objects(repo, &names, objects, 2 * history->count, err);
    text_free(&names);
    for (size_t i = 0; rc == ERR_NONE && i < history->count; i++) {
        history->items[i].code = objects[2 * i];
        history->items[i].steps = objects[2 * i + 1];
        if (history->items[i].code == 0)
            history->count = i; /* the app was removed, or not yet pushed */
    }
    return rc;
}

/* The number of changes since the app first had @code, that one included; 0: it never had it. */
static size_t find_age(const struct history *history, uint64_t code)
{
    size_t age = history->count;

    while (age > 0 && history->items[age - 1].code != code)
        age--;
    return age;
}

/* When Covey changes an app but not its code, it writes the file of steps. An owner does not. */
static bool is_setting(const struct change *change, const struct change *previous)
{
    return change->code == previous->code && change->steps == previous->steps;
}

static void add_commit(struct git_steps *steps, const struct change *change, enum earlier_kind kind)
{
    memcpy(steps->commits[steps->count].id, change->commit, COMMIT_TEXT);
    steps->commits[steps->count++].kind = kind;
}

static void choose_commits(const struct history *history, uint64_t code, struct git_steps *steps)
{
    size_t age = find_age(history, code), same = 0, newer = 0;
    bool has_same_settings = true;

    for (size_t i = 0; i < age; i++) {
        const struct change *change = &history->items[i];

        if (i > 0 && is_setting(change - 1, change))
            has_same_settings = false;
        if (change->code == code && same++ < EARLIER_STEPS_MAX)
            add_commit(steps, change,
                       has_same_settings ? EARLIER_SAME_SETTINGS : EARLIER_SAME_CODE);
        if (find_age(history, change->code) < age && newer++ < EARLIER_STEPS_MAX)
            add_commit(steps, change, EARLIER_NEWER_CODE);
    }
}

int git_find_steps(const struct git_repo *repo, const char *head, const char *app, const char *tree,
                   struct git_steps *steps, struct err *err)
{
    struct history history = {0};
    int rc = read_history(repo, head, app, &history, err);

    steps->count = 0;
    if (rc == ERR_NONE)
        choose_commits(&history, hash64_string(tree), steps);
    return rc;
}

int git_describe_steps(const struct git_repo *repo, const struct git_steps *steps, const char *app,
                       const struct desired *next, struct text *file, struct err *err)
{
    if (steps->count == 0 || !earlier_steps_concern(next, app))
        return ERR_NONE;
    earlier_steps_put_header(file);
    for (size_t i = 0; i < steps->count; i++) {
        struct desired *earlier = NULL;
        int rc = git_parse_commit(repo, steps->commits[i].id, &earlier, err);

        if (rc == ERR_INVALID || rc == ERR_LIMIT)
            continue; /* a later commit of the same push has corrected it */
        if (rc != ERR_NONE)
            return rc;
        earlier_steps_put(file, app, next, earlier, steps->commits[i].kind);
        if (steps->commits[i].kind == EARLIER_SAME_SETTINGS)
            earlier_steps_put(file, app, next, earlier, EARLIER_SAME_CODE);
        desired_free(earlier);
    }
    return file->failed ? err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM)) : ERR_NONE;
}
