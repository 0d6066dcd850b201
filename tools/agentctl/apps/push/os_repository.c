#include "tools/agentctl/apps/push/os_repository.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_leftovers.h"
#include "agent/deploy/git/os_git_run.h"
#include "agent/sys/os_file.h"
#include "agent/sys/os_folder.h"

#define LOCK_VARIABLE "COVEY_REFERENCES_LOCK" /* its file descriptor */
#define IN_USE_SUFFIX ".in-use"
#define HOOK "#!/bin/sh\nexec \"$COVEY_AGENTCTL\" app-hook\n"

/* Without its whole hook, Git would accept a push and deploy nothing. */
static int write_hook(const struct git_repo *repo, struct err *err)
{
    char path[PATH_MAX], found[sizeof HOOK];
    int rc = os_path_format(path, err, "%s/hooks/pre-receive", repo->path);

    if (rc != ERR_NONE)
        return rc;
    if (access(path, X_OK) == 0 && os_file_read_into(AT_FDCWD, path, 0, found, sizeof found) > 0 &&
        strcmp(found, HOOK) == 0)
        return ERR_NONE;
    rc = os_folder_make_parents(path, 0755, false, err);
    if (rc != ERR_NONE)
        return rc;
    return os_file_replace(AT_FDCWD, path, HOOK, strlen(HOOK), 0755, OS_DURABLE, err);
}

static int repair_or_replace(const struct git_repo *repo, struct err *err)
{
    const struct git_call check = {
        .args = {"fsck", "--connectivity-only", "--no-dangling", "--no-progress"}};
    int rc;

    git_remove_leftovers(repo->path);
    rc = git_init_bare(repo, NULL, err);
    if (rc == ERR_NONE)
        rc = git_do(repo, &check, ERR_CORRUPT, err, "check the app's repository");
    if (rc == ERR_NONE || rc == ERR_NOSPACE)
        return rc;
    fputs("covey: this Pi cannot read its cache of the app's history, so Git sends all of it\n",
          stderr);
    rc = os_folder_remove(repo->path, err);
    return rc == ERR_NONE ? git_init_bare(repo, NULL, err) : rc;
}

static bool is_removed(int fd)
{
    struct stat info;

    return os_fstat(fd, &info) == 0 && info.st_nlink == 0;
}

static int share_repository(const struct git_repo *repo, int lock, struct err *err)
{
    int rc = ERR_NONE;

    if (flock(lock, LOCK_EX | LOCK_NB) == 0 && !is_removed(lock)) { /* no other push is under way */
        rc = repair_or_replace(repo, err);
        if (rc == ERR_NONE)
            rc = write_hook(repo, err);
    }
    if (rc == ERR_NONE && flock(lock, LOCK_SH) != 0)
        rc = err_errno(err, ERR_IO, errno, "lock %.300s", repo->path);
    if (rc != ERR_NONE)
        return rc;
    /* The push that this one has waited for may have removed it, or failed to write its hook. */
    return is_removed(lock) ? ERR_BUSY : write_hook(repo, err);
}

int apps_prepare_repository(const struct git_repo *repo, int *in_use, struct err *err)
{
    char path[PATH_MAX];
    int rc = os_path_format(path, err, "%s" IN_USE_SUFFIX, repo->path);

    if (rc != ERR_NONE)
        return rc;
    do {
        *in_use = open(path, O_RDONLY | O_CREAT | O_NOFOLLOW, 0644); /* git inherits it */
        if (*in_use < 0)
            return err_errno(err, ERR_IO, errno, "create %.300s", path);
        rc = share_repository(repo, *in_use, err);
        if (rc != ERR_NONE)
            close(*in_use);
    } while (rc == ERR_BUSY);
    return rc;
}

void apps_leave_repository(const struct git_repo *repo, int in_use)
{
    const struct git_call list = {.args = {"for-each-ref", "--count=1"}};
    char path[PATH_MAX];
    bool has_references = true;

    if (git_finds_any(repo, &list, &has_references, NULL) != ERR_NONE || has_references)
        return;
    if (flock(in_use, LOCK_EX | LOCK_NB) != 0 || is_removed(in_use))
        return;
    (void)os_folder_remove(repo->path, NULL); /* the next push repairs what is left */
    if (os_path_format(path, NULL, "%s" IN_USE_SUFFIX, repo->path) == ERR_NONE)
        (void)unlink(path);
}

int apps_lock_references(const struct git_repo *repo, int *lock, struct err *err)
{
    char number[16];
    int rc;

    *lock = open(repo->path, O_RDONLY | O_DIRECTORY);
    if (*lock < 0)
        return err_errno(err, ERR_IO, errno, "open %.300s", repo->path);
    snprintf(number, sizeof number, "%d", *lock);
    if (setenv(LOCK_VARIABLE, number, 1) == 0 && flock(*lock, LOCK_EX) == 0)
        return ERR_NONE;
    rc = err_errno(err, ERR_IO, errno, "lock %.300s", repo->path);
    close(*lock);
    return rc;
}

int apps_restore_references(const char *path, const char *orders, struct err *err)
{
    const struct git_repo repo = {.path = path}; /* without the objects of the push or cluster */
    const struct git_call update = {
        .args = {"update-ref", "--stdin"}, .input = orders, .input_size = strlen(orders)};
    const char *lock = getenv(LOCK_VARIABLE);

    if (lock == NULL || flock((int)strtol(lock, NULL, 10), LOCK_EX) != 0)
        return err_set(err, ERR_IO, "cannot lock the references of %.300s", path);
    return git_do(&repo, &update, ERR_IO, err, "restore the app's references");
}
