#include "agent/deploy/git/releases/os_git_steps.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/releases/os_git_releases.h"
#include "agent/desired/parse/files.h"
#include "agent/desired/parse/sources.h"

#define WHAT "find the app's earlier release steps"
#define OUTPUT_MAX ((size_t)1 << 20)

/* The commits that changed the app since it was created, the newest first. */
struct history {
    struct change {
        char commit[COMMIT_TEXT];
        uint64_t code, steps; /* identify its source folder and its file of steps; 0: it has none */
        bool is_ancestor;     /* of the code before it */
        size_t age;           /* of its code; only the order of ages has a meaning */
    } items[GIT_RELEASES_MAX];
    size_t count;
};

/* Fills in the commits, and appends the names of their two objects to @names. */
static int list_changes(const struct git_repo *repo, const char *head, const char *app,
                        struct history *history, struct git_objects *names, struct err *err)
{
    char folder[DESIRED_PATH_MAX], path[DESIRED_PATH_MAX], limit[32];
    const struct git_call call = {
        .args = {"log", limit, "--date-order", "--full-history", "--no-show-signature",
                 "--no-follow",
                 ("--format=%H%n%(trailers:key=" GIT_PRECEDES_TRAILER ",unfold,separator=%x20)"),
                 head, "--", folder},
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
        struct change *change = &history->items[history->count++];
        char trailer[2];

        line = git_take_line(line, change->commit, COMMIT_TEXT);
        line = git_take_line(line, trailer, sizeof trailer);
        change->is_ancestor = trailer[0] != '\0';
        git_objects_add(names, "%s:%s/src", change->commit, folder);
        git_objects_add(names, "%s:%s", change->commit, path);
    }
    child_result_free(&commits);
    return ERR_NONE;
}

static int read_history(const struct git_repo *repo, const char *head, const char *app,
                        struct history *history, struct err *err)
{
    uint64_t objects[2 * GIT_RELEASES_MAX];
    struct git_objects names = {0};
    int rc = list_changes(repo, head, app, history, &names, err);

    if (rc == ERR_NONE)
        rc = git_identify_objects(repo, &names, objects, err);
    for (size_t i = 0; rc == ERR_NONE && i < history->count; i++) {
        history->items[i].code = objects[2 * i];
        history->items[i].steps = objects[2 * i + 1];
        if (history->items[i].code == 0)
            history->count = i; /* the app was removed, or not yet pushed */
    }
    return rc;
}

/* The age of the code of @change, which follows the changes from the index @before on. New code
 * is younger than all of them, by enough to leave room for its ancestors. */
static size_t find_age(const struct history *history, size_t before, const struct change *change)
{
    for (size_t i = before; i < history->count; i++)
        if (history->items[i].code == change->code)
            return history->items[i].age;
    if (change->is_ancestor && before < history->count)
        return history->items[before].age + 1;
    return before * (GIT_RELEASES_MAX + 1);
}

/* A new manifest for the same code comes with the file of steps. So may a setting of an app that
 * has gone back, which then makes a step run only if it changes the database. */
static bool is_setting(const struct change *change, const struct change *previous)
{
    return change->code == previous->code && change->steps == previous->steps;
}

static void add_commit(struct git_steps *steps, const struct change *change, enum earlier_kind kind)
{
    memcpy(steps->commits[steps->count].id, change->commit, COMMIT_TEXT);
    steps->commits[steps->count++].kind = kind;
}

/* Whether the change @at has brought its code to the app for the first time. */
static bool is_first_of_code(const struct history *history, size_t at)
{
    for (size_t i = at + 1; i < history->count; i++)
        if (history->items[i].code == history->items[at].code)
            return false;
    return true;
}

static void choose_commits(const struct history *history, const struct change *next,
                           struct git_steps *steps)
{
    size_t age = find_age(history, 0, next), same = 0, newer = 0;
    bool has_same_settings = true;

    for (size_t i = 0; i < history->count; i++) {
        const struct change *change = &history->items[i];
        bool is_descendant = next->is_ancestor && change->code == history->items[0].code;

        if (i > 0 && is_setting(change - 1, change))
            has_same_settings = false;
        /* However many settings have followed, the first commit tells how the code has run. */
        if (change->code == next->code &&
            (same++ < EARLIER_STEPS_MAX - 1 || is_first_of_code(history, i)))
            add_commit(steps, change,
                       has_same_settings ? EARLIER_SAME_SETTINGS : EARLIER_SAME_CODE);
        if (change->age < age && newer++ < EARLIER_STEPS_MAX)
            add_commit(steps, change, is_descendant ? EARLIER_DESCENDANT : EARLIER_NEWER_CODE);
    }
}

