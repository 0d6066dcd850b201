#include "agent/deploy/git/branch/os_git_accept.h"

#include "agent/deploy/git/os_git_leftovers.h"
#include "agent/deploy/git/os_git_run.h"

static int validate(const struct git_repo *repo, const char *head, const char *commit,
                    const struct outdated_members *outdated, struct err *err)
{
    struct desired *before = NULL, *next = NULL;
    char signer[GIT_AUTHOR_MAX];
    int rc = git_is_strict(repo) ? git_verify(repo, commit, signer, err) : ERR_NONE;

    if (rc == ERR_NONE)
        rc = versions_check_ages(outdated, err);
    if (rc == ERR_NONE)
        rc = git_parse_commit(repo, commit, &next, err);
    if (rc == ERR_NONE)
        rc = git_refuse_submodules(repo, head, commit, err);
    if (rc == ERR_NONE && outdated->count > 0) {
        before = git_load_desired(repo, head);
        rc = versions_check_members(before, next, outdated, NULL, err);
    }
    desired_free(before);
    desired_free(next);
    return rc;
}

static int find_on_branch(const struct git_repo *repo, const char *commit, bool *is_found)
{
    char head[COMMIT_TEXT];
    int rc = git_head(repo, head, NULL);

    *is_found = false;
    if (rc == ERR_NOTFOUND)
        return ERR_NONE;
    return rc == ERR_NONE ? git_is_ancestor(repo, commit, head, is_found, NULL) : rc;
}

int git_accept(const struct git_repo *repo, const char *commit,
               const struct outdated_members *outdated, bool *is_durable, struct err *err)
{
    char head[COMMIT_TEXT] = "";
    bool continues = true, is_found;
    int rc = git_head(repo, head, err);

    if (rc == ERR_NONE)
        rc = git_is_ancestor(repo, head, commit, &continues, err);
    else if (rc == ERR_NOTFOUND) /* it is the first commit */
        rc = ERR_NONE;
    if (rc == ERR_NONE && continues)
        rc = validate(repo, head, commit, outdated, err);
    if (rc != ERR_NONE)
        return rc;
    rc = continues ? git_advance(repo, head, commit, err)
                   : err_set(err, ERR_CONFLICT, "the commit %.10s came first", head);
    *is_durable = rc == ERR_NONE;
    if (*is_durable)
        return ERR_NONE;
    /* Git may have failed after its work, or the same commit was submitted twice. */
    if (find_on_branch(repo, commit, &is_found) != ERR_NONE)
        return ERR_NONE;
    *is_durable = is_found && git_sync_branch(repo, err) == ERR_NONE;
    return is_found ? ERR_NONE : rc;
}
