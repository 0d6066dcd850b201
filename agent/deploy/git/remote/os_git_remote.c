#include "agent/deploy/git/remote/os_git_remote.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "agent/deploy/git/os_git_run.h"

#define HEADS "refs/heads/"
#define REFSPEC_MAX (GIT_BRANCH_MAX + 64)
#define REFS_MAX ((size_t)1 << 20) /* bytes that list a remote's branches */
#define VISIBILITY_TIMEOUT_MS 15000

/* ssh without a question to anybody, and with the deploy key alone. A host that is new is written
 * down in the repository, which this user may always write to: what nobody remembers can change. */
static int ssh_command(const struct git_repo *repo, const struct git_remote *remote, char *text,
                       size_t size, struct err *err)
{
    bool accepts_new = remote->known_hosts == NULL || remote->hosts == GIT_HOSTS_LEARN;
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
                 "ConnectTimeout=10 -o ServerAliveInterval=5 -o ServerAliveCountMax=2%s%s%s",
                 accepts_new ? "accept-new" : "yes", key, hosts,
                 remote->hosts != GIT_HOSTS_WITH_SYSTEM ? " -o GlobalKnownHostsFile=/dev/null"
                                                        : "");
    return n > 0 && (size_t)n < size
               ? ERR_NONE
               : err_set(err, ERR_LIMIT, "the paths of the remote's keys are too long");
}

/* ssh frames what matters with a banner that fills every message, and Git ends each failure of ssh
 * with the same advice. */
static int describe_failure(struct child_result *result, const char *verb, struct err *err)
{
    char *advice = strstr(result->errors, "fatal: Could not read from remote repository");
    bool lacks_branch = strstr(result->errors, "couldn't find remote ref") != NULL;

    if (advice != NULL && advice != result->errors)
        *advice = '\0';
    if (remote_judge_fetch(result->errors) == REMOTE_HOST_KEY_CHANGED)
        return err_set(err, ERR_UNREACHABLE,
                       "%s: Host key verification failed: the remote's host key is missing from "
                       "known_hosts, or does not match it",
                       verb);
    return git_failed(result, lacks_branch ? ERR_NOTFOUND : ERR_UNREACHABLE, err, verb);
}

/* Runs the Git command @words, which ends with NULL. After success, free @result. */
static int run_remote(const struct git_repo *repo, const struct git_remote *remote,
                      const char *const *words, struct child_result *result, char *said,
                      struct err *err)
{
    char ssh[1900], authority[512];
    struct git_call call = {.args = {"-c", ssh,
                                     "-c", authority,
                                     "-c", "fetch.fsckObjects=true",
                                     "-c", "fetch.unpackLimit=1",
                                     "-c", "http.lowSpeedLimit=100",
                                     "-c", "http.lowSpeedTime=15",
                                     "-c", "protocol.allow=never",
                                     "-c", "protocol.https.allow=always",
                                     "-c", "protocol.ssh.allow=always",
                                     "-c", "protocol.file.allow=always"},
                            .output_max = REFS_MAX,
                            /* A remote of agent.yaml must leave time for the next in its list. */
                            .timeout_ms = remote->hosts == GIT_HOSTS_WITH_SYSTEM
                                              ? GIT_TIMEOUT_MS
                                              : GIT_TRANSFER_TIMEOUT_MS,
                            .cancel = remote->cancel};
    const struct git_repo there = {.path = repo->path, .branch = remote->branch};
    size_t used = text_list_count(call.args), count = text_list_count(words);
    int rc = git_check_branch(&there, err);

    assert(used + count < GIT_ARGS_MAX);
    memcpy(call.args + used, words, count * sizeof *words);
    /* Where there is nothing to say, a setting that nobody reads. */
    snprintf(authority, sizeof authority, "%s%.480s",
             remote->ca_file != NULL ? "http.sslCAInfo=" : "covey.unused=",
             remote->ca_file != NULL ? remote->ca_file : "true");
    if (rc == ERR_NONE)
        rc = ssh_command(repo, remote, ssh, sizeof ssh, err);
    if (rc == ERR_NONE)
        rc = git_run(repo, &call, result, err);
    if (rc == ERR_NONE && result->status == 0)
        return ERR_NONE;
    if (said != NULL)
        snprintf(said, REMOTE_SAID_MAX, "%s", rc == ERR_NONE ? result->errors : err->text);
    if (rc == ERR_NONE) {
        rc = describe_failure(result, words[0], err);
        child_result_free(result);
    }
    err_wrap(err, "%.100s", remote->url);
    return rc;
}