bool git_may_have_steps(const struct desired_file *files, size_t count, const char *app)
{
    char owner[NODE_NAME_MAX + 1];

    for (const struct desired_file *file = files; file < files + count; file++)
        if (desired_app_of_path(file->path, owner) && strcmp(owner, app) == 0 &&
            files_mentions(file, "preUpdate"))
            return true;
    return false;
}

int git_find_steps(const struct git_repo *repo, const char *head, const char *app, const char *tree,
                   bool is_ancestor, struct git_steps *steps, struct err *err)
{
    const struct change next = {.code = hash64_string(tree), .is_ancestor = is_ancestor};
    struct history history = {0};
    int rc = read_history(repo, head, app, &history, err);

    steps->count = 0;
    if (rc != ERR_NONE)
        return rc;
    for (size_t i = history.count; i-- > 0;)
        history.items[i].age = find_age(&history, i + 1, &history.items[i]);
    choose_commits(&history, &next, steps);
    return ERR_NONE;
}

static bool has_same_code(enum earlier_kind kind)
{
    return kind == EARLIER_SAME_SETTINGS || kind == EARLIER_SAME_CODE;
}

struct description {
    const char *app;
    const struct desired *next;
    struct text *file;
    bool ran_without_step; /* the code of .next, in one of the commits so far */
};

static int describe_earlier(const struct git_repo *repo, const char *commit, enum earlier_kind kind,
                            struct description *d, struct err *err)
{
    struct desired *earlier = NULL;
    int rc = git_parse_commit(repo, commit, &earlier, err);

    if (rc == ERR_INVALID || rc == ERR_LIMIT)
        return ERR_NONE; /* a later commit of the same push has corrected it */
    if (rc != ERR_NONE)
        return rc;
    if (has_same_code(kind) && !earlier_steps_concern(earlier, d->app))
        d->ran_without_step = true;
    /* The step of code that had none cannot have succeeded, and so the newer one must suffice. */
    if (kind == EARLIER_NEWER_CODE && d->ran_without_step)
        kind = EARLIER_DESCENDANT;
    earlier_steps_put(d->file, d->app, d->next, earlier, kind);
    if (kind == EARLIER_SAME_SETTINGS)
        earlier_steps_put(d->file, d->app, d->next, earlier, EARLIER_SAME_CODE);
    desired_free(earlier);
    return ERR_NONE;
}

int git_describe_steps(const struct git_repo *repo, const struct git_steps *steps, const char *app,
                       const struct desired *next, struct text *file, struct err *err)
{
    struct description d = {.app = app, .next = next, .file = file};
    int rc = ERR_NONE;

    if (steps->count == 0 || !earlier_steps_concern(next, app))
        return ERR_NONE;
    earlier_steps_put_header(file);
    for (size_t i = 0; i < steps->count && rc == ERR_NONE; i++)
        if (has_same_code(steps->commits[i].kind))
            rc = describe_earlier(repo, steps->commits[i].id, steps->commits[i].kind, &d, err);
    for (size_t i = 0; i < steps->count && rc == ERR_NONE; i++)
        if (!has_same_code(steps->commits[i].kind))
            rc = describe_earlier(repo, steps->commits[i].id, steps->commits[i].kind, &d, err);
    if (rc == ERR_NONE && file->failed)
        rc = err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM));
    return rc;
}

/* ---- commits that the agent makes ---- */

/* Whether the change @at is the first in the folder of an @app that brings no file of steps. */
static bool find_app(const struct git_addition *addition, size_t at, char app[NODE_NAME_MAX + 1])
{
    char other[NODE_NAME_MAX + 1], own[DESIRED_PATH_MAX];

    if (!desired_app_of_path(addition->changes[at].path, app))
        return false;
    earlier_steps_path(app, own);
    for (size_t i = 0; i < addition->count; i++) {
        const char *path = addition->changes[i].path;
        bool comes_earlier = i < at && desired_app_of_path(path, other) && strcmp(other, app) == 0;

        if (comes_earlier || strcmp(path, own) == 0)
            return false;
    }
    return true;
}

