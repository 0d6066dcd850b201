/* Repairs a repository after a power cut or on a worn SD card. Files that git was writing are then
 * empty or zero-filled, and packs may be corrupt. */
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define FSCK_TIMEOUT_MS (10 * 60 * 1000)
#define REPO_PATH_MAX (DESIRED_PATH_MAX + GIT_BRANCH_MAX + 32)

/* Removes an empty or zero-filled file. git recreates it or works without it. */
static void remove_if_blank(const struct git_repo *repo, const char *name)
{
    char path[REPO_PATH_MAX], start[2];

    snprintf(path, sizeof path, "%s/%s", repo->path, name);
    if ((os_file_read_into(AT_FDCWD, path, 0, start, sizeof start) >= 0 || errno == EFBIG) &&
        start[0] == '\0')
        (void)unlink(path);
}

/* Git reads its index of the history without a checksum, and git_tidy writes it anew. */
static void remove_commit_graph(const struct git_repo *repo)
{
    char path[REPO_PATH_MAX];

    snprintf(path, sizeof path, "%s/objects/info/commit-graph", repo->path);
    (void)unlink(path);
    snprintf(path, sizeof path, "%s/objects/info/commit-graphs", repo->path);
    (void)os_folder_remove(path, NULL);
}

static bool passes_fsck(const struct git_repo *repo, const char *commit)
{
    struct git_call call = {
        .args = {"fsck", "--no-dangling", "--no-progress", "--no-reflogs", commit},
        .timeout_ms = FSCK_TIMEOUT_MS};

    return git_do(repo, &call, ERR_CORRUPT, NULL, "read all of the repository") == ERR_NONE;
}

/* Resets a missing branch to the commit @known. True: the branch passes fsck, or has no commit yet.
 */
static bool restore_branch(const struct git_repo *repo, const char *known)
{
    char head[COMMIT_TEXT];
    int rc = git_head(repo, head, NULL);

    if (rc == ERR_NONE)
        return passes_fsck(repo, head);
    if (rc != ERR_NOTFOUND)
        return false;
    return known[0] == '\0' ||
           (passes_fsck(repo, known) && git_advance(repo, NULL, known, NULL) == ERR_NONE);
}

int git_repair(const struct git_repo *repo, const struct git_hooks *hooks, const char *known,
               struct err *err)
{
    char branch[GIT_BRANCH_MAX + 16];
    char aside[REPO_PATH_MAX];
    int rc;

    snprintf(branch, sizeof branch, "refs/heads/%s", repo->branch);
    remove_if_blank(repo, "HEAD");
    remove_if_blank(repo, "config");
    remove_if_blank(repo, "packed-refs");
    remove_if_blank(repo, branch);
    remove_commit_graph(repo);
    rc = git_init_bare(repo, hooks, err);
    if (rc == ERR_NOSPACE || rc == ERR_TIMEOUT || rc == ERR_NOMEM)
        return rc;
    if (rc == ERR_NONE && restore_branch(repo, known))
        return ERR_NONE;
    snprintf(aside, sizeof aside, "%s.damaged", repo->path);
    (void)os_folder_remove(aside, NULL);
    if (rename(repo->path, aside) != 0)
        return err_set(err, ERR_IO, "the repository %s is damaged, and cannot be moved aside",
                       repo->path);
    rc = git_init_bare(repo, hooks, err);
    if (rc != ERR_NONE)
        return rc;
    return err_set(err, ERR_CORRUPT,
                   "the repository was damaged and was moved to %s. It is restored from the other "
                   "nodes; if there are none, push again",
                   aside);
}