static int do_remote(const struct git_repo *repo, const struct git_remote *remote,
                     const char *const *words, char *said, struct err *err)
{
    struct child_result result;
    int rc = run_remote(repo, remote, words, &result, said, err);

    if (rc == ERR_NONE)
        child_result_free(&result);
    return rc;
}

int git_fetch_remote(const struct git_repo *repo, const struct git_remote *remote,
                     char commit[COMMIT_TEXT], char *said, struct err *err)
{
    /* Git's own check would refuse a repository of another user; the operator has named this one.
     */
    const char *served = text_starts_with(remote->url, "file://")
                             ? "--upload-pack=git -c 'safe.directory=*' upload-pack"
                             : "--upload-pack=git-upload-pack";
    char refspec[REFSPEC_MAX];
    const char *const words[] = {
        "fetch",     "--quiet", "--no-tags", "--no-write-fetch-head", "--no-auto-gc", served,
        remote->url, refspec,   NULL};
    int rc;

    snprintf(refspec, sizeof refspec, "+" HEADS "%s:" GIT_FETCHED_REF, remote->branch);
    rc = do_remote(repo, remote, words, said, err);
    if (rc != ERR_NONE)
        return rc;
    if (git_resolve(repo, GIT_FETCHED_REF, commit, err) == ERR_NONE)
        return ERR_NONE;
    if (said != NULL)
        snprintf(said, REMOTE_SAID_MAX, "%s", err->text);
    return err->code = ERR_IO; /* ERR_NOTFOUND would say that the remote is empty */
}

int git_push_remote(const struct git_repo *repo, const struct git_remote *remote,
                    const char *commit, char *said, struct err *err)
{
    char refspec[REFSPEC_MAX];
    const char *const words[] = {"push", "--quiet", remote->url, refspec, NULL};

    assert(git_check_commit(commit, NULL) == ERR_NONE); /* "" deletes, and a "+" forces */
    snprintf(refspec, sizeof refspec, "%s:" HEADS "%s", commit, remote->branch);
    return do_remote(repo, remote, words, said, err);
}

int git_try_push(const struct git_repo *repo, const struct git_remote *remote, const char *commit,
                 char *said, struct err *err)
{
    char refspec[REFSPEC_MAX];
    const char *const words[] = {"push", "--quiet", "--dry-run", remote->url, refspec, NULL};

    /* No remote has this branch, so the state of its history cannot fail the trial. */
    snprintf(refspec, sizeof refspec, "%.40s:" HEADS "covey-%.40s", commit, commit);
    return do_remote(repo, remote, words, said, err);
}

int git_find_remote_branch(const struct git_repo *repo, const struct git_remote *remote,
                           char branch[GIT_BRANCH_MAX], char *said, struct err *err)
{
    const char *const words[] = {"ls-remote", "--symref", remote->url, "HEAD", (HEADS "*"), NULL};
    struct child_result result;
    char *name;
    int rc = run_remote(repo, remote, words, &result, said, err);

    if (rc != ERR_NONE)
        return rc;
    /* The first line is "ref: refs/heads/main\tHEAD", if that branch exists. */
    name = strstr(result.output, HEADS);
    branch[0] = '\0';
    if (name != NULL) {
        name[strcspn(name, "\t")] = '\0';
        (void)git_take_line(name + strlen(HEADS), branch, GIT_BRANCH_MAX);
    }
    child_result_free(&result);
    return ERR_NONE;
}

enum git_visibility git_find_visibility(const struct git_repo *repo, const char *url,
                                        const _Atomic bool *cancel)
{
    /* Nothing is sent or kept, and a repository behind a self-signed certificate is as public as
     * any. So the certificate is not checked. */
    const struct git_call call = {.args = {"-c", "http.sslVerify=false", "-c",
                                           "protocol.allow=never", "-c",
                                           "protocol.https.allow=always", "ls-remote", url, "HEAD"},
                                  .timeout_ms = VISIBILITY_TIMEOUT_MS,
                                  .cancel = cancel};
    enum git_visibility visibility = GIT_VISIBILITY_UNKNOWN;
    struct child_result result;

    if (git_run(repo, &call, &result, NULL) != ERR_NONE)
        return GIT_VISIBILITY_UNKNOWN;
    if (result.status == 0)
        visibility = GIT_PUBLIC;
    else if (strstr(result.errors, "could not read Username") != NULL)
        visibility = GIT_PRIVATE;
    child_result_free(&result);
    return visibility;
}
