#include "agent/deploy/git/os_git_changes.h"

#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_merge.h"
#include "agent/deploy/git/os_git_run.h"

#define WHAT "list the changes of the commits"
#define RECORD_MAX ((size_t)256 * 1024) /* bytes of a path, or of a commit's trailers */
#define RANGE_TEXT (2 * COMMIT_TEXT + 2)
#define TRAILER(key) "%(trailers:key=" key ",valueonly,unfold,separator=%x2C)"

/* No path begins with a slash. */
static const char format[] = "--format=/%H %P%n" TRAILER("Canary") "%n" TRAILER(
    GIT_FAILED_TRAILER) "%n" TRAILER(CHANGES_LATER_TRAILER) "%n" TRAILER("Retry");

/* Git's records are read as they arrive, since a commit may change any number of files. */
struct reader {
    const struct desired *head;
    struct app_names *apps;  /* gets the paths; NULL: they are skipped */
    struct changes *changes; /* gets the commits; NULL: they are skipped */
    char parents[CHANGES_COMMITS_MAX][2][COMMIT_TEXT];
    bool has_merge, is_over_limit;
};

/* Adds the names in the first line of @list. */
static void add_listed(struct app_names *set, const char *list)
{
    char name[NODE_NAME_MAX + 2];
    int used;

    while (sscanf(list += strspn(list, ", "), "%64[^, \n]%n", name, &used) == 1) {
        if (name_valid(name))
            app_names_add(set, name);
        list += used;
    }
}

static const char *skip_lines(const char *text, size_t count)
{
    for (; count > 0 && *text != '\0'; text++)
        count -= *text == '\n';
    return text;
}

static void read_commit(struct reader *reader, const char *text)
{
    const char *canary = strchr(text, '\n'), *retry = strrchr(text, '\n');
    size_t parents = strcspn(text, "\n") / (COMMIT_TEXT - 1) - 1, at = reader->changes->count;
    struct change *change = &reader->changes->items[at];

    reader->apps = NULL;
    if (at == CHANGES_COMMITS_MAX || parents > 2 || canary == NULL || canary == retry) {
        reader->is_over_limit = true;
        return;
    }
    reader->changes->count++;
    memcpy(change->commit, text, COMMIT_TEXT - 1);
    for (size_t i = 0; i < parents; i++)
        memcpy(reader->parents[at][i], text + (i + 1) * COMMIT_TEXT, COMMIT_TEXT - 1);
    change->is_empty = parents == 1 && retry[1] == '\0';
    change->names_canary = canary[1] != '\n';
    add_listed(&change->apps, retry + 1);
    if (parents == 2)
        add_listed(&change->failed, skip_lines(text, 2));
    add_listed(&change->later, skip_lines(text, 3));
    change->apps.no_memory |= change->failed.no_memory || change->later.no_memory;
    reader->has_merge = reader->has_merge || parents == 2;
    reader->apps = &change->apps;
}

static bool read_record(const void *context, const char *record)
{
    struct reader *reader = *(struct reader *const *)context;

    record += record[0] == '\n'; /* it stands between a commit and its first path */
    if (record[0] == '/') {
        if (reader->changes != NULL)
            read_commit(reader, record + 1);
    } else if (record[0] != '\0' && reader->apps != NULL) {
        changes_add_path(reader->apps, reader->head, record);
        if (reader->changes != NULL)
            reader->changes->items[reader->changes->count - 1].is_empty = false;
    }
    return false;
}

static int read_output(const struct git_repo *repo, struct git_call call, struct reader *reader,
                       struct err *err)
{
    struct child_result result;
    int rc;

    call.keep = read_record;
    call.context = (const void *)&reader;
    call.output_max = RECORD_MAX;
    rc = git_read(repo, &call, &result, err, WHAT);
    if (rc == ERR_NONE)
        child_result_free(&result);
    return rc;
}

