/* A connection without history. The remote gets *snapshots*: commits on top of its own branch that
 * have the files of a head, and name that head. An edit there becomes a commit on top of the head
 * that its files come from, and names the remote's commit. So neither history enters the other. */
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/remote/os_connection.h"

#define SNAPSHOT_TRAILER "Snapshot-Of"
#define EDIT_TRAILER "Remote-Commit"
#define CANDIDATES_MAX                                                                             \
    "16" /* of the newest snapshots, one must be of a commit that this Pi has                      \
          */
#define MESSAGE_MAX ((size_t)64 << 10)
#define WHAT "compare the remote's commits with the cluster's"

struct twins { /* two commits with the same files; "": there are none */
    char remote[COMMIT_TEXT], local[COMMIT_TEXT];
};

/* Writes a commit with the files, author, time and subject of @original, so that every Pi writes
 * the same one. @parent may be "". @trailers is a format of git log. */
static int copy_commit(const struct git_repo *repo, const char *original, const char *parent,
                       const char *trailers, char copy[COMMIT_TEXT], struct err *err)
{
    char format[256];
    const struct git_call call = {
        .args = {"log", "-1", "--no-show-signature", "--date=raw", format, original, "--"},
        .commits = {original},
        .output_max = MESSAGE_MAX};
    struct child_result text;
    int rc;

    snprintf(format, sizeof format,
             "--format=tree %%T%s%s%%nauthor %%an <%%ae> %%ad%%n"
             "committer agentd <agentd@localhost> %%ct +0000%%n%%n%%s%%n%%n%s",
             parent[0] != '\0' ? "%nparent " : "", parent, trailers);
    rc = git_read(repo, &call, &text, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    rc = git_write_commit(repo, text.output, text.output_size, copy, err);
    child_result_free(&text);
    return rc;
}

int snapshot_write(const struct git_repo *repo, const char *head, const char *published,
                   char snapshot[COMMIT_TEXT], struct err *err)
{
    return copy_commit(repo, head, published, SNAPSHOT_TRAILER ": %H", snapshot, err);
}

/* A person's cherry-pick of a snapshot has its trailer too, but other files. */
static bool has_tree(const struct git_repo *repo, const char *commit, const char *tree)
{
    char found[COMMIT_TEXT];

    return git_check_commit(commit, NULL) == ERR_NONE &&
           git_change_tree(repo, commit, NULL, 0, found, NULL) == ERR_NONE &&
           strcmp(found, tree) == 0;
}

/* Finds the newest @commit in the history of @tip whose @trailer names a @twin that is here. */
static int find_twin(const struct git_repo *repo, const char *tip, const char *trailer,
                     char commit[COMMIT_TEXT], char twin[COMMIT_TEXT], struct err *err)
{
    char pattern[64], format[128], tree[COMMIT_TEXT];
    const struct git_call call = {.args = {"log", ("--max-count=" CANDIDATES_MAX), "--date-order",
                                           "--no-show-signature", pattern, format, tip, "--"},
                                  .commits = {tip},
                                  .output_max = MESSAGE_MAX};
    struct child_result list;
    bool is_found = false;
    int rc;

    snprintf(pattern, sizeof pattern, "--grep=^%s: ", trailer);
    snprintf(format, sizeof format, "--format=%%H %%T %%(trailers:key=%s,valueonly)", trailer);
    rc = git_read(repo, &call, &list, err, WHAT);
    if (rc != ERR_NONE)
        return rc;
    for (char *rest = list.output; rest != NULL && !is_found;)
        is_found = sscanf(strsep(&rest, "\n"), "%40s %40s %40s", commit, tree, twin) == 3 &&
                   has_tree(repo, twin, tree);
    if (!is_found)
        commit[0] = twin[0] = '\0';
    child_result_free(&list);
    return ERR_NONE;
}

/* The newest commit in the history of @published that the cluster has a twin of. */
static int find_newest_twins(const struct git_repo *repo, const char *head, const char *published,
                             struct twins *twins, struct err *err)
{
    struct twins edit;
    bool is_published = false, is_newer = true;
    int rc = find_twin(repo, published, SNAPSHOT_TRAILER, twins->remote, twins->local, err);

    if (rc != ERR_NONE || twins->remote[0] == '\0' || strcmp(twins->remote, published) == 0)
        return rc;
    rc = find_twin(repo, head, EDIT_TRAILER, edit.local, edit.remote, err);
    if (rc != ERR_NONE || edit.remote[0] == '\0')
        return rc;
    rc = git_is_ancestor(repo, edit.remote, published, &is_published, err);
    if (rc == ERR_NONE)
        rc = git_is_ancestor(repo, twins->remote, edit.remote, &is_newer, err);
    if (rc == ERR_NONE && is_published && is_newer)
        *twins = edit;
    return rc;
}

int snapshot_translate(const struct git_repo *repo, const char *head, const char *published,
                       char local[COMMIT_TEXT], struct err *err)
{
    struct twins twins = {0};
    int rc =
        published[0] != '\0' ? find_newest_twins(repo, head, published, &twins, err) : ERR_NONE;

    if (rc != ERR_NONE)
        return rc;
    if (twins.remote[0] == '\0') /* before the first snapshot, both have one history */
        memcpy(local, published, COMMIT_TEXT);
    else if (strcmp(twins.remote, published) == 0)
        memcpy(local, twins.local, COMMIT_TEXT);
    else
        rc = copy_commit(repo, published, twins.local, "%(trailers)" EDIT_TRAILER ": %H", local,
                         err);
    return rc;
}