/* Leaves only what counts after a new setting. */
static void drop_same_settings(struct git_steps *steps)
{
    bool has_newer = false;

    for (size_t i = 0; i < steps->count; i++) {
        has_newer |= steps->commits[i].kind == EARLIER_NEWER_CODE;
        if (steps->commits[i].kind == EARLIER_SAME_SETTINGS)
            steps->commits[i].kind = EARLIER_SAME_CODE;
    }
    if (!has_newer)
        steps->count = 0;
}

/* Reads only the folder of @app. */
static int may_have_step(const struct git_repo *repo, const char *commit, const char *app,
                         bool *may_have, struct err *err)
{
    const struct desired_file *files;
    struct git_tree *tree;
    size_t count;
    int rc = git_read_app(repo, commit, app, &tree, err);

    *may_have = true;
    if (rc != ERR_NONE) /* another app's manifest may make its files valid */
        return rc == ERR_INVALID || rc == ERR_LIMIT ? ERR_NONE : rc;
    files = git_tree_files(tree, &count);
    *may_have = git_may_have_steps(files, count, app);
    git_tree_free(tree);
    return ERR_NONE;
}

/* Appends the @file that @app needs in the commit @text. Others report it if that is invalid. */
static int describe_commit(const struct git_repo *repo, const char *head, const char *app,
                           const char *text, bool is_setting, struct text *file, struct err *err)
{
    char commit[COMMIT_TEXT], tree[COMMIT_TEXT], source[DESIRED_PATH_MAX];
    char name[COMMIT_TEXT + DESIRED_PATH_MAX];
    const struct git_call find_push = {.args = {SOURCES_FIND_PUSH, head, "--", source}};
    const struct git_call find_tree = {.args = {"rev-parse", "--verify", name}};
    struct git_steps steps = {0};
    struct desired *next = NULL;
    bool is_pushed = false, may_have = false;
    int rc = git_write_commit(repo, text, strlen(text), commit, err);

    snprintf(source, sizeof source, "apps/%s/src", app);
    if (rc == ERR_NONE)
        rc = may_have_step(repo, commit, app, &may_have, err);
    if (rc == ERR_NONE && may_have)
        rc = git_finds_any(repo, &find_push, &is_pushed, err);
    if (rc != ERR_NONE || !is_pushed)
        return rc;
    snprintf(name, sizeof name, "%s:%s", commit, source);
    rc = git_do_for_id(repo, &find_tree, tree, ERR_INVALID, err, WHAT); /* or it was removed */
    if (rc == ERR_NONE)
        rc = git_find_steps(repo, head, app, tree, false, &steps, err);
    if (is_setting)
        drop_same_settings(&steps);
    if (rc == ERR_NONE && steps.count > 0)
        rc = git_parse_commit(repo, commit, &next, err);
    if (rc == ERR_NONE)
        rc = git_describe_steps(repo, &steps, app, next, file, err);
    desired_free(next);
    return rc == ERR_INVALID ? ERR_NONE : rc;
}

/* Adds the @file of @app to the commit @text, which begins with the id of its tree. */
static int add_file(const struct git_repo *repo, const char *app, const char *file, char *text,
                    struct err *err)
{
    char path[DESIRED_PATH_MAX], before[COMMIT_TEXT], tree[COMMIT_TEXT];
    const struct git_change change = {.path = path, .content = file};
    char *id = text + strlen("tree ");
    int rc;

    earlier_steps_path(app, path);
    (void)git_take_line(id, before, sizeof before);
    rc = git_change_tree(repo, before, &change, 1, tree, err);
    if (rc == ERR_NONE)
        memcpy(id, tree, COMMIT_TEXT - 1);
    return rc;
}

int git_add_text_with_steps(const struct git_repo *repo, const struct git_addition *addition,
                            bool is_setting, const char *head, int64_t now, char *text, size_t size,
                            struct err *err)
{
    int rc = git_add_text(repo, addition, head, now, text, size, err);

    for (size_t i = 0; rc == ERR_NONE && head[0] != '\0' && i < addition->count; i++) {
        char app[NODE_NAME_MAX + 1];
        struct text file = {0};

        if (find_app(addition, i, app))
            rc = describe_commit(repo, head, app, text, is_setting, &file, err);
        if (rc == ERR_NONE && file.size > 0)
            rc = add_file(repo, app, file.data, text, err);
        text_free(&file);
    }
    return rc;
}