static int read_log(const struct git_repo *repo, const char *since, const char *until,
                    struct reader *reader, struct err *err)
{
    char range[RANGE_TEXT], most[32];
    struct git_call call = {.args = {"log", "-z", "--reverse", "--topo-order", "--name-only",
                                     "--no-renames", "--no-show-signature", format, most, range,
                                     "--"},
                            .commits = {until, since[0] != '\0' ? since : NULL}};

    snprintf(range, sizeof range, "%.40s%s%.40s", since, since[0] != '\0' ? ".." : "", until);
    snprintf(most, sizeof most, "--max-count=%d",
             reader->changes != NULL ? CHANGES_COMMITS_MAX + 1 : -1);
    return read_output(repo, call, reader, err);
}

/* With several bases, the sides have merged the same commits, and may have chosen differently. No
 * log shows that choice, so every difference counts. */
static int read_merge(const struct git_repo *repo, struct reader *reader, size_t at,
                      struct change *change, struct err *err)
{
    struct merge_side sides[2] = {0};
    char base[COMMIT_TEXT];
    size_t bases = 0;
    int rc =
        git_count_bases(repo, reader->parents[at][0], reader->parents[at][1], &bases, base, err);

    for (size_t i = 0; i < 2 && rc == ERR_NONE; i++) {
        const char *parent = reader->parents[at][i];
        struct git_call diff = {
            .args = {"diff-tree", "-r", "-z", "--name-only", parent, change->commit, "--"}};

        reader->apps = &sides[i].changed;
        rc = read_log(repo, reader->parents[at][1 - i], parent, reader, err);
        reader->apps = bases > 1 ? &change->apps : &sides[i].different;
        if (rc == ERR_NONE)
            rc = read_output(repo, diff, reader, err);
    }
    reader->apps = NULL;
    changes_add_merge(&change->apps, sides);
    for (size_t i = 0; i < 2; i++) {
        change->apps.no_memory |= sides[i].changed.no_memory || sides[i].different.no_memory;
        app_names_free(&sides[i].changed);
        app_names_free(&sides[i].different);
    }
    return rc;
}

static int find_place(const struct git_repo *repo, const struct reader *reader,
                      struct changes *changes, size_t at, struct err *err)
{
    struct change *change = &changes->items[at];
    bool follows_previous = at > 0 && reader->parents[at][1][0] == '\0' &&
                            strcmp(reader->parents[at][0], change[-1].commit) == 0;
    int64_t count = (int64_t)changes->since_place + (int64_t)at + 1;
    int rc = ERR_NONE;

    if (follows_previous)
        count = change[-1].place + 1;
    else if (reader->has_merge)
        rc = git_count(repo, change->commit, &count, err);
    change->place = (uint32_t)count;
    return rc;
}

int git_list_changes(const struct git_repo *repo, const char *since, const struct desired *head,
                     uint32_t place, struct changes **out, struct err *err)
{
    struct changes *changes = changes_create(CHANGES_COMMITS_MAX);
    struct reader reader = {.head = head, .changes = changes};
    int rc = ERR_NONE;

    if (changes == NULL)
        return err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM));
    if (strcmp(since, head->commit) != 0)
        rc = read_log(repo, since, head->commit, &reader, err);
    if (rc == ERR_NONE && reader.is_over_limit)
        rc = err_set(err, ERR_LIMIT, WHAT ": too many commits or parents");
    changes->since_place = place - (uint32_t)changes->count;
    reader.changes = NULL;
    for (size_t i = 0; rc == ERR_NONE && i < changes->count; i++) {
        rc = find_place(repo, &reader, changes, i, err);
        if (rc == ERR_NONE && reader.parents[i][1][0] != '\0')
            rc = read_merge(repo, &reader, i, &changes->items[i], err);
        if (rc == ERR_NONE && changes->items[i].apps.no_memory)
            rc = err_set(err, ERR_NOMEM, WHAT ": %s", err_text(ERR_NOMEM));
    }
    if (rc == ERR_NONE)
        *out = changes;
    else
        changes_free(changes);
    return rc;
}
