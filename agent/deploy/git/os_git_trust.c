/* Whose commits count, and commits that are made here. */
#include "agent/deploy/git/os_git.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/deploy/git/os_git_run.h"
#include "agent/deploy/git/remote/remote.h"

#define SIGNERS ".signers"
#define OPTION_MAX (DESIRED_PATH_MAX + 64)

int git_signers_path(const struct git_repo *repo, char *path, size_t size)
{
    int n = snprintf(path, size, "%s" SIGNERS, repo->path);

    return n > 0 && (size_t)n < size ? ERR_NONE : ERR_LIMIT;
}

bool git_is_strict(const struct git_repo *repo)
{
    char path[DESIRED_PATH_MAX + sizeof SIGNERS];

    return git_signers_path(repo, path, sizeof path) == ERR_NONE && access(path, F_OK) == 0;
}

static int judge(const char *commit, const char *answer, char signer[GIT_AUTHOR_MAX],
                 struct err *err)
{
    const char *who = answer[0] != '\0' && answer[1] == '\n' ? answer + 2 : "";
    size_t len = strcspn(who, "\n");

    switch (answer[0]) {
    case 'G':
        snprintf(signer, GIT_AUTHOR_MAX, "%.*s", (int)(len < GIT_AUTHOR_MAX ? len : 0), who);
        return ERR_NONE;
    case 'N':
        return err_set(err, ERR_INVALID,
                       "commit %.10s is not signed, and this cluster accepts only commits by "
                       "allowed signers: use git commit -S, with gpg.format ssh",
                       commit);
    case 'U':
        return err_set(err, ERR_INVALID,
                       "commit %.10s is signed by a key that is not among the allowed signers",
                       commit);
    default:
        return err_set(err, ERR_INVALID, "the signature of commit %.10s is not valid", commit);
    }
}

int git_verify(const struct git_repo *repo, const char *commit, char signer[GIT_AUTHOR_MAX],
               struct err *err)
{
    char option[OPTION_MAX] = "gpg.ssh.allowedSignersFile=";
    size_t used = strlen(option);
    /* Git takes the format from the commit: the others' programs are ones that always fail. */
    struct git_call call = {.args = {"-c", option, "-c", "gpg.program=false", "-c",
                                     "gpg.x509.program=false", "log", "-1", "--no-show-signature",
                                     "--format=%G?%n%GS", commit, "--"},
                            .commits = {commit}};
    struct child_result result;
    int rc;

    if (git_signers_path(repo, option + used, sizeof option - used) != ERR_NONE)
        return err_set(err, ERR_LIMIT, "the path of the repository is too long");
    rc = git_read(repo, &call, &result, err, "verify a commit");
    if (rc != ERR_NONE)
        return rc;
    rc = judge(commit, result.output, signer, err);
    child_result_free(&result);
    return rc;
}

/* ---- commits that are made here ---- */

static int format_commit(const char *tree, const char *head, int64_t now, const char *subject,
                         char *text, size_t size, struct err *err)
{
    int n = snprintf(text, size,
                     "tree %s\n%s%s%sauthor agentctl <agentctl@localhost> %lld +0000\n"
                     "committer agentctl <agentctl@localhost> %lld +0000\n\n%s\n",
                     tree, head[0] != '\0' ? "parent " : "", head, head[0] != '\0' ? "\n" : "",
                     (long long)now, (long long)now, subject);

    return n > 0 && (size_t)n < size ? ERR_NONE : err_set(err, ERR_LIMIT, "the commit is too long");
}

int git_add_text(const struct git_repo *repo, const struct git_addition *addition, const char *head,
                 int64_t now, char *text, size_t size, struct err *err)
{
    char tree[COMMIT_TEXT];
    int rc = git_change_tree(repo, head, addition->changes, addition->count, tree, err);

    return rc == ERR_NONE ? format_commit(tree, head, now, addition->subject, text, size, err) : rc;
}

/* The id of the connection's folder in @commit; "": it has none. */
static int find_connection(const struct git_repo *repo, const char *commit, char id[COMMIT_TEXT],
                           struct err *err)
{
    const struct git_call call = {.args = {"ls-tree", "-d", commit, REMOTE_FOLDER}};
    struct child_result result;
    int rc = git_read(repo, &call, &result, err, "look up a folder");

    if (rc != ERR_NONE)
        return rc;
    if (sscanf(result.output, "%*s tree %40s", id) != 1)
        id[0] = '\0';
    child_result_free(&result);
    return ERR_NONE;
}

/* Going back must neither end a connection nor renew one that its owner has ended. */
static int keep_connection(const struct git_repo *repo, const char *head, const char *to,
                           char tree[COMMIT_TEXT], struct err *err)
{
    char present[COMMIT_TEXT], earlier[COMMIT_TEXT];
    struct git_change change = {.path = REMOTE_FOLDER};
    int rc = find_connection(repo, head, present, err);

    if (rc == ERR_NONE)
        rc = find_connection(repo, to, earlier, err);
    if (rc != ERR_NONE)
        return rc;
    change.tree = present[0] != '\0' ? present : NULL;
    return git_change_tree(repo, to, &change, strcmp(present, earlier) != 0 ? 1 : 0, tree, err);
}

int git_revert_text(const struct git_repo *repo, const char *to, const char *head, int64_t now,
                    char *text, size_t size, struct err *err)
{
    char tree[COMMIT_TEXT], subject[GIT_SUBJECT_MAX + 32];
    struct git_commit info;
    int rc = git_check_commit(head, err);

    if (rc == ERR_NONE)
        rc = git_describe(repo, to, &info, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(subject, sizeof subject, "Go back to %.10s: %s", to, info.subject);
    rc = keep_connection(repo, head, to, tree, err);
    return rc == ERR_NONE ? format_commit(tree, head, now, subject, text, size, err) : rc;
}

int git_write_commit(const struct git_repo *repo, const char *text, size_t size,
                     char commit[COMMIT_TEXT], struct err *err)
{
    struct git_call call = {.args = {"hash-object", "-t", "commit", "-w", "--stdin"},
                            .input = text,
                            .input_size = size};

    return git_do_for_id(repo, &call, commit, ERR_INVALID, err, "write the commit");
}
