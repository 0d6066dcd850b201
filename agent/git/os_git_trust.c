/* Whose commits count, what other repositories have, and commits that are made here. */
#include "agent/git/os_git.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "agent/git/os_git_run.h"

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

/* ---- other repositories ---- */

/* ssh without a question to anybody, and with the deploy key alone. A host that is new is written
 * down in the repository, which this user may always write to: what nobody remembers can change. */
static int ssh_command(const struct git_repo *repo, const struct git_remote *remote, char *text,
                       size_t size, struct err *err)
{
    char key[512] = "", hosts[DESIRED_PATH_MAX + 96] = "";
    int n;

    /* Paths come from agentd's own configuration; a quote in one would end the word. */
    if (strpbrk(repo->path, "'\"\\") != NULL ||
        (remote->key != NULL && strpbrk(remote->key, "'\\") != NULL) ||
        (remote->known_hosts != NULL && strpbrk(remote->known_hosts, "'\\") != NULL))
        return err_set(err, ERR_INVALID, "a path of the remote's key contains a quote");
    if (remote->key != NULL)
        snprintf(key, sizeof key, " -i '%.400s' -o IdentitiesOnly=yes", remote->key);
    if (remote->known_hosts != NULL)
        snprintf(hosts, sizeof hosts, " -o UserKnownHostsFile='%.400s'", remote->known_hosts);
    else
        snprintf(hosts, sizeof hosts,
                 " -o UserKnownHostsFile='\"%s/known_hosts\" ~/.ssh/known_hosts'", repo->path);
    n = snprintf(text, size,
                 "core.sshCommand=ssh -F none -o BatchMode=yes -o StrictHostKeyChecking=%s -o "
                 "ConnectTimeout=10 -o ServerAliveInterval=5 -o ServerAliveCountMax=2%s%s",
                 remote->known_hosts != NULL ? "yes" : "accept-new", key, hosts);
    return n > 0 && (size_t)n < size
               ? ERR_NONE
               : err_set(err, ERR_LIMIT, "the paths of the remote's keys are too long");
}

/* ssh frames what matters with a banner that fills every message, and Git ends each failure of ssh
 * with the same advice. */
static int fetch_failed(struct child_result *result, struct err *err)
{
    char *advice = strstr(result->errors, "fatal: Could not read from remote repository");

    if (advice != NULL && advice != result->errors)
        *advice = '\0';
    if (strstr(result->errors, "Host key verification failed") != NULL)
        return err_set(err, ERR_UNREACHABLE,
                       "fetch: Host key verification failed: the remote's host key is missing from "
                       "known_hosts, or does not match it");
    return git_failed(result, ERR_UNREACHABLE, err, "fetch");
}

int git_fetch_remote(const struct git_repo *repo, const struct git_remote *remote,
                     char commit[COMMIT_TEXT], struct err *err)
{
    /* Git's own check would refuse a repository of another user; the operator has named this one.
     */
    const char *served = strncmp(remote->url, "file://", 7) == 0
                             ? "--upload-pack=git -c 'safe.directory=*' upload-pack"
                             : "--upload-pack=git-upload-pack";
    char ssh[1900], authority[512], refspec[2 * GIT_BRANCH_MAX + 64];
    struct git_call call = {.args = {"-c",        ssh,
                                     "-c",        authority,
                                     "-c",        "fetch.fsckObjects=true",
                                     "-c",        "fetch.unpackLimit=1",
                                     "-c",        "http.lowSpeedLimit=100",
                                     "-c",        "http.lowSpeedTime=15",
                                     "-c",        "protocol.allow=never",
                                     "-c",        "protocol.https.allow=always",
                                     "-c",        "protocol.ssh.allow=always",
                                     "-c",        "protocol.file.allow=always",
                                     "fetch",     "--quiet",
                                     "--no-tags", "--no-write-fetch-head",
                                     served,      remote->url,
                                     refspec}};
    const struct git_repo there = {.path = repo->path, .branch = remote->branch};
    struct child_result result;
    int rc = git_check_branch(&there, err);

    if (rc == ERR_NONE)
        rc = ssh_command(repo, remote, ssh, sizeof ssh, err);
    if (rc != ERR_NONE)
        return rc;
    /* Where there is nothing to say, a setting that nobody reads. */
    snprintf(authority, sizeof authority, "%s%.480s",
             remote->ca_file != NULL ? "http.sslCAInfo=" : "covey.unused=",
             remote->ca_file != NULL ? remote->ca_file : "true");
    snprintf(refspec, sizeof refspec, "+refs/heads/%s:refs/covey/remote", remote->branch);
    rc = git_run(repo, &call, &result, err);
    if (rc == ERR_NONE) {
        rc = result.status != 0 ? fetch_failed(&result, err) : ERR_NONE;
        child_result_free(&result);
    }
    if (rc != ERR_NONE) {
        err_wrap(err, "%.100s", remote->url);
        return rc;
    }
    return git_resolve(repo, "refs/covey/remote", commit, err);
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

int git_revert_text(const struct git_repo *repo, const char *to, const char *head, int64_t now,
                    char *text, size_t size, struct err *err)
{
    char name[COMMIT_TEXT + 16], tree[COMMIT_TEXT], subject[GIT_SUBJECT_MAX + 32];
    struct git_call call = {.args = {"rev-parse", "--verify", "--quiet", "--end-of-options", name}};
    struct git_commit info;
    int rc = git_check_commit(head, err);

    if (rc == ERR_NONE)
        rc = git_describe(repo, to, &info, err);
    if (rc != ERR_NONE)
        return rc;
    snprintf(name, sizeof name, "%s^{tree}", to);
    snprintf(subject, sizeof subject, "Go back to %.10s: %s", to, info.subject);
    rc = git_do_for_id(repo, &call, tree, ERR_IO, err, "look up a tree");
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
